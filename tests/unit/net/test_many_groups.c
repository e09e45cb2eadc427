/* What requests cost on a simulated broker with thousands of groups. */
#include <stdlib.h>

#include "base/assert.h"
#include "broker/shard/shard.h"
#include "coordinator/impl.h"
#include "coordinator/replicated/limits.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/delete_groups.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/list_groups.h"
#include "schema/list_transactions.h"
#include "schema/offset_commit.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define N 5000
#define PARTITIONS 20
#define SHARDS 2
#define PIPELINED 50

static struct sim *sim;
static struct unit_broker broker;
static struct arena arena;
static struct unit_client client;
static struct wire_str names[N];

static void begin(void)
{
    sim = sim_new(1);
    assert_set_thorough(false); /* it visits all groups after each commit */
    arena_init(&arena, 0);
    broker = (struct unit_broker){
        .n_shards = SHARDS,
        .properties = arena_printf(&arena,
                                   "node.id=1\nlisteners=PLAINTEXT://b:9092\n"
                                   "log.dirs=/data\npeer.listener=b:9093\n"
                                   "offsets.topic.num.partitions=%d\n"
                                   "transaction.state.log.num.partitions=%d\n",
                                   PARTITIONS, PARTITIONS)};
    unit_broker_start(sim, "b", &broker);
    struct sim_node *host = sim_node_add(sim, "client", 1);
    sim_node_start(host, NULL, NULL);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_ready, &broker, 20 * SIM_S));
    unit_client_connect(&client, sim, host, "b:9092", &arena);
    struct create_topics_request_topic t = {
        .name = WIRE_STR("t"), .num_partitions = 1, .replication_factor = 1};
    struct create_topics_request create = {&t, 1, 10000, false};
    struct create_topics_response created;
    unit_client_call(&client, API_CREATE_TOPICS, 7, &create, &created);
    for (int8_t type = 0; type < 2; type++) {
        struct find_coordinator_request q = {.key = WIRE_STR("x"),
                                             .key_type = type};
        struct find_coordinator_response a;
        unit_client_call(&client, API_FIND_COORDINATOR, 3, &q, &a);
    }
    sim_run_for(sim, 2 * SIM_S);
    for (int i = 0; i < N; i++) {
        names[i] = wire_str_of(arena_printf(&arena, "%d", i));
    }
}

static void end(void)
{
    unit_broker_stop(&broker);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &broker, 20 * SIM_S));
    unit_broker_free(&broker);
    buffer_free(&client.in);
    sim_free(sim);
    arena_free(&arena);
}

static void create_groups(void)
{
    struct offset_commit_request_partition p = {0, 1, -1, WIRE_STR("")};
    struct offset_commit_request_topic t = {
        .name = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    for (int i = 0; i < N; i += PIPELINED) {
        for (int k = 0; k < PIPELINED; k++) {
            struct offset_commit_request q = {
                names[i + k], -1, WIRE_STR(""), WIRE_NULL_STR, -1, &t, 1};
            unit_client_send(&client, API_OFFSET_COMMIT, 4, &q);
        }
        for (int k = 0; k < PIPELINED; k++) {
            struct offset_commit_response a;
            unit_client_receive(&client, API_OFFSET_COMMIT, 4, &a);
            ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
        }
    }
}

static struct list_groups_response list_groups(void)
{
    struct list_groups_request q = {0};
    struct list_groups_response a;
    unit_client_call(&client, API_LIST_GROUPS, 5, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    return a;
}

/* Fails if the name has been seen before. */
static void see(bool seen[N], struct wire_str name)
{
    long i = strtol(arena_printf(&arena, "%.*s", name.n, name.p), NULL, 10);
    ck_assert(i >= 0 && i < N && !seen[i]);
    seen[i] = true;
}

struct visits {
    uint64_t total, most; /* most: in one event loop iteration */
};

static void count_visits(void *arg, struct sim_node *node)
{
    struct visits *v = arg;
    uint64_t total = 0;
    (void)node;
    for (unsigned i = 0; i < SHARDS; i++) {
        total += broker_shard(broker.broker, i)->coordinator->n_listed;
    }
    v->most = total - v->total > v->most ? total - v->total : v->most;
    v->total = total;
}

TEST_CASE("many_groups", .timeout = 300, .setup = begin, .teardown = end);

TEST(test_list_groups__takes_several_iterations)
{
    struct visits visits = {0};
    bool seen[N] = {false};
    create_groups();
    uint64_t allocations = sim_node_allocations(broker.node);
    sim_on_event(sim, count_visits, &visits);
    struct list_groups_response a = list_groups();
    sim_on_event(sim, NULL, NULL);
    ck_assert_int_eq(a.n_groups, N);
    for (int i = 0; i < N; i++) {
        see(seen, a.groups[i].group_id);
    }
    ck_assert_uint_lt(visits.most, LIMIT_TURN_LISTED + 2 * N / PARTITIONS);
    /* A piece is read twice if its memory reservation was too small. */
    ck_assert_uint_le(visits.total, 2 * N);
    ck_assert_uint_lt(sim_node_allocations(broker.node) - allocations, N / 10);
}

TEST(test_list_transactions__has_each_id_once)
{
    bool seen[N] = {false};
    for (int i = 0; i < N; i++) {
        struct init_producer_id_request q = {names[i], 60000, -1,
                                             -1,       false, false};
        struct init_producer_id_response a;
        unit_client_call(&client, API_INIT_PRODUCER_ID, 5, &q, &a);
        ck_assert_int_eq(a.error_code, KAFKA_NONE);
    }
    struct list_transactions_request q = {
        .duration_filter = -1, .transactional_id_pattern = WIRE_STR(".*[^7]")};
    struct list_transactions_response a;
    unit_client_call(&client, API_LIST_TRANSACTIONS, 2, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    ck_assert_int_eq(a.n_transaction_states, N - N / 10);
    for (int i = 0; i < a.n_transaction_states; i++) {
        see(seen, a.transaction_states[i].transactional_id);
    }
}

static void count_op(void *arg, enum sim_disk_kind kind)
{
    (void)kind;
    ++*(int *)arg;
}

TEST(test_delete_groups__shares_commits)
{
    create_groups();
    sim_run_for(sim, 60 * SIM_S); /* the commits are flushed to segments */
    names[1] = names[0];
    int n_ops = 0;
    sim_disk_on_op(broker.node, count_op, &n_ops);
    struct delete_groups_request q = {names, N};
    struct delete_groups_response a;
    unit_client_call(&client, API_DELETE_GROUPS, 2, &q, &a);
    for (int i = 0; i < N; i++) {
        ck_assert_int_eq(a.results[i].error_code,
                         i == 1 ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_NONE);
    }
    sim_disk_on_op(broker.node, NULL, NULL);
    ck_assert_int_lt(n_ops, N / 4);
    ck_assert_int_eq(list_groups().n_groups, 1);
}
