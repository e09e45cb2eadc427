/* Share groups at their coordinator, with a model of the partition leaders. */
#include "coordinator/share/share_group.h"
#include "tests/unit/coordinator/roster_world.h"
#include "tests/unit/support/runner/test.h"

#define PARTITIONS_MAX 8
#define NO_STATE (-2)

/* ---- the leaders of topic "t" -------------------------------------------- */
static struct leader {
    int64_t epoch, start;
    bool down, slow;
    struct share_call lost; /* the last call while the leader was down */
} leaders[PARTITIONS_MAX];

static enum kafka_error deliver(const struct share_call *call)
{
    struct leader *l = &leaders[call->partition.partition];
    if (call->state_epoch <= l->epoch) {
        return call->state_epoch < l->epoch ? KAFKA_FENCED_STATE_EPOCH
                                            : KAFKA_NONE;
    }
    l->epoch = call->state_epoch;
    if (call->kind == SHARE_CALL_DELETE) {
        l->start = NO_STATE;
    } else if (call->kind == SHARE_CALL_RESET || l->start == NO_STATE) {
        l->start = call->start_offset;
    }
    return KAFKA_NONE;
}

static void call_arrives(struct env_timer *timer)
{
    struct share_call *call = timer->arg;
    mem_free(timer);
    if (call->partition.topic.b[0] != 't') {
        call->error = KAFKA_NONE;
    } else if (leaders[call->partition.partition].down) {
        leaders[call->partition.partition].lost = *call;
        call->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    } else {
        call->error = deliver(call);
    }
    call->cb(call);
}

static void send_call(void *arg, struct share_call *call)
{
    struct env_timer *timer = mem_zalloc(sizeof *timer);
    (void)arg;
    env_timer_init(w.options.env, timer, call_arrives, call);
    env_timer_start(
        timer,
        leaders[call->partition.partition % PARTITIONS_MAX].slow ? 2000 : 1);
}

static void begin(void)
{
    roster_world_begin(1, send_call);
    add_partitions("t", 2);
    for (int i = 0; i < PARTITIONS_MAX; i++) {
        leaders[i] = (struct leader){.epoch = -1, .start = NO_STATE};
    }
}

/* ---- clients ------------------------------------------------------------- */
struct client {
    const char *id;
    const char *topic; /* NULL: "t" */
    int32_t epoch, interval;
    unsigned partitions; /* a bit for each assigned partition of "t" */
};

static void call_heartbeat(struct env *env, void *arg)
{
    (void)env;
    share_group_heartbeat(w.c, arg);
}

static enum kafka_error beat(struct client *c)
{
    struct wire_str topic = txt(c->topic == NULL ? "t" : c->topic);
    struct share_group_heartbeat b = {
        .request = request_new(),
        .in = {.member_id = txt(c->id),
               .member_epoch = c->epoch,
               .rack_id = WIRE_NULL_STR,
               .subscribed_topic_names = &topic,
               .n_subscribed_topic_names =
                   c->epoch == 0 || c->topic != NULL ? 1 : -1}};
    if (request_run(call_heartbeat, &b.request) != KAFKA_NONE) {
        return b.request.error;
    }
    c->epoch = b.out.member_epoch < 0 ? 0 : b.out.member_epoch;
    c->interval = b.out.heartbeat_interval_ms;
    c->partitions = b.out.assignment == NULL ? c->partitions : 0;
    for (int i = 0;
         b.out.assignment != NULL && i < b.out.assignment->n_topic_partitions;
         i++) {
        const struct share_group_heartbeat_response_topic_partitions *t =
            &b.out.assignment->topic_partitions[i];
        for (int k = 0; t->topic_id.b[0] == 't' && k < t->n_partitions; k++) {
            ck_assert_int_ne(leaders[t->partitions[k]].start, NO_STATE);
            c->partitions |= 1u << t->partitions[k];
        }
    }
    return KAFKA_NONE;
}

static unsigned settle(struct client *c)
{
    for (int i = 0; i < 3; i++) {
        ck_assert_int_eq(beat(c), KAFKA_NONE);
        run_ms(1000);
    }
    return c->partitions;
}

static void leave(struct client *c)
{
    c->epoch = ROSTER_LEAVES;
    ck_assert_int_eq(beat(c), KAFKA_NONE);
}

