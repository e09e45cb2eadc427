/* Files are deleted, replaced or truncated under all three simulated brokers at
 * once, so no broker can get them back from a peer. */
#include "broker/shard/shard.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"
#include "raft/host/host_impl.h"
#include "raft/host/settle.h"
#include "raft/log/wal_zero_fill.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

enum harm { DELETE, REPLACE, TRUNCATE, REMOVE_TREE };

static const struct damage {
    const char *part; /* of the paths */
    enum harm harm;
} damages[] = {
    {"/wal-0", DELETE},
    {"/wal-0", REPLACE},
    {"/shard-", DELETE},
    {"/partitions/", DELETE},
    {"/data", REMOVE_TREE},
    /* A clean stop need not repair the following without delay. */
    {"/wal-0", TRUNCATE},
    {"/checkpoint-", DELETE},
    {"/meta.properties", DELETE},
    {"/metadata-", DELETE},
    {"/shards", DELETE},
};
#define DAMAGES ((int)(sizeof damages / sizeof *damages))
#define DAMAGES_BEFORE_STOP 5

#define PATHS_MAX 64
static struct {
    const struct damage *damage;
    const char *paths[PATHS_MAX];
    int n;
} found;

static void note_path(void *arg, const char *path, uint64_t size)
{
    (void)arg, (void)size;
    if (strstr(path, found.damage->part) != NULL) {
        ck_assert_int_lt(found.n, PATHS_MAX);
        found.paths[found.n++] = arena_strdup(&world.arena, path);
    }
}

static enum err harm_file(struct env *env, const char *path)
{
    struct env_file *file = NULL;
    if (found.damage->harm == REPLACE) {
        return env_file_write_whole(env, path, "other", 5);
    }
    if (found.damage->harm != TRUNCATE) {
        return env_file_unlink(env, path);
    }
    enum err e = env_file_open(env, path, ENV_FILE_WRITE, &file);
    e = e == ERR_OK ? env_file_truncate(file, 0) : e;
    env_file_close(file);
    return e;
}

static void harm_files(struct env *env, void *arg)
{
    (void)arg;
    for (int i = 0; i < found.n; i++) {
        ck_assert_int_eq(harm_file(env, found.paths[i]), ERR_OK);
    }
    ck_assert_int_eq(env_fs_sync(env, "/data"), ERR_OK);
    if (found.damage->harm == REMOVE_TREE) {
        ck_assert_int_eq(env_dir_remove(env, found.damage->part), ERR_OK);
    }
}

static void harm_all(const struct damage *damage)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        found.damage = damage;
        found.n = 0;
        sim_disk_list(world.brokers[i].node, note_path, NULL);
        ck_assert_int_gt(found.n, 0);
        sim_node_call(world.brokers[i].node, 0, harm_files, NULL);
    }
}

/* Ten records are in a segment, and ten only in the WAL. */
static void begin(void)
{
    world_begin();
    world_produce(0, 2, 5);
    world_run_ms(5000);
    world_produce(0, 2, 5);
}

static void restart_and_expect(int64_t n_records)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_restart(i);
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        WORLD_AWAIT(world.brokers[i].ready);
    }
    const struct partition *p = world_replica(world_leader("t", 0), "t", 0);
    ck_assert_int_eq(partition_high_watermark(p).v, n_records);
    struct share_member *m = member_new("m");
    for (int first = 0; first < n_records; first += 5) {
        ck_assert_str_eq(
            member_fetch(m, 5),
            arena_printf(&world.arena, "%d-%d:1", first, first + 4));
    }
}

TEST_CASE("deleted_files", .timeout = 900, .setup = begin,
          .teardown = world_end);

TEST(test_deleted_files__survive_a_power_failure_seconds_later, 0, DAMAGES)
{
    harm_all(&damages[_i]);
    world_produce(0, 1, 5);
    world_run_ms(4000);
    world_produce(0, 1, 5);
    restart_and_expect(30);
}

