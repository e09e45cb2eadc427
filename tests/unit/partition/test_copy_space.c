/* A replica's jobs reserve the space for their copies, wait for it, and give
 * way (base/env/disk_space.h, files/space_wait.h). Only one follower has a
 * small disk. */
#include "base/log/log.h"
#include "raft/recovery/catchup.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/runner/test.h"

#define MIB ((uint64_t)1 << 20)
#define ERASE_S 5
#define LONG (20 * 60 * SIM_S) /* longer than every backoff */
#define SOON (30 * SIM_S)      /* shorter than the first */

static struct node *small;
static int n_logged, n_out_of_space;

static void watch_log(void *arg, enum log_level level, const char *component,
                      const char *line)
{
    (void)arg, (void)level, (void)component;
    n_logged += strstr(line, "waits for disk space") != NULL;
    n_out_of_space += strstr(line, err_text(ERR_NOSPACE)) != NULL;
}

static struct disk_space *space(void)
{
    return small->shard->options.space;
}

static struct disk_copy_stats stats(void)
{
    struct disk_copy_stats sum = {0};
    disk_space_add_stats(space(), &sum);
    return sum;
}

/* The simulated disk frees a file's space once its removal is durable. */
static void call_sync(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_fs_sync(env, "topics"), ERR_OK);
}

static void commit_journal(void *arg)
{
    if (sim_node_up(small->sim_node)) {
        sim_node_call(small->sim_node, 0, call_sync, NULL);
    }
    sim_at(sim, sim_now_ns(sim) + 2 * SIM_S, commit_journal, arg);
}

static uint64_t used_bytes(void)
{
    uint64_t total, available;
    ck_assert_int_eq(
        env_fs_space(sim_env(small->sim_node, 0), "topics", &total, &available),
        ERR_OK);
    return total - available;
}

static void leave_free(uint64_t bytes)
{
    sim_node_call(small->sim_node, 0, call_sync, NULL);
    sim_disk_capacity(small->sim_node, used_bytes() + bytes);
    sim_run_for(sim, 1100 * SIM_MS);
}

/* As if to another partition. Enlarging the disk takes this back. */
static void clients_write(uint64_t bytes)
{
    uint64_t total, available;
    ck_assert(disk_space_measured(space(), &total, &available));
    sim_disk_capacity(small->sim_node, total - bytes);
    disk_space_take(space(), 0, bytes);
    disk_space_owed(space(), 0, 0);
}

static void slow_down_writes(void)
{
    sim_disk_delay(small->sim_node, false, SIM_DISK_WRITE, 200 * SIM_MS);
}

static void begin(uint64_t seed, int32_t segment_bytes)
{
    world_begin(seed);
    log_set_sink(watch_log, NULL);
    erase_ms = ERASE_S * 1000;
    small_buffer = tracks_space = true;
    config.segment_bytes = segment_bytes;
    config.min_cleanable_dirty_ratio = 0.01;
    config.compaction_off = true;
}

static void make_compacted(void)
{
    keyed = config.cleanup_compact = true;
    config.delete_retention_ms = INT32_MAX;
}

static void start(void)
{
    world_start();
    small = &nodes[(leader()->id + 1) % N];
    commit_journal(NULL);
}

/* A batch has two records on average. */
static void fill(int n_batches, size_t value_bytes)
{
    producer_begin(value_bytes);
    ck_assert(produce_until(n_batches, 60));
    sim_run_for(sim, 3 * SIM_S);
    ck_assert_uint_gt(segments_closed_count(&small->p->segments), 0);
}

static void end(void)
{
    ck_assert_int_eq(n_out_of_space, 0);
    ck_assert_uint_eq(stats().waiting_jobs, 0);
    ck_assert_uint_eq(stats().waiting_bytes, 0);
    ck_assert_uint_eq(stats().reserved_bytes, 0);
    producer_end();
    sim_free(sim);
}

static const struct segment *first_segment(const struct partition *p)
{
    return &segments_closed(&p->segments)[0];
}

