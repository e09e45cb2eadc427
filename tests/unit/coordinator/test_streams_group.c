/* Streams groups at their coordinator. Subtopology 0 reads "input" and writes
 * "moved"; subtopology 1 reads "moved", and has the changelog "store". */
#include "coordinator/streams/streams_group.h"
#include "coordinator/streams/tasks.h"
#include "metadata/image/features.h"
#include "tests/unit/coordinator/roster_world.h"
#include "tests/unit/support/runner/test.h"

#define WIDTH \
    4 /* tasks of each subtopology; a set of tasks has a bit for each */
#define ALL_TASKS 0xffu
#define STATEFUL_TASKS 0xf0u
#define REVOCATION_MS 60000

struct client {
    /* The id's first letter selects the process and the endpoint's port. */
    const char *id;
    int32_t epoch, endpoints_epoch;
    unsigned assigned[TASK_ROLES], owned[TASK_ROLES];
    bool clings; /* the member revokes no tasks */
    bool quiet;  /* the member does not report its tasks */
    bool shuts_down;
    unsigned statuses;
    int n_endpoints;
};

static struct streams_group_heartbeat last;
static struct wire_str sources[2], sink;
static struct streams_group_heartbeat_request_topic_info moved, store;
static struct streams_group_heartbeat_request_subtopology subtopologies[2];

static void begin(void)
{
    roster_world_begin(1, NULL);
    sources[0] = txt("input");
    sources[1] = txt("joined");
    moved = (struct streams_group_heartbeat_request_topic_info){
        .name = txt("moved")};
    sink = moved.name;
    store.name = txt("store");
    subtopologies[0] = (struct streams_group_heartbeat_request_subtopology){
        .subtopology_id = txt("0"),
        .source_topics = sources,
        .n_source_topics = 1,
        .repartition_sink_topics = &sink,
        .n_repartition_sink_topics = 1};
    subtopologies[1] = (struct streams_group_heartbeat_request_subtopology){
        .subtopology_id = txt("1"),
        .repartition_source_topics = &moved,
        .n_repartition_source_topics = 1,
        .state_changelog_topics = &store,
        .n_state_changelog_topics = 1};
    add_partitions("input", WIDTH);
}

static void create_internal_topics(void)
{
    add_partitions("moved", WIDTH);
    add_partitions("store", WIDTH);
}

static struct task_set set_of(unsigned bits)
{
    struct task_set tasks = {0};
    for (int i = 0; i < 2 * WIDTH; i++) {
        if (bits >> i & 1) {
            task_set_add(
                &outputs, &tasks,
                (struct task){txt(i < WIDTH ? "0" : "1"), i % WIDTH, 0});
        }
    }
    return tasks;
}

static unsigned bits_of(
    const struct streams_group_heartbeat_response_task_ids *ids, int n)
{
    unsigned bits = 0;
    for (int i = 0; i < n; i++) {
        for (int k = 0; k < ids[i].n_partitions; k++) {
            bits |= 1u << ((ids[i].subtopology_id.p[0] - '0') * WIDTH +
                           ids[i].partitions[k]);
        }
    }
    return bits;
}

static void take_response(struct client *c,
                          const struct streams_group_heartbeat_response *out)
{
    c->epoch = out->member_epoch;
    c->endpoints_epoch = out->endpoint_information_epoch;
    if (out->n_partitions_by_user_endpoint >= 0) {
        c->n_endpoints = out->n_partitions_by_user_endpoint;
    }
    if (out->n_active_tasks >= 0) {
        c->assigned[TASK_ACTIVE] =
            bits_of(out->active_tasks, out->n_active_tasks);
        c->assigned[TASK_STANDBY] =
            bits_of(out->standby_tasks, out->n_standby_tasks);
    }
    for (int role = 0; role < TASK_ROLES; role++) {
        c->owned[role] = c->assigned[role] | (c->clings ? c->owned[role] : 0);
    }
    c->statuses = 0;
    for (int i = 0; i < out->n_status; i++) {
        c->statuses |= 1u << out->status[i].status_code;
    }
}

