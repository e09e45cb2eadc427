/* One simulated broker with a topic "t", to whose partitions a test appends
 * directly. */
#ifndef TESTS_UNIT_SUPPORT_LOAD_PRODUCED_TOPIC_H
#define TESTS_UNIT_SUPPORT_LOAD_PRODUCED_TOPIC_H

#include <check.h>

#include "broker/shard/shard.h"
#include "raft/group/group_impl.h"
#include "raft/log/wal_internal.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

static struct sim *sim;
static struct unit_broker broker;
static struct arena arena;
static int unacknowledged;
static int first_partition; /* of the next send_batches */
static void (*prepare_disk)(struct sim_node *node);

static inline struct partition *replica(int32_t partition)
{
    struct broker_shard *shard = broker_shard(broker.broker, 0);
    struct partition_id id = {image_topic(shard->image, "t", 1)->id, partition};
    return shard_find_partition(shard, &id);
}

static inline struct raft_host *host(void)
{
    return partition_group(replica(0))->host;
}

static inline void on_produced(struct partition_produce *request)
{
    ck_assert_int_eq(request->error, KAFKA_NONE);
    unacknowledged--;
}

static inline void send_all(struct env *env, void *request)
{
    (void)env;
    for (int i = unacknowledged; i-- > 0;) {
        struct partition_produce *copy = mem_alloc(sizeof *copy);
        *copy = *(struct partition_produce *)request;
        partition_produce(replica(first_partition + i), copy);
    }
}

static inline bool is_acknowledged(void *arg)
{
    (void)arg;
    return unacknowledged == 0;
}

/* Sends one batch to each partition, all at once. */
static inline void send_batches(int partitions, int32_t bytes)
{
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&b, CODEC_NONE);
    batch_builder_add(&b, env_wall_ms(host()->env), NULL, -1,
                      arena_zalloc(&arena, (size_t)bytes), bytes, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
    struct partition_produce request = {
        .batch = arena_copy(&arena, batch, size),
        .size = (uint32_t)size,
        .acks = -1,
        .is_light = true, /* so that a backlog can form in the WAL */
        .api_version = 9,
        .cb = on_produced};
    batch_builder_free(&b);
    unacknowledged = partitions;
    sim_node_call(broker.node, 0, send_all, &request);
}

/* Returns the bytes that bypassed the WAL. */
static inline uint64_t produce(int partitions, int32_t bytes)
{
    struct wal_stats before, after;
    wal_stats(host()->wal, &before);
    send_batches(partitions, bytes);
    ck_assert(sim_run_while_not(sim, is_acknowledged, NULL, 10 * SIM_S));
    wal_stats(host()->wal, &after);
    return after.bytes_bypassed - before.bytes_bypassed;
}

static inline void flush_all(struct env *env, void *arg)
{
    (void)env, (void)arg;
    flush_all_content(host());
}

static inline void begin(int partitions, const char *settings)
{
    struct create_topics_request_topic t = {.name = WIRE_STR("t"),
                                            .num_partitions = partitions,
                                            .replication_factor = 1};
    struct create_topics_request request = {&t, 1, 10000, false};
    struct create_topics_response response;
    struct unit_client client;
    broker = (struct unit_broker){0};
    sim = sim_new(1);
    arena_init(&arena, 0);
    broker.properties =
        arena_printf(&arena,
                     "node.id=1\nlisteners=PLAINTEXT://b:9092\nlog.dirs=/data\n"
                     "peer.listener=b:9093\nseeds=b:9093\n%s",
                     settings);
    unit_broker_start(sim, "b", &broker);
    if (prepare_disk != NULL) {
        prepare_disk(broker.node);
    }
    struct sim_node *node = sim_node_add(sim, "client", 1);
    sim_node_start(node, NULL, NULL);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &broker, 9 * SIM_S));
    unit_client_connect(&client, sim, node, "b:9092", &arena);
    unit_client_call(&client, API_CREATE_TOPICS, 7, &request, &response);
    unit_client_close(&client);
    ck_assert_int_eq(response.topics[0].error_code, KAFKA_NONE);
    produce(partitions, 100); /* so that the segments exist */
    sim_node_call(broker.node, 0, flush_all, NULL);
    sim_run_for(sim, 10 * SIM_S);
}

static inline void end(void)
{
    sim_free(sim);
    arena_free(&arena);
}

#endif