static void call_reset(struct env *env, void *arg)
{
    (void)env;
    share_group_reset(w.c, arg);
}

static enum kafka_error reset(int32_t partition, int64_t offset)
{
    struct share_group_item item = {
        {topic_id("t"), partition}, offset, KAFKA_NONE};
    struct share_group_change change = {request_new(), &item, 1};
    return request_run(call_reset, &change.request) != KAFKA_NONE
               ? change.request.error
               : item.error;
}

TEST_CASE("all", .timeout = 120, .setup = begin, .teardown = roster_world_end);

/* ---- tests --------------------------------------------------------------- */

TEST(test_partitions__are_assigned_only_once_initialized)
{
    struct client a = {.id = "a"};
    leaders[1].down = true;
    ck_assert_int_eq(beat(&a), KAFKA_NONE);
    ck_assert(a.partitions == 0 && a.interval < ROSTER_HEARTBEAT_MS);
    ck_assert_uint_eq(settle(&a), 1);
    ck_assert_int_eq(a.interval, ROSTER_HEARTBEAT_MS);
    fail_over();
    leaders[1].down = false;
    ck_assert_uint_eq(settle(&a), 3);
    ck_assert_int_eq(leaders[1].start, SHARE_START_UNKNOWN);
}

TEST(test_added_partitions__start_at_zero_kafka_20742)
{
    struct client a = {.id = "a"};
    ck_assert_int_eq(reset(0, 7), KAFKA_NONE);
    add_partitions("t", 1);
    leaders[2].down = true;
    settle(&a);
    compact_and_restart();
    leaders[2].down = false;
    ck_assert_uint_eq(settle(&a), 7);
    ck_assert_int_eq(leaders[0].start, 7);
    ck_assert_int_eq(leaders[1].start, SHARE_START_UNKNOWN);
    ck_assert_int_eq(leaders[2].start, 0);
}

TEST(test_fenced_member__can_rejoin_kafka_19233)
{
    struct client a = {.id = "a"};
    settle(&a);
    a.epoch++;
    ck_assert_int_eq(beat(&a), KAFKA_FENCED_MEMBER_EPOCH);
    a = (struct client){.id = "a"};
    ck_assert_uint_eq(settle(&a), 3);
}

TEST(test_lost_response__is_repeated)
{
    struct client a = {.id = "a"}, b = {.id = "b"};
    settle(&a);
    settle(&b);
    struct client deaf = a;
    ck_assert_int_eq(beat(&deaf), KAFKA_NONE);
    ck_assert_uint_eq(settle(&a) ^ b.partitions, 3);
}

TEST(test_members__survive_compaction_and_then_expire)
{
    struct client a = {.id = "a"}, b = {.id = "b"};
    settle(&b);
    leave(&b);
    settle(&a);
    settle(&b);
    settle(&a);
    struct client before = a;
    compact_and_restart();
    int64_t size = partition_size_bytes(w.p);
    ck_assert_uint_eq(settle(&a), before.partitions);
    ck_assert_int_eq(a.epoch, before.epoch);
    ck_assert_int_le(partition_size_bytes(w.p), size);
    run_ms(ROSTER_SESSION_MS - 2000);
    ck_assert_uint_eq(settle(&a), 3);
    ck_assert_int_eq(beat(&b), KAFKA_UNKNOWN_MEMBER_ID);
    run_ms(2 * (uint64_t)w.options.offsets_retention_ms);
    ck_assert_str_eq(listed(), "share Empty");
}

TEST(test_assignment_interval__delays_joins_but_not_unsubscribing)
{
    struct client a = {.id = "a"}, b = {.id = "b"};
    configure_group("share.assignment.interval.ms", "15000");
    ck_assert_uint_eq(settle(&a), 3);
    ck_assert_uint_eq(settle(&b), 0);
    a.topic = "other";
    ck_assert_uint_eq(settle(&a), 0);
    ck_assert_uint_eq(settle(&b), 3);
    delete_topic("t");
    run_ms(15000);
    ck_assert_uint_eq(settle(&b), 0);
}

