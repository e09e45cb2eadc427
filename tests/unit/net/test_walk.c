/* 600 requests pause, and all become ready at the same time. */
#include "base/env/loop/work_budget.h"
#include "net/api/walk.h"
#include "net/limits.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

#define REQUESTS 600
#define STEP_COST 250
#define READY_MS 100

static struct broker_shard shard;
static struct request requests[REQUESTS];
static struct api_walk walks[REQUESTS];
static struct env_deferred iteration_end;
static bool has_worked[REQUESTS];
static uint64_t ready_ms, pause_ms;
static int cost, n_done, steps, most_steps;

static void on_iteration_end(struct env_deferred *deferred)
{
    (void)deferred;
    most_steps = steps > most_steps ? steps : most_steps;
    steps = 0;
}

static int step(struct api_walk *walk)
{
    if (env_now_ms(shard.env) < ready_ms) {
        return api_walk_pause(walk, pause_ms);
    }
    if (has_worked[walk - walks]) {
        return 0;
    }
    has_worked[walk - walks] = true;
    steps += cost;
    env_defer(shard.env, &iteration_end);
    return cost;
}

static void on_done(struct api_walk *walk)
{
    ck_assert(has_worked[walk - walks]);
    n_done++;
}

static void on_begun(struct request *rq)
{
    (void)rq;
}

static void boot(struct env *env, void *arg)
{
    (void)arg;
    shard = (struct broker_shard){.env = env};
    iteration_end = (struct env_deferred){.cb = on_iteration_end};
    ready_ms = env_now_ms(env) + READY_MS;
    for (int i = 0; i < REQUESTS; i++) {
        has_worked[i] = false;
        requests[i] = (struct request){.env = env,
                                       .shard = &shard,
                                       .state = REQUEST_HANDLING,
                                       .begun = on_begun};
        api_walk_begin(&walks[i], &requests[i], step, on_done);
    }
}

/* Returns the most steps of one event loop iteration. */
static int run(uint64_t each_pause_ms, int step_cost)
{
    struct sim *sim = sim_new(1);
    pause_ms = each_pause_ms;
    cost = step_cost;
    n_done = most_steps = 0;
    sim_node_start(sim_node_add(sim, "node", 1), boot, NULL);
    sim_run_for(sim, SIM_S);
    sim_free(sim);
    ck_assert_int_eq(n_done, REQUESTS);
    return most_steps;
}

TEST(test_walk__keeps_to_the_budget_after_polling)
{
    ck_assert_int_lt(run(2, STEP_COST), WORK_BUDGET_STEPS + STEP_COST);
}

TEST(test_walk__lets_tiny_requests_pass_after_one_pause)
{
    const int tiny = LIMIT_TINY_STEPS / 2;
    ck_assert_int_eq(run(READY_MS, tiny), REQUESTS * tiny);
}
