/* Three brokers with several shards, on healthy disks of limited bandwidth. */
#include <stdio.h>
#include <string.h>

#include "base/env/scheduler/env_device.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/shard/copy_rate.h"
#include "net/front.h"
#include "partition/partition_impl.h"
#include "partition/record/batch.h"
#include "raft/recovery/catchup.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS 3
#define MB UINT64_C(1000000)
#define BATCH_BYTES 250000

static struct sim *sim;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][512];
static const struct broker_front *front; /* NULL: net_front */
static int unacknowledged;
static uint64_t longest_wait_ns;

static bool all_ready(void *arg)
{
    (void)arg;
    return units[0].ready && units[1].ready && units[2].ready;
}

static void begin(unsigned n_shards, const char *settings)
{
    sim = sim_new(1);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\n"
                 "seeds=b0:9093,b1:9093,b2:9093\nwal.file.bytes=1048576\n%s",
                 i + 1, i, i, settings);
        units[i] = (struct unit_broker){
            .n_shards = n_shards, .front = front, .properties = properties[i]};
        unit_broker_start(sim, name, &units[i]);
    }
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    sim_run_for(sim, 5 * SIM_S); /* waits for the feature level to rise */
}

/* ---- replicas of the topic t --------------------------------------------- */
static struct partition *replica(int at, int32_t partition, unsigned *shard)
{
    struct broker *b = units[at].broker;
    bool runs = sim_node_up(units[at].node) && units[at].ready;
    for (*shard = 0; runs && *shard < broker_n_shards(b); ++*shard) {
        struct broker_shard *s = broker_shard(b, *shard);
        const struct image_topic *t = image_topic(s->image, "t", 1);
        struct partition *p =
            t == NULL ? NULL
                      : shard_find_partition(
                            s, &(struct partition_id){t->id, partition});
        if (p != NULL) {
            return p;
        }
    }
    return NULL;
}

static bool leads(int at, int32_t partition)
{
    unsigned shard;
    struct partition *p = replica(at, partition, &shard);
    return p != NULL && partition_role(p).is_leader && partition_role(p).ready;
}

struct write {
    struct partition_produce request;
    uint64_t sent_ns;
};

static void on_produced(struct partition_produce *request)
{
    struct write *w = request->arg;
    uint64_t ns = sim_now_ns(sim) - w->sent_ns;
    ck_assert(request->error == KAFKA_NONE ||
              request->error == KAFKA_NOT_LEADER_OR_FOLLOWER);
    longest_wait_ns = ns > longest_wait_ns ? ns : longest_wait_ns;
    unacknowledged--;
}

static void send_batch(struct env *env, void *partition)
{
    static const uint8_t value[BATCH_BYTES];
    static struct batch_builder b;
    static const uint8_t *batch;
    static size_t size;
    if (batch == NULL) {
        static uint8_t copy[2 * BATCH_BYTES];
        batch_builder_init(&b, CODEC_NONE);
        batch_builder_add(&b, env_wall_ms(env), NULL, -1, value, BATCH_BYTES,
                          NULL, 0);
        ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
        batch = memcpy(copy, batch, size);
        batch_builder_free(&b);
    }
    struct write *w = mem_alloc(sizeof *w);
    *w = (struct write){.request = {.batch = batch,
                                    .size = (uint32_t)size,
                                    .acks = -1,
                                    .api_version = 9,
                                    .cb = on_produced,
                                    .arg = w},
                        .sent_ns = sim_now_ns(sim)};
    unacknowledged++;
    partition_produce(partition, &w->request);
}

/* Sends one batch if the partition has a leader. */
static void produce(int32_t partition)
{
    for (int at = 0; at < BROKERS; at++) {
        unsigned shard;
        struct partition *p = replica(at, partition, &shard);
        if (leads(at, partition)) {
            sim_node_call(units[at].node, shard, send_batch, p);
        }
    }
}

static bool is_acknowledged(void *arg)
{
    (void)arg;
    return unacknowledged == 0;
}