static bool is_rewritten(void *p)
{
    return first_segment(p)->generation > 0;
}

static bool is_waiting(void *arg)
{
    (void)arg;
    return stats().waiting_jobs > 0;
}

static bool is_copying(void *arg)
{
    (void)arg;
    return stats().reserved_bytes > 0;
}

static void await(bool (*condition)(void *), void *arg)
{
    ck_assert(sim_run_while_not(sim, condition, arg, SOON));
    sim_run_for(sim, SIM_S);
}

/* The job stays one logged wait, and writes no copy. */
static void expect_wait(uint64_t ns)
{
    uint64_t written = sim_disk_bytes_written(small->sim_node);
    sim_run_for(sim, ns);
    ck_assert_uint_eq(stats().waiting_jobs, 1);
    ck_assert_int_eq(n_logged, 1);
    ck_assert_uint_lt(sim_disk_bytes_written(small->sim_node) - written,
                      MIB / 4);
}

static void trim(int64_t before)
{
    trim_within(before, 200 * SIM_MS);
}

/* ---- erasure ------------------------------------------------------------- */
/* One segment of 16 MiB, of which erasure keeps nearly all. */
static void begin_erasure(uint64_t seed, uint64_t free_bytes)
{
    begin(seed, 16 * MIB);
    start();
    fill(90, 100000);
    leave_free(free_bytes);
    trim(3);
}

TEST_CASE("copy_space", .timeout = 120);

TEST(test_erasure__waits_until_its_copy_fits)
{
    begin_erasure(1, 15 * MIB);
    expect_wait(LONG);
    ck_assert(compaction_waits_for_space(small->p));
    ck_assert(!compaction_waits_for_space(leader()->p));
    struct erasure_status status = erasure_status_read(&small->erasure);
    ck_assert_int_eq(status.wait, ERASURE_WAITS_FOR_SPACE);
    ck_assert_uint_ge(status.age_ms, LONG / SIM_MS / 2);
    ck_assert_uint_gt(stats().waiting_bytes, 15 * MIB);
    leave_free(30 * MIB);
    await(is_rewritten, small->p);
    ck_assert(!compaction_waits_for_space(small->p));
    end();
}

TEST(test_erasure__a_small_rest_is_copied_on_a_full_disk)
{
    begin_erasure(2, 3 * MIB);
    await(is_waiting, NULL);
    ck_assert_int_ne(disk_space_level(space()), DISK_ROOM);
    trim(first_segment(small->p)->end.v - 10);
    ck_assert(sim_run_while_not(sim, is_copying, NULL, SOON));
    ck_assert_uint_lt(stats().reserved_bytes, 3 * MIB / 2);
    await(is_rewritten, small->p);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_int_eq(disk_space_level(space()), DISK_ROOM);
    end();
}

TEST(test_erasure__its_wait_ends_with_the_segment)
{
    begin_erasure(3, 15 * MIB);
    await(is_waiting, NULL);
    trim(first_segment(small->p)->end.v);
    sim_run_for(sim, SOON);
    end();
}

/* The free space goes up and down, as it does with retention. */
TEST(test_erasure__gives_way_and_backs_off)
{
    begin_erasure(4, 26 * MIB);
    uint64_t used = used_bytes();
    int n_copies = 0;
    slow_down_writes();
    for (uint64_t until_ns = sim_now_ns(sim) + 6 * 60 * SIM_S;
         sim_now_ns(sim) < until_ns;) {
        sim_disk_capacity(small->sim_node, used + 26 * MIB);
        if (!sim_run_while_not(sim, is_copying, NULL, 10 * SIM_S)) {
            continue;
        }
        n_copies++;
        sim_run_for(sim, 1500 * SIM_MS);
        clients_write(8 * MIB);
        for (int i = 0; i < 100; i++) {
            sim_run_for(sim, 100 * SIM_MS);
            ck_assert(!disk_space_runs_low(space()));
        }
        ck_assert(is_waiting(NULL) && !is_rewritten(small->p));
        ck_assert_uint_lt(used_bytes(), used + MIB);
    }
    ck_assert_int_eq(n_copies, 3); /* at once, and after one and two minutes */
    leave_free(60 * MIB);          /* plenty of space ends the backoff */
    await(is_rewritten, small->p);
    end();
}

