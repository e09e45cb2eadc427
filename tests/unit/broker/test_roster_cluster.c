/* A share group and a streams group on three simulated brokers of two shards,
 * whose coordinator is killed at a moment that the seed chooses. */
#include <stdio.h>

#include "schema/alter_share_group_offsets.h"
#include "schema/apis.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/find_coordinator.h"
#include "schema/share_group_heartbeat.h"
#include "schema/streams_group_heartbeat.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define PARTITIONS 6
#define TRIES 100

static const char *const addresses[] = {"b0:9092", "b1:9092", "b2:9092"};
static struct sim *sim;
static struct sim_node *host;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][512];
static struct arena arena;
static struct unit_client client;
static int coordinator; /* the broker that the client is connected to */
static struct wire_str topic = {"t", 1};

static void connect_to_coordinator(int via)
{
    struct find_coordinator_request q = {.key = WIRE_STR("g")};
    struct find_coordinator_response found;
    sim_run_for(sim, 3 * SIM_S);
    unit_client_connect(&client, sim, host, addresses[via], &arena);
    unit_client_call(&client, API_FIND_COORDINATOR, 3, &q, &found);
    ck_assert_int_eq(found.error_code, KAFKA_NONE);
    unit_client_close(&client);
    coordinator = found.node_id;
    unit_client_connect(&client, sim, host, addresses[coordinator], &arena);
}

static void begin(int seed)
{
    sim = sim_new((uint64_t)seed);
    arena_init(&arena, 0);
    for (int i = 0; i < BROKERS; i++) {
        char name[] = {'b', (char)('0' + i), '\0'};
        snprintf(
            properties[i], sizeof properties[i],
            "node.id=%d\nlisteners=PLAINTEXT://%s\npeer.listener=%s:9093\n"
            "log.dirs=/data\nshards=2\nseeds=b0:9093,b1:9093,b2:9093\n"
            "offsets.topic.num.partitions=1\ndefault.replication.factor=3\n"
            "auto.leader.rebalance.enable=false\n",
            i, addresses[i], name);
        units[i] =
            (struct unit_broker){.properties = properties[i], .n_shards = 2};
        unit_broker_start(sim, name, &units[i]);
    }
    for (int i = 0; i < BROKERS; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[i],
                                    60 * SIM_S));
    }
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    connect_to_coordinator(0);
}

static void end(void)
{
    unit_client_close(&client);
    sim_free(sim);
    arena_free(&arena);
}

/* Sends the request and interrupts the coordinator, which is running again on
 * return. Odd seeds use a clean shutdown. */
static void interrupt(int seed, int16_t key, int version, const void *request)
{
    struct unit_broker *victim = &units[coordinator];
    unit_client_send(&client, key, version, request);
    sim_run_for(sim, (uint64_t)(seed * seed + 1) * SIM_MS / 4);
    if (seed % 2 == 1) {
        unit_broker_stop(victim);
        ck_assert(
            sim_run_while_not(sim, unit_broker_is_stopped, victim, 60 * SIM_S));
    }
    sim_node_crash(victim->node, SIM_KILL);
    sim_run_for(sim, 3 * SIM_S);
    buffer_free(&client.in);
    sim_node_restart(victim->node);
    sim_run_for(sim, 15 * SIM_S);
    connect_to_coordinator((coordinator + 1) % BROKERS);
}

static void expect_start_offsets(int64_t of_first)
{
    struct describe_share_group_offsets_request_group group = {
        .group_id = WIRE_STR("g"), .n_topics = -1};
    struct describe_share_group_offsets_request q = {.groups = &group,
                                                     .n_groups = 1};
    struct describe_share_group_offsets_response a;
    unit_client_call(&client, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &q, &a);
    ck_assert_int_eq(a.groups[0].n_topics, 1);
    const struct describe_share_group_offsets_response_topic *t =
        a.groups[0].topics;
    ck_assert_int_eq(t->n_partitions, PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++) {
        ck_assert_int_eq(t->partitions[i].error_code, KAFKA_NONE);
        ck_assert_int_eq(t->partitions[i].start_offset, i == 0 ? of_first : -1);
    }
}

