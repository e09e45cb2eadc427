/* A small state transfer is made durable by its flush round: power losses at
 * every disk operation, and rounds that fail. */
#include <setjmp.h>

#include "partition/repair/catchup_internal.h"
#include "raft/group/group_impl.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/in_child.h"
#include "tests/unit/support/runner/test.h"

enum shape {
    EXTENDS,     /* the replica's only segment grows */
    CREATES,     /* the replica has no directory yet */
    ROLLS,       /* closed segments, their list and a snapshot */
    BEYOND_SMALL /* the same, written as it arrives */
};

static struct node *away;
static int64_t missed_from;
static int n_transfers, n_cancelled, n_repairs;

static void on_log(void *arg, struct sim_node *node, const char *line)
{
    (void)arg;
    if (node != away->sim_node) {
        return;
    }
    n_transfers += strstr(line, "caught up by state transfer") != NULL;
    n_cancelled += strstr(line, "state transfer cancelled") != NULL;
    n_repairs +=
        strstr(line, "partition: ") != NULL &&
        (strstr(line, "corrupt") != NULL || strstr(line, "rebuil") != NULL ||
         strstr(line, "cannot be used") != NULL);
}

static void call_flush(struct env *env, void *arg)
{
    (void)env;
    flush_for_wal(((struct node *)arg)->p->group);
}

static void call_evict(struct env *env, void *arg)
{
    struct group *g = ((struct node *)arg)->p->group;
    (void)env;
    group_evict(g, g->settled);
}

static void on_running_nodes(void (*call)(struct env *env, void *arg))
{
    sim_run_for(sim, SIM_S);
    for (int i = 0; i < N; i++) {
        if (nodes[i].p != NULL) {
            sim_node_call(nodes[i].sim_node, 0, call, &nodes[i]);
        }
    }
    sim_run_for(sim, SIM_S);
}

/* Leaves `away` down, and behind what the others have in memory. */
static void begin(enum shape shape)
{
    world_begin(1);
    config.segment_bytes = shape == ROLLS          ? 20000
                           : shape == BEYOND_SMALL ? 100000
                                                   : config.segment_bytes;
    producer_begin(shape == BEYOND_SMALL ? 20000 : 3000);
    world_start();
    if (shape != CREATES) {
        ck_assert(produce_until(2, 20));
        on_running_nodes(call_flush);
    }
    away = leader() == &nodes[1] ? &nodes[2] : &nodes[1];
    crash(away, SIM_DROP_ALL);
    missed_from = producer.value;
    ck_assert(produce_until(producer.n + 6, 20));
    on_running_nodes(call_flush);
    on_running_nodes(call_evict);
    n_transfers = n_cancelled = n_repairs = 0;
    sim_on_log(sim, on_log, NULL);
}

static void end(void)
{
    producer_end();
    sim_free(sim);
}

static bool has_switched(void *arg)
{
    (void)arg;
    return n_transfers > 0;
}

/* Restarts the replica where no peer can repair it. It must have its old state
 * or the received one. Returns whether it has the received one. */
static bool restart_alone(void)
{
    for (int i = 0; i < N; i++) {
        if (&nodes[i] != away) {
            sim_net_cut_both(sim, away->sim_node, nodes[i].sim_node);
        }
    }
    sim_node_restart(away->sim_node);
    sim_run_for(sim, SIM_S);
    ck_assert(away->p != NULL && !partition_is_unusable(away->p));
    int64_t next = away->p->flush.state.next.v;
    ck_assert(next == missed_from || next == producer.value);
    (void)read_replica(away, 0);
    ck_assert_int_eq(storage_errors + n_repairs, 0);
    sim_net_heal_all(sim);
    return next == producer.value;
}

/* ---- power losses -------------------------------------------------------- */
static struct {
    enum sim_crash how;
    uint64_t at, seen; /* disk operations */
    struct sim_crash_point point;
    jmp_buf lost;
} power;

static void after_power_loss(void *arg)
{
    (void)arg;
    longjmp(power.lost, 1);
}

static void count_operation(void *arg, enum sim_disk_kind kind)
{
    (void)arg, (void)kind;
    if (++power.seen == power.at) {
        away->p = NULL;
        power.point = (struct sim_crash_point){
            .how = power.how, .seed = power.at, .after = after_power_loss};
        sim_crash_now(away->sim_node, &power.point);
    }
}