/* ---- compaction ---------------------------------------------------------- */

/* Of 4 MiB in each segment, only the first records of a few keys stay. */
TEST(test_compaction__a_small_output_is_written_on_a_full_disk)
{
    begin(5, 4 * MIB);
    make_compacted();
    start();
    fill(1500, 5000);
    leave_free(MIB);
    ck_assert_int_eq(disk_space_level(space()), DISK_FULL);
    small->p->config.compaction_off = false;
    sim_run_for(sim, SOON);
    ck_assert_int_eq(disk_space_level(space()), DISK_ROOM);
    ck_assert_int_eq(n_logged, 0);
    check_tables();
    end();
}

/* Its records are so few that most keys have only one. */
TEST(test_compaction__a_large_output_waits)
{
    begin(6, 8 * MIB);
    make_compacted();
    start();
    fill(60, 100000);
    leave_free(5 * MIB);
    small->p->config.compaction_off = false;
    expect_wait(LONG);
    ck_assert(compaction_waits_for_space(small->p));
    leave_free(15 * MIB);
    await(is_rewritten, small->p);
    check_tables();
    end();
}

static void swap_partitions(void)
{
    for (int i = 0; i < N; i++) {
        struct partition *p = nodes[i].p;
        nodes[i].p = nodes[i].other;
        nodes[i].other = p;
    }
}

/* The waiting erasure has the higher priority. It is tried again whenever its
 * log start moves. In the second round, both jobs are of one partition. */
TEST(test_compaction__is_not_starved_by_a_waiting_erasure, 0, 2)
{
    begin(7, 8 * MIB);
    make_compacted();
    with_other = true;
    start();
    fill(1300, 5000);
    if (_i == 0) {
        producer_end();
        swap_partitions();
        fill(1300, 5000);
    }
    struct partition *compacted = _i == 0 ? small->other : small->p;
    leave_free(4 * MIB);
    trim(1);
    await(is_waiting, NULL);
    compacted->config.compaction_off = false;
    for (int64_t start = 2; !is_rewritten(compacted); start++) {
        ck_assert_int_lt(start, 100);
        trim(start);
    }
    sim_run_for(sim, 3 * SOON); /* erasure fits into the freed space */
    end();
}

/* ---- repairs ------------------------------------------------------------- */
static bool is_repaired(void *arg)
{
    (void)arg;
    return small->shard->scrub.n_repaired > 0;
}

static void corrupt(const char *suffix, uint64_t at)
{
    char path[LIMIT_PATH];
    segment_file(path, small->p->dir, first_segment(small->p), suffix);
    ck_assert(sim_disk_flip(small->sim_node, path, at, 3));
}

/* The peers have compacted, so their bytes differ. */
static void begin_refetch(uint64_t seed)
{
    begin(seed, 8 * MIB);
    make_compacted();
    scrub = 8 * MIB;
    start();
    fill(60, 100000);
    for (int i = 0; i < N; i++) {
        nodes[i].p->config.compaction_off = &nodes[i] == small;
    }
    sim_run_for(sim, SOON);
}

TEST(test_refetch__waits_until_both_copies_fit)
{
    begin_refetch(8);
    leave_free(12 * MIB);
    corrupt("log", first_segment(small->p)->bytes - 1000);
    corrupt("log", first_segment(small->p)->bytes - 1500000);
    ck_assert(sim_run_while_not(sim, is_waiting, NULL, LONG));
    expect_wait(4 * SOON);
    ck_assert(!compaction_waits_for_space(small->p));
    leave_free(30 * MIB);
    ck_assert(sim_run_while_not(sim, is_repaired, NULL, 2 * SOON));
    check_tables();
    end();
}

