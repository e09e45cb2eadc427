/* 600 long jobs that continue from timers share one event loop. */
#include "base/env/loop/work_budget.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

#define JOBS 600
#define PIECES 10
#define PIECE_STEPS 1000

static struct env *loop;
static struct env_timer jobs[JOBS], tick;
static struct env_deferred iteration_end;
static int pieces[JOBS], n_done, steps, most_steps, done_at_tick;

static void on_iteration_end(struct env_deferred *deferred)
{
    (void)deferred;
    most_steps = steps > most_steps ? steps : most_steps;
    steps = 0;
}

static void on_piece(struct env_timer *timer)
{
    int *n = &pieces[timer - jobs];
    ck_assert_int_eq(*n, n_done / JOBS); /* they take turns */
    n_done++;
    steps += PIECE_STEPS;
    work_budget_spend(loop, PIECE_STEPS);
    env_defer(loop, &iteration_end);
    if (++*n < PIECES) {
        env_timer_start(timer, 0);
    }
}

static void on_tick(struct env_timer *timer)
{
    (void)timer;
    done_at_tick = n_done;
    ck_assert(work_budget_has_backlog(loop));
}

static void boot(struct env *env, void *arg)
{
    (void)arg;
    loop = env;
    iteration_end.cb = on_iteration_end;
    for (int i = 0; i < JOBS; i++) {
        env_timer_init(env, &jobs[i], on_piece, NULL);
        env_timer_start(&jobs[i], 0);
    }
    env_timer_init(env, &tick, on_tick, NULL);
    env_timer_start(&tick, 1);
}

TEST(test_work_budget__bounds_an_iteration_and_lets_timers_pass)
{
    struct sim *sim = sim_new(1);
    sim_node_start(sim_node_add(sim, "node", 1), boot, NULL);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(n_done, JOBS * PIECES);
    ck_assert_int_lt(most_steps, WORK_BUDGET_STEPS + PIECE_STEPS);
    ck_assert(done_at_tick % JOBS > 0); /* in the middle of a round */
    ck_assert(!work_budget_has_backlog(loop));
    sim_free(sim);
}