static void stop_all(void)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        unit_broker_stop(&world.brokers[i]);
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        WORLD_AWAIT(world.brokers[i].stopped);
        unit_broker_free(&world.brokers[i]);
    }
}

TEST(test_deleted_files__survive_an_immediate_clean_stop, 0,
     DAMAGES_BEFORE_STOP)
{
    harm_all(&damages[_i]);
    stop_all();
    restart_and_expect(20);
}

/* A stop that finds a flush in progress starts no other, so the checkpoint goes
 * on naming a snapshot that is older than the metadata. */
TEST(test_deleted_files__a_stop_restores_an_outdated_snapshot)
{
    world_set_topic("t", "retention.ms", "123456789");
    harm_all(&(struct damage){"/metadata-", DELETE});
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_disk_latency(world.brokers[i].node, 0, 400000000, 400000000);
        flush_request_checkpoint(
            broker_shard(world.brokers[i].broker, 0)->host);
    }
    stop_all();
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_disk_latency(world.brokers[i].node, 0, 100000, 100000);
    }
    restart_and_expect(20);
}

/* These records bypass the WAL, and reach their segment before the flush. */
TEST(test_deleted_files__survive_among_large_batches, 3, 6)
{
    world.value_bytes = 20000;
    world_produce(0, 2, 5);
    harm_all(&damages[_i]);
    for (int i = 0; i < 20; i++) {
        world_produce(0, 1, 5);
        world_run_ms(200);
    }
    restart_and_expect(130);
}

/* The flush and its checkpoint meet the missing directory before the check. */
TEST(test_deleted_files__a_flush_waits_for_the_directory, 0, 4)
{
    world_run_ms(1600 + 100 * (uint64_t)_i);
    harm_all(&(struct damage){"/data", REMOVE_TREE});
    world_run_ms(5000);
    restart_and_expect(20);
}

TEST(test_deleted_files__nothing_is_committed_until_the_wal_is_back)
{
    struct partition *p = world_replica(0, "t", 0);
    struct group *g = partition_group(p);
    harm_all(&damages[0]);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_disk_capacity(world.brokers[i].node, 1);
    }
    world_run_ms(3000);
    log_index committed = group_commit_index(g);
    world_kill(2); /* the others must commit that it is down */
    struct group *metadata = raft_host_find(
        broker_shard(world.brokers[0].broker, 0)->host, &GROUP_METADATA);
    log_index durable = group_durable_index(metadata);
    world_run_ms(60000);
    ck_assert_uint_eq(group_commit_index(g).v, committed.v);
    ck_assert_uint_eq(group_durable_index(metadata).v, durable.v);
    for (int i = 0; i < 2; i++) {
        sim_disk_capacity(world.brokers[i].node, 0);
    }
    WORLD_AWAIT(group_durable_index(metadata).v > durable.v);
    for (int i = 0; i < 2; i++) {
        world_kill(i);
        world_restart(i);
    }
    p = world_replica(world_leader("t", 0), "t", 0);
    ck_assert_int_eq(partition_high_watermark(p).v, 20);
}

/* At its default rate, a scrub of a large segment takes minutes. */
TEST(test_deleted_files__a_scrub_does_not_delay_the_restore)
{
    world.value_bytes = 20000;
    world_produce(0, 200, 5);
    world_run_ms(3000);
    struct partition *p = world_replica(0, "t", 0);
    WORLD_AWAIT(!repair_is_running(&p->repair));
    WORLD_AWAIT(repair_is_running(&p->repair));
    harm_all(&damages[3]);
    world_run_ms(1200);
    char path[LIMIT_PATH];
    segment_path(path, p->dir, 0, "log");
    ck_assert_int_gt(sim_disk_durable(world.brokers[0].node, path, NULL), 0);
}

static void move_away(struct env *env, void *arg)
{
    (void)arg;
    struct removal_cause cause = {.reason = REMOVAL_COPY,
                                  .facts = REMOVAL_LAST_COPY};
    ck_assert_int_eq(removal_apply(env, "/data/shard-1", cause), ERR_OK);
}

