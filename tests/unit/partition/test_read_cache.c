/* The read cache and the reports of slow requests, on three simulated
 * brokers. */
#include "raft/group/group_impl.h"
#include "raft/log/wal_internal.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/runner/test.h"

#define MB 1000000
/* With 20,000-byte values this is 12 MB, of which the log buffer keeps 4. */
#define BACKLOG_BATCHES 300

static void begin(uint64_t seed, uint32_t bypass)
{
    world_begin(seed);
    small_buffer = true;
    bypass_bytes = bypass;
    config.segment_bytes = 1 << 30;
    producer_begin(20000);
    world_start();
    sim_run_for(sim, 10 * SIM_S); /* until the preferred replica leads */
}

static void write_backlog(void)
{
    ck_assert(produce_until(producer.n + BACKLOG_BATCHES, 60));
    sim_run_for(sim, SIM_S);
}

static void end(void)
{
    ck_assert(produce_until(producer.n, 60));
    check_replicas();
    producer_end();
    sim_free(sim);
}

static struct node *follower(int k)
{
    return &nodes[(leader()->id + k) % N];
}

static struct partition_shard_stats stats_of(const struct node *n)
{
    struct partition_shard_stats stats = {0};
    partition_shard_add_stats(n->shard, &stats);
    return stats;
}

/* Reads the log from `offset`, and returns the bytes read from the device. */
static uint64_t device_bytes(struct node *n, int64_t offset)
{
    uint64_t before = stats_of(n).device_bytes;
    read_replica(n, offset);
    return stats_of(n).device_bytes - before;
}

static void flip(struct node *n, uint64_t position, unsigned where)
{
    char path[LIMIT_PATH];
    segment_path(path, n->p->dir, 0, "log");
    ck_assert(sim_disk_flip_in(n->sim_node, path, position, 0, where));
}

static bool is_open(void *node)
{
    return ((struct node *)node)->p != NULL;
}

static void restart(struct node *n, enum sim_crash how)
{
    if (sim_node_up(n->sim_node)) {
        crash(n, how);
    }
    n->p = NULL;
    sim_node_restart(n->sim_node);
    ck_assert(sim_run_while_not(sim, is_open, n, 10 * SIM_S));
}

TEST_CASE("read_cache", .timeout = 300);

/* ---- what is cached ------------------------------------------------------ */

TEST(test_cache__has_what_the_leader_wrote, 0, 2)
{
    begin(1, _i == 0 ? 0 : 8192);
    write_backlog();
    ck_assert_uint_eq(device_bytes(leader(), 0), 0);
    ck_assert_uint_gt(stats_of(leader()).cached_bytes, 7 * MB);
    end();
}

TEST(test_cache__on_a_busy_device_waits_for_a_lagging_consumer)
{
    begin(1, 8192);
    struct wal *wal = leader()->host->wal;
    wal_adapt_bypass(wal);
    wal->bypass.rule.bandwidth_is_scarce = true;
    wal->bypass.rule.scarce_until_ns = UINT64_MAX;
    write_backlog();
    ck_assert_uint_gt(device_bytes(leader(), 0), 7 * MB);
    int64_t offset = producer.value;
    write_backlog();
    ck_assert(wal_bandwidth_is_scarce(wal));
    ck_assert_uint_lt(device_bytes(leader(), offset), MB);
    end();
}

TEST(test_cache__follows_the_consumers_to_a_follower)
{
    begin(2, 8192);
    write_backlog();
    ck_assert_uint_gt(device_bytes(follower(1), 0), 7 * MB);
    int64_t offset = producer.value;
    write_backlog();
    ck_assert_uint_lt(device_bytes(follower(1), offset), MB);
    ck_assert_uint_gt(device_bytes(follower(2), offset), 7 * MB);
    end();
}

TEST(test_cache__a_replay_fills_it_within_the_budget)
{
    begin(3, 8192);
    write_backlog();
    struct node *n = follower(1);
    n->shard->options.cache_replay_bytes = 2 * MB;
    uint64_t first = device_bytes(n, 0), second = device_bytes(n, 0);
    ck_assert_uint_gt(first - second, 3 * MB / 2);
    ck_assert_uint_lt(first - second, 3 * MB);
    ck_assert_uint_lt(device_bytes(n, 0), MB / 10); /* the second filled it */
    end();
}

