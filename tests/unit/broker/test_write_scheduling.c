/* How one simulated broker schedules disk writes for several busy
 * partitions. */
#include "base/env/scheduler/io_scheduler.h"
#include "tests/unit/support/load/produced_topic.h"
#include "tests/unit/support/runner/test.h"

TEST_CASE("write_scheduling", .timeout = 300, .teardown = end);

TEST(test_scheduling__many_partitions_need_larger_runs)
{
    begin(64, "wal.apart.bytes=8192");
    ck_assert_uint_gt(produce(32, 12000), 32 * 12000 / 4);
    /* A few partitions may get a separate WAL write, and still bypass the
     * WAL. */
    ck_assert_uint_lt(produce(64, 12000), 64 * 12000 / 4);
    ck_assert_uint_gt(produce(64, 17000), 64 * 17000 / 2);
}

/* Sets the disk's latency, and writes until the broker has measured it. */
static void change_latency(uint64_t ns)
{
    sim_disk_latency(broker.node, ns, ns, ns);
    for (int i = 0; i < 60; i++) {
        produce(1, 100);
        sim_run_for(sim, 50 * SIM_MS);
    }
    sim_run_for(sim, 10 * SIM_S);
}

TEST(test_scheduling__the_bypass_follows_the_disk, 0, 2)
{
    bool is_adaptive = _i == 0;
    begin(8, is_adaptive ? "" : "wal.apart.adaptive=false");
    for (int i = 0; i < 2; i++) {
        change_latency(20 * SIM_MS);
        ck_assert_int_eq(produce(1, 65536) == 0, is_adaptive);
        ck_assert_uint_gt(produce(8, 900000), 0); /* a backlog */
        change_latency(50 * SIM_US);
        ck_assert_uint_gt(produce(1, 65536), 0);
    }
}

static bool is_flushing(void *arg)
{
    (void)arg;
    return settle_busy(host());
}

static bool is_flushed(void *arg)
{
    return !is_flushing(arg);
}

static uint64_t scheduled_bytes(void)
{
    struct io_stats stats;
    io_scheduler_stats(host()->options.io, &stats);
    return stats.classes[IO_FLUSH].bytes;
}

/* The flush takes 0.1 s (_i = 0), or 8 s. */
TEST(test_scheduling__a_late_flush_stops_waiting_for_its_turn, 0, 2)
{
    begin(8, "wal.apart.bytes=1000000\nwal.file.bytes=8388608");
    produce(8, 300000);
    sim_run_for(sim, SIM_S);
    uint64_t before = scheduled_bytes();
    sim_disk_bandwidth(broker.node, _i == 0 ? 24000000 : 300000);
    ck_assert(sim_run_while_not(sim, is_flushing, NULL, 10 * SIM_S));
    ck_assert(sim_run_while_not(sim, is_flushed, NULL, 10 * SIM_S));
    uint64_t batches = (scheduled_bytes() - before) / 300000;
    ck_assert(_i == 0 ? batches == 8 : batches > 0 && batches < 6);
}

static bool produce_starts_a_flush(void)
{
    produce(1, 10000);
    sim_run_for(sim, 5 * SIM_US);
    return is_flushing(NULL);
}

/* The time from the end of one flush to the next, under a steady load. */
static uint64_t gap_after_flush_ms(uint64_t stall_ms)
{
    sim_run_for(sim, SIM_S);
    ck_assert(produce_starts_a_flush());
    sim_disk_stall(broker.node, sim_now_ns(sim) + stall_ms * SIM_MS);
    ck_assert(sim_run_while_not(sim, is_flushed, NULL, 10 * SIM_S));
    uint64_t start = sim_now_ns(sim);
    while (!produce_starts_a_flush() &&
           !sim_run_while_not(sim, is_flushing, NULL, SIM_MS)) {
        ck_assert_uint_lt(sim_now_ns(sim) - start, SIM_S);
    }
    return (sim_now_ns(sim) - start) / SIM_MS;
}

TEST(test_scheduling__the_gap_is_short_after_a_long_flush)
{
    begin(1, "settle.bytes=4096");
    sim_disk_latency(broker.node, 100 * SIM_US, 100 * SIM_US, 100 * SIM_US);
    ck_assert_uint_ge(gap_after_flush_ms(0), 40);
    uint64_t ms = gap_after_flush_ms(200);
    ck_assert_uint_ge(ms, 9);
    ck_assert_uint_lt(ms, 20);
}

/* Each direct write to a segment (a run) holds a file open, so runs are
 * limited. The remaining partitions' batches go through the WAL. */
TEST(test_scheduling__a_round_has_a_limited_number_of_runs, 0, 2)
{
    uint64_t runs = _i == 0 ? 95 : 32;
    begin(120, _i == 0 ? "wal.apart.bytes=8192"
                       : "wal.apart.bytes=8192\nopen.files.max=256");
    uint64_t bypassed = produce(120, 32000);
    ck_assert_uint_gt(bypassed, runs * 24000);
    ck_assert_uint_lt(bypassed, runs * 32000);
}

/* The flush is delayed only if _i is 0: the WAL has a backlog, many partitions
 * are due, and none is urgent. */