static void fill(int32_t partitions, uint64_t bytes)
{
    for (uint64_t i = 0; i < bytes / BATCH_BYTES; i++) {
        produce((int32_t)(i % (uint64_t)partitions));
        ck_assert(sim_run_while_not(sim, is_acknowledged, NULL, 10 * SIM_S));
    }
}

static uint64_t bytes_of(int at, enum io_class io_class)
{
    struct io_stats stats;
    io_scheduler_stats(data_dir(units[at].broker->dirs, 0)->io, &stats);
    return stats.classes[io_class].bytes;
}

/* ---- a broker returns ---------------------------------------------------- */
#define PARTITIONS 24

static int n_led(int at)
{
    int n = 0;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        n += leads(at, i);
    }
    return n;
}

TEST_CASE("busy_disks", .timeout = 600);

/* Returns how many partitions the broker led before. */
static int restart_with_a_backlog(void)
{
    begin(4, "");
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    sim_run_for(sim, 5 * SIM_S);
    int preferred = n_led(2);
    ck_assert_int_gt(preferred, 0);
    sim_node_crash(units[2].node, SIM_KILL);
    units[2].ready = false;
    sim_run_for(sim, 5 * SIM_S);
    fill(PARTITIONS / 2, 120 * MB); /* the other half has missed nothing */
    sim_run_for(sim, 10 * SIM_S);
    for (int at = 0; at < BROKERS; at++) {
        sim_disk_bandwidth(units[at].node, 25 * MB);
    }
    sim_node_restart(units[2].node);
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    return preferred;
}

TEST(test_busy_disks__leadership_returns_after_the_catch_up)
{
    int preferred = restart_with_a_backlog();
    longest_wait_ns = 0;
    uint64_t copied_at_return = 0;
    for (int i = 0; i < 240 && n_led(2) < preferred; i++) {
        produce(i % PARTITIONS);
        sim_run_for(sim, 250 * SIM_MS);
        if (copied_at_return == 0 && n_led(2) > 0) {
            copied_at_return = bytes_of(2, IO_COPY) + 1;
        }
    }
    ck_assert_int_eq(n_led(2), preferred);
    ck_assert_uint_gt(copied_at_return, 120 * MB);
    ck_assert_uint_eq(copied_at_return, bytes_of(2, IO_COPY) + 1);
    ck_assert(sim_run_while_not(sim, is_acknowledged, NULL, 2 * SIM_S));
    ck_assert_uint_lt(longest_wait_ns, SIM_S);
    sim_free(sim);
}

/* The bursts keep the leaders' disks busy for a fifth of the time. They go to
 * the partitions in which the returning broker is in sync. */
TEST(test_busy_disks__producers_do_not_wait_for_a_broker_that_catches_up)
{
    (void)restart_with_a_backlog();
    sim_disk_bandwidth(units[2].node, 5 * MB);
    sim_run_for(sim, 3 * SIM_S);
    longest_wait_ns = 0;
    for (int burst = 0; burst < 12; burst++) {
        for (int32_t i = PARTITIONS / 2; i < PARTITIONS; i++) {
            produce(i);
        }
        sim_run_for(sim, 600 * SIM_MS);
    }
    ck_assert(sim_run_while_not(sim, is_acknowledged, NULL, 10 * SIM_S));
    ck_assert_int_eq(n_led(2), 0);
    ck_assert_uint_lt(longest_wait_ns, 500 * SIM_MS);
    sim_free(sim);
}

static bool was_in_sync(void *unit)
{
    return ((struct unit_broker *)unit)->broker->was_in_sync;
}

TEST(test_busy_disks__a_broker_is_ready_after_its_catch_up_writes)
{
    (void)restart_with_a_backlog();
    ck_assert(sim_run_while_not(sim, was_in_sync, &units[2], 60 * SIM_S));
    for (unsigned i = 0; i < broker_n_shards(units[2].broker); i++) {
        ck_assert(
            !raft_host_is_recovering(broker_shard(units[2].broker, i)->host));
    }
    sim_free(sim);
}