TEST(test_cache__shards_share_the_budget)
{
    static struct replay_budget budget;
    begin(3, 8192);
    write_backlog();
    for (int i = 1; i <= 2; i++) {
        struct node *n = follower(i);
        n->shard->options.cache_replay_bytes = 2 * MB;
        n->shard->options.replay_budget = &budget;
        uint64_t first = device_bytes(n, 0), second = device_bytes(n, 0);
        ck_assert_int_eq(first > second + MB, i == 1);
    }
    end();
}

/* ---- the cache and the device differ ------------------------------------- */

TEST(test_cache__a_corrupt_page_is_dropped)
{
    begin(4, 8192);
    write_backlog();
    flip(leader(), 1000, SIM_CACHE);
    ck_assert_uint_gt(device_bytes(leader(), 0), 0);
    ck_assert_int_eq(storage_errors, 1);
    end();
}

static void call_report_corruption(struct env *env, void *node)
{
    (void)env;
    partition_tell_damage(((struct node *)node)->p, (kafka_offset){0});
}

TEST(test_cache__does_not_hide_a_corrupt_device)
{
    begin(5, 8192);
    write_backlog();
    struct node *n = leader();
    flip(n, 1000, SIM_DEVICE);
    sim_node_call(n->sim_node, 0, call_report_corruption, n);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert_uint_eq(stats_of(n).corruptions_repaired, 1);
    restart(n, SIM_DROP_ALL);
    end();
    ck_assert_int_eq(storage_errors, 0);
}

static void note_fatal(void *arg, struct sim_node *node, const char *line)
{
    (void)arg, (void)node, (void)line;
}

/* A failed fsync ends the broker, but its pages stay in the cache. If the next
 * start took them for durable, the power loss would corrupt the replica. */
TEST(test_cache__does_not_hide_a_failed_fsync, 0, 32)
{
    bool in_run = _i % 2 == 1; /* otherwise in a flush */
    begin(6, in_run ? 8192 : 1 << 30);
    producer.size = in_run ? 20000 : 300000;
    sim_on_fatal(sim, note_fatal, NULL);
    ck_assert(produce_until(2, 60));
    sim_run_for(sim, SIM_S);
    struct node *n = leader();
    sim_disk_fail_nth(n->sim_node, SIM_DISK_SYNC, 1 + (uint64_t)_i / 2);
    for (int i = 0; i < 3 && sim_node_up(n->sim_node); i++) {
        ck_assert(produce_until(producer.n + IN_FLIGHT, 60));
        sim_run_for(sim, 300 * SIM_MS);
    }
    restart(n, SIM_KILL);
    sim_run_for(sim, in_run ? 0 : 5 * SIM_S);
    restart(n, SIM_DROP_ALL);
    ck_assert(proof_log_is_intact(&n->p->group->proof));
    end();
    ck_assert_int_eq(storage_errors, 0);
}

/* ---- slow requests ------------------------------------------------------- */
static void stall(struct node *n)
{
    sim_disk_stall(n->sim_node, sim_now_ns(sim) + 1500 * SIM_MS);
}

static void expect_only(const struct node *n, enum wait_cause expected)
{
    for (enum wait_cause cause = 0; cause < N_WAIT_CAUSES; cause++) {
        uint64_t count = stats_of(n).slow_requests[cause];
        ck_assert_msg((count > 0) == (cause == expected) && count <= IN_FLIGHT,
                      "%s: %d", wait_cause_label(cause), (int)count);
    }
}

TEST(test_slow__names_the_cause, 0, 4)
{
    static const enum wait_cause causes[] = {
        WAIT_WAL_WRITE, WAIT_REPLICATION, WAIT_SLOW_FOLLOWER, WAIT_DISK_READ};
    begin(7, 8192);
    write_backlog();
    struct node *n = leader();
    expect_only(n, N_WAIT_CAUSES);
    if (causes[_i] == WAIT_REPLICATION) {
        stall(follower(1));
        stall(follower(2));
    } else {
        stall(causes[_i] == WAIT_SLOW_FOLLOWER ? follower(1) : n);
    }
    if (causes[_i] == WAIT_DISK_READ) {
        read_replica(n, 0);
    }
    write_backlog();
    expect_only(n, causes[_i]);
    end();
}