static void on_fatal(void *arg, struct sim_node *node, const char *line)
{
    (void)arg, (void)node;
    ck_assert_ptr_nonnull(strstr(line, "was moved or unmounted"));
}

TEST(test_deleted_files__a_moved_directory_ends_the_process)
{
    sim_on_fatal(world.sim, on_fatal, NULL);
    sim_node_call(world.brokers[1].node, 0, move_away, NULL);
    world_run_ms(2000);
    ck_assert(!sim_node_up(world.brokers[1].node));
}

static void find_space(struct env *env, void *used)
{
    uint64_t total = 0, available = 0;
    ck_assert_int_eq(env_fs_space(env, "/data", &total, &available), ERR_OK);
    *(uint64_t *)used = total - available;
}

/* The disks have room for new records, but not for a copy of the segment. */
TEST(test_deleted_files__a_segment_waits_for_space)
{
    const uint64_t room = (uint64_t)24 << 20;
    world.value_bytes = 200000;
    world_produce(0, 100, 5);
    world_run_ms(5000);
    harm_all(&damages[3]);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        uint64_t used = 0;
        sim_node_call(world.brokers[i].node, 0, find_space, &used);
        sim_disk_capacity(world.brokers[i].node, used + room);
    }
    struct partition *p = world_replica(0, "t", 0);
    world_run_ms(3000);
    log_index flushed = flush_state(&p->flush)->index;
    world.value_bytes = 20000;
    world_produce(0, 2, 5);
    world_run_ms(60000);
    ck_assert_uint_eq(flush_state(&p->flush)->index.v, flushed.v);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        p = world_replica(i, "t", 0);
        file_cache_close_unused(p->shard->files);
        sim_disk_capacity(world.brokers[i].node, 0);
    }
    WORLD_AWAIT(flush_state(&p->flush)->index.v > flushed.v);
    world_run_ms(3000);
    restart_and_expect(530);
}

static void make_dir(struct env *env, void *path)
{
    ck_assert_int_eq(env_dir_make(env, path), ERR_OK);
}

static void remove_dir(struct env *env, void *path)
{
    ck_assert_int_eq(env_dir_remove(env, path), ERR_OK);
}

/* A directory has the name that the copy needs. */
TEST(test_deleted_files__a_failing_restore_ends_no_broker)
{
    char obstacles[WORLD_BROKERS][LIMIT_PATH];
    harm_all(&damages[3]);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        segment_path(obstacles[i], world_replica(i, "t", 0)->dir, 0, "log.tmp");
        sim_node_call(world.brokers[i].node, 0, make_dir, obstacles[i]);
    }
    WORLD_AWAIT(world_replica(0, "t", 0)->unrestored.error != ERR_OK);
    world_produce(0, 2, 5);
    world_run_ms(60000);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_node_call(world.brokers[i].node, 0, remove_dir, obstacles[i]);
    }
    world_run_ms(10000);
    restart_and_expect(30);
}

TEST_CASE("new_wal_file", .timeout = 900, .setup = world_begin,
          .teardown = world_end);

static bool is_filling(int broker)
{
    return wal_fill_in_progress(
        broker_shard(world.brokers[broker].broker, 0)->host->wal);
}

static int find_files(int broker, const struct damage *damage)
{
    found.damage = damage;
    found.n = 0;
    sim_disk_list(world.brokers[broker].node, note_path, NULL);
    return found.n;
}

/* The check does not know a file until its zeros are written. */
TEST(test_deleted_files__the_wal_lists_no_file_that_vanished_unfinished, 0, 2)
{
    const struct damage damage = {"/shard-0/wal-00000002",
                                  _i == 0 ? DELETE : REPLACE};
    world_produce(0, 2, 5);
    WORLD_AWAIT(find_files(0, &damage) > 0);
    ck_assert(is_filling(0));
    sim_node_call(world.brokers[0].node, 0, harm_files, NULL);
    WORLD_AWAIT(!is_filling(0));
    restart_and_expect(10);
}