static void call_heartbeat(struct env *env, void *arg)
{
    (void)env;
    streams_group_heartbeat(w.c, arg);
}

static enum kafka_error beat(struct client *c)
{
    static struct streams_group_heartbeat_request_topology topology = {
        .subtopologies = subtopologies, .n_subtopologies = 2};
    static struct streams_group_heartbeat_request_endpoint endpoint;
    struct streams_group_heartbeat_request *in = &last.in;
    struct task_set active = set_of(c->owned[TASK_ACTIVE]),
                    standby = set_of(c->owned[TASK_STANDBY]);
    last = (struct streams_group_heartbeat){.request = request_new(),
                                            .api_version = 1};
    streams_group_heartbeat_request_init(in);
    in->member_id = txt(c->id);
    in->member_epoch = c->epoch;
    in->endpoint_information_epoch = c->endpoints_epoch;
    in->shutdown_application = c->shuts_down;
    if (c->epoch == ROSTER_JOINS) {
        endpoint.port = (uint8_t)c->id[0];
        in->user_endpoint = &endpoint;
        in->topology = &topology;
        in->rebalance_timeout_ms = REVOCATION_MS;
        in->process_id = (struct wire_str){c->id, 1};
    }
    if (c->epoch == ROSTER_JOINS || !c->quiet) {
        TASK_SET_WRITE(&outputs, &active, in, active_tasks);
        TASK_SET_WRITE(&outputs, &standby, in, standby_tasks);
        in->n_warmup_tasks = 0;
    }
    if (request_run(call_heartbeat, &last.request) == KAFKA_NONE) {
        take_response(c, &last.out);
    }
    return last.request.error;
}

static void settle(struct client *clients, int n)
{
    for (int i = 0; i < 5 * n; i++) {
        ck_assert_int_eq(beat(&clients[i % n]), KAFKA_NONE);
    }
}

static void leave(struct client *c)
{
    c->epoch = ROSTER_LEAVES;
    ck_assert_int_eq(beat(c), KAFKA_NONE);
    *c = (struct client){.id = c->id};
}

/* Commits for the first of these tasks. */
static enum kafka_error commit_task(const char *member, int32_t epoch,
                                    unsigned tasks, bool transactional)
{
    int task = __builtin_ctz(tasks);
    struct ask *a = commit_new(
        "g", member, epoch, task < WIDTH ? "input" : "moved", task % WIDTH, 1);
    a->commit.api_version = 9;
    a->commit.transactional = transactional;
    ask_send(a);
    return outcome(a);
}

static void expect_status(struct client *c, enum streams_status status)
{
    settle(c, 1);
    ck_assert_uint_eq(c->statuses, 1u << status);
}

TEST_CASE("all", .timeout = 120, .setup = begin, .teardown = roster_world_end);

TEST(test_topics__are_sized_and_awaited)
{
    static int16_t first;
    static struct streams_group_heartbeat_request_copartition_group both = {
        .source_topics = &first,
        .n_source_topics = 1,
        .repartition_source_topics = &first,
        .n_repartition_source_topics = 1};
    struct client a = {.id = "a"};
    subtopologies[1].source_topics = &sources[1];
    subtopologies[1].copartition_groups = &both;
    subtopologies[1].n_source_topics = subtopologies[1].n_copartition_groups =
        1;
    expect_status(&a, STREAMS_MISSING_SOURCE_TOPICS);
    ck_assert_int_eq(last.n_missing, 0);
    add_partitions("joined", 2);
    expect_status(&a, STREAMS_MISSING_INTERNAL_TOPICS);
    ck_assert_str_eq(listed(), "streams NotReady");
    ck_assert(last.n_missing == 2 && a.owned[TASK_ACTIVE] == 0);
    for (int i = 0; i < last.n_missing; i++) {
        ck_assert_int_eq(last.missing[i].replication_factor, -1);
        add_partitions(last.missing[i].name, last.missing[i].n_partitions);
    }
    a.quiet = true;
    settle(&a, 1);
    ck_assert(a.statuses == 0 && a.owned[TASK_ACTIVE] == 0x3f);
    add_partitions("joined", 1);
    expect_status(&a, STREAMS_WRONG_PARTITION_COUNTS);
    ck_assert_uint_eq(a.owned[TASK_ACTIVE], 0);
}

