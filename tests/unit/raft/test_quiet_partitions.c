/* What partitions with few records cost a simulated broker. */
#include "partition/partition_impl.h"
#include "tests/unit/support/load/produced_topic.h"
#include "tests/unit/support/runner/test.h"

#define PARTITIONS_MAX 1000

static struct {
    uint64_t settled[PARTITIONS_MAX];
    uint64_t count, most_in_a_second, oldest_ms;
} flushes;

static const struct group *group_of(int partition)
{
    return partition_group(replica(partition));
}

static void run_and_count_flushes(int partitions, int seconds)
{
    for (; seconds > 0; seconds--) {
        uint64_t n = 0;
        for (int i = 0; i < partitions; i++) {
            flushes.settled[i] = group_of(i)->settled;
        }
        sim_run_for(sim, SIM_S);
        for (int i = 0; i < partitions; i++) {
            const struct group *g = group_of(i);
            uint64_t age_ms = group_now(g) - g->flush.dirty_ms;
            n += g->settled != flushes.settled[i];
            if (g->flush.dirty_ms != 0 && age_ms > flushes.oldest_ms) {
                flushes.oldest_ms = age_ms;
            }
        }
        flushes.count += n;
        if (n > flushes.most_in_a_second) {
            flushes.most_in_a_second = n;
        }
    }
}

/* Each partition gets a record every five seconds. */
static void trickle(int partitions, int seconds)
{
    for (int i = 0; i < seconds / 5; i++) {
        produce(partitions, 200);
        run_and_count_flushes(partitions, 5);
    }
}

TEST_CASE("quiet_partitions", .timeout = 300, .teardown = end);

TEST(test_quiet__flushes_do_not_grow_with_the_partitions, 0, 2)
{
    const int partitions = _i == 0 ? 100 : 1000, seconds = 240;
    begin(partitions, "");
    trickle(partitions, seconds);
    ck_assert_uint_ge(flushes.count, (uint64_t)partitions);
    ck_assert_uint_le(flushes.count, 10 * (uint64_t)seconds);
    ck_assert_uint_le(flushes.most_in_a_second, 64);
    ck_assert_uint_le(flushes.oldest_ms, _i == 0 ? 15000 : 145000);
}

TEST(test_quiet__few_partitions_keep_the_flush_interval)
{
    begin(32, "");
    produce(32, 200);
    run_and_count_flushes(32, 1);
    ck_assert_uint_eq(flushes.count, 0);
    run_and_count_flushes(32, 2);
    ck_assert_uint_eq(flushes.count, 32);
}

/* The budget alone would take 20 s for these partitions. */
TEST(test_quiet__erasure_overrides_the_budget)
{
    begin(1000, "log.erase.interval.ms=20000\n");
    trickle(1000, 30);
    ck_assert_uint_le(flushes.oldest_ms, 12000);
}

static void on_trimmed(struct partition_delete_records *request)
{
    ck_assert_int_eq(request->error, KAFKA_NONE);
}

static void trim(struct env *env, void *request)
{
    (void)env;
    partition_delete_records(replica(0), request);
}

TEST(test_quiet__a_trimmed_partition_does_not_wait_its_turn)
{
    struct partition_delete_records request = {.before = {2}, .cb = on_trimmed};
    begin(500, "");
    produce(500, 200);
    sim_node_call(broker.node, 0, trim, &request);
    run_and_count_flushes(500, 8);
    ck_assert_uint_eq(flushes.count, 1);
    ck_assert_uint_eq(group_of(0)->settled, group_of(0)->applied);
}

static bool all_have_offset(void *offset)
{
    for (int i = 0; i < first_partition; i++) {
        if (replica(i) == NULL ||
            partition_high_watermark(replica(i)).v != *(int64_t *)offset) {
            return false;
        }
    }
    return true;
}

/* The busy partition fills the log buffer and the WAL several times over. */
TEST(test_quiet__a_busy_neighbour_causes_no_flushes, 0, 2)
{
    const int quiet = _i == 0 ? 20 : 200;
    int64_t end_offset = 1;
    struct wal_stats stats;
    begin(quiet + 1,
          "log.buffer.bytes=8388608\nwal.file.bytes=4194304\nwal.bytes.max="
          "33554432\nwal.apart.bytes=1000000\nsettle.interval.ms=60000\n"
          "settle.bytes=262144\nmessage.max.bytes=200000\n");
    uint64_t settled = group_of(0)->settled;
    for (; end_offset <= 10; end_offset++) {
        first_partition = 0;
        produce(quiet, 200);
        first_partition = quiet;
        for (int i = 0; i < 60; i++) {
            produce(1, 100000);
            sim_run_for(sim, 20 * SIM_MS);
        }
    }
    for (int i = 0; i < quiet; i++) {
        ck_assert_uint_eq(group_of(i)->settled, settled);
    }
    wal_stats(host()->wal, &stats);
    ck_assert_uint_ge(stats.entries_moved, 9U * (unsigned)quiet);
    ck_assert_uint_le(stats.entries_moved, 11U * (unsigned)quiet + 100);
    ck_assert_uint_gt(stats.bytes_relogged, 0);
    ck_assert_uint_le(stats.bytes_relogged, stats.bytes_written / 16);

    sim_node_crash(broker.node, SIM_DROP_ALL);
    broker.ready = false;
    sim_node_restart(broker.node);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &broker, 9 * SIM_S));
    ck_assert(sim_run_while_not(sim, all_have_offset, &end_offset, 9 * SIM_S));
}

