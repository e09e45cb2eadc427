#include "base/env/loop/work_budget.h"

#include "base/env/env_impl.h"

void work_budget_spend(struct env *env, size_t steps)
{
    struct work_budget *b = &env->budget;
    if (b->steps == 0 && steps > 0) {
        b->begun_ns = env_now_ns(env);
    }
    b->steps += steps;
    b->iteration_steps += steps;
}

bool work_budget_is_spent(const struct env *env)
{
    const struct work_budget *b = &env->budget;
    return b->steps >= WORK_BUDGET_STEPS ||
           (b->steps > 0 && env_now_ns(env) - b->begun_ns >= WORK_BUDGET_NS);
}

bool work_budget_has_backlog(const struct env *env)
{
    return env->budget.has_backlog;
}

void work_budget_renew(struct env *env)
{
    env->budget.steps = 0;
}
