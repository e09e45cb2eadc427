/* Batches that bypass the WAL, on three simulated brokers: they are written
 * once, and no crash, truncation or failed write costs a replica any of them.
 * Repair would hide such a loss from clients, so the tests check the replica.
 * raft/log/wal_bypass.h defines runs, rounds and receipts. */
#include "jepsen/support/random.h"
#include "raft/group/group_impl.h"
#include "raft/host/disk.h"
#include "raft/log/wal_internal.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/runner/test.h"

#define SEGMENT "00000000000000000000.log"

static void begin(uint64_t seed, size_t value_bytes, int32_t segment_bytes)
{
    world_begin(seed);
    bypass_bytes = 8192;
    config.segment_bytes = segment_bytes;
    producer_begin(value_bytes);
    world_start();
    ck_assert(produce_until(20, 20));
    sim_run_for(sim, SIM_S);
}

static uint64_t corrupt_batches(const struct partition *p)
{
    static const struct dump_ops ops = {.batch = whole_batch};
    struct dump_summary sum;
    ck_assert_int_eq(partition_dump(p->env, p->dir, &ops, NULL, &sum), ERR_OK);
    return sum.damaged;
}

static void end(void)
{
    ck_assert(produce_until(producer.n, 60));
    check_replicas();
    sim_run_for(sim, 3 * SIM_S);
    for (int i = 0; i < N; i++) {
        struct partition *p = nodes[i].p;
        ck_assert_int_eq(flush_state(&p->flush)->next.v, producer.value);
        ck_assert_uint_eq(corrupt_batches(p), 0);
    }
    ck_assert_int_eq(storage_errors, 0);
    producer_end();
    sim_free(sim);
}

static struct wal_stats stats_of(const struct node *n)
{
    struct wal_stats stats;
    wal_stats(n->host->wal, &stats);
    return stats;
}

static bool is_open(void *node)
{
    return ((struct node *)node)->p != NULL;
}

/* Returns whether recovery found every entry that the WAL names. */
static bool restart(struct node *n)
{
    sim_node_restart(n->sim_node);
    ck_assert(sim_run_while_not(sim, is_open, n, 10 * SIM_S));
    return proof_log_is_intact(&n->p->group->proof);
}

static void send_to(struct node *n, int batches)
{
    for (int i = 0; i < batches; i++) {
        struct sent *s = producer.batches[producer.n++] = batch_new(1);
        s->node = n;
        s->start = sim_node_starts(n->sim_node);
        s->waiting = true;
        sim_node_call(n->sim_node, 0, call_produce, s);
    }
}

static void stall(struct node *n, uint64_t ms)
{
    sim_disk_stall(n->sim_node, sim_now_ns(sim) + ms * SIM_MS);
}

TEST_CASE("write_once", .timeout = 300);

/* ---- tests --------------------------------------------------------------- */

TEST(test_write_once__the_wal_holds_references)
{
    begin(1, 16000, 1 << 30);
    struct node *n = leader();
    struct wal_stats before = stats_of(n);
    for (int i = 0; i < 20; i++) {
        stall(n, 5);
        send_to(n, 20);
        ck_assert(produce_until(producer.n, 10));
    }
    uint64_t logged = stats_of(n).bytes_written - before.bytes_written;
    ck_assert_uint_lt(logged, 400 * 16000 / 5);
    end();
}

TEST(test_write_once__waits_for_the_feature_level)
{
    world_begin(1);
    bypass_bytes = 8192;
    bypass_level = LEVEL_WRITE_ONCE - 1;
    producer_begin(16000);
    world_start();
    ck_assert(produce_until(200, 20));
    ck_assert_uint_eq(stats_of(leader()).bytes_bypassed, 0);
    end();
}

/* Power fails at a random moment, while files sometimes cannot be opened or
 * fsynced, so that runs and flushes fail. */
