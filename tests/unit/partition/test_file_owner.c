/* The table of conflicts, and the queue of a replica's files, on three
 * simulated brokers. test_file_jobs runs the real jobs in pairs. */
#include "base/env/disk_space.h"
#include "base/env/restore/file_restore.h"
#include "partition/limits.h"
#include "raft/recovery/catchup.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/runner/test.h"

/* ---- the table ----------------------------------------------------------- */
static bool waits_for(enum file_job job, enum file_job holder)
{
    return file_conflicts(job, JOB_BIT(holder)) != 0;
}

static bool both_do(enum file_job a, enum file_job b, unsigned access)
{
    return (file_rule(a)->does & access) != 0 &&
           (file_rule(b)->does & access) != 0;
}

TEST_CASE("file_owner", .timeout = 300);

TEST(test_table__writers_exclude_each_other)
{
    for (enum file_job a = 0; a < N_FILE_JOBS; a++) {
        ck_assert(file_rule(a)->does != 0 || file_rule(a)->waits_for != 0);
        for (enum file_job b = 0; b < N_FILE_JOBS; b++) {
            if (both_do(a, b, FILES_APPEND | FILES_REPLACE | FILES_RECEIVE)) {
                /* A new manifest continues the transfer. */
                ck_assert(waits_for(a, b) || (a == b && a == JOB_RECEIVE));
            }
            ck_assert(!both_do(a, b, FILES_BUILD) || waits_for(a, b));
        }
    }
}

TEST(test_table__no_long_job_delays_a_flush)
{
    file_job_set lasting = JOB_BIT(JOB_COMPACTION) | JOB_BIT(JOB_REFETCH) |
                           JOB_BIT(JOB_REPAIR) | JOB_BIT(JOB_LEASE) |
                           JOB_BIT(JOB_REMOVE) | JOB_BIT(JOB_UNRESTORED);
    ck_assert_uint_eq(file_conflicts(JOB_FLUSH, lasting), 0);
    for (enum file_job job = 0; job < N_FILE_JOBS; job++) {
        ck_assert(!file_job_is_behind(JOB_FLUSH, JOB_BIT(job), 0));
    }
}

/* ---- the queue ----------------------------------------------------------- */
static struct node *node;

static void begin(void)
{
    world_begin(1);
    config.segment_bytes = 30000;
    producer_begin(1000);
    world_start();
    ck_assert(produce_until(100, 60));
    sim_run_for(sim, SIM_S);
    node = leader();
}

static void end(void)
{
    ck_assert(produce_until(producer.n + 1, 60));
    check_replicas();
    producer_end();
    sim_free(sim);
}

static void call_step(struct env *env, void *arg)
{
    (void)env;
    (*(file_job_cb *)arg)(node->p);
}

/* Runs `step` on the broker, and lets the event loop iteration end. */
static void run(file_job_cb step)
{
    sim_node_call(node->sim_node, 0, call_step, &step);
    sim_run_for(sim, SIM_MS);
}

static enum file_job holder, waiter;
static int n_begun;

static void hold(struct partition *p)
{
    partition_ref(p);
    files_acquire(p, holder);
}

static void release(struct partition *p)
{
    files_release(p, holder);
    partition_unref(p);
}

static void request(struct partition *p)
{
    n_begun += files_request(p, waiter, request);
}

TEST(test_queue__every_waiter_resumes_once)
{
    begin();
    for (holder = 0; holder < N_FILE_JOBS; holder++) {
        for (waiter = 0; waiter < N_FILE_JOBS && file_rule(holder)->does != 0;
             waiter++) {
            n_begun = 0;
            run(hold);
            run(request);
            ck_assert_int_eq(n_begun, !waits_for(waiter, holder));
            run(release);
            ck_assert_int_eq(n_begun, 1);
            ck_assert_uint_eq(node->p->files.queued, 0);
        }
    }
    end();
}

static void request_after_flush(struct partition *p)
{
    if (files_request(p, waiter, request_after_flush)) {
        ck_assert_int_eq(flush_state(&p->flush)->next.v, producer.value);
        n_begun++;
    }
}

TEST(test_queue__a_flush_goes_first)
{
    begin();
    holder = JOB_CUT;
    waiter = JOB_COMPACTION_SWITCH;
    run(hold);
    run(request_after_flush);
    ck_assert(produce_until(producer.n + 1, 60));
    sim_run_for(sim, SIM_S / 2);
    run(release);
    sim_run_for(sim, SIM_S / 10); /* less than the flush interval */
    ck_assert_int_eq(n_begun, 1);
    end();
}

static void delete_replica(struct partition *p)
{
    partition_delete(p);
}

static bool is_empty(void *shard)
{
    return list_empty(&((struct partition_shard *)shard)->partitions);
}

static void lease(struct partition *p)
{
    partition_catchup_ops.lease(p, true);
}