TEST(test_refetch__gives_way_to_clients)
{
    begin_refetch(9);
    leave_free(30 * MIB);
    uint64_t used = used_bytes();
    slow_down_writes();
    corrupt("log", first_segment(small->p)->bytes - 1000);
    corrupt("log", first_segment(small->p)->bytes - 1500000);
    ck_assert(sim_run_while_not(sim, is_copying, NULL, LONG));
    sim_run_for(sim, 500 * SIM_MS);
    clients_write(15 * MIB);
    await(is_waiting, NULL);
    sim_run_for(sim, 3 * SIM_S);
    ck_assert_uint_lt(used_bytes(), used + MIB);
    leave_free(30 * MIB);
    ck_assert(sim_run_while_not(sim, is_repaired, NULL, 2 * SOON));
    check_tables();
    end();
}

/* No peer is there to send the slot. */
TEST(test_index_rebuild__waits_until_the_index_fits)
{
    begin(10, MIB);
    scrub = 8 * MIB;
    start();
    fill(200, 5000);
    for (int i = 1; i < N; i++) {
        crash(&nodes[(small->id + i) % N], SIM_KILL);
    }
    sim_run_for(sim, SOON);
    struct disk_copy other = {0};
    leave_free(8 * MIB);
    ck_assert(
        disk_copy_reserve(&other, space(), DISK_REQUIRED, 6 * MIB - 9999));
    corrupt("side", side_offset(first_segment(small->p)->slots / 2) + 20);
    ck_assert(sim_run_while_not(sim, is_waiting, NULL, LONG));
    ck_assert_uint_gt(space_wait_bytes(&small->p->space_waits, SPACE_JOB_INDEX),
                      0);
    expect_wait(4 * SOON);
    disk_copy_end(&other, &(struct disk_disposable){0}, 0);
    ck_assert(sim_run_while_not(sim, is_repaired, NULL, 2 * SOON));
    end();
}

/* ---- transfers ----------------------------------------------------------- */
static bool has_caught_up(void *arg)
{
    (void)arg;
    return partition_high_watermark(small->p).v == producer.value;
}

/* A restart would shrink the large disk's reserve file, and so free space. */
static void call_drop_reserve(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_fs_reserve(env, "/kept-space", 0), ERR_OK);
}

TEST(test_transfer__waits_until_it_fits)
{
    begin(11, MIB);
    start();
    fill(10, 100000);
    sim_node_call(small->sim_node, 0, call_drop_reserve, NULL);
    leave_free(20 * MIB);
    crash(small, SIM_KILL);
    ck_assert(produce_until(130, 60));
    sim_node_restart(small->sim_node);
    sim_run_for(sim, SIM_S);
    await(is_waiting, NULL);
    expect_wait(4 * SOON);
    leave_free(60 * MIB);
    await(has_caught_up, NULL);
    check_replicas();
    end();
}

/* The leader has rewritten the segment, so the follower has it twice until the
 * switch. */
TEST(test_transfer__a_second_copy_causes_no_purge)
{
    bool ran_low = false;
    begin(12, 16 * MIB);
    start();
    producer_begin(100000);
    ck_assert(produce_until(75, 60));
    sim_run_for(sim, 3 * SIM_S);
    sim_node_call(small->sim_node, 0, call_drop_reserve, NULL);
    leave_free(31 * MIB);
    crash(small, SIM_KILL);
    ck_assert(produce_until(110, 60));
    trim(3);
    await(is_rewritten, leader()->p);
    sim_node_restart(small->sim_node);
    sim_run_for(sim, SIM_MS);
    while (small->p == NULL || !has_caught_up(NULL)) {
        ck_assert(sim_step(sim));
        ran_low |= disk_space_runs_low(space());
        ck_assert(!disk_space_needs_purge(space()));
    }
    ck_assert(ran_low);
    end();
}