TEST(test_write_once__power_loss, 0, 12)
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_RANDOM,
                                         SIM_TORN};
    static const size_t sizes[] = {2100, 5000, 23000};
    uint64_t bypassed = 0;
    begin((uint64_t)_i + 1, sizes[_i % 3], _i % 2 == 0 ? 1 << 30 : 1 << 20);
    struct prng *prng = sim_prng(sim);
    for (int round = 0; round < 8; round++) {
        struct node *n = &nodes[prng_below(prng, N)];
        sim_disk_short_files(n->sim_node, _i % 4 < 2 ? 0 : 5);
        for (int k = 0; k < 12 && leader() != NULL; k++) {
            send_to(leader(), 1);
            sim_run_for(sim, prng_below(prng, SIM_MS));
            if (k % 4 == 3) {
                ck_assert(produce_until(producer.n + 3, 30));
                sim_run_for(sim, prng_below(prng, 40 * SIM_MS));
            }
        }
        send_to(leader(), leader() != NULL ? IN_FLIGHT : 0);
        sim_run_for(sim, prng_below(prng, 5 * SIM_MS));
        bypassed += stats_of(n).bytes_bypassed;
        crash(n, how[prng_below(prng, 4)]);
        sim_disk_short_files(n->sim_node, 0);
        ck_assert(restart(n));
        ck_assert(produce_until(producer.n + 1, 30));
        ck_assert(sim_run_while_not(sim, all_equal, NULL, 60 * SIM_S));
    }
    ck_assert_uint_gt(bypassed, 0);
    end();
}

/* Isolates the leader when only the first batch of a run has been replicated.
 * Returns that leader. */
static struct node *isolate_within_a_run(void)
{
    sim_run_for(sim, 5 * SIM_S); /* the preferred replica leads by then */
    ck_assert(produce_until(producer.n + 5, 10));
    sim_run_for(sim, SIM_S);
    struct node *old = leader();
    uint64_t bypassed = stats_of(old).bytes_bypassed;
    sim_net_cut(sim, NULL, old->sim_node);
    stall(old, 50);
    send_to(old, 2); /* the first batch keeps the disk busy */
    sim_run_for(sim, 20 * SIM_MS);
    sim_net_cut(sim, old->sim_node, NULL);
    send_to(old, 2);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_uint_gt(stats_of(old).bytes_bypassed,
                      bypassed + 2 * producer.size);
    for (int i = 0; i < N; i++) {
        sim_net_reset(sim, old->sim_node, nodes[i].sim_node);
    }
    return old;
}

static uint64_t crash_at;

static bool reached(void *node)
{
    return sim_disk_ops(node, SIM_DISK_WRITE) >= crash_at;
}

/* A truncation cuts a block of the segment in two, and power fails at each of
 * the writes that follow. */
TEST(test_write_once__truncation_within_a_block, 0, 60)
{
    begin((uint64_t)_i + 1, _i % 3 == 0 ? 70000 : 10000, 1 << 30);
    struct node *old = isolate_within_a_run();
    if (_i % 3 == 1) {
        crash(old, SIM_KILL);
        ck_assert(restart(old));
    }
    ck_assert(produce_until(producer.n, 60));
    /* Write all batches in one flush. */
    old->host->options.settle_bytes = 1 << 20;
    crash_at =
        sim_disk_ops(old->sim_node, SIM_DISK_WRITE) + 1 + (uint64_t)_i / 3 % 10;
    sim_net_heal_all(sim);
    (void)sim_run_while_not(sim, reached, old->sim_node, 10 * SIM_S);
    crash(old, SIM_TORN);
    ck_assert(restart(old));
    end();
}

/* A direct segment write (a run) includes the end of an applied batch. The
 * batch becomes due for a flush meanwhile, and the write fails. The segment
 * must stay intact. */
TEST(test_write_once__flush_during_a_run_that_fails, 0, 2)
{
    begin((uint64_t)_i + 1, 10000, 1 << 30);
    struct node *n = leader();
    send_to(n, 1);
    sim_run_for(sim, 20 * SIM_MS);
    sim_disk_fail_nth(n->sim_node, SIM_DISK_WRITE, 1);
    stall(n, 450);
    send_to(n, 1);
    sim_net_cut(sim, NULL, n->sim_node); /* keeps the batch uncommitted */
    sim_run_for(sim, 550 * SIM_MS);
    ck_assert_uint_eq(corrupt_batches(n->p), 0);
    sim_net_heal_all(sim);
    end();
}

static bool is_receiving(void *node)
{
    return files_holders(&((struct node *)node)->p->files, JOB_RECEIVE) > 0;
}

