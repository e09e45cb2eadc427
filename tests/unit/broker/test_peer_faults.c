/* What a broker does about a peer that sends corrupt data, or was removed. */
#include <stdio.h>

#include "broker/shard/shard.h"
#include "partition/record/batch.h"
#include "raft/host/stats.h"
#include "schema/apis.h"
#include "schema/incremental_alter_configs.h"
#include "schema/metadata.h"
#include "schema/produce.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define FOUNDERS 3
#define BROKERS 4
#define SEEDS "seeds=b0:9093,b1:9093,b2:9093"
#define RECORD_BYTES 100000
#define RESOURCE_BROKER 4

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][256];
static struct arena arena;

static void configure(int i, const char *seeds)
{
    snprintf(properties[i], sizeof properties[i],
             "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
             "peer.listener=b%d:9093\nlog.dirs=/data\nshards=1\n%s\n",
             i + 1, i, i, seeds);
}

static void begin(int n)
{
    sim = sim_new(1);
    arena_init(&arena, 0);
    for (int i = 0; i < n; i++) {
        char name[16];
        snprintf(name, sizeof name, "b%d", i);
        configure(i, SEEDS);
        units[i] =
            (struct unit_broker){.properties = properties[i], .ends = true};
        unit_broker_start(sim, name, &units[i]);
        sim_run_for(sim, i + 1 < FOUNDERS ? 0 : 5 * SIM_S);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
}

static void end(void)
{
    sim_free(sim);
    arena_free(&arena);
}

static void call(int16_t api, int version, const void *q, void *a)
{
    struct unit_client client;
    unit_client_connect(&client, sim, host, "b0:9092", &arena);
    unit_client_call(&client, api, version, q, a);
    unit_client_close(&client);
}

/* The statistics of broker `at` about broker `peer`; NULL if it has none. */
static const struct raft_peer_stats *stats_of(int at, int peer)
{
    static struct raft_stats stats;
    stats = (struct raft_stats){0};
    raft_host_stats(broker_shard(units[at].broker, 0)->host, &stats);
    for (int i = 0; i < stats.n_peers; i++) {
        if (stats.peers[i].node == peer + 1) {
            return &stats.peers[i];
        }
    }
    return NULL;
}

/* To a partition that broker 0 leads. */
static void produce(void)
{
    static const uint8_t value[RECORD_BYTES];
    struct metadata_request_topic topic = {.name = WIRE_STR("t")};
    struct metadata_request ask = {.topics = &topic, .n_topics = 1};
    struct metadata_response shown;
    struct produce_request_partition p = {0};
    struct batch_builder builder;
    size_t size;
    call(API_METADATA, 9, &ask, &shown);
    while (shown.topics[0].partitions[p.index].leader_id != 1) {
        p.index++;
        ck_assert_int_lt(p.index, FOUNDERS);
    }
    batch_builder_init(&builder, CODEC_NONE);
    batch_builder_add(&builder, 1, NULL, -1, value, sizeof value, NULL, 0);
    ck_assert(batch_builder_finish(&builder, &p.records.p, &size) == ERR_OK);
    p.records.n = (int32_t)size;
    struct produce_request_topic t = {
        .name = WIRE_STR("t"), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                .acks = -1,
                                .timeout_ms = 10000,
                                .topic_data = &t,
                                .n_topic_data = 1};
    struct produce_response a;
    call(API_PRODUCE, 9, &q, &a);
    ck_assert_int_eq(a.responses[0].partition_responses[0].error_code, 0);
    batch_builder_free(&builder);
}

TEST_CASE("peer_faults", .timeout = 300);

/* In a frame's header, and in a large Raft entry. */
TEST(test_corruption__is_counted_for_its_sender, 0, 2)
{
    begin(FOUNDERS);
    unit_broker_create(sim, &units[0], "t", FOUNDERS);
    sim_run_for(sim, 5 * SIM_S);
    sim_net_flip(sim, units[0].node, units[1].node,
                 _i == 0 ? 5 : RECORD_BYTES / 2);
    produce();
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_uint_eq(stats_of(1, 0)->checksum_failures, 1);
    ck_assert_uint_eq(stats_of(1, 2)->checksum_failures, 0);
    ck_assert_uint_eq(stats_of(0, 1)->checksum_failures, 0);
    end();
}

static void remove_broker(int i)
{
    char name[16];
    snprintf(name, sizeof name, "%d", i + 1);
    struct incremental_alter_configs_request_config c = {
        .name = WIRE_STR("broker.drain"), .value = WIRE_STR("remove")};
    struct incremental_alter_configs_request_resource r = {
        RESOURCE_BROKER, wire_str_of(name), &c, 1};
    struct incremental_alter_configs_request q = {&r, 1, false};
    struct incremental_alter_configs_response a;
    call(API_INCREMENTAL_ALTER_CONFIGS, 1, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
    unit_broker_stop(&units[i]);
    sim_run_for(sim, 30 * SIM_S);
    ck_assert_ptr_null(
        image_broker(broker_shard(units[0].broker, 0)->image, i + 1));
}

/* A founder, where no seeds are configured, and a broker that joined later. */
TEST(test_removed__is_not_dialled_after_a_restart, 0, 2)
{
    int removed = _i == 0 ? FOUNDERS - 1 : FOUNDERS;
    begin(BROKERS);
    remove_broker(removed);
    ck_assert_ptr_null(stats_of(0, removed));
    unit_broker_stop(&units[0]);
    sim_run_for(sim, 10 * SIM_S);
    configure(0, _i == 0 ? "" : SEEDS);
    sim_node_restart(units[0].node);
    sim_run_for(sim, 15 * SIM_S);
    ck_assert(units[0].ready && stats_of(0, 1)->up);
    ck_assert_ptr_null(stats_of(0, removed));
    end();
}
