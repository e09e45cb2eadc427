/* Well-behaved consumer group members (KIP-848) join, leave, fall silent and
 * miss responses, while topics grow and the coordinator fails over. Checks that
 * no two members own the same partition, and that an owner's commit is accepted
 * with a slightly old epoch. Once faults stop, every member reaches the latest
 * target, and each partition has one owner. */
#include <stdio.h>

#include "coordinator/consumer/consumer.h"
#include "coordinator/limits.h"
#include "jepsen/support/random.h"
#include "metadata/image/record.h"
#include "tests/unit/support/coordinator_world.h"
#include "tests/unit/support/runner/test.h"

#define N_CLIENTS 6
#define N_TOPICS 2
#define PARTITIONS_MAX 12
#define STEPS 1500
#define CONSUMER_SESSION_MS 10000
#define BEAT_MS 500

struct client {
    int at;
    bool in, asking, silent, forgetful;
    bool full; /* sends all fields, as clients do after a lost response */
    unsigned incarnation, starts;
    char id[32], instance[16];
    int32_t epoch;
    struct share owned[N_TOPICS * PARTITIONS_MAX];
    int n_owned;
    uint64_t heard_ms;
    struct coordinator_consumer_heartbeat beat;
    struct coordinator_commit commit;
    struct coordinator_commit_offset offset;
    bool committing;
    enum kafka_error last;
};

static struct client clients[N_CLIENTS];
static struct image *image;
static uint64_t version, next_replica;
static int n_partitions[N_TOPICS];
static const char *const names[N_TOPICS] = {"tea", "coffee"};
static bool calm;

/* ---- metadata ------------------------------------------------------------ */
static struct uuid topic_id(int t)
{
    return (struct uuid){{(uint8_t)(t + 1)}};
}

static void apply(struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
    buffer_free(b);
}

static void grow(int t, int n)
{
    struct buffer b = {0};
    struct uuid id = topic_id(t);
    struct image_partition more[PARTITIONS_MAX];
    char name[16];
    memset(more, 0, sizeof more);
    for (int i = 0; i < n; i++) {
        more[i] = (struct image_partition){
            .n_replicas = 1, .replicas = {{++next_replica, 1}}, .leader = -1};
    }
    record_batch_begin(&b);
    if (n_partitions[t] == 0) {
        snprintf(name, sizeof name, "%s", names[t]);
        struct image_topic topic = {
            .id = id, .name = name, .n_partitions = n, .partitions = more};
        record_put_topic(&b, &topic);
    } else {
        record_put_partitions(&b, &id, n_partitions[t], n, more);
    }
    apply(&b);
    n_partitions[t] += n;
    ck_assert_int_eq(
        image_topic(image, names[t], strlen(names[t]))->n_partitions,
        n_partitions[t]);
}

/* ---- members ------------------------------------------------------------- */
static uint64_t now_ms(void)
{
    return sim_now_ns(w.sim) / SIM_MS;
}

/* Whether the client is certainly still a member. After a whole session of
 * silence, it may have lost its partitions. */
static bool counts(const struct client *c)
{
    return c->in && now_ms() - c->heard_ms < CONSUMER_SESSION_MS;
}

static bool has(const struct client *c, const struct share *one)
{
    return shares_have((struct shares){c->n_owned, c->owned}, one);
}

static void check_alone(const struct client *c)
{
    for (int i = 0; i < N_CLIENTS; i++) {
        for (int k = 0; k < c->n_owned && i != c->at && counts(&clients[i]);
             k++) {
            ck_assert_msg(!has(&clients[i], &c->owned[k]),
                          "%s and %s both have partition %d of %d", c->id,
                          clients[i].id, c->owned[k].partition,
                          c->owned[k].topic.b[0]);
        }
    }
}

static void out(struct client *c)
{
    c->in = false;
    c->epoch = 0;
    c->n_owned = 0;
}