/* Ends with expired segments that a peer's lease keeps. */
static void begin_with_lease(void)
{
    begin();
    run(lease);
    for (int i = 0; i < N; i++) {
        nodes[i].p->config.retention_bytes = 60000;
    }
    sim_run_for(sim, 15 * SIM_S);
    ck_assert_uint_gt(retention_expired_segments(node->p), 0);
}

TEST(test_queue__a_replica_is_deleted_while_jobs_wait)
{
    begin_with_lease();
    ck_assert_uint_ne(node->p->files.waiting, 0);
    run(delete_replica);
    ck_assert(sim_run_while_not(sim, is_empty, node->shard, 10 * SIM_S));
    producer_end();
    sim_free(sim);
}

/* ---- yielding ------------------------------------------------------------ */
static void make_disk_low(struct partition *p)
{
    p->shard->options.space = disk_space_new(p->env, "topics", 1);
    disk_space_take(p->shard->options.space, 0, (uint64_t)1 << 50);
    ck_assert(disk_space_runs_low(p->shard->options.space));
}

TEST(test_yield__a_lease_keeps_segments_for_a_limited_time)
{
    begin_with_lease();
    sim_run_for(sim, LIMIT_SEND_DELAY_MS * SIM_MS);
    ck_assert_uint_eq(retention_expired_segments(node->p), 0);
    end();
}

TEST(test_yield__a_lease_keeps_no_segment_on_a_low_disk)
{
    begin_with_lease();
    run(make_disk_low);
    sim_run_for(sim, 6 * SIM_S);
    ck_assert_uint_eq(retention_expired_segments(node->p), 0);
    end();
}

/* A transfer may be extending an expired segment. */
TEST(test_yield__retention_waits_for_a_received_transfer)
{
    begin_with_lease();
    holder = JOB_RECEIVE;
    run(hold);
    run(make_disk_low);
    sim_run_for(sim, LIMIT_SEND_DELAY_MS * SIM_MS);
    ck_assert_uint_gt(retention_expired_segments(node->p), 0);
    run(release);
    ck_assert_uint_eq(retention_expired_segments(node->p), 0);
    end();
}

/* ---- jobs that wait for each other --------------------------------------- */
static char obstacle[LIMIT_PATH];

static void delete_active_index(struct partition *p)
{
    char path[LIMIT_PATH];
    segment_path(path, p->dir, flush_state(&p->flush)->base.v, "side");
    segment_path(obstacle, p->dir, flush_state(&p->flush)->base.v, "side.tmp");
    ck_assert(env_file_unlink(p->env, path) == ERR_OK);
    ck_assert(env_dir_make(p->env, obstacle) == ERR_OK);
}

static void repair_active(struct partition *p)
{
    repair_found(p, flush_state(&p->flush)->base);
}

static void remove_obstacle(struct partition *p)
{
    ck_assert(env_dir_remove(p->env, obstacle) == ERR_OK);
}

/* The rebuild waits for the restore, which must not wait for its repair. */
TEST(test_deadlock__a_restore_passes_a_waiting_rebuild)
{
    begin();
    for (int i = 1; i < N; i++) {
        sim_net_cut_both(sim, node->sim_node,
                         nodes[(node->id + i) % N].sim_node);
    }
    run(delete_active_index);
    sim_run_for(sim, 3 * SIM_S);
    ck_assert(node->p->unrestored.error != ERR_OK);
    run(repair_active);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert(repair_is_running(&node->p->repair));
    run(remove_obstacle);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert(node->p->unrestored.error == ERR_OK);
    ck_assert(!repair_is_running(&node->p->repair));
    sim_net_heal_all(sim);
    end();
}