TEST(test_write_once__state_transfer_over_a_run)
{
    begin(1, 70000, 1 << 30);
    struct node *old = isolate_within_a_run();
    ck_assert(produce_until(producer.n + 150, 120));
    sim_net_heal_all(sim);
    ck_assert(sim_run_while_not(sim, is_receiving, old, 30 * SIM_S));
    crash_at = sim_disk_ops(old->sim_node, SIM_DISK_WRITE) + 8;
    ck_assert(sim_run_while_not(sim, reached, old->sim_node, 10 * SIM_S));
    crash(old, SIM_TORN);
    ck_assert(restart(old));
    end();
}

static void call_shelve(struct env *env, void *node)
{
    struct node *n = node;
    (void)env;
    ck_assert(raft_host_shelve(n->host, n->p->group));
}

/* A move to another disk closes (shelves) the replica, and then deletes the old
 * files. */
TEST(test_write_once__a_shelved_log_needs_no_run)
{
    char path[LIMIT_PATH];
    begin(1, 5000, 1 << 30);
    struct node *n = leader();
    uint64_t position = flush_state(&n->p->flush)->position;
    segment_path(path, n->p->dir, 0, "log");
    send_to(n, 5);
    sim_run_for(sim, 30 * SIM_MS);
    sim_node_call(n->sim_node, 0, call_shelve, n);
    sim_run_for(sim, 30 * SIM_MS);
    crash(n, SIM_KILL);
    ck_assert(sim_disk_zero(n->sim_node, path, position + 12000, 100));
    ck_assert(restart(n));
    end();
}

TEST(test_write_once__no_space_for_a_run)
{
    begin(1, 10000, 1 << 30);
    struct node *n = leader();
    uint64_t bypassed = stats_of(n).bytes_bypassed;
    sim_disk_no_space_at_sync(n->sim_node, SEGMENT);
    send_to(n, 1);
    ck_assert(produce_until(producer.n, 10));
    ck_assert_uint_eq(stats_of(n).bytes_bypassed, bypassed);
    ck_assert(produce_until(producer.n + 10, 10));
    ck_assert_uint_gt(stats_of(n).bytes_bypassed, bypassed);
    sim_run_for(sim, SIM_S);
    crash(n, SIM_DROP_ALL);
    ck_assert(restart(n));
    end();
}