TEST(test_topology__is_bounded_and_changes_only_without_members)
{
    struct client a = {.id = "a"}, b = {.id = "b"};
    settle(&a, 1);
    moved.partitions = LIMIT_STREAMS_TASKS;
    ck_assert_int_eq(beat(&b), KAFKA_INVALID_REQUEST);
    leave(&a);
    ck_assert_int_eq(beat(&b), KAFKA_STREAMS_INVALID_TOPOLOGY);
    moved.partitions = 3;
    settle(&b, 1);
    ck_assert_int_eq(last.missing[1].n_partitions, 3);
}

TEST(test_initial_delay__keeps_the_interval_while_sources_are_missing)
{
    struct client a = {.id = "a"};
    sources[0] = txt("late");
    configure_group("streams.initial.rebalance.delay.ms", "3000");
    settle(&a, 1);
    ck_assert_int_eq(last.out.heartbeat_interval_ms, ROSTER_HEARTBEAT_MS);
    add_partitions("late", WIDTH);
    create_internal_topics();
    expect_status(&a, STREAMS_ASSIGNMENT_DELAYED);
    ck_assert_int_eq(last.out.heartbeat_interval_ms,
                     STREAMS_PENDING_HEARTBEAT_MS);
    ck_assert_str_eq(listed(), "streams Assigning");
    run_ms(3000);
    settle(&a, 1);
    ck_assert_uint_eq(a.owned[TASK_ACTIVE], ALL_TASKS);
}

TEST(test_commit__with_an_old_epoch_needs_continuous_ownership)
{
    struct client c[] = {{.id = "a"}, {.id = "b"}};
    create_internal_topics();
    settle(c, 1);
    int32_t old = c[0].epoch;
    settle(c, 2);
    unsigned kept = c[0].owned[TASK_ACTIVE], lost = c[1].owned[TASK_ACTIVE];
    ck_assert_int_eq(commit_task("a", old, lost, true),
                     KAFKA_ILLEGAL_GENERATION);
    leave(&c[1]);
    settle(c, 1);
    fail_over();
    ck_assert_int_eq(commit_task("a", old, kept, false), KAFKA_NONE);
    ck_assert_int_eq(commit_task("a", old, lost, false),
                     KAFKA_STALE_MEMBER_EPOCH);
    ck_assert_int_eq(commit_task("a", c[0].epoch, lost, false), KAFKA_NONE);
    ck_assert_int_eq(commit_task("a", c[0].epoch + 1, kept, false),
                     KAFKA_STALE_MEMBER_EPOCH);
    ck_assert_int_eq(commit_task("b", old, lost, true),
                     KAFKA_UNKNOWN_MEMBER_ID);
}

TEST(test_member_that_does_not_revoke__is_removed)
{
    struct client c[] = {{.id = "a", .clings = true}, {.id = "b"}};
    create_internal_topics();
    settle(c, 2);
    fail_over();
    run_ms(REVOCATION_MS - 2000);
    settle(c, 2);
    ck_assert_uint_eq(c[1].owned[TASK_ACTIVE], 0);
    ck_assert_str_eq(listed(), "streams Reconciling");
    run_ms(2000);
    ck_assert_int_eq(beat(&c[0]), KAFKA_UNKNOWN_MEMBER_ID);
    settle(&c[1], 1);
    ck_assert_uint_eq(c[1].owned[TASK_ACTIVE], ALL_TASKS);
}