TEST(test_delayed_reset__is_fenced_before_members_read)
{
    struct client a = {.id = "a"};
    ck_assert_int_eq(reset(0, 5), KAFKA_NONE);
    leaders[0].down = true;
    ck_assert_int_eq(reset(0, 9), KAFKA_COORDINATOR_NOT_AVAILABLE);
    leaders[0].down = false;
    ck_assert_uint_eq(settle(&a), 3);
    ck_assert_int_eq(deliver(&leaders[0].lost), KAFKA_FENCED_STATE_EPOCH);
    ck_assert_int_eq(reset(0, 9), KAFKA_NON_EMPTY_GROUP);
    ck_assert_int_eq(outcome(delete_group("g")), KAFKA_NON_EMPTY_GROUP);
    ck_assert_int_eq(leaders[0].start, 5);
}

/* A repeated deletion, a reset or a new member completes the deletion. */
TEST(test_interrupted_deletion__is_completed, 0, 3)
{
    struct client a = {.id = "a"};
    ck_assert_int_eq(reset(1, 5), KAFKA_NONE);
    leaders[1].down = true;
    ck_assert_int_eq(outcome(delete_group("g")),
                     KAFKA_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(reset(0, 3), KAFKA_COORDINATOR_NOT_AVAILABLE);
    leaders[1].down = false;
    if (_i == 0) {
        ck_assert_int_eq(outcome(delete_group("g")), KAFKA_NONE);
        ck_assert_str_eq(listed(), "");
    }
    compact_and_restart();
    ck_assert_str_eq(listed(), _i == 0 ? "" : "share Empty");
    if (_i == 1) {
        ck_assert_int_eq(reset(0, 3), KAFKA_NONE);
        ck_assert_int_eq(leaders[0].start, 3);
    }
    ck_assert_uint_eq(settle(&a), 3);
    ck_assert_int_eq(leaders[1].start, SHARE_START_UNKNOWN);
    ck_assert_int_eq(deliver(&leaders[1].lost), KAFKA_FENCED_STATE_EPOCH);
}

TEST(test_member_that_joins_during_deletion__gets_new_state)
{
    struct client a = {.id = "a"};
    ck_assert_int_eq(reset(1, 5), KAFKA_NONE);
    leaders[1].slow = true;
    struct ask *deletion = delete_group("g");
    run_ms(50);
    leaders[1].slow = false;
    ck_assert_uint_eq(settle(&a), 0);
    ck_assert_int_eq(outcome(deletion), KAFKA_NONE);
    ck_assert_uint_eq(settle(&a), 3);
    ck_assert_int_eq(leaders[1].start, SHARE_START_UNKNOWN);
}

TEST(test_jobs__wait_and_fail_with_the_leadership)
{
    enum { JOBS = 2 * LIMIT_SHARE_JOBS };
    static struct share_group_change changes[JOBS];
    struct share_group_item item = {.partition = {topic_id("t"), 0}};
    leaders[0].slow = true;
    for (int i = 0; i < JOBS; i++) {
        changes[i] = (struct share_group_change){request_new(), &item, 1};
        sim_node_call(w.node, 0, call_reset, &changes[i]);
    }
    run_ms(3000); /* the first job ends after 2 s */
    fail_over();
    run_ms(2000);
    for (int i = 0; i < JOBS; i++) {
        ck_assert_ptr_nonnull(changes[i].request.arg);
        ck_assert_int_eq(changes[i].request.error,
                         i == 0 ? KAFKA_NONE : KAFKA_NOT_COORDINATOR);
    }
}

TEST(test_members_and_partitions__are_bounded)
{
    /* A segment must fit the record that lists all partitions. */
    w.segment_bytes = 1 << 20;
    restart(SIM_KILL);
    for (int i = 0; i <= ROSTER_SIZE_MAX; i++) {
        struct client c = {.id = &"abcdefgh"[i]};
        ck_assert_int_eq(beat(&c), i < ROSTER_SIZE_MAX
                                       ? KAFKA_NONE
                                       : KAFKA_GROUP_MAX_SIZE_REACHED);
    }
    struct client a = {.id = "abcdefgh", .topic = "u"};
    add_partitions("u", LIMIT_SHARE_GROUP_PARTITIONS / 2);
    add_partitions("v", LIMIT_SHARE_GROUP_PARTITIONS / 2);
    settle(&a);
    ck_assert_int_eq(a.interval, ROSTER_HEARTBEAT_MS);
    a.topic = "v";
    ck_assert_int_eq(beat(&a), KAFKA_GROUP_MAX_SIZE_REACHED);
}
