/* Requests about many groups, on three simulated brokers that are 20 ms apart.
 * The loop tests run with N and with 10 N groups, and have the same limits. */
#include <string.h>

#include "base/assert.h"
#include "monitoring/cluster_groups.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/apis.h"
#include "schema/consumer_group_describe.h"
#include "schema/describe_groups.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/find_coordinator.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"
#include "schema/share_group_describe.h"
#include "schema/streams_group_describe.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define GROUPS_MAX 10000
#define PARTITIONS 10
#define PIPELINED 100
#define ONE_WAY (20 * SIM_MS)
#define ROUND_TRIP (2 * ONE_WAY)
/* Every so many groups, one is larger than a piece's memory reservation. */
#define LARGE_EVERY 97
#define LARGE_METADATA 4000
#define SCRAPE_MS 2500 /* as in monitoring/gather.c */

static const char *const addresses[] = {"b0:9092", "b1:9092", "b2:9092"};
static struct sim *sim;
static struct unit_broker units[BROKERS];
static struct unit_client clients[BROKERS];
static struct arena arena;
static int n_groups;
static struct wire_str names[GROUPS_MAX];
static int32_t coordinators[GROUPS_MAX];

static void begin(void)
{
    sim = sim_new(1);
    assert_set_thorough(false); /* it visits all groups after each commit */
    arena_init(&arena, 0);
    for (int i = 0; i < BROKERS; i++) {
        units[i] = (struct unit_broker){
            .n_shards = 2,
            .properties = arena_printf(
                &arena,
                "node.id=%d\nlisteners=PLAINTEXT://%s\npeer.listener=b%d:9093\n"
                "log.dirs=/data\nshards=2\nseeds=b0:9093,b1:9093,b2:9093\n",
                i, addresses[i], i)};
        unit_broker_start(sim, arena_printf(&arena, "b%d", i), &units[i]);
    }
    struct sim_node *host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    for (int i = 0; i < BROKERS; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[i],
                                    60 * SIM_S));
        unit_client_connect(&clients[i], sim, host, addresses[i], &arena);
    }
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    struct find_coordinator_request q = {.key = WIRE_STR("x")};
    struct find_coordinator_response a;
    unit_client_call(&clients[0], API_FIND_COORDINATOR, 3, &q, &a);
    sim_run_for(sim, 5 * SIM_S);
}

static void end(void)
{
    for (int i = 0; i < BROKERS; i++) {
        unit_client_close(&clients[i]);
    }
    sim_free(sim);
    arena_free(&arena);
}

static void name_groups(int n)
{
    n_groups = n;
    for (int i = 0; i < n; i++) {
        names[i] = wire_str_of(arena_printf(&arena, "g%d", i));
    }
    struct find_coordinator_request q = {.coordinator_keys = names,
                                         .n_coordinator_keys = n};
    struct find_coordinator_response a;
    unit_client_call(&clients[0], API_FIND_COORDINATOR, 4, &q, &a);
    for (int i = 0; i < n; i++) {
        ck_assert_int_eq(a.coordinators[i].error_code, KAFKA_NONE);
        coordinators[i] = a.coordinators[i].node_id;
    }
}

static void separate_brokers(void)
{
    for (int i = 0; i < BROKERS; i++) {
        for (int k = 1; k < BROKERS; k++) {
            sim_net_delay(sim, units[i].node, units[(i + k) % BROKERS].node,
                          ONE_WAY, SIM_US);
        }
    }
    sim_run_for(sim, SIM_S);
}

static int metadata_size(int group)
{
    return group % LARGE_EVERY == 0 ? LARGE_METADATA : 1;
}