static bool first_has_handed_over(void *arg)
{
    (void)arg;
    return n_led(0) == 0 && n_led(1) + n_led(2) == PARTITIONS;
}

TEST(test_busy_disks__a_stopping_broker_avoids_one_that_catches_up)
{
    (void)restart_with_a_backlog();
    sim_run_for(sim, 2 * SIM_S);
    ck_assert_int_gt(n_led(0), 0);
    unit_broker_stop(&units[0]);
    ck_assert(sim_run_while_not(sim, first_has_handed_over, NULL, 30 * SIM_S));
    ck_assert_int_eq(n_led(2), 0);
    sim_free(sim);
}

static bool small_ones_have_caught_up(void *arg)
{
    (void)arg;
    for (int32_t i = PARTITIONS / 2; i < PARTITIONS; i++) {
        unsigned shard;
        struct partition *p = replica(2, i, &shard);
        if (p == NULL || partition_high_watermark(p).v == 0) {
            return false;
        }
    }
    return true;
}

TEST(test_busy_disks__a_small_backlog_does_not_wait_for_large_ones)
{
    begin(1, "log.buffer.bytes=8388608\n");
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    sim_run_for(sim, 5 * SIM_S);
    sim_node_crash(units[2].node, SIM_KILL);
    units[2].ready = false;
    sim_run_for(sim, 5 * SIM_S);
    for (int32_t i = PARTITIONS / 2; i < PARTITIONS; i++) {
        produce(i);
    }
    fill(PARTITIONS / 2, 120 * MB);
    sim_run_for(sim, 10 * SIM_S);
    sim_disk_bandwidth(units[2].node, 10 * MB);
    sim_node_restart(units[2].node);
    ck_assert(
        sim_run_while_not(sim, small_ones_have_caught_up, NULL, 60 * SIM_S));
    /* A catch-up's writes make the disk count as busy. */
    ck_assert_uint_gt(env_writes_counted(sim_env(units[2].node, 0)),
                      PARTITIONS);
    /* Each byte is counted when it is written, and when it is verified. */
    ck_assert_uint_lt(bytes_of(2, IO_COPY) / 2, 50 * MB);
    sim_free(sim);
}

/* Every two seconds, all shards flush what would occupy the disk for 0.4 s. */
TEST(test_busy_disks__commits_do_not_queue_behind_a_flush)
{
    begin(8, "wal.file.bytes=8388608\nwal.apart.bytes=100000000\n");
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    sim_run_for(sim, 10 * SIM_S);
    for (int at = 0; at < BROKERS; at++) {
        sim_disk_bandwidth(units[at].node, 25 * MB);
    }
    for (int i = 0; i < 160; i++) {
        produce(i % PARTITIONS);
        sim_run_for(sim, 50 * SIM_MS);
    }
    ck_assert_uint_gt(bytes_of(0, IO_FLUSH), 25 * MB);
    ck_assert_uint_lt(longest_wait_ns, 80 * SIM_MS);
    sim_free(sim);
}

TEST(test_busy_disks__evenly_loaded_partitions_do_not_roll_together)
{
    const uint64_t full = 20 * MB, partitions = 3;
    uint64_t previous = 0;
    begin(1, "log.segment.bytes=20000000\n");
    unit_broker_create(sim, &units[0], "t", (int32_t)partitions);
    sim_run_for(sim, 2 * SIM_S);
    fill((int32_t)partitions, partitions * (2 * full + MB));
    sim_run_for(sim, 5 * SIM_S);
    for (int32_t i = 0; i < (int32_t)partitions; i++) {
        unsigned shard;
        uint64_t first = partition_segment_at(replica(0, i, &shard), 0).bytes;
        ck_assert(first > previous + MB / 2 || first + MB / 2 < previous);
        ck_assert(i > 0 || first > full - 2 * BATCH_BYTES);
        for (int at = 0; at < BROKERS; at++) {
            struct partition *p = replica(at, i, &shard);
            uint64_t second = partition_segment_at(p, 1).bytes;
            ck_assert_uint_eq(partition_segment_at(p, 0).bytes, first);
            ck_assert(second <= full && second > full - 2 * BATCH_BYTES);
        }
        previous = first;
    }
    sim_free(sim);
}

