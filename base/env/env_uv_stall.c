/* Logs event loop stalls. An iteration lasts from the loop's wake-up to its
 * next wait. The thread's CPU time shows whether a long iteration was busy, or
 * was blocked or descheduled. Reading the CPU time costs a system call, so it
 * is sampled only every few milliseconds, and the reported value may be too
 * high by that interval. */
#include <time.h>

#include "base/env/env_uv_impl.h"
#include "base/limits.h"
#include "base/log/log.h"

#define CPU_EVERY_MS 5
#define TELL_EVERY_MS 1000

static uint64_t thread_cpu_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static uint64_t now_ms(void)
{
    return uv_hrtime() / 1000000;
}

/* Time since the loop last updated its clock. */
static uint64_t passed_ms(const struct uv_env *env, uint64_t now)
{
    uint64_t since = uv_now(&env->loop);
    return now > since ? now - since : 0;
}

void uv_turn_checked(struct uv_env *env)
{
    env->turn.ms = passed_ms(env, now_ms());
}

static void log_stall(struct uv_env *env, uint64_t now)
{
    struct turn_watch *t = &env->turn;
    log_warn("shards",
             "event loop stalled, delaying all requests on this shard shard=%u "
             "ms=%llu work_ms=%llu turns=%u",
             env->options.shard, (unsigned long long)t->longest_ms,
             (unsigned long long)t->longest_cpu_ms, t->n);
    t->told_at_ms = now;
    t->n = 0;
    t->longest_ms = t->longest_cpu_ms = 0;
}

static void record_if_stalled(struct turn_watch *t, uint64_t cpu_ms)
{
    if (cpu_ms < LIMIT_TURN_WORK_MS && t->ms < LIMIT_TURN_MS) {
        return;
    }
    t->n++;
    t->longest_ms = t->ms > t->longest_ms ? t->ms : t->longest_ms;
    t->longest_cpu_ms = cpu_ms > t->longest_cpu_ms ? cpu_ms : t->longest_cpu_ms;
}

/* Unlike times, steps do not depend on the machine. */
static void log_steps(struct work_budget *budget)
{
    if (budget->iteration_steps > WORK_BUDGET_STEPS) {
        log_debug("shards", "busy event loop iteration steps=%llu",
                  (unsigned long long)budget->iteration_steps);
    }
    budget->iteration_steps = 0;
}

void uv_turn_ends(struct uv_env *env)
{
    struct turn_watch *t = &env->turn;
    if (env->options.no_shard) {
        return;
    }
    log_steps(&env->base.budget);
    uint64_t now = now_ms();
    t->ms += passed_ms(env, now);
    if (t->ms >= LIMIT_TURN_WORK_MS || now - t->cpu_at_ms >= CPU_EVERY_MS) {
        uint64_t cpu_ns = thread_cpu_ns();
        if (t->ms >= LIMIT_TURN_WORK_MS && t->cpu_ns > 0) {
            record_if_stalled(t, (cpu_ns - t->cpu_ns) / 1000000);
        }
        t->cpu_ns = cpu_ns;
        t->cpu_at_ms = now;
    }
    if (t->n > 0 && now - t->told_at_ms >= TELL_EVERY_MS) {
        log_stall(env, now);
    }
    t->ms = 0;
}
