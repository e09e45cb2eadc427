/* The lag metrics of a broker that coordinates more consumer groups than the
 * metrics can hold. */
#include "base/assert.h"
#include "monitoring/lag.h"
#include "monitoring/limits.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/find_coordinator.h"
#include "schema/join_group.h"
#include "schema/offset_commit.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define PIPELINED 100

static struct sim *sim;
static struct unit_broker unit;
static struct unit_client client;
static struct arena arena;
static struct lags lags;

static void begin(void)
{
    struct create_topics_request_topic t = {
        .name = WIRE_STR("t"), .num_partitions = 1, .replication_factor = 1};
    struct create_topics_request create = {&t, 1, 10000, false};
    struct create_topics_response created;
    struct find_coordinator_request find = {.key = WIRE_STR("x")};
    struct find_coordinator_response found;
    sim = sim_new(1);
    assert_set_thorough(false); /* it would visit every group at each commit */
    arena_init(&arena, 0);
    unit.properties =
        "node.id=1\nlisteners=PLAINTEXT://b:9092\n"
        "peer.listener=b:9093\nlog.dirs=/data\n"
        "offsets.topic.num.partitions=1\n"
        "connections.max.idle.ms=3600000\n";
    unit_broker_start(sim, "b", &unit);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 5 * SIM_S));
    struct sim_node *host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    unit_client_connect(&client, sim, host, "b:9092", &arena);
    unit_client_call(&client, API_CREATE_TOPICS, 7, &create, &created);
    unit_client_call(&client, API_FIND_COORDINATOR, 3, &find, &found);
    sim_run_for(sim, SIM_S);
}

static void end(void)
{
    unit_client_close(&client);
    sim_free(sim); /* also frees the nodes' allocations */
    arena_free(&arena);
}

static void send_commit(const char *group)
{
    struct offset_commit_request_partition p = {0, 0, -1, WIRE_STR("")};
    struct offset_commit_request_topic t = {
        .name = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct offset_commit_request q = {
        wire_str_of(group), -1, WIRE_STR(""), WIRE_NULL_STR, -1, &t, 1};
    unit_client_send(&client, API_OFFSET_COMMIT, 4, &q);
}

static void receive_commits(int count)
{
    for (int i = 0; i < count; i++) {
        struct offset_commit_response a;
        unit_client_receive(&client, API_OFFSET_COMMIT, 4, &a);
        ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
    }
}

static void join(const char *group)
{
    struct join_group_request_protocol protocol = {.name = WIRE_STR("range")};
    struct join_group_request q = {.group_id = wire_str_of(group),
                                   .session_timeout_ms = 60000,
                                   .rebalance_timeout_ms = 60000,
                                   .member_id = WIRE_STR(""),
                                   .protocol_type = WIRE_STR("consumer"),
                                   .protocols = &protocol,
                                   .n_protocols = 1};
    struct join_group_response a;
    unit_client_call(&client, API_JOIN_GROUP, 3, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
}

static void call_pass(struct env *env, void *arg)
{
    (void)env, (void)arg;
    while (!lags_add(&lags, broker_shard(unit.broker, 0))) {
    }
}

static void scrape(void)
{
    lags = (struct lags){0};
    do {
        sim_node_call(unit.node, 0, call_pass, NULL);
    } while (lags_next_pass(&lags));
}

static void expect_once(const char *group)
{
    int groups = 0, partitions = 0;
    for (size_t i = 0; i < lags.n_groups; i++) {
        groups += strcmp(lags.groups[i].name, group) == 0;
    }
    for (size_t i = 0; i < lags.n; i++) {
        partitions += strcmp(lags.partitions[i].row->group, group) == 0;
    }
    ck_assert_msg(groups == 1 && partitions == 1, "%s: %d groups, %d offsets",
                  group, groups, partitions);
}

TEST_CASE("lag_limits", .timeout = 300, .setup = begin, .teardown = end);

TEST(test_lag__active_groups_come_first)
{
    for (int i = 0; i < LIMIT_LAG_ROWS; i += PIPELINED) {
        for (int k = 0; k < PIPELINED; k++) {
            send_commit(arena_printf(&arena, "idle-%d", i + k));
        }
        receive_commits(PIPELINED);
    }
    send_commit("joined");
    receive_commits(1);
    sim_run_for(sim, 11 * 60 * SIM_S);
    join("joined");
    send_commit("committing");
    receive_commits(1);
    scrape();
    expect_once("joined");
    expect_once("committing");
    expect_once("idle-0");
    ck_assert_uint_eq(lags.n_groups, LIMIT_LAG_ROWS);
    ck_assert_uint_eq(lags.left_out, 4); /* two groups and their offsets */
}

TEST(test_lag__a_group_that_changes_between_passes_counts_once)
{
    send_commit("starts");
    receive_commits(1);
    sim_run_for(sim, 9 * 60 * SIM_S);
    send_commit("stops");
    receive_commits(1);
    sim_run_for(sim, 9 * 60 * SIM_S);
    lags = (struct lags){0};
    sim_node_call(unit.node, 0, call_pass, NULL);
    ck_assert_uint_eq(lags.n_groups, 1);
    sim_run_for(sim, 2 * 60 * SIM_S);
    send_commit("starts");
    receive_commits(1);
    ck_assert(lags_next_pass(&lags));
    sim_node_call(unit.node, 0, call_pass, NULL);
    expect_once("starts");
    expect_once("stops");
}