static void heard(struct coordinator_consumer_heartbeat *beat)
{
    struct client *c = beat->arg;
    n_answers++;
    c->asking = false;
    c->last = beat->error;
    if (c->forgetful) { /* the response is lost */
        c->forgetful = false;
        c->full = true;
        return;
    }
    c->full = beat->error != KAFKA_NONE;
    if (beat->error == KAFKA_NONE && beat->member_epoch < 0) {
        out(c);
    } else if (beat->error == KAFKA_NONE) {
        c->epoch = beat->out_epoch;
        if (beat->assigns) {
            ck_assert_int_le(beat->n_assigned, N_TOPICS * PARTITIONS_MAX);
            c->n_owned = beat->n_assigned;
            memcpy(c->owned, beat->assigned,
                   (size_t)beat->n_assigned * sizeof *c->owned);
            check_alone(c);
        }
    } else if (beat->error == KAFKA_FENCED_MEMBER_EPOCH ||
               beat->error == KAFKA_UNRELEASED_INSTANCE_ID ||
               beat->error == KAFKA_UNKNOWN_MEMBER_ID) {
        out(c);
    } else {
        ck_assert_msg(beat->error == KAFKA_NOT_COORDINATOR ||
                          beat->error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
                      "%s: %s", c->id, kafka_error_name((int16_t)beat->error));
    }
}

/* Whether client 0 is denied access to the topic "coffee". */
static bool coffee_is_hidden;

static bool sees(const void *arg, const struct image *of, struct wire_str user,
                 struct name_list roles, struct wire_str host,
                 struct wire_str topic)
{
    (void)roles;
    ck_assert(arg == &coffee_is_hidden && of == image &&
              wire_str_is(host, "h"));
    return !coffee_is_hidden || !wire_str_is(user, "user-0") ||
           !wire_str_is(topic, "coffee");
}

static void send_heartbeat(struct env *env, void *arg)
{
    struct client *c = arg;
    (void)env;
    coordinator_consumer_heartbeat(w.c, &c->beat);
}

static void beat(struct client *c, int32_t epoch)
{
    static const struct wire_str both[] = {{"tea", 3}, {"coffee", 6}};
    static struct share said[N_CLIENTS][N_TOPICS * PARTITIONS_MAX];
    bool joins = epoch == 0;
    if (c->asking) {
        return;
    }
    if (joins && !c->in) {
        snprintf(c->id, sizeof c->id, "member-%d-%u", c->at, ++c->incarnation);
        c->in = true;
        c->epoch = 0;
    }
    bool all = joins || c->full;
    memcpy(said[c->at], c->owned, sizeof c->owned);
    c->heard_ms = now_ms();
    c->asking = true;
    c->starts = 0;
    c->beat = (struct coordinator_consumer_heartbeat){
        .index = INDEX,
        .api_version = 1,
        .group_id = WIRE_STR("g"),
        .member_id = wire_str_of(c->id),
        .instance_id =
            c->instance[0] != '\0' ? wire_str_of(c->instance) : WIRE_NULL_STR,
        .rack_id = WIRE_NULL_STR,
        .client_id = WIRE_STR("c"),
        .client_host = WIRE_STR("/h"),
        .regex = all && c->at == 0 ? WIRE_STR("tea|cof+ee*") : WIRE_NULL_STR,
        .assignor = WIRE_NULL_STR,
        .member_epoch = epoch,
        .rebalance_timeout_ms = all ? 60000 : -1,
        .n_topics = !all         ? -1
                    : c->at == 0 ? 0
                                 : N_TOPICS,
        .topics = both,
        .n_owned = c->n_owned,
        .owned = said[c->at],
        .user = c->at == 0 ? WIRE_STR("user-0") : WIRE_STR("user"),
        .sees = sees,
        .sees_arg = &coffee_is_hidden,
        .cb = heard,
        .arg = c,
    };
    sim_node_call(w.node, 0, send_heartbeat, c);
}