/* Returns 0 if the transfer has ended before that operation. */
static int lose_power(void *arg)
{
    (void)arg;
    if (setjmp(power.lost) == 0) {
        sim_disk_on_op(away->sim_node, count_operation, NULL);
        ck_assert(sim_run_while_not(sim, has_switched, NULL, 20 * SIM_S));
        crash(away, power.how);
    }
    sim_disk_on_op(away->sim_node, NULL, NULL);
    bool switched = has_switched(NULL);
    ck_assert(restart_alone() || !switched);
    check_replicas();
    return !switched;
}

static bool is_open(void *arg)
{
    (void)arg;
    return away->p != NULL;
}

TEST_CASE("small_transfer", .timeout = 300);

/* With one partition the round fsyncs each file, as it does for any number
 * where syncfs is not reliable. */
TEST(test_small_transfer__survives_a_power_loss_at_any_point, 0,
     3 * (BEYOND_SMALL + 1))
{
    static const enum sim_crash fates[] = {SIM_DROP_ALL, SIM_RANDOM, SIM_TORN};
    int result = 1;
    begin((enum shape)(_i / 3));
    power.how = fates[_i % 3];
    sim_node_restart(away->sim_node);
    ck_assert(sim_run_while_not(sim, is_open, NULL, SIM_S));
    for (power.at = 1; result == 1; power.at++) {
        result = in_child(lose_power, NULL);
        ck_assert_msg(result >= 0, "operation %d", (int)power.at);
    }
    ck_assert_uint_gt(power.at, 8);
    end();
}

/* ---- rounds that fail ---------------------------------------------------- */
static bool is_postponed(void *arg)
{
    (void)arg;
    return away->p != NULL && away->p->catchup.transfer != NULL &&
           away->p->catchup.transfer->postponed;
}

static void spoil_log(void *arg, const char *path, uint64_t size)
{
    if (strncmp(path + strlen(path) - 4, ".log", 4) == 0) {
        *(bool *)arg = sim_disk_flip(away->sim_node, path, size / 2, 0);
    }
}

/* After a failed fsync, the file may not have the bytes that were written. */
TEST(test_small_transfer__is_written_again_after_a_failed_fsync, EXTENDS,
     CREATES + 1)
{
    bool spoiled = false;
    begin((enum shape)_i);
    sim_node_restart(away->sim_node);
    ck_assert(sim_run_while_not(sim, is_open, NULL, SIM_S));
    sim_disk_no_space_at_sync(away->sim_node, ".log");
    ck_assert(sim_run_while_not(sim, is_postponed, NULL, 20 * SIM_S));
    ck_assert_int_eq(away->p->catchup.transfer->n_files, 0);
    sim_disk_list(away->sim_node, spoil_log, &spoiled);
    ck_assert(spoiled);
    ck_assert(sim_run_while_not(sim, has_switched, NULL, 20 * SIM_S));
    ck_assert_int_eq(n_cancelled, 0);
    crash(away, SIM_DROP_ALL);
    ck_assert(restart_alone());
    ck_assert_int_eq(check_tables(), producer.value);
    end();
}

/* ---- what the round gets ------------------------------------------------- */
static struct {
    const struct catchup_ops *real;
    struct group_ops ops;
    struct catchup_ops catchup;
    const struct settle_job *job;
} spy;

static void spy_finish(void *sm, struct settle_job *job)
{
    spy.job = job;
    spy.real->receive_finish(sm, job);
}

static bool job_has_run(void *arg)
{
    (void)arg;
    return spy.job != NULL && spy.job->blob != NULL;
}

/* A power loss cannot show a missing fsync of the directory: the simulated disk
 * makes names durable in order, so the checkpoint's name covers the others. */
TEST(test_small_transfer__hands_new_names_to_the_round, EXTENDS,
     BEYOND_SMALL + 1)
{
    bool creates = _i != EXTENDS;
    begin((enum shape)_i);
    sim_node_restart(away->sim_node);
    ck_assert(sim_run_while_not(sim, is_open, NULL, SIM_S));
    spy.ops = *away->p->group->ops;
    spy.real = spy.ops.catchup;
    spy.catchup = *spy.real;
    spy.catchup.receive_finish = spy_finish;
    spy.ops.catchup = &spy.catchup;
    spy.job = NULL;
    away->p->group->ops = &spy.ops;
    ck_assert(sim_run_while_not(sim, job_has_run, NULL, 20 * SIM_S));
    ck_assert_int_eq(spy.job->n_dirs, creates);
    ck_assert_int_eq(spy.job->n_files, 2 + creates); /* and a snapshot */
    ck_assert_int_eq(spy.job->new_dir != NULL, _i == CREATES);
    check_replicas();
    end();
}