/* Group i commits offset i in each partition. */
static void create_groups(int n)
{
    static char metadata[LARGE_METADATA];
    struct offset_commit_request_partition p[PARTITIONS];
    struct offset_commit_request_topic t = {
        .name = WIRE_STR("t"), .partitions = p, .n_partitions = PARTITIONS};
    memset(metadata, 'm', sizeof metadata);
    name_groups(n);
    for (int first = 0; first < n; first += PIPELINED) {
        for (int i = first; i < first + PIPELINED; i++) {
            for (int k = 0; k < PARTITIONS; k++) {
                p[k] = (struct offset_commit_request_partition){
                    k, i, -1, {metadata, metadata_size(i)}};
            }
            struct offset_commit_request q = {
                names[i], -1, WIRE_STR(""), WIRE_NULL_STR, -1, &t, 1};
            unit_client_send(&clients[coordinators[i]], API_OFFSET_COMMIT, 4,
                             &q);
        }
        for (int i = first; i < first + PIPELINED; i++) {
            struct offset_commit_response a;
            unit_client_receive(&clients[coordinators[i]], API_OFFSET_COMMIT, 4,
                                &a);
            ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
        }
    }
    separate_brokers();
}

/* Sends a request to broker 0, and returns the whole round trips it took. */
static uint64_t round_trips(int16_t key, int version, const void *q, void *a)
{
    uint64_t begun = sim_now_ns(sim);
    unit_client_call(&clients[0], key, version, q, a);
    return (sim_now_ns(sim) - begun) / ROUND_TRIP;
}

/* `own`: the error of a group that broker 0 coordinates. */
static void expect_group(int i, struct wire_str id, int16_t error, int16_t own)
{
    ck_assert(wire_str_equal(id, names[i]));
    ck_assert_int_eq(error, coordinators[i] == 0 ? own : KAFKA_NOT_COORDINATOR);
}

static struct offset_fetch_request fetch_of_all(void)
{
    struct offset_fetch_request q = {
        .groups = arena_array(&arena, (size_t)n_groups, sizeof *q.groups),
        .n_groups = n_groups};
    for (int i = 0; i < n_groups; i++) {
        q.groups[i] = (struct offset_fetch_request_group){.group_id = names[i],
                                                          .n_topics = -1};
    }
    return q;
}

struct allocations {
    uint64_t total, most; /* most: in one event loop iteration */
};

/* The coordinator allocates once for each group whose offsets it lists. */
static void count_allocations(void *arg, struct sim_node *node)
{
    struct allocations *a = arg;
    uint64_t total = sim_node_allocations(units[0].node);
    (void)node;
    a->most = total - a->total > a->most ? total - a->total : a->most;
    a->total = total;
}

static void expect_offset_fetch(void)
{
    struct allocations allocations = {sim_node_allocations(units[0].node), 0};
    struct offset_fetch_request q = fetch_of_all();
    struct offset_fetch_response a;
    sim_on_event(sim, count_allocations, &allocations);
    ck_assert_uint_eq(round_trips(API_OFFSET_FETCH, 8, &q, &a), 1);
    sim_on_event(sim, NULL, NULL);
    ck_assert_uint_lt(allocations.most, 200);
    for (int i = 0; i < n_groups; i++) {
        const struct offset_fetch_response_group *g = &a.groups[i];
        expect_group(i, g->group_id, g->error_code, KAFKA_NONE);
        for (int k = 0; coordinators[i] == 0 && k < PARTITIONS; k++) {
            ck_assert(g->topics->partitions[k].committed_offset == i &&
                      g->topics->partitions[k].metadata.n == metadata_size(i));
        }
    }
}

static void expect_describe_groups(void)
{
    struct describe_groups_request q = {.groups = names, .n_groups = n_groups};
    struct describe_groups_response a;
    ck_assert_uint_eq(round_trips(API_DESCRIBE_GROUPS, 6, &q, &a), 1);
    for (int i = 0; i < n_groups; i++) {
        expect_group(i, a.groups[i].group_id, a.groups[i].error_code,
                     KAFKA_NONE);
        ck_assert(coordinators[i] != 0 ||
                  wire_str_is(a.groups[i].group_state, "Empty"));
    }
}