TEST(test_fenced_member__can_rejoin_kafka_19233)
{
    struct client a = {.id = "a"};
    create_internal_topics();
    settle(&a, 1);
    a.epoch++;
    ck_assert_int_eq(beat(&a), KAFKA_FENCED_MEMBER_EPOCH);
    a = (struct client){.id = "a"};
    settle(&a, 1);
    ck_assert_uint_eq(a.owned[TASK_ACTIVE], ALL_TASKS);
}

/* The committed offset precedes the group's records in the log, and no
 * heartbeat arrives after the coordinator has loaded the group. */
TEST(test_compacted_group__loads_as_stable_kafka_20254_19661)
{
    struct client c[] = {{.id = "a"}, {.id = "b"}};
    create_internal_topics();
    ck_assert_int_eq(outcome(commit("g", "", -1, "input", 0, 42)), KAFKA_NONE);
    settle(c, 2);
    int32_t epoch = c[0].epoch;
    compact_and_restart();
    ck_assert_str_eq(listed(), "streams Stable");
    ck_assert_int_eq(committed("g", "input", 0), 42);
    ck_assert_int_eq(beat(&c[0]), KAFKA_NONE);
    ck_assert_int_eq(c[0].epoch, epoch);
    ck_assert_int_eq(last.out.n_partitions_by_user_endpoint, -1);
    run_ms(2 * (uint64_t)w.options.offsets_retention_ms);
    ck_assert_str_eq(listed(), "");
}

/* Writes records in which two members briefly own the same tasks. A coordinator
 * sees such records if compaction removes the first owner's revocation during
 * the load. */
static enum kafka_error write_two_owners(struct replicated_write *write,
                                         const void *state)
{
    struct roster_draft d;
    roster_draft_begin(&d, &streams_group_type, write, state, txt("g"));
    const void *a =
        roster_member_value(roster_member(d.roster, txt("a")), ROSTER_CURRENT);
    const void *b =
        roster_member_value(roster_member(d.roster, txt("b")), ROSTER_CURRENT);
    roster_put(&d, ROSTER_CURRENT, txt("a"), b);
    roster_put(&d, ROSTER_CURRENT, txt("b"), b);
    roster_put(&d, ROSTER_CURRENT, txt("a"), a);
    roster_draft_end(&d);
    return KAFKA_NONE;
}

static void two_owners_written(struct replicated_write *write, void *state)
{
    ck_assert(state != NULL && write->error == KAFKA_NONE);
}

static void call_write(struct env *env, void *arg)
{
    (void)env;
    replicated_write(coordinator_log(w.c), INDEX, arg);
}

TEST(test_replay__tolerates_two_owners_kafka_19862)
{
    struct client c[] = {{.id = "a"}, {.id = "b", .clings = true}, {.id = "c"}};
    struct replicated_write write = {.decide = write_two_owners,
                                     .done = two_owners_written};
    create_internal_topics();
    settle(c, 2);
    sim_node_call(w.node, 0, call_write, &write);
    run_ms(50);
    fail_over();
    ck_assert_str_eq(listed(), "streams Stable");
    settle(c, 3);
    ck_assert_uint_ne(c[1].owned[TASK_ACTIVE], c[1].assigned[TASK_ACTIVE]);
    ck_assert_uint_eq(c[1].owned[TASK_ACTIVE] & c[2].owned[TASK_ACTIVE], 0);
}

