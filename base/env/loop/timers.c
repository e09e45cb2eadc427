/* The timers of env.h. Those without a delay continue long work, and have a
 * heap of their own so that the others can pass them (work_budget.h). */
#include <string.h>

#include "base/assert.h"
#include "base/env/env_impl.h"
#include "base/mem.h"

static bool timer_before(const struct env_timer *a, const struct env_timer *b)
{
    return a->due_ms != b->due_ms ? a->due_ms < b->due_ms : a->order < b->order;
}

static void heap_put(struct timer_heap *heap, int32_t at,
                     struct env_timer *timer)
{
    heap->timers[at] = timer;
    timer->heap_at = at;
}

/* Moves `timer` from the hole at `at` towards the top. */
static void heap_up(struct timer_heap *heap, int32_t at,
                    struct env_timer *timer)
{
    while (at > 0) {
        int32_t parent = (at - 1) / 2;
        if (!timer_before(timer, heap->timers[parent])) {
            break;
        }
        heap_put(heap, at, heap->timers[parent]);
        at = parent;
    }
    heap_put(heap, at, timer);
}

/* Moves `timer` from the hole at `at` towards the bottom. */
static void heap_down(struct timer_heap *heap, int32_t at,
                      struct env_timer *timer)
{
    int32_t n = (int32_t)heap->n;
    for (;;) {
        int32_t child = 2 * at + 1;
        if (child + 1 < n &&
            timer_before(heap->timers[child + 1], heap->timers[child])) {
            child++;
        }
        if (child >= n || !timer_before(heap->timers[child], timer)) {
            break;
        }
        heap_put(heap, at, heap->timers[child]);
        at = child;
    }
    heap_put(heap, at, timer);
}

static void heap_remove(struct timer_heap *heap, struct env_timer *timer)
{
    int32_t at = timer->heap_at;
    ASSERT(at >= 0 && at < (int32_t)heap->n);
    ASSERT(heap->timers[at] == timer);
    struct env_timer *last = heap->timers[--heap->n];
    if (last != timer) {
        heap_down(heap, at, last);
        heap_up(heap, last->heap_at, last);
    }
    timer->heap_at = -1;
}

static void heap_add(struct timer_heap *heap, struct env_timer *timer)
{
    if (heap->n == heap->capacity) {
        uint32_t capacity = heap->capacity * 2 + 16;
        heap->timers =
            mem_realloc(heap->timers, capacity * sizeof heap->timers[0]);
        heap->capacity = capacity;
    }
    heap->n++;
    heap_up(heap, (int32_t)heap->n - 1, timer);
}

static struct timer_heap *heap_of(const struct env_timer *timer)
{
    struct timer_heap *heap = &timer->env->immediate;
    return timer->heap_at < (int32_t)heap->n &&
                   heap->timers[timer->heap_at] == timer
               ? heap
               : &timer->env->delayed;
}

void env_timer_init(struct env *env, struct env_timer *timer, env_timer_cb cb,
                    void *arg)
{
    memset(timer, 0, sizeof *timer);
    timer->env = env;
    timer->cb = cb;
    timer->arg = arg;
    timer->heap_at = -1;
}

static void timers_changed(struct env *env)
{
    if (env->ops->timers_changed != NULL) {
        env->ops->timers_changed(env);
    }
}

void env_timer_start(struct env_timer *timer, uint64_t delay_ms)
{
    struct env *env = timer->env;
    uint64_t now_ms = env_now_ms(env);
    if (timer->heap_at >= 0) {
        heap_remove(heap_of(timer), timer);
    }
    timer->due_ms =
        delay_ms < UINT64_MAX - now_ms ? now_ms + delay_ms : UINT64_MAX;
    timer->order = ++env->timer_order;
    heap_add(delay_ms == 0 ? &env->immediate : &env->delayed, timer);
    timers_changed(env);
}

void env_timer_stop(struct env_timer *timer)
{
    if (timer->heap_at >= 0) {
        heap_remove(heap_of(timer), timer);
        timers_changed(timer->env);
    }
}

bool env_timer_running(const struct env_timer *timer)
{
    return timer->heap_at >= 0;
}

static struct env_timer *first_of(const struct timer_heap *heap)
{
    return heap->n > 0 ? heap->timers[0] : NULL;
}

static struct env_timer *earlier(struct env_timer *a, struct env_timer *b)
{
    return a == NULL || (b != NULL && timer_before(b, a)) ? b : a;
}

bool env_timers_due(const struct env *env, uint64_t *due_ms)
{
    const struct env_timer *first =
        earlier(first_of(&env->delayed), first_of(&env->immediate));
    if (first != NULL) {
        *due_ms = first->due_ms;
    }
    return first != NULL;
}

/* A timer that a callback starts waits for the next iteration. Otherwise one
 * that restarts itself without a delay would hold the loop for ever. */
static struct env_timer *first_due(const struct timer_heap *heap,
                                   uint64_t now_ms, uint64_t newest)
{
    struct env_timer *t = first_of(heap);
    return t != NULL && t->due_ms <= now_ms && t->order <= newest ? t : NULL;
}

void env_timers_fire(struct env *env)
{
    uint64_t newest = env->timer_order, now_ms = env_now_ms(env);
    work_budget_renew(env);
    for (;;) {
        struct env_timer *immediate =
            first_due(&env->immediate, now_ms, newest);
        bool waits = immediate != NULL && work_budget_is_spent(env);
        struct env_timer *timer = earlier(
            first_due(&env->delayed, now_ms, newest), waits ? NULL : immediate);
        if (timer == NULL) {
            env->budget.has_backlog = waits;
            return;
        }
        work_budget_spend(env, timer == immediate);
        heap_remove(heap_of(timer), timer);
        timer->cb(timer);
    }
}