TEST_CASE("all", .timeout = 120);

TEST(test_share_group__is_reset_and_initialized_across_failovers, 0, 8)
{
    struct alter_share_group_offsets_request_partition first = {0};
    struct alter_share_group_offsets_request_topic starts = {
        .topic_name = topic, .partitions = &first, .n_partitions = 1};
    struct alter_share_group_offsets_request reset = {
        .group_id = WIRE_STR("g"), .topics = &starts, .n_topics = 1};
    struct alter_share_group_offsets_response done;
    struct share_group_heartbeat_request q = {.group_id = WIRE_STR("g"),
                                              .member_id = WIRE_STR("m"),
                                              .rack_id = WIRE_NULL_STR,
                                              .subscribed_topic_names = &topic,
                                              .n_subscribed_topic_names = 1};
    struct share_group_heartbeat_response a;
    begin(_i);
    interrupt(_i, API_ALTER_SHARE_GROUP_OFFSETS, 0, &reset);
    unit_client_call(&client, API_ALTER_SHARE_GROUP_OFFSETS, 0, &reset, &done);
    ck_assert_int_eq(done.error_code, KAFKA_NONE);
    interrupt(_i, API_SHARE_GROUP_HEARTBEAT, 1, &q);
    for (int tries = 0, n = 0; n < PARTITIONS; tries++) {
        unit_client_call(&client, API_SHARE_GROUP_HEARTBEAT, 1, &q, &a);
        ck_assert(a.error_code == KAFKA_NONE && tries < TRIES);
        n = a.assignment->topic_partitions[0].n_partitions;
        q.member_epoch = a.member_epoch;
        sim_run_for(sim, SIM_S / 10);
    }
    interrupt(_i, API_SHARE_GROUP_HEARTBEAT, 1, &q);
    unit_client_call(&client, API_SHARE_GROUP_HEARTBEAT, 1, &q, &a);
    ck_assert_int_eq(a.member_epoch, q.member_epoch);
    expect_start_offsets(0);
    end();
}

TEST(test_streams_group__gets_its_topics_and_tasks_across_failovers, 0, 8)
{
    struct streams_group_heartbeat_request_topic_info store = {
        .name = WIRE_STR("store")};
    struct streams_group_heartbeat_request_subtopology reads = {
        .source_topics = &topic,
        .n_source_topics = 1,
        .state_changelog_topics = &store,
        .n_state_changelog_topics = 1};
    struct streams_group_heartbeat_request_topology topology = {
        .subtopologies = &reads, .n_subtopologies = 1};
    struct streams_group_heartbeat_request q;
    struct streams_group_heartbeat_response a = {0};
    streams_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = WIRE_STR("g");
    q.rebalance_timeout_ms = q.n_active_tasks = q.n_standby_tasks =
        q.n_warmup_tasks = 0;
    q.topology = &topology;
    begin(_i);
    interrupt(_i, API_STREAMS_GROUP_HEARTBEAT, 0, &q);
    for (int tries = 0; a.n_active_tasks <= 0; tries++) {
        unit_client_call(&client, API_STREAMS_GROUP_HEARTBEAT, 0, &q, &a);
        ck_assert(a.error_code == KAFKA_NONE && tries < TRIES);
        q.member_epoch = a.member_epoch;
        q.topology = NULL;
        sim_run_for(sim, SIM_S / 10);
    }
    interrupt(_i, API_STREAMS_GROUP_HEARTBEAT, 0, &q);
    unit_client_call(&client, API_STREAMS_GROUP_HEARTBEAT, 0, &q, &a);
    ck_assert_int_eq(a.member_epoch, q.member_epoch);
    ck_assert_int_eq(a.active_tasks[0].n_partitions, PARTITIONS);
    end();
}