/* ---- commits ------------------------------------------------------------- */
static void commit_heard(struct coordinator_commit *commit)
{
    struct client *c = commit->arg;
    struct share one = {.topic = c->offset.topic_id,
                        .partition = c->offset.partition};
    enum kafka_error e =
        commit->error != KAFKA_NONE ? commit->error : c->offset.error;
    n_answers++;
    c->committing = false;
    if (counts(c) && has(c, &one) && commit->generation_id == c->epoch) {
        ck_assert_msg(e != KAFKA_STALE_MEMBER_EPOCH,
                      "%s has the partition, and may not commit", c->id);
    }
}

static void ask_commit(struct env *env, void *arg)
{
    struct client *c = arg;
    (void)env;
    coordinator_commit(w.c, &c->commit);
}

static void send_commit(struct client *c)
{
    if (c->committing || !c->in || c->n_owned == 0) {
        return;
    }
    const struct share *one = &c->owned[0];
    c->committing = true;
    c->offset = (struct coordinator_commit_offset){
        .topic = wire_str_of(names[one->topic.b[0] - 1]),
        .topic_id = one->topic,
        .partition = one->partition};
    c->commit = (struct coordinator_commit){.index = INDEX,
                                            .api_version = 9,
                                            .group_id = WIRE_STR("g"),
                                            .member_id = wire_str_of(c->id),
                                            .instance_id = WIRE_NULL_STR,
                                            .generation_id = c->epoch,
                                            .retention_ms = -1,
                                            .n_offsets = 1,
                                            .offsets = &c->offset,
                                            .cb = commit_heard,
                                            .arg = c};
    sim_node_call(w.node, 0, ask_commit, c);
}

/* ---- the world ----------------------------------------------------------- */
static void begin(uint64_t seed)
{
    world_begin(seed, 0);
    memset(clients, 0, sizeof clients);
    memset(n_partitions, 0, sizeof n_partitions);
    version = next_replica = 0;
    calm = coffee_is_hidden = false;
    image = image_new();
    grow(0, 4);
    grow(1, 3);
    w.options.image = image;
    w.options.consumer_session_ms = CONSUMER_SESSION_MS;
    w.options.consumer_heartbeat_ms = BEAT_MS;
    restart(SIM_KILL);
    for (int i = 0; i < N_CLIENTS; i++) {
        clients[i].at = i;
        if (i % 3 == 2) {
            snprintf(clients[i].instance, sizeof clients[i].instance, "i%d", i);
        }
    }
}

static void end(void)
{
    world_end();
    image_free(image);
}

static void turn(struct client *c)
{
    if (c->in && !c->silent) {
        beat(c, c->epoch);
    } else if (!c->silent) {
        beat(c, 0);
    }
}

static void step(struct prng *rng)
{
    struct client *c = &clients[prng_below(rng, N_CLIENTS)];
    switch (prng_below(rng, calm ? 1 : 40)) {
        case 1:
            if (c->in) {
                beat(c, c->instance[0] != '\0' && prng_chance(rng, 1, 2)
                            ? CONSUMER_AWAY
                            : CONSUMER_LEAVES);
            }
            break;
        case 2:
            c->silent = !c->silent;
            break;
        case 3: /* the client misses a response, and then commits */
            turn(c);
            c->forgetful = c->asking;
            run_ms(50);
            send_commit(c);
            break;
        case 4:
            lose_leadership();
            run_ms(prng_below(rng, 300));
            gain_leadership();
            break;
        case 5:
            if (prng_chance(rng, 1, 4)) {
                int t = (int)prng_below(rng, N_TOPICS);
                if (n_partitions[t] < PARTITIONS_MAX) {
                    grow(t, 1);
                }
            }
            break;
        case 6:
            send_commit(c);
            break;
        default:
            turn(c);
    }
    run_ms(prng_below(rng, BEAT_MS / N_CLIENTS * 2));
}

static void check_all_had(void)
{
    int32_t epoch = clients[0].epoch;
    int total = 0;
    for (int i = 0; i < N_CLIENTS; i++) {
        ck_assert(clients[i].in);
        ck_assert_int_eq(clients[i].epoch, epoch);
        ck_assert_int_ge(clients[i].n_owned,
                         (n_partitions[0] + n_partitions[1]) / N_CLIENTS);
        total += clients[i].n_owned;
        check_alone(&clients[i]);
    }
    ck_assert_int_eq(total, n_partitions[0] + n_partitions[1]);
}