static void on_fatal(void *failed, struct sim_node *node, const char *line)
{
    (void)node;
    (void)line;
    *(bool *)failed = true;
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* A flush's direct writes stay readable after its fsync has failed. The flush
 * after the restart must write them again, also between bypassed batches. */
TEST(test_write_once__a_failed_flush_is_written_again, 0, 8)
{
    bool failed = false;
    begin(1, _i % 2 == 0 ? 5000 : 10000, 1 << 30);
    struct node *n = &nodes[(leader() - nodes + 1) % N];
    sim_on_fatal(sim, on_fatal, &failed);
    for (int i = 0; i < 4; i++) {
        send_to(leader(), 1);
        sim_run_for(sim, 20 * SIM_MS);
    }
    ck_assert_int_lt(flush_state(&n->p->flush)->next.v, producer.value - 3);
    sim_disk_fail_nth(n->sim_node, SIM_DISK_SYNC, (uint64_t)_i / 2 + 1);
    ck_assert(sim_run_while_not(sim, is_set, &failed, 10 * SIM_S));
    n->p = NULL;
    ck_assert(restart(n));
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(flush_state(&n->p->flush)->next.v, producer.value);
    crash(n, SIM_DROP_ALL);
    ck_assert(restart(n));
    ck_assert_int_eq(flush_state(&n->p->flush)->next.v, producer.value);
    ck_assert_uint_eq(corrupt_batches(n->p), 0);
    end();
}

TEST(test_write_once__corruption_is_repaired)
{
    char path[LIMIT_PATH];
    begin(1, 10000, 1 << 30);
    struct node *n = leader();
    uint64_t position = flush_state(&n->p->flush)->position;
    segment_path(path, n->p->dir, 0, "log");
    send_to(n, 1);
    sim_run_for(sim, 20 * SIM_MS);
    crash(n, SIM_KILL);
    ck_assert(sim_disk_flip(n->sim_node, path, position + 5000, 1));
    ck_assert(!restart(n));
    end();
}

/* Repair rewrites the block that the last intact batch shares with the next. */
TEST(test_write_once__the_batch_before_a_hole_is_logged_in_full)
{
    char path[LIMIT_PATH];
    begin(1, 10000, 1 << 30);
    struct node *n = leader();
    uint64_t position = flush_state(&n->p->flush)->position;
    segment_path(path, n->p->dir, 0, "log");
    send_to(n, 3);
    sim_run_for(sim, 20 * SIM_MS);
    crash(n, SIM_KILL);
    ck_assert(sim_disk_flip(n->sim_node, path, position + 25000, 1));
    ck_assert(!restart(n));
    uint64_t last_intact = group_last(n->p->group);
    n->host->options.settle_ms = 60000;
    n->host->options.settle_bytes = 1 << 20;
    ck_assert(sim_run_while_not(sim, all_equal, NULL, 60 * SIM_S));
    ck_assert_uint_eq(flush_state(&n->p->flush)->position, position);
    crash(n, SIM_KILL);
    ck_assert(sim_disk_flip(n->sim_node, path, position + 15000, 1));
    (void)restart(n);
    ck_assert_uint_ge(group_last(n->p->group), last_intact);
    end();
}

/* ---- stopping ------------------------------------------------------------ */
static void on_stopped(void *stopped)
{
    *(bool *)stopped = true;
}

static bool stopped;

static void call_stop(struct env *env, void *node)
{
    (void)env;
    raft_host_stop(((struct node *)node)->host, 5000, on_stopped, &stopped);
}

TEST(test_write_once__stop_during_a_run_flushes)
{
    begin(1, 10000, 1 << 30);
    struct node *n = leader();
    send_to(n, 1);
    sim_run_for(sim, 20 * SIM_MS);
    stall(n, 50);
    send_to(n, 1);
    ck_assert(wal_is_bypassing(n->host->wal));
    sim_node_call(n->sim_node, 0, call_stop, n);
    sim_run_for(sim, SIM_S);
    ck_assert(stopped);
    crash(n, SIM_DROP_ALL);
    ck_assert(restart(n));
    ck_assert_int_ge(flush_state(&n->p->flush)->next.v, producer.value - 1);
    end();
}

/* ---- one sync for the runs and the WAL ----------------------------------- */

/* The process is killed or power fails within a round. Power fails again before
 * anything else fsyncs the segment. */
TEST(test_last_round__crash_within_the_sync, 0, 3)
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_TORN};
    begin((uint64_t)_i + 1, 10000, 1 << 30);
    for (int round = 0; round < 20; round++) {
        struct node *n = leader();
        send_to(n, 1);
        sim_run_for(sim, prng_below(sim_prng(sim), SIM_MS));
        crash(n, how[_i]);
        ck_assert(restart(n));
        uint64_t last = group_last(n->p->group);
        crash(n, SIM_DROP_ALL);
        ck_assert(restart(n));
        ck_assert_uint_ge(group_last(n->p->group), last);
        ck_assert(produce_until(producer.n + 2, 30));
        sim_run_for(sim, 7 * SIM_S);
    }
    end();
}

/* The WAL's last write: one batch that bypassed the WAL. */
struct last_round {
    struct node *node;
    char path[LIMIT_PATH];
    uint64_t position, index; /* where the batch is */
};

static bool round_has_ended(void *node)
{
    return !wal_is_bypassing(((struct node *)node)->host->wal);
}

static struct last_round write_last_round(size_t value_bytes)
{
    begin(1, value_bytes, 1 << 30);
    struct node *n = leader();
    struct last_round r = {.node = n,
                           .position = flush_state(&n->p->flush)->position,
                           .index = group_last(n->p->group) + 1};
    segment_path(r.path, n->p->dir, 0, "log");
    sim_net_cut(sim, n->sim_node, NULL);
    send_to(n, 1);
    ck_assert(!round_has_ended(n));
    ck_assert(sim_run_while_not(sim, round_has_ended, n, SIM_S));
    return r;
}

static void heal_and_end(void)
{
    sim_net_heal_all(sim);
    end();
}

static void delete_receipts(struct env *env, void *node)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/wal.receipts",
             ((struct node *)node)->host->dir);
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
    ck_assert_int_eq(env_fs_sync(env, path), ERR_OK);
}

/* The last WAL write has no receipt. Its bytes in the segment are intact (_i =
 * 0), torn (1), or misread once (2). */