/* Pairs beyond those of two writers, with the reason for each. */
TEST(test_table__known_conflicts)
{
    static const enum file_job pairs[][2] = {
        /* the list changes under a worker's copy of it */
        {JOB_EXPIRE, JOB_FLUSH},
        {JOB_EXPIRE, JOB_COMPACTION_SWITCH},
        {JOB_EXPIRE, JOB_INDEX_REBUILD},
        {JOB_EXPIRE, JOB_RECEIVE},
        {JOB_DROP_ALL, JOB_COMPACTION},
        /* two workers write the active segment */
        {JOB_BYPASS, JOB_CUT},
        {JOB_BYPASS, JOB_RECEIVE},
        {JOB_RESTORE, JOB_FLUSH},
        {JOB_RESTORE, JOB_RECEIVE},
        {JOB_RESTORE, JOB_REPAIR},
        {JOB_RESTORE, JOB_INDEX_REBUILD},
        /* a write goes to a file that a restore will replace */
        {JOB_BYPASS, JOB_UNRESTORED},
        {JOB_INDEX_REBUILD, JOB_UNRESTORED},
        {JOB_FLUSH_WRITE, JOB_UNRESTORED},
        /* a file is overwritten while it is being copied */
        {JOB_KEEP_SPARES, JOB_MOVE},
        /* a late removal or cut hits a new file */
        {JOB_RECEIVE, JOB_REMOVE},
        {JOB_RECEIVE, JOB_RECYCLE},
        {JOB_RECYCLE, JOB_REMOVE},
        {JOB_RECYCLE, JOB_RECEIVE},
        {JOB_RECYCLE, JOB_REFETCH},
        /* a repair creates the files of a segment that has left the log */
        {JOB_EXPIRE, JOB_RECREATE},
        {JOB_FLUSH, JOB_RECREATE},
        {JOB_COMPACTION_SWITCH, JOB_RECREATE},
        {JOB_REFETCH_SWITCH, JOB_RECREATE},
        {JOB_RECEIVE, JOB_RECREATE},
        /* a peer or the store is told of segments that are being replaced */
        {JOB_MANIFEST, JOB_COMPACTION_SWITCH},
        {JOB_DESCRIBE, JOB_REFETCH_SWITCH},
        {JOB_UPLOAD, JOB_COMPACTION},
        {JOB_REPORT_COMPACTED, JOB_COMPACTION},
        {JOB_REPORT_COMPACTED, JOB_RECEIVE},
        {JOB_DROP_SNAPSHOT, JOB_LEASE},
        {JOB_REPAIR, JOB_REFETCH},
    };
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        ck_assert_msg(waits_for(pairs[i][0], pairs[i][1]), "pair %zu", i);
    }
}

static void expect_one_compaction(struct partition *p)
{
    ck_assert(!files_available(p, JOB_COMPACTION));
    make_disk_low(p);
    ck_assert(files_available(p, JOB_COMPACTION));
    transfer_outdated(p, "compaction");
    ck_assert(!files_available(p, JOB_COMPACTION));
}

TEST(test_yield__a_low_disk_restarts_a_transfer_once)
{
    begin();
    run(lease);
    run(expect_one_compaction);
    end();
}

/* It would hold back uploads, and the corrupt records, for a whole move. */
TEST(test_yield__a_refetch_waits_for_a_limited_time)
{
    begin();
    run(lease);
    waiter = JOB_REFETCH_SWITCH;
    run(request);
    sim_run_for(sim, LIMIT_SEND_DELAY_MS / 2 * SIM_MS);
    ck_assert(n_begun == 0 && !files_available(node->p, JOB_MANIFEST));
    sim_run_for(sim, LIMIT_SEND_DELAY_MS * SIM_MS);
    ck_assert_int_eq(n_begun, 1);
    end();
}

static void delete_active_log(struct partition *p)
{
    char path[LIMIT_PATH];
    segment_path(path, p->dir, flush_state(&p->flush)->base.v, "log");
    ck_assert(env_file_unlink(p->env, path) == ERR_OK);
}

static bool restore_waits(void *p)
{
    return files_is_waiting(&((struct partition *)p)->files, JOB_RESTORE);
}

/* A busy partition has no pause between flushes in which a timer could fire. */
TEST(test_starvation__a_restore_follows_a_flush_at_once)
{
    char path[LIMIT_PATH];
    begin();
    holder = JOB_FLUSH;
    run(hold);
    run(delete_active_log);
    ck_assert(sim_run_while_not(sim, restore_waits, node->p, 3 * SIM_S));
    run(release);
    segment_path(path, node->p->dir, flush_state(&node->p->flush)->base.v,
                 "log");
    ck_assert(!env_path_is_missing(node->p->env, path));
    end();
}

static void expect_rebuild_first(struct partition *p)
{
    ck_assert(!files_request(p, JOB_INDEX_REBUILD, request));
    ck_assert(!files_available(p, JOB_COMPACTION));
    files_acquire(p, JOB_UNRESTORED); /* this wait has no bound */
    ck_assert(files_available(p, JOB_COMPACTION));
    files_release(p, JOB_UNRESTORED);
    files_cancel(p, JOB_INDEX_REBUILD);
}

TEST(test_starvation__no_compaction_overtakes_a_rebuild)
{
    begin();
    holder = JOB_FLUSH;
    run(hold);
    run(expect_rebuild_first);
    run(release);
    end();
}

static void expect_refetch(struct partition *p)
{
    files_acquire(p, JOB_REPAIR);
    ck_assert(!files_request(p, JOB_RESTORE, request));
    ck_assert(files_available(p, JOB_REFETCH));
    files_release(p, JOB_REPAIR);
    ck_assert(!files_available(p, JOB_REPAIR));
    files_cancel(p, JOB_RESTORE);
}

TEST(test_starvation__a_repair_reaches_its_refetch)
{
    begin();
    run(expect_refetch);
    end();
}
