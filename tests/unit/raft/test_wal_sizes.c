/* The WAL of one of 32 shards (raft/log/wal_zero_fill.h). */
#include "base/env/disk_space.h"
#include "tests/unit/support/crash/wal_model.h"
#include "tests/unit/support/runner/test.h"

#define MIB (UINT64_C(1) << 20)
#define DISK (1024 * MIB)
#define SHARDS 32

static struct model m;

static void call_measure(struct env *env, void *arg)
{
    ck_assert_int_eq(env_dir_make(env, "/data"), ERR_OK);
    m.options.space = disk_space_new(env, "/data", SHARDS);
    disk_space_set_log(m.options.space, 1, *(uint64_t *)arg);
}

static void call_create(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_create(&m, 0);
}

static void call_append(struct env *env, void *arg)
{
    (void)env;
    m.wait_room = false;
    model_settle(&m, 0);
    model_entry(&m, 0, *(uint32_t *)arg);
}

/* `others`: the size of the other shards' WALs. */
static void begin_on(uint64_t disk, uint64_t others)
{
    model_begin(&m, 1);
    m.calm = true;
    m.options = (struct wal_options){.dir = m.options.dir,
                                     .file_bytes = 64 * MIB,
                                     .bytes_max = 1024 * MIB,
                                     .buffer_bytes_max = 16 * MIB,
                                     .erase_ms = 300000};
    sim_disk_capacity(m.node, disk);
    sim_node_call(m.node, 0, call_measure, &others);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    sim_node_call(m.node, 0, call_create, NULL);
    model_run_us(&m, 10000000);
}

static void append(int n, uint32_t size)
{
    for (int tries = 0; n > 0; tries++) {
        ck_assert_int_lt(tries, 10000);
        sim_node_call(m.node, 0, call_append, &size);
        n -= !m.wait_room;
        model_run_us(&m, 20000);
    }
}

TEST_CASE("wal_sizes", .timeout = 120);

TEST(test_wal_sizes__small_without_load)
{
    begin_on(DISK, 0);
    append(1, 100);
    model_run_us(&m, 900000000);
    ck_assert_uint_gt(model_files_begun(&m), 0);
    ck_assert_uint_le(wal_file_bytes(m.wal), DISK / 16 / SHARDS);
    model_end(&m);
}

TEST(test_wal_sizes__one_busy_shard_exceeds_an_equal_share)
{
    begin_on(DISK, DISK / 4 - 32 * MIB);
    append(400, 200000);
    ck_assert_uint_gt(wal_file_bytes(m.wal), DISK / 4 / SHARDS);
    ck_assert_uint_le(wal_file_bytes(m.wal), 32 * MIB);
    model_end(&m);
}

TEST(test_wal_sizes__large_entries_fit_when_others_took_all)
{
    begin_on(DISK, DISK / 4);
    append(10, 200000);
    ck_assert_uint_le(wal_file_bytes(m.wal), 5 * MIB);
    append(20, MIB);
    ck_assert_uint_le(wal_file_bytes(m.wal), 8 * MIB);
    model_end(&m);
}

/* A start reads whole files, so their size follows the rate, not the disk. */
TEST(test_wal_sizes__a_light_load_keeps_files_small_on_a_large_disk)
{
    begin_on(100 * DISK, 0);
    append(1500, 20000);
    ck_assert_uint_gt(model_files_begun(&m), 2);
    ck_assert_uint_le(wal_file_bytes(m.wal), 3 * 8 * MIB);
    append(200, 400000);
    ck_assert_uint_gt(wal_file_bytes(m.wal), 32 * MIB);
    model_end(&m);
}

/* The entries take 90% of the disk's bandwidth, so zero-filling could not keep
 * up. The power then fails at various points of a file's life. */
TEST(test_wal_sizes__a_slow_disk_gets_files_without_zero_filling, 0, 15)
{
    const enum sim_crash how[] = {SIM_DROP_ALL, SIM_RANDOM, SIM_TORN};
    uint32_t size = 50000;
    int rejected = 0;
    begin_on(100 * DISK, 0);
    sim_disk_bandwidth(m.node, 2800000);
    for (int i = 0; i < 100 + 25 * _i; i++) {
        sim_node_call(m.node, 0, call_append, &size);
        rejected += m.wait_room;
        model_run_us(&m, 20000);
    }
    ck_assert_int_eq(rejected, 0);
    ck_assert(_i < 12 || wal_file_bytes(m.wal) >= 32 * MIB);
    model_crash(&m, how[_i % 3]);
    m.options.space = NULL; /* it was in the node's memory */
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_end(&m);
}