TEST(test_scheduling__a_flush_of_many_partitions_yields_to_the_wal, 0, 4)
{
    int partitions = _i == 1 ? 300 : 420;
    begin(partitions, "wal.apart.bytes=1000000");
    produce(partitions, 100);
    sim_node_call(broker.node, 0, flush_all, NULL);
    ck_assert(sim_run_while_not(sim, is_flushing, NULL, 10 * SIM_S));
    ck_assert(sim_run_while_not(sim, is_flushed, NULL, 10 * SIM_S));
    sim_disk_stall(broker.node, sim_now_ns(sim) + SIM_S);
    send_batches(_i == 2 ? 1 : 8, 500000);
    if (_i == 3) {
        flush_for_window(host()->lists[LIST_DUE].groups[0]);
    }
    ck_assert(sim_run_while_not(sim, is_flushing, NULL, 105 * SIM_MS) ==
              (_i > 0));
    ck_assert(sim_run_while_not(sim, is_flushing, NULL, 200 * SIM_MS));
}

TEST(test_scheduling__the_bypass_frees_its_buffers_after_a_load)
{
    begin(64, "");
    for (int load = 0; load < 2; load++) {
        ck_assert_uint_gt(produce(64, 600000), 0);
        ck_assert_ptr_nonnull(host()->wal->bypass.stage);
        sim_run_for(sim, 10 * SIM_S);
        ck_assert_ptr_null(host()->wal->bypass.stage);
        ck_assert_ptr_null(host()->wal->bypass.image);
    }
}

static void mount_partitions(struct sim_node *node)
{
    sim_disk_mount(node, "/data/partitions");
}

static void check_is_durable(void *count, const char *path, uint64_t size)
{
    if (strstr(path, "/partitions/t-") != NULL) {
        ck_assert_int_eq(sim_disk_durable(broker.node, path, NULL),
                         (int64_t)size);
        ++*(int *)count;
    }
}

/* syncfs works (_i = 0), is unreliable (1), or covers another file system
 * (2). */
TEST(test_flush__of_many_partitions_is_durable, 0, 3)
{
    int n_files = 0;
    prepare_disk = _i == 1   ? sim_disk_no_fs_sync
                   : _i == 2 ? mount_partitions
                             : NULL;
    begin(40, "");
    sim_disk_list(broker.node, check_is_durable, &n_files);
    ck_assert_int_ge(n_files, 2 * 40);
}

/* No partition is due by its size or age when the log buffer fills: with
 * records (_i = 0), or with the padding of small WAL writes (1). */
TEST(test_scheduling__a_filling_log_buffer_starts_a_flush, 0, 2)
{
    const int partitions = 300, at_once = _i == 0 ? 30 : 1;
    begin(partitions,
          "message.max.bytes=100000\nlog.buffer.bytes=2097152\nsettle.interval."
          "ms=6000");
    sim_disk_latency(broker.node, 100 * SIM_US, 100 * SIM_US, 100 * SIM_US);
    for (int i = 0; i < (_i == 0 ? 200 : 1200); i++) {
        first_partition = i * at_once % partitions;
        send_batches(at_once, _i == 0 ? 1000 : 10);
        ck_assert(sim_run_while_not(sim, is_acknowledged, NULL, 50 * SIM_MS));
        sim_run_for(sim, _i == 0 ? 15 * SIM_MS : 2 * SIM_MS);
    }
    first_partition = 0;
}

static void flush_now(struct env *env, void *arg)
{
    (void)env;
    (void)arg;
    settle_now(host());
}

/* Each iteration of the event loop takes 50 ms, as under a heavy load. */
TEST(test_scheduling__a_busy_event_loop_does_not_slow_a_flush)
{
    const int partitions = 250;
    int iterations = 0;
    begin(partitions, "message.max.bytes=100000\nsettle.interval.ms=30000");
    sim_disk_latency(broker.node, 10 * SIM_US, 10 * SIM_US, 10 * SIM_US);
    produce(partitions, 1000);
    sim_node_call(broker.node, 0, flush_now, NULL);
    ck_assert(settle_busy(host()));
    for (; settle_busy(host()) && iterations < partitions; iterations++) {
        sim_node_pause(broker.node, sim_now_ns(sim) + 50 * SIM_MS);
        sim_run_for(sim, 50 * SIM_MS);
    }
    ck_assert_int_le(iterations, 12);
    for (int i = 0; i < partitions; i++) {
        const struct group *g = partition_group(replica(i));
        ck_assert_uint_eq(g->settled, g->applied);
    }
}

static bool receipt_has_copy_of(int32_t bytes)
{
    enum { AT_BYTES = 12 }; /* wal_receipt.h */
    produce(1, bytes);
    return le_get32(host()->wal->receipts.slots + AT_BYTES) > WAL_FLUSH_HEADER;
}

TEST(test_scheduling__only_a_slow_disk_gets_large_copies_in_receipts)
{
    begin(1, "");
    change_latency(20 * SIM_MS);
    ck_assert(receipt_has_copy_of(10000) && receipt_has_copy_of(30000));
    change_latency(50 * SIM_US);
    ck_assert(receipt_has_copy_of(10000) && !receipt_has_copy_of(30000));
}