TEST(test_empty_group__converts_to_classic_and_back)
{
    struct client a = {.id = "a"};
    create_internal_topics();
    settle(&a, 1);
    ck_assert_int_eq(commit_task("a", a.epoch, 1, false), KAFKA_NONE);
    ck_assert_int_eq(outcome(join("g", "")), KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    leave(&a);
    struct ask *classic = join("g", "");
    run_ms(50);
    ck_assert_int_eq(beat(&a), KAFKA_GROUP_ID_NOT_FOUND);
    ck_assert_int_eq(outcome(sync_as(classic)), KAFKA_NONE);
    fail_over();
    ck_assert_str_eq(listed(), "classic Stable");
    ck_assert_int_eq(outcome(leave_as("g", classic->out_member, NULL)),
                     KAFKA_NONE);
    free(classic);
    settle(&a, 1);
    compact_and_restart();
    ck_assert_str_eq(listed(), "streams Stable");
    ck_assert_int_eq(committed("g", "input", 0), 1);
}

TEST(test_shutdown__holds_until_the_group_is_empty)
{
    struct client c[] = {{.id = "a"}, {.id = "b"}};
    create_internal_topics();
    settle(c, 2);
    c[0].shuts_down = true;
    leave(&c[0]);
    expect_status(&c[1], STREAMS_SHUTDOWN_APPLICATION);
    leave(&c[1]);
    settle(c, 1);
    ck_assert_uint_eq(c[0].statuses, 0);
}

TEST(test_endpoints__merge_threads_and_drop_departed_members)
{
    struct client c[] = {{.id = "a1"}, {.id = "a2"}, {.id = "b"}};
    create_internal_topics();
    settle(c, 3);
    ck_assert_int_eq(c[0].n_endpoints, 2);
    configure_group("streams.assignment.interval.ms", "15000");
    leave(&c[2]);
    settle(c, 1);
    ck_assert_int_eq(c[0].n_endpoints, 1);
}

/* ---- topology descriptions ----------------------------------------------- */
static void finalize(void)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, LEVEL_SCHEMAS, 0);
    image_change(&b);
}

static bool is_asked(struct client *c)
{
    ck_assert_int_eq(beat(c), KAFKA_NONE);
    return last.out.topology_description_required;
}

static void call_update(struct env *env, void *arg)
{
    (void)env;
    streams_description_update(w.c, arg);
}

/* Uploads a description of global stores, whose sources have this name. */
static enum kafka_error upload(const char *member, struct wire_str name,
                               int n_stores)
{
    struct streams_description_update u = {.request = request_new(),
                                           .in.member_id = txt(member)};
    __typeof__(u.in.topology_description) *graph = &u.in.topology_description;
    graph->n_global_stores = n_stores;
    graph->global_stores =
        arena_array(&outputs, (size_t)n_stores, sizeof *graph->global_stores);
    for (int i = 0; i < n_stores; i++) {
        graph->global_stores[i].source.name = name;
        graph->global_stores[i].source.node_type = 1;
        graph->global_stores[i].processor.node_type = 2;
    }
    return request_run(call_update, &u.request);
}

static void call_describe(struct env *env, void *arg)
{
    (void)env;
    streams_group_describe(w.c, arg);
}

static bool has_description(void)
{
    struct streams_group_describe d = {.request = request_new(),
                                       .include_description = true};
    ck_assert_int_eq(request_run(call_describe, &d.request), KAFKA_NONE);
    if (d.out.topology_description_status == DESCRIPTION_NOT_STORED) {
        return false;
    }
    ck_assert_int_eq(d.out.topology_description_status, DESCRIPTION_AVAILABLE);
    return wire_str_is(d.out.topology_description->global_stores[0].source.name,
                       "source");
}

TEST(test_description__waits_for_its_feature_level)
{
    struct client a = {.id = "a"};
    ck_assert(!is_asked(&a));
    ck_assert_int_eq(upload("a", txt("source"), 1), KAFKA_UNSUPPORTED_VERSION);
    finalize();
    ck_assert(is_asked(&a));
}

TEST(test_description__is_asked_of_one_member_at_a_time)
{
    struct client a = {.id = "a"}, b = {.id = "b"};
    finalize();
    ck_assert(is_asked(&a) && !is_asked(&b) && !is_asked(&a));
    run_ms(30000);
    ck_assert(is_asked(&b));
    ck_assert_int_eq(upload("c", txt("source"), 1), KAFKA_UNKNOWN_MEMBER_ID);
    ck_assert_int_eq(upload("b", txt("source"), 1), KAFKA_NONE);
    run_ms(30000);
    ck_assert(!is_asked(&a));
}

