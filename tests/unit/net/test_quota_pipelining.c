/* Pipelined Produce requests of a client with a quota, on one simulated
 * broker. */
#include "broker/shard/shard.h"
#include "partition/record/batch.h"
#include "schema/alter_client_quotas.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/produce.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define CLIENTS 12
#define PIPELINED 50
#define VALUE_BYTES 1000

static struct sim *sim;
static struct unit_broker broker;
static struct arena arena;
static struct unit_client clients[CLIENTS];

static void begin(void)
{
    struct create_topics_request_topic t = {
        .name = WIRE_STR("t"), .num_partitions = 1, .replication_factor = 1};
    struct create_topics_request request = {&t, 1, 10000, false};
    struct create_topics_response response;
    sim = sim_new(1);
    arena_init(&arena, 0);
    broker.properties =
        "node.id=1\nlisteners=PLAINTEXT://b:9092\nlog.dirs=/data\n"
        "peer.listener=b:9093\nseeds=b:9093\n";
    unit_broker_start(sim, "b", &broker);
    struct sim_node *node = sim_node_add(sim, "client", 1);
    sim_node_start(node, NULL, NULL);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &broker, 9 * SIM_S));
    for (int i = 0; i < CLIENTS; i++) {
        unit_client_connect(&clients[i], sim, node, "b:9092", &arena);
    }
    unit_client_call(&clients[0], API_CREATE_TOPICS, 7, &request, &response);
    ck_assert_int_eq(response.topics[0].error_code, KAFKA_NONE);
    sim_run_for(sim, SIM_S);
    sim_disk_latency(broker.node, 5 * SIM_MS, 5 * SIM_MS, 5 * SIM_MS);
}

static void end(void)
{
    for (int i = 0; i < CLIENTS; i++) {
        buffer_free(&clients[i].in);
    }
    sim_free(sim);
    arena_free(&arena);
}

static void set_quota(const char *key, double limit)
{
    struct alter_client_quotas_request_entity e = {WIRE_STR("client-id"),
                                                   WIRE_STR("c")};
    struct alter_client_quotas_request_op op = {wire_str_of(key), limit, false};
    struct alter_client_quotas_request_entry entry = {&e, 1, &op, 1};
    struct alter_client_quotas_request request = {&entry, 1, false};
    struct alter_client_quotas_response response;
    unit_client_call(&clients[0], API_ALTER_CLIENT_QUOTAS, 1, &request,
                     &response);
    ck_assert_int_eq(response.entries[0].error_code, KAFKA_NONE);
    sim_run_for(sim, 100 * SIM_MS);
}

static void send_produce(struct unit_client *client, int count)
{
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&b, CODEC_NONE);
    batch_builder_add(&b, 1000, NULL, -1, arena_zalloc(&arena, VALUE_BYTES),
                      VALUE_BYTES, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
    struct produce_request_partition p = {
        .records = {.p = batch, .n = (int32_t)size}};
    struct produce_request_topic t = {
        .name = WIRE_STR("t"), .partition_data = &p, .n_partition_data = 1};
    struct produce_request request = {.transactional_id = WIRE_NULL_STR,
                                      .acks = -1,
                                      .timeout_ms = 30000,
                                      .topic_data = &t,
                                      .n_topic_data = 1};
    for (int i = 0; i < count; i++) {
        unit_client_send(client, API_PRODUCE, 9, &request);
    }
    batch_builder_free(&b);
}

static void receive_produce(struct unit_client *client)
{
    struct produce_response response;
    unit_client_receive(client, API_PRODUCE, 9, &response);
    ck_assert_int_eq(response.responses[0].partition_responses[0].error_code,
                     KAFKA_NONE);
}

/* The time for several rounds of pipelined requests, which span some quota
 * windows. */
static uint64_t pipelined_ms(void)
{
    uint64_t start = sim_now_ns(sim);
    for (int round = 0; round < 60; round++) {
        send_produce(&clients[0], PIPELINED);
        for (int i = 0; i < PIPELINED; i++) {
            receive_produce(&clients[0]);
        }
    }
    return (sim_now_ns(sim) - start) / SIM_MS;
}

TEST_CASE("quota_pipelining", .timeout = 120, .setup = begin, .teardown = end);

TEST(test_quota__that_is_not_reached_allows_pipelining, 0, 2)
{
    uint64_t without_ms = pipelined_ms();
    set_quota(_i == 0 ? "producer_byte_rate" : "request_percentage",
              _i == 0 ? 2e6 : 100);
    ck_assert_uint_le(pipelined_ms(), without_ms * 11 / 10);
}

/* The number of records that the broker has appended. */
static int64_t appended(void)
{
    struct broker_shard *shard = broker_shard(broker.broker, 0);
    struct partition_id id = {image_topic(shard->image, "t", 1)->id, 0};
    return partition_high_watermark(shard_find_partition(shard, &id)).v;
}

/* Connections that share a quota exceed its burst by at most one request each,
 * also if they got credit under a higher limit (_i = 1). */
TEST(test_quota__is_not_exceeded_by_pipelining, 0, 2)
{
    const int burst = 100;
    const double limit = burst * VALUE_BYTES / 10.0;
    set_quota("producer_byte_rate", _i == 1 ? 1e9 : limit);
    for (int i = 0; i < CLIENTS; i++) {
        send_produce(&clients[i], 1);
        receive_produce(&clients[i]);
    }
    set_quota("producer_byte_rate", limit);
    for (int i = 0; i < CLIENTS; i++) {
        send_produce(&clients[i], PIPELINED);
    }
    sim_run_for(sim, 300 * SIM_MS);
    ck_assert_int_ge(appended(), burst * 8 / 10);
    ck_assert_int_le(appended(), burst + CLIENTS);
    sim_run_for(sim, 30 * SIM_S);
    ck_assert_int_le(appended(), 4 * burst + CLIENTS);
}
