/* Bounds what all clients together get of one event loop iteration, so that
 * heartbeats, votes and timers are never far behind.
 *
 * An iteration has four phases: timers, deferred work, I/O and deferred work
 * again. Each has a budget of steps and of time. Once that is spent, timers
 * without a delay wait for the next iteration, in turns, and clients' work
 * should continue from such a timer. Other timers and I/O never wait.
 *
 * A step takes a few microseconds, like a partition of a request. The time
 * covers work that counts too few steps; it does not pass in the simulator. */
#ifndef BASE_ENV_LOOP_WORK_BUDGET_H
#define BASE_ENV_LOOP_WORK_BUDGET_H

#include "base/env/env.h"

#define WORK_BUDGET_STEPS 2000
#define WORK_BUDGET_NS 5000000

struct work_budget {
    uint64_t steps, begun_ns; /* of this phase */
    uint64_t iteration_steps; /* the event loop resets it */
    bool has_backlog;
};

void work_budget_spend(struct env *env, size_t steps);
bool work_budget_is_spent(const struct env *env);
/* Whether timers were left for the next iteration. */
bool work_budget_has_backlog(const struct env *env);
/* For the event loop: a phase begins. */
void work_budget_renew(struct env *env);

#endif