/* ---- limits do not depend on the shards ---------------------------------- */
static bool change_done;

static void on_changed(struct metadata_call *call)
{
    ck_assert_int_eq(call->error, KAFKA_NONE);
    ck_assert_int_eq(call->results[0].error, KAFKA_NONE);
    change_done = true;
}

static bool is_changed(void *arg)
{
    (void)arg;
    return change_done;
}

static void request_move(struct env *env, void *move)
{
    static struct metadata_call call;
    (void)env;
    call = (struct metadata_call){.cb = on_changed};
    metadata_move(broker_metadata(units[0].broker), move, 1, 20000, &call);
}

static void start_move(node_id first, int n_brokers)
{
    static const node_id nodes[] = {1, 2};
    struct metadata_move move = {
        .topic = "t", .n_nodes = n_brokers, .nodes = nodes + first - 1};
    change_done = false;
    sim_node_call(units[0].node, 0, request_move, &move);
    ck_assert(sim_run_while_not(sim, is_changed, NULL, 20 * SIM_S));
}

static bool nothing_moves(void *arg)
{
    const struct image_move *const *moves = NULL;
    (void)arg;
    return image_moves(broker_shard(units[0].broker, 0)->image, &moves) == 0;
}

/* Returns how long it took. */
static uint64_t move_to_first(int n_brokers)
{
    uint64_t began_ns = sim_now_ns(sim);
    start_move(1, n_brokers);
    sim_run_for(sim, 100 * SIM_MS);
    ck_assert(sim_run_while_not(sim, nothing_moves, NULL, 30 * SIM_S));
    return sim_now_ns(sim) - began_ns;
}

TEST(test_busy_disks__one_move_gets_the_whole_limit, 0, 2)
{
    begin(_i == 0 ? 1 : 16, "moves.bytes.per.second=4000000\n");
    unit_broker_create(sim, &units[0], "t", 1);
    move_to_first(1);
    sim_run_for(sim, SIM_S);
    fill(1, 24 * MB);
    sim_run_for(sim, 5 * SIM_S);
    uint64_t ns = move_to_first(2);
    ck_assert_uint_gt(ns, 5 * SIM_S);
    ck_assert_uint_lt(ns, 9 * SIM_S);
    sim_free(sim);
}

TEST(test_busy_disks__a_move_to_a_broker_does_not_delay_its_readiness)
{
    begin(1, "moves.bytes.per.second=200000\n");
    unit_broker_create(sim, &units[0], "t", 1);
    move_to_first(1);
    sim_run_for(sim, SIM_S);
    fill(1, 24 * MB);
    start_move(2, 1);
    sim_run_for(sim, 5 * SIM_S);
    sim_node_crash(units[1].node, SIM_KILL);
    units[1].ready = false;
    sim_node_restart(units[1].node);
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    ck_assert(sim_run_while_not(sim, was_in_sync, &units[1], 20 * SIM_S));
    ck_assert(!nothing_moves(NULL));
    sim_free(sim);
}

TEST(test_busy_disks__a_broker_is_ready_once_its_lagging_replica_has_moved)
{
    begin(1, "");
    unit_broker_create(sim, &units[0], "t", 1);
    sim_run_for(sim, 5 * SIM_S);
    sim_node_crash(units[2].node, SIM_KILL);
    units[2].ready = false;
    sim_run_for(sim, 5 * SIM_S);
    fill(1, 120 * MB);
    sim_disk_capacity(units[2].node, 100 * MB); /* it cannot catch up */
    sim_node_restart(units[2].node);
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    sim_run_for(sim, 10 * SIM_S);
    ck_assert(!was_in_sync(&units[2]));
    move_to_first(2);
    ck_assert(sim_run_while_not(sim, was_in_sync, &units[2], 20 * SIM_S));
    sim_free(sim);
}