TEST(test_last_round__is_kept_unless_a_run_is_torn, 0, 3)
{
    struct last_round r = write_last_round(10000);
    bool torn = _i == 1;
    sim_node_call(r.node->sim_node, 0, delete_receipts, r.node);
    crash(r.node, SIM_DROP_ALL);
    ck_assert(!torn ||
              sim_disk_zero(r.node->sim_node, r.path, r.position + 5000, 512));
    ck_assert(_i != 2 || sim_disk_rot_read(r.node->sim_node, r.path, 1));
    for (int starts = 0; starts < 2; starts++) {
        ck_assert(restart(r.node));
        ck_assert_uint_eq(group_last(r.node->p->group), r.index - torn);
        crash(r.node, SIM_DROP_ALL);
    }
    ck_assert(restart(r.node));
    heal_and_end();
}

static void delete_segment(struct env *env, void *round)
{
    const struct last_round *r = round;
    ck_assert_int_eq(env_file_unlink(env, r->path), ERR_OK);
}

static void cut_segment(struct env *env, void *round)
{
    const struct last_round *r = round;
    struct env_file *file;
    ck_assert_int_eq(env_file_open(env, r->path, ENV_FILE_WRITE, &file),
                     ERR_OK);
    ck_assert_int_eq(env_file_truncate(file, r->position - 1), ERR_OK);
    env_file_close(file);
}

static void check_loss_is_known(const struct last_round *r)
{
    ck_assert(!restart(r->node));
    ck_assert_uint_ge(r->node->p->group->proof.index, r->index);
    heal_and_end();
}

TEST(test_last_round__a_lost_segment_is_corruption, 0, 4)
{
    struct last_round r = write_last_round(10000);
    if (_i >= 2) {
        sim_node_call(r.node->sim_node, 0, delete_receipts, r.node);
    }
    sim_node_call(r.node->sim_node, 0,
                  _i % 2 == 0 ? delete_segment : cut_segment, &r);
    crash(r.node, SIM_KILL);
    check_loss_is_known(&r);
}

/* A large batch survives corruption of its last block, which is rewritten if
 * the next batch is truncated. */
TEST(test_last_round__of_large_batches_is_durable)
{
    struct last_round r = write_last_round(140000);
    uint64_t before = r.node->p->log.end_bytes;
    stall(r.node, 50);
    send_to(r.node, 3); /* the last two batches share one segment write */
    sim_run_for(sim, 100 * SIM_MS);
    uint64_t batch_bytes = (r.node->p->log.end_bytes - before) / 3;
    crash(r.node, SIM_DROP_ALL);
    ck_assert(sim_disk_flip(r.node->sim_node, r.path,
                            r.position + 3 * batch_bytes - 1, 1));
    ck_assert(restart(r.node));
    ck_assert_uint_eq(group_last(r.node->p->group), r.index + 3);
    heal_and_end();
}

TEST(test_last_round__with_a_receipt_is_never_torn, 0, 2)
{
    struct last_round r = write_last_round(_i == 0 ? 10000 : 140000);
    crash(r.node, SIM_DROP_ALL);
    ck_assert(sim_disk_flip(r.node->sim_node, r.path, r.position + 5000, 1));
    check_loss_is_known(&r);
}

TEST(test_last_round__at_the_start_of_a_file_is_durable)
{
    begin(1, 140000, 1 << 30);
    sim_run_for(sim, 5 * SIM_S); /* the preferred replica leads by then */
    struct node *n = leader();
    for (int i = 0; !wal_is_bypassing(n->host->wal) ||
                    !n->host->wal->bypass.round.runs_first;
         i++) {
        ck_assert_int_lt(i, 1000);
        sim_run_for(sim, 20 * SIM_MS);
        send_to(n, 1);
    }
    uint64_t last = group_last(n->p->group);
    ck_assert(sim_run_while_not(sim, round_has_ended, n, SIM_S));
    crash(n, SIM_DROP_ALL);
    ck_assert(restart(n));
    ck_assert_uint_eq(group_last(n->p->group), last);
    end();
}

TEST(test_last_round__is_attested_by_the_next_write)
{
    struct last_round r = write_last_round(10000);
    ck_assert(!wal_runs_are_attested(r.node->host->wal, &r.node->p->id));
    sim_run_for(sim, (LIMIT_WAL_ATTEST_MS + 16) * SIM_MS);
    ck_assert(wal_runs_are_attested(r.node->host->wal, &r.node->p->id));
    heal_and_end();
}