TEST_CASE("all", .timeout = 120);

static int n_of(const struct client *c, int t)
{
    int n = 0;
    for (int i = 0; i < c->n_owned; i++) {
        n += c->owned[i].topic.b[0] == t + 1;
    }
    return n;
}

static void settle(int n_clients)
{
    for (int i = 0; i < 20; i++) {
        for (int k = 0; k < n_clients; k++) {
            turn(&clients[k]);
            run_ms(BEAT_MS);
        }
    }
}

/* A pattern matches the topics that its own member may see, whichever member's
 * heartbeat computes the assignment. */
TEST(test_pattern__without_what_is_hidden)
{
    begin(1);
    coffee_is_hidden = true;
    settle(1);
    ck_assert_int_eq(n_of(&clients[0], 0), 4);
    ck_assert_int_eq(n_of(&clients[0], 1), 0);
    settle(2);
    ck_assert_int_eq(n_of(&clients[0], 0) + n_of(&clients[1], 0), 4);
    ck_assert_int_eq(n_of(&clients[0], 1), 0);
    ck_assert_int_eq(n_of(&clients[1], 1), 3);
    lose_leadership();
    run_ms(100);
    gain_leadership();
    settle(2);
    ck_assert_int_eq(n_of(&clients[0], 1), 0);
    ck_assert_int_eq(n_of(&clients[1], 1), 3);
    coffee_is_hidden = false; /* takes effect with the next metadata change */
    grow(1, 5);               /* too many partitions for one member alone */
    settle(2);
    ck_assert_int_gt(n_of(&clients[0], 1), 0);
    ck_assert_int_eq(n_of(&clients[0], 1) + n_of(&clients[1], 1), 8);
    end();
}

/* ---- single requests ----------------------------------------------------- */
static void said(struct coordinator_consumer_heartbeat *beat)
{
    *(bool *)beat->arg = true;
}

static void call_send(struct env *env, void *arg)
{
    (void)env;
    coordinator_consumer_heartbeat(w.c, arg);
}

/* A heartbeat that subscribes to "tea", with the other fields null. */
static struct coordinator_consumer_heartbeat saying(const char *member,
                                                    const char *instance,
                                                    int32_t epoch)
{
    static const struct wire_str tea = {"tea", 3};
    return (struct coordinator_consumer_heartbeat){
        .index = INDEX,
        .api_version = 1,
        .group_id = WIRE_STR("g"),
        .member_id = wire_str_of(member),
        .instance_id = txt(instance),
        .rack_id = WIRE_NULL_STR,
        .client_id = WIRE_STR("c"),
        .client_host = WIRE_STR("/h"),
        .regex = WIRE_NULL_STR,
        .assignor = WIRE_NULL_STR,
        .member_epoch = epoch,
        .rebalance_timeout_ms = epoch == 0 ? 60000 : -1,
        .n_topics = epoch == 0 ? 1 : -1,
        .topics = &tea,
        .n_owned = epoch == 0 ? 0 : -1,
        .user = WIRE_STR("user"),
        .cb = said,
    };
}

static enum kafka_error send_message(
    struct coordinator_consumer_heartbeat *beat)
{
    static bool done;
    done = false;
    beat->arg = &done;
    sim_node_call(w.node, 0, call_send, beat);
    run_ms(50);
    ck_assert(done);
    return beat->error;
}