/* The groups are classic ones, so these requests do not find them. */
#define EXPECT_NOT_FOUND(name, key)                                       \
    do {                                                                  \
        struct name##_request q = {.group_ids = names,                    \
                                   .n_group_ids = n_groups};              \
        struct name##_response a;                                         \
        ck_assert_uint_eq(                                                \
            round_trips(key, name##_request_message.last, &q, &a), 1);    \
        for (int i = 0; i < n_groups; i++) {                              \
            expect_group(i, a.groups[i].group_id, a.groups[i].error_code, \
                         KAFKA_GROUP_ID_NOT_FOUND);                       \
        }                                                                 \
    } while (0)

static struct lags lags;
static bool scraped;

static void scrape_done(void *arg)
{
    (void)arg;
    scraped = true;
}

static void scrape(struct env *env, void *arg)
{
    (void)env, (void)arg;
    cluster_groups_query(&lags, broker_shard(units[0].broker, 0), SCRAPE_MS,
                         scrape_done, NULL);
}

static bool is_scraped(void *arg)
{
    (void)arg;
    return scraped;
}

static void expect_complete_scrape(void)
{
    sim_node_call(units[0].node, 0, scrape, NULL);
    ck_assert(sim_run_while_not(sim, is_scraped, NULL, 10 * SIM_S));
    ck_assert_uint_eq(lags.n_groups, (size_t)n_groups);
    ck_assert_uint_eq(lags.n, (size_t)n_groups * PARTITIONS);
    ck_assert_uint_eq(lags.left_out, 0);
}

TEST_CASE("group_reads", .timeout = 300, .setup = begin, .teardown = end);

TEST(test_many_groups__take_one_round_trip, 0, 2)
{
    create_groups(_i == 0 ? GROUPS_MAX / 10 : GROUPS_MAX);
    expect_offset_fetch();
    expect_describe_groups();
    EXPECT_NOT_FOUND(consumer_group_describe, API_CONSUMER_GROUP_DESCRIBE);
    EXPECT_NOT_FOUND(share_group_describe, API_SHARE_GROUP_DESCRIBE);
    EXPECT_NOT_FOUND(streams_group_describe, API_STREAMS_GROUP_DESCRIBE);
    expect_complete_scrape();
}

/* The second request must not rely on the barriers of the first. */
TEST(test_isolated_coordinator__returns_no_offsets)
{
    create_groups(200);
    expect_offset_fetch();
    for (int i = 1; i < BROKERS; i++) {
        sim_net_cut_both(sim, units[0].node, units[i].node);
    }
    struct offset_fetch_request q = fetch_of_all();
    struct offset_fetch_response a;
    unit_client_call(&clients[0], API_OFFSET_FETCH, 8, &q, &a);
    for (int i = 0; i < n_groups; i++) {
        expect_group(i, a.groups[i].group_id, a.groups[i].error_code,
                     KAFKA_NOT_COORDINATOR);
    }
}

TEST(test_share_groups__query_their_leaders_together, 0, 2)
{
    name_groups(_i == 0 ? 30 : 300);
    struct describe_share_group_offsets_request q = {
        .groups = arena_array(&arena, (size_t)n_groups, sizeof *q.groups),
        .n_groups = n_groups};
    struct describe_share_group_offsets_response a;
    for (int i = 0; i < n_groups; i++) {
        struct alter_share_group_offsets_request_partition p = {
            .partition_index = i % PARTITIONS};
        struct alter_share_group_offsets_request_topic t = {
            .topic_name = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
        struct alter_share_group_offsets_request reset = {
            .group_id = names[i], .topics = &t, .n_topics = 1};
        struct alter_share_group_offsets_response done;
        unit_client_call(&clients[coordinators[i]],
                         API_ALTER_SHARE_GROUP_OFFSETS, 0, &reset, &done);
        ck_assert_int_eq(done.error_code, KAFKA_NONE);
        q.groups[i] = (struct describe_share_group_offsets_request_group){
            .group_id = names[i], .n_topics = -1};
    }
    separate_brokers();
    ck_assert_uint_le(round_trips(API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &q, &a),
                      3);
    for (int i = 0; i < n_groups; i++) {
        const struct describe_share_group_offsets_response_group *g =
            &a.groups[i];
        expect_group(i, g->group_id, g->error_code, KAFKA_NONE);
        if (coordinators[i] == 0) {
            ck_assert(g->n_topics == 1 && g->topics->n_partitions == 1);
            ck_assert_int_eq(g->topics->partitions->partition_index,
                             i % PARTITIONS);
            ck_assert_int_eq(g->topics->partitions->start_offset, 0);
        }
    }
}