static uint64_t bytes_for_a_load(int empty_partitions)
{
    begin(1 + empty_partitions, "");
    uint64_t before = sim_disk_bytes_written(broker.node);
    for (int i = 0; i < 100; i++) {
        produce(1, 400000);
        sim_run_for(sim, 100 * SIM_MS);
    }
    return sim_disk_bytes_written(broker.node) - before;
}

TEST(test_quiet__idle_partitions_add_little_to_a_load)
{
    uint64_t alone = bytes_for_a_load(0);
    end();
    ck_assert_uint_le(bytes_for_a_load(1000), alone + alone / 50);
}

static void trim_all(struct env *env, void *partitions)
{
    (void)env;
    for (int i = 0; i < *(int *)partitions; i++) {
        struct partition_delete_records *request = mem_alloc(sizeof *request);
        *request =
            (struct partition_delete_records){.before = {1}, .cb = on_trimmed};
        partition_delete_records(replica(i), request);
    }
}

/* Each partition needs a roll and a rewrite, on a volume with 1 ms latency.
 * The deadline leaves each as long as 9,000 partitions have by default. */
TEST(test_quiet__erasure_of_many_partitions_is_on_time)
{
    int partitions = 300, erased = 0, seconds = 0;
    begin(partitions, "log.erase.interval.ms=10000\n");
    sim_disk_latency(broker.node, SIM_MS, SIM_MS, SIM_MS);
    produce(partitions, 200);
    sim_node_call(broker.node, 0, flush_all, NULL);
    sim_run_for(sim, 20 * SIM_S);
    sim_node_call(broker.node, 0, trim_all, &partitions);
    while (erased < partitions && seconds++ < 3 * 10) {
        sim_run_for(sim, SIM_S);
        erased = 0;
        for (int i = 0; i < partitions; i++) {
            erased += replica(i)->erasure.erased.v == 1;
        }
    }
    ck_assert_int_eq(erased, partitions);
}

/* Returns the writes of the stop. */
static uint64_t stop_and_restart(int partitions)
{
    int64_t end_offset = 2;
    begin(partitions, "settle.interval.ms=60000\n");
    produce(partitions, 200);
    uint64_t writes = sim_disk_ops(broker.node, SIM_DISK_WRITE);
    unit_broker_stop(&broker);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &broker, 9 * SIM_S));
    writes = sim_disk_ops(broker.node, SIM_DISK_WRITE) - writes;
    unit_broker_free(&broker);
    sim_node_crash(broker.node, SIM_DROP_ALL);
    broker.ready = false;
    sim_node_restart(broker.node);
    first_partition = partitions;
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &broker, 9 * SIM_S));
    ck_assert(sim_run_while_not(sim, all_have_offset, &end_offset, 9 * SIM_S));
    first_partition = 0;
    return writes;
}

TEST(test_quiet__a_stop_does_not_grow_with_the_partitions)
{
    uint64_t few = stop_and_restart(300);
    end();
    ck_assert_uint_le(stop_and_restart(3000), few + few / 4);
}

static bool is_flushing(void *arg)
{
    (void)arg;
    return settle_busy(host());
}

static void add_segment_size(void *bytes, const char *path, uint64_t size)
{
    if (strstr(path, "/t-1.") != NULL && strstr(path, ".log") != NULL) {
        *(uint64_t *)bytes += size;
    }
}

TEST(test_quiet__a_stop_during_a_flush_flushes_the_others)
{
    uint64_t before = 0, after = 0;
    begin(2, "settle.interval.ms=60000\n");
    produce(1, 200);
    sim_disk_latency(broker.node, 0, 0, 50 * SIM_MS);
    sim_node_call(broker.node, 0, flush_all, NULL);
    ck_assert(sim_run_while_not(sim, is_flushing, NULL, SIM_S));
    ck_assert_uint_eq(produce(2, 8000), 0);
    ck_assert(is_flushing(NULL));
    sim_disk_list(broker.node, add_segment_size, &before);
    unit_broker_stop(&broker);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &broker, 9 * SIM_S));
    sim_disk_list(broker.node, add_segment_size, &after);
    ck_assert_uint_gt(after, before);
    unit_broker_free(&broker);
}

TEST(test_quiet__retention_does_not_wait_for_a_turn)
{
    begin(1000, "log.retention.ms=30000\n");
    produce(1000, 200);
    sim_run_for(sim, 45 * SIM_S);
    for (int i = 0; i < 1000; i++) {
        ck_assert_int_eq(replica(i)->log.start.v, 2);
    }
}