TEST(test_description__lasts_until_the_application_starts_anew)
{
    struct client a = {.id = "a"}, b = {.id = "b"};
    finalize();
    ck_assert(is_asked(&a) && !has_description());
    ck_assert_int_eq(upload("a", txt("source"), 1), KAFKA_NONE);
    ck_assert(!is_asked(&b) && has_description());
    leave(&a);
    leave(&b);
    ck_assert(has_description());
    ck_assert(is_asked(&a) && !has_description());
    ck_assert_int_eq(upload("a", txt("source"), 1), KAFKA_NONE);
    compact_and_restart();
    ck_assert(!is_asked(&a) && has_description());
}

TEST(test_description__that_is_too_large_is_not_asked_for_again)
{
    static const char name[1024];
    struct client a = {.id = "a"};
    finalize();
    ck_assert(is_asked(&a));
    ck_assert_int_eq(upload("a", (struct wire_str){name, sizeof name},
                            LIMIT_STREAMS_DESCRIPTION / sizeof name),
                     KAFKA_STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED);
    run_ms(30000);
    ck_assert(!is_asked(&a) && !has_description());
    leave(&a);
    ck_assert(is_asked(&a));
}

static void check_exclusive(const struct client *c)
{
    for (int i = 0; i < ROSTER_SIZE_MAX; i++) {
        const unsigned *x = c[i].owned;
        ck_assert_uint_eq(x[TASK_ACTIVE] & x[TASK_STANDBY], 0);
        for (int k = 0; k < i; k++) {
            const unsigned *y = c[k].owned;
            unsigned both = c[i].id[0] != c[k].id[0]
                                ? x[TASK_ACTIVE] & y[TASK_ACTIVE]
                                : (x[TASK_ACTIVE] | x[TASK_STANDBY]) &
                                      (y[TASK_ACTIVE] | y[TASK_STANDBY]);
            ck_assert_msg(both == 0, "%s and %s hold %x", c[i].id, c[k].id,
                          both);
        }
    }
}

static void random_step(struct prng *random, struct client *c)
{
    uint64_t choice = prng_below(random, 100);
    c->clings = prng_chance(random, 1, 3);
    struct client deaf = *c;
    if (choice < 2) {
        fail_over();
    } else if (choice < 4) {
        configure_group("streams.num.standby.replicas",
                        choice == 2 ? "1" : "2");
    } else if (choice < 10 && c->epoch > 0) {
        leave(c);
    } else if (choice < 20) {
        /* The response is lost, so the next heartbeat reports the tasks. */
        ck_assert_int_eq(beat(&deaf), KAFKA_NONE);
        c->quiet = false;
    } else {
        ck_assert_int_eq(beat(c), KAFKA_NONE);
        c->quiet = prng_chance(random, 1, 3);
    }
}

TEST(test_random_members__never_hold_a_task_twice, 0, 8)
{
    struct client c[ROSTER_SIZE_MAX] = {{.id = "a1"}, {.id = "a2"},
                                        {.id = "a3"}, {.id = "b1"},
                                        {.id = "b2"}, {.id = "c1"}};
    struct prng random;
    unsigned active = 0, standby = 0;
    prng_seed(&random, (uint64_t)_i);
    create_internal_topics();
    for (int step = 1; step <= 1000; step++) {
        random_step(&random, &c[prng_below(&random, ROSTER_SIZE_MAX)]);
        check_exclusive(c);
        if (step % 400 == 0) {
            compact_and_restart();
        }
    }
    for (int i = 0; i < ROSTER_SIZE_MAX; i++) {
        c[i].clings = c[i].quiet = false;
    }
    configure_group("streams.num.standby.replicas", "2");
    settle(c, ROSTER_SIZE_MAX);
    for (int i = 0; i < ROSTER_SIZE_MAX; i++) {
        active += c[i].owned[TASK_ACTIVE];
        standby += c[i].owned[TASK_STANDBY];
    }
    ck_assert(active == ALL_TASKS && standby == 2 * STATEFUL_TASKS);
    ck_assert_str_eq(listed(), "streams Stable");
}