static void keep_rate_low(struct env *env, void *arg)
{
    struct broker *b = units[1].broker;
    (void)arg;
    copy_rate_stop(broker_shard(b, 0));
    rate_limit_set(b->move_limits.all, env_now_ms(env), MB / 10);
}

/* The log grows by 2.5 MB/s, far above the adaptive rate. */
TEST(test_busy_disks__a_move_overtakes_producers)
{
    begin(1, "log.buffer.bytes=4194304\n");
    unit_broker_create(sim, &units[0], "t", 1);
    move_to_first(1);
    sim_run_for(sim, SIM_S);
    fill(1, 10 * MB);
    start_move(1, 2);
    for (int i = 0; i < 200 && (i < 10 || !nothing_moves(NULL)); i++) {
        sim_node_call(units[1].node, 0, keep_rate_low, NULL);
        produce(0);
        sim_run_for(sim, 100 * SIM_MS);
        ck_assert(i != 10 || !nothing_moves(NULL));
    }
    ck_assert(nothing_moves(NULL));
    sim_free(sim);
}

static struct histogram latencies[BROKERS][16];
static uint64_t latency_ms;

/* The first broker gets 32 requests in each sample, spread over its shards. */
static const struct histogram *scripted_latencies(const struct broker_shard *s)
{
    node_id node = broker_node(s->broker);
    struct histogram *h = &latencies[node - 1][s->index];
    for (unsigned i = 0; node == 1 && i < 32 / broker_n_shards(s->broker);
         i++) {
        histogram_add(h, latency_ms * SIM_MS);
    }
    return h;
}

/* 24 MB take under a second without producers, and 6 s at the lowest rate. */
TEST(test_busy_disks__a_move_yields_to_producers_on_any_shards, 0, 2)
{
    static struct broker_front scripted;
    scripted = net_front;
    scripted.produced = scripted_latencies;
    front = &scripted;
    latency_ms = 5;
    begin(_i == 0 ? 1 : 16, "");
    unit_broker_create(sim, &units[0], "t", 1);
    move_to_first(1);
    sim_run_for(sim, SIM_S);
    fill(1, 24 * MB);
    sim_run_for(sim, 5 * SIM_S);
    latency_ms = 100;
    ck_assert_uint_gt(move_to_first(2), 5 * SIM_S);
    front = NULL;
    sim_free(sim);
}

TEST(test_busy_disks__the_scrub_has_one_rate_and_rests)
{
    begin(8,
          "log.scrub.max.bytes.per.second=2000000\n"
          "log.scrub.interval.ms=30000\n");
    unit_broker_create(sim, &units[0], "t", 8);
    sim_run_for(sim, 2 * SIM_S);
    fill(8, 32 * MB);
    sim_run_for(sim, 3 * SIM_S);
    sim_node_crash(units[0].node, SIM_KILL);
    units[0].ready = false;
    sim_node_restart(units[0].node);
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    sim_run_for(sim, 5 * SIM_S);
    /* Each shard's first step is not delayed. */
    ck_assert_uint_lt(bytes_of(0, IO_SCRUB), 5 * 2 * MB + 8 * 2 * MB);
    sim_run_for(sim, 18 * SIM_S);
    uint64_t one_pass = bytes_of(0, IO_SCRUB);
    ck_assert_uint_gt(one_pass, 32 * MB);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_uint_eq(bytes_of(0, IO_SCRUB), one_pass);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert_uint_gt(bytes_of(0, IO_SCRUB), one_pass);
    sim_free(sim);
}

TEST(test_busy_disks__the_scrub_leaves_a_growing_segment)
{
    begin(1, "settle.interval.ms=100\n");
    unit_broker_create(sim, &units[0], "t", 1);
    for (int i = 0; i < 100; i++) {
        produce(0);
        sim_run_for(sim, 100 * SIM_MS);
    }
    ck_assert_uint_gt(bytes_of(0, IO_SCRUB), 0);
    ck_assert_uint_lt(bytes_of(0, IO_SCRUB), 5 * MB);
    sim_free(sim);
}