/* A null field keeps its previous value, even if other fields change. */
TEST(test_instance__is_kept_when_it_is_not_told)
{
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("a", "i", 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    b = saying("a", NULL, b.out_epoch);
    b.client_id = WIRE_STR("other");
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    b = saying("b", "i", 0);
    ck_assert_int_eq(send_message(&b), KAFKA_UNRELEASED_INSTANCE_ID);
    end();
}

TEST(test_group__has_a_size_limit_of_its_own)
{
    begin(1);
    w.options.group_size_max = 1;
    w.options.consumer_size_max = 2;
    restart(SIM_KILL);
    static const char *const ids[] = {"a", "b", "c"};
    for (int i = 0; i < 3; i++) {
        struct coordinator_consumer_heartbeat b = saying(ids[i], NULL, 0);
        ck_assert_int_eq(send_message(&b),
                         i < 2 ? KAFKA_NONE : KAFKA_GROUP_MAX_SIZE_REACHED);
    }
    end();
}

static void ignore_group(void *arg, struct wire_str id, uint32_t n_members)
{
    (void)arg, (void)id, (void)n_members;
}

/* Assigned partitions count against the work limit. Otherwise one step of a
 * scrape would read the assignments of hundreds of groups. */
TEST(test_group_stats__assigned_partitions_count_as_work)
{
    static const struct group_stats_visitor visitor = {.group = ignore_group};
    struct group_stats_cursor at = {0};
    int left = 100;
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("a", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_gt(b.n_assigned, 2);
    ck_assert(coordinator_group_stats(w.c, INDEX, &at, &left, &visitor, NULL));
    ck_assert_int_ge(100 - left, b.n_assigned);
    end();
}

/* A further revocation gets its own full timeout. */
TEST(test_revocation__has_its_whole_time)
{
    struct share had[4] = {{{{0}}, 0, 0}};
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("a", NULL, 0);
    b.rebalance_timeout_ms = 5000;
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    int32_t epoch = b.out_epoch;
    const char *const others[] = {"b", "c", "d"};
    for (int i = 0, n = 0; i < 2; i++) {
        for (; n < 1 + 2 * i; n++) {
            b = saying(others[n], NULL, 0);
            ck_assert_int_eq(send_message(&b), KAFKA_NONE);
        }
        /* The member has completed one revocation, and gets another. */
        b = saying("a", NULL, epoch);
        b.n_owned = 4 - 2 * i;
        b.owned = had;
        for (int k = 0; k < b.n_owned; k++) {
            had[k] = (struct share){.topic = topic_id(0), .partition = k};
        }
        ck_assert_int_eq(send_message(&b), KAFKA_NONE);
        ck_assert_int_eq(b.out_epoch, epoch);
        run_ms(4000);
    }
    b = saying("a", NULL, epoch);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    run_ms(4000);
    b = saying("a", NULL, epoch);
    ck_assert_int_eq(send_message(&b), KAFKA_UNKNOWN_MEMBER_ID);
    end();
}

static bool count_sees(const void *arg, const struct image *of,
                       struct wire_str user, struct name_list roles,
                       struct wire_str host, struct wire_str topic)
{
    int *n = (int *)(uintptr_t)arg;
    ++*n;
    return sees(&coffee_is_hidden, of, user, roles, host, topic);
}

/* A pattern is matched once per user, regardless of the order of the
 * members. */
TEST(test_pattern__is_looked_up_once_for_all_who_say_the_same)
{
    int n = 0;
    begin(1);
    for (int i = 0; i < 10; i++) {
        char id[8];
        snprintf(id, sizeof id, "m%d", i);
        struct coordinator_consumer_heartbeat b = saying(id, NULL, 0);
        b.n_topics = 0;
        b.regex = WIRE_STR("tea|coffee");
        b.user = i % 2 == 0 ? WIRE_STR("even") : WIRE_STR("odd");
        b.sees = count_sees;
        b.sees_arg = &n;
        n = 0;
        ck_assert_int_eq(send_message(&b), KAFKA_NONE);
        ck_assert_int_eq(n, i == 0 ? 2 : 4);
    }
    end();
}

/* Adds a topic whose name has the maximum length. */
static void add_long_name(uint8_t number)
{
    struct buffer b = {0};
    char name[250];
    struct image_partition part = {
        .n_replicas = 1, .replicas = {{++next_replica, 1}}, .leader = -1};
    memset(name, 'a' + number, sizeof name - 1);
    name[sizeof name - 1] = '\0';
    struct image_topic topic = {.id = {{(uint8_t)(100 + number)}},
                                .name = name,
                                .n_partitions = 1,
                                .partitions = &part};
    record_batch_begin(&b);
    record_put_topic(&b, &topic);
    apply(&b);
}

/* Matching the pattern would block the shard. A member that already has the
 * pattern keeps it. */
TEST(test_pattern__that_costs_too_much_is_refused)
{
    static char costly[12001];
    begin(1);
    for (size_t i = 0; i < sizeof costly - 1; i += 2) {
        memcpy(costly + i, ".*", 2);
    }
    struct coordinator_consumer_heartbeat b = saying("m", NULL, 0);
    b.n_topics = 0;
    b.regex = wire_str_of(costly);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    int32_t epoch = b.out_epoch;
    for (uint8_t i = 0; i < 5; i++) {
        add_long_name(i);
    }
    b = saying("other", NULL, 0);
    b.n_topics = 0;
    b.regex = (struct wire_str){costly, sizeof costly - 3};
    ck_assert_int_eq(send_message(&b), KAFKA_INVALID_REGULAR_EXPRESSION);
    b = saying("m", NULL, epoch);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_eq(b.n_assigned, 4 + 3 + 5);
    end();
}

/* Matching all these patterns takes far more work than one heartbeat may do. */
TEST(test_patterns__that_are_costly_are_matched_in_the_background)
{
    enum { MEMBERS = 8, SIZE = 1600 };
    static char costly[SIZE];
    char id[8];
    struct coordinator_consumer_heartbeat b;
    begin(1);
    for (size_t i = 0; i < SIZE; i += 2) {
        memcpy(costly + i, ".*", 2);
    }
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(id, sizeof id, "m%d", i);
        b = saying(id, NULL, 0);
        b.n_topics = 0;
        b.regex = (struct wire_str){costly, SIZE - 2 * i};
        ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    }
    int32_t epoch = b.out_epoch;
    add_long_name(0);
    b = saying(id, NULL, epoch);
    b.n_owned = 0;
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    /* The heartbeat did not wait for the patterns to be matched. */
    ck_assert_int_eq(b.out_epoch, epoch);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_eq(b.out_epoch, epoch + 1);
    /* A member that joins meanwhile gets its partitions a heartbeat later. */
    add_long_name(1);
    b = saying("late", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_eq(b.out_epoch, epoch + 1);
    restart(SIM_KILL);
    b = saying("late", NULL, epoch + 1);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_gt(b.out_epoch, epoch + 1);
    end();
}

#define FIRST_MEMBER_EPOCH 2

static enum kafka_error commit_as(const char *member, int32_t epoch,
                                  const char *topic)
{
    struct ask *a = commit_new("g", member, epoch, topic, 0, 5);
    a->commit.api_version = 9;
    ask_send(a);
    return outcome(a);
}

static enum kafka_error commit_and_delete(const char *topic)
{
    ck_assert_int_eq(commit_as("m", FIRST_MEMBER_EPOCH, topic), KAFKA_NONE);
    return outcome(offset_delete("g", topic, 0));
}

TEST(test_offset__is_kept_while_a_pattern_means_its_topic)
{
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("m", NULL, 0);
    b.n_topics = 0;
    b.regex = WIRE_STR("cof+ee");
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_eq(b.out_epoch, FIRST_MEMBER_EPOCH);
    ck_assert_int_eq(commit_and_delete("coffee"),
                     KAFKA_GROUP_SUBSCRIBED_TO_TOPIC);
    ck_assert_int_eq(commit_and_delete("tea"), KAFKA_NONE);
    ck_assert_int_eq(committed("g", "coffee", 0), 5);
    ck_assert_int_eq(committed("g", "tea", 0), -1);
    end();
}

static void call_space(struct env *env, void *arg)
{
    (void)env;
    if (arg == NULL) {
        w.host->busy = true;
    } else {
        fake_give_room(w.host);
    }
}

/* The record for a classic group becoming empty arrives after the first KIP-848
 * member has joined, and has no effect. */
TEST(test_group__is_taken_over_while_it_ends)
{
    bool done = false;
    begin(1);
    struct ask *joined = join("g", "");
    run_ms(20);
    ck_assert_int_eq(joined->error, KAFKA_NONE);
    ck_assert_int_eq(outcome(sync_as(joined)), KAFKA_NONE);
    sim_node_call(w.node, 0, call_space, NULL);
    struct ask *first = commit("other", "", -1, "tea", 0, 1);
    struct coordinator_consumer_heartbeat b = saying("m", NULL, 0);
    b.arg = &done;
    sim_node_call(w.node, 0, call_send, &b);
    ck_assert_int_eq(outcome(leave_as("g", joined->out_member, NULL)),
                     KAFKA_NONE);
    ck_assert(!done);
    sim_node_call(w.node, 0, call_space, &w);
    ck_assert_int_eq(outcome(first), KAFKA_NONE);
    run_ms(50);
    ck_assert(done);
    ck_assert_int_eq(b.error, KAFKA_NONE);
    b = saying("m", NULL, b.out_epoch);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    free(joined);
    end();
}

/* Heartbeats that are queued before or after their member's removal. */
TEST(test_member__is_heard_while_the_log_is_full)
{
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("m", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    int32_t epoch = b.out_epoch;
    for (int i = 0; i < 2; i++) {
        bool done = false;
        run_ms(CONSUMER_SESSION_MS - 2000);
        sim_node_call(w.node, 0, call_space, NULL);
        struct ask *first = commit("other", "", -1, "tea", 0, 1);
        run_ms(i == 0 ? 1000 : 3000);
        b = saying("m", NULL, epoch);
        b.arg = &done;
        sim_node_call(w.node, 0, call_send, &b);
        run_ms(i == 0 ? 3000 : 1000);
        sim_node_call(w.node, 0, call_space, &w);
        ck_assert_int_eq(outcome(first), KAFKA_NONE);
        run_ms(50);
        ck_assert(done);
        ck_assert_int_eq(b.error, KAFKA_NONE);
        b = saying("m", NULL, epoch);
        ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    }
    end();
}

static enum kafka_error fetch_as(const char *member, int32_t epoch)
{
    struct ask *a = ask_new(FETCH, "g");
    a->fetches[0].topic = WIRE_STR("tea");
    a->fetch = (struct coordinator_fetch){.index = INDEX,
                                          .api_version = 9,
                                          .group_id = txt(a->group),
                                          .member_id = wire_str_of(member),
                                          .member_epoch = epoch,
                                          .n_offsets = 1,
                                          .offsets = a->fetches,
                                          .cb = fetch_cb,
                                          .arg = a};
    ask_send(a);
    return outcome(a);
}

/* OffsetFetch accepts a just-outdated member epoch. In platformatic/kafka 267,
 * a rejection made the client skip to the log end. */
TEST(test_offsets__are_told_to_who_is_behind_platformatic_267)
{
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("a", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    int32_t old = b.out_epoch;
    b = saying("b", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    b = saying("a", NULL, old);
    b.n_owned = 0;
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_gt(b.out_epoch, old);
    ck_assert_int_eq(fetch_as("a", old), KAFKA_NONE);
    ck_assert_int_eq(fetch_as("a", b.out_epoch), KAFKA_NONE);
    ck_assert_int_eq(fetch_as("a", b.out_epoch + 1), KAFKA_STALE_MEMBER_EPOCH);
    ck_assert_int_eq(fetch_as("c", old), KAFKA_UNKNOWN_MEMBER_ID);
    end();
}

static int32_t told_to_wait(const char *group, const char *member)
{
    struct coordinator_consumer_heartbeat b = saying(member, NULL, 0);
    b.group_id = wire_str_of(group);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    return b.heartbeat_ms;
}

/* Members learn of a new assignment only from their next heartbeat. */
TEST(test_heartbeats__come_as_often_as_the_load_lets_them)
{
    struct buffer set = {0};
    begin(1);
    w.options.consumer_session_ms = 600000;
    w.options.consumer_heartbeat_ms = 5000;
    w.options.consumer_heartbeat_least_ms = 1000;
    restart(SIM_KILL);
    for (int i = 0; i <= LIMIT_BEATS_PER_SECOND; i++) {
        char group[16];
        snprintf(group, sizeof group, "many-%d", i);
        ck_assert_int_eq(told_to_wait(group, "m"),
                         i < LIMIT_BEATS_PER_SECOND ? 1000 : 2000);
    }
    /* The new member waits for partitions that the first member still owns. */
    ck_assert_int_eq(told_to_wait("many-0", "waits"), 1000);
    record_batch_begin(&set);
    record_put_config(&set, CONFIG_GROUP, "many-1",
                      "consumer.heartbeat.interval.ms", "7000");
    apply(&set);
    ck_assert_int_eq(told_to_wait("many-1", "waits"), 7000);
    struct coordinator_consumer_heartbeat b =
        saying("waits", NULL, CONSUMER_LEAVES);
    b.group_id = WIRE_STR("many-0");
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    restart(SIM_KILL); /* the next coordinator computes the same interval */
    ck_assert_int_eq(told_to_wait("many-2", "m"), 2000);
    end();
}

/* A commit with an older epoch is accepted for the partitions that the member
 * already owned in that epoch. */
TEST(test_commit__with_an_older_epoch_kafka_20066)
{
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("a", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    int32_t old = b.out_epoch;
    grow(0, 1);
    b = saying("a", NULL, old);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_gt(b.out_epoch, old);
    for (int32_t partition = 3; partition <= 4; partition++) {
        struct client *c = &clients[0];
        *c = (struct client){.in = true, .id = "a", .epoch = old, .n_owned = 1};
        c->owned[0] =
            (struct share){.topic = topic_id(0), .partition = partition};
        send_commit(c);
        c->in = false; /* disables the usual check of the response */
        run_ms(50);
        ck_assert(!c->committing);
        ck_assert_int_eq(
            c->commit.error != KAFKA_NONE ? c->commit.error : c->offset.error,
            partition == 3 ? KAFKA_NONE : KAFKA_STALE_MEMBER_EPOCH);
    }
    end();
}

TEST(test_join__without_subscription_librdkafka_5488)
{
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("a", NULL, 0);
    b.n_topics = -1;
    ck_assert_int_eq(send_message(&b), KAFKA_INVALID_REQUEST);
    b = saying("a", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    ck_assert_int_eq(b.n_assigned, 4);
    b = saying("unknown", NULL, b.out_epoch);
    ck_assert_int_eq(send_message(&b), KAFKA_UNKNOWN_MEMBER_ID);
    end();
}

TEST(test_heartbeat__says_what_the_commit_did_franz_go_1326)
{
    begin(1);
    struct coordinator_consumer_heartbeat b = saying("a", NULL, 0);
    ck_assert_int_eq(send_message(&b), KAFKA_NONE);
    int32_t epoch = b.out_epoch;
    ck_assert_int_eq(commit_as("a", epoch, "tea"), KAFKA_NONE);
    run_ms(CONSUMER_SESSION_MS + 1000);
    ck_assert_int_eq(commit_as("a", epoch, "tea"), KAFKA_UNKNOWN_MEMBER_ID);
    b = saying("a", NULL, epoch);
    ck_assert_int_eq(send_message(&b), KAFKA_UNKNOWN_MEMBER_ID);
    end();
}

TEST(test_members__never_share_a_partition, 0, 12)
{
    struct prng rng;
    prng_seed(&rng, (uint64_t)_i + 1);
    begin((uint64_t)_i + 1);
    for (int i = 0; i < STEPS; i++) {
        step(&rng);
    }
    calm = true;
    for (int i = 0; i < N_CLIENTS; i++) {
        clients[i].silent = clients[i].forgetful = false;
    }
    for (int i = 0; i < 600; i++) {
        turn(&clients[i % N_CLIENTS]);
        run_ms(BEAT_MS / N_CLIENTS);
    }
    check_all_had();
    end();
}