/* ---- transfers that free space ------------------------------------------- */
static uint64_t free_bytes(void)
{
    uint64_t total, available;
    ck_assert_int_eq(
        env_fs_space(sim_env(small->sim_node, 0), "topics", &total, &available),
        ERR_OK);
    return available;
}

static void use_all_space(void)
{
    sim_disk_capacity(small->sim_node, used_bytes());
}

static void call_resize_reserve(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_fs_reserve(env, "/kept-space", MIB), ERR_OK);
}

/* The follower goes down with 24 MiB of each partition. */
static void crash_with(uint64_t bytes_free)
{
    start();
    fill(120, 100000);
    if (with_other) {
        producer_end();
        swap_partitions();
        fill(120, 100000);
    }
    sim_node_call(small->sim_node, 0, call_resize_reserve, NULL);
    leave_free(bytes_free);
    crash(small, SIM_KILL);
}

/* While the follower is down, 8 MiB replace all that it has. */
static void replace_records(void)
{
    int64_t end = producer.value;
    ck_assert(produce_until(producer.n + 40, 60));
    trim(end);
    sim_run_for(sim, 3 * SIM_S);
}

static bool has_received_all(void *arg)
{
    uint64_t left = 0, all = 0;
    (void)arg;
    if (small->p != NULL && small->p->catchup.transfer != NULL) {
        group_catchup_progress(small->p->group, &left, &all);
    }
    return all > 0 && left == 0;
}

static bool has_released_reserve(void *arg)
{
    (void)arg;
    return free_bytes() > MIB / 2;
}

static void restart_until_received(uint64_t seed)
{
    begin(seed, MIB);
    crash_with(20 * MIB);
    replace_records();
    sim_node_restart(small->sim_node);
    ck_assert(sim_run_while_not(sim, has_received_all, NULL, SOON));
}

/* Flushes take the last blocks, and then the released reserve. */
TEST(test_transfer__switches_when_the_last_blocks_are_gone)
{
    restart_until_received(13);
    use_all_space();
    ck_assert(sim_run_while_not(sim, has_released_reserve, NULL, SOON));
    sim_run_for(sim, SIM_S);
    use_all_space();
    await(has_caught_up, NULL);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_int_eq(disk_space_level(space()), DISK_ROOM);
    check_replicas();
    n_out_of_space = 0;
    end();
}

/* A transfer can also wait for the WAL, which may need the space first. */
TEST(test_transfer__gives_its_space_back_when_it_stalls)
{
    restart_until_received(14);
    for (int i = 1; i < N; i++) {
        sim_net_cut_both(sim, small->sim_node,
                         nodes[(small->id + i) % N].sim_node);
    }
    use_all_space();
    sim_run_for(sim, SOON);
    ck_assert_uint_gt(free_bytes(), 6 * MIB);
    sim_net_heal_all(sim);
    leave_free(20 * MIB);
    check_replicas();
    n_out_of_space = 0;
    end();
}

static bool has_both_partitions(void)
{
    return small->p != NULL && has_caught_up(NULL) &&
           partition_high_watermark(small->other).v == producer.value;
}

/* The last check of the free space does not show what the first transfer has
 * written since. */
TEST(test_transfer__does_not_share_space_with_another, 0, 8)
{
    begin(15 + (uint64_t)_i, MIB);
    with_other = true;
    crash_with(13 * MIB);
    int n_batches = producer.n;
    int64_t n_records = producer.value;
    replace_records();
    swap_partitions();
    while (producer.n > n_batches) {
        batch_builder_free(&producer.batches[--producer.n]->builder);
        free(producer.batches[producer.n]);
    }
    producer.first = n_batches;
    producer.value = n_records;
    replace_records();
    sim_node_restart(small->sim_node);
    sim_run_for(sim, SIM_MS);
    uint64_t until_ns = sim_now_ns(sim) + SOON;
    while (!has_both_partitions()) {
        ck_assert(sim_step(sim) && sim_now_ns(sim) < until_ns);
        ck_assert_uint_gt(free_bytes(), MIB);
    }
    end();
}
