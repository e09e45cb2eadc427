#include "base/tls/tls_inputs.h"

#include <utlist.h>

#include "base/assert.h"

#define CHECK_MS 1000

/* A woken connection takes its buffer only when it has input, which it may not
 * have. So this repeats until the buffers are taken or no connection waits. */
static void wake_waiters(struct env_timer *timer)
{
    struct tls_inputs *all = timer->arg;
    for (size_t n = all->n_held; n < all->max && all->waiters != NULL; n++) {
        struct tls_input *in = all->waiters;
        DL_DELETE(all->waiters, in);
        in->waits = false;
        in->woken = true;
        all->ops->wake(in->arg);
    }
    if (all->waiters != NULL && all->n_held < all->max) {
        env_timer_start(timer, 1);
    }
}

static void check_holders(struct env_timer *timer)
{
    struct tls_inputs *all = timer->arg;
    struct tls_input *in, *next;
    uint64_t now = env_now_ms(all->env);
    if (all->waiters == NULL) {
        return;
    }
    DL_FOREACH_SAFE(all->holders, in, next)
    {
        if (now - in->progress_ms >= TLS_INPUT_STALL_MS &&
            !all->ops->is_paused(in->arg)) {
            all->ops->stalled(in->arg);
        }
    }
    env_timer_start(timer, CHECK_MS);
}

void tls_inputs_init(struct tls_inputs *all, struct env *env,
                     const struct tls_inputs_ops *ops)
{
    *all = (struct tls_inputs){.max = SIZE_MAX, .env = env, .ops = ops};
    env_timer_init(env, &all->wake, wake_waiters, all);
    env_timer_init(env, &all->check, check_holders, all);
}

void tls_inputs_stop(struct tls_inputs *all)
{
    ASSERT(all->n_held == 0 && all->waiters == NULL);
    env_timer_stop(&all->wake);
    env_timer_stop(&all->check);
}

bool tls_inputs_may_take(struct tls_inputs *all, struct tls_input *in)
{
    if (in->holds || in->waits) {
        return in->holds;
    }
    if (all->n_held < all->max && (in->woken || all->waiters == NULL)) {
        return true;
    }
    if (in->woken) {
        DL_PREPEND(all->waiters, in);
    } else {
        DL_APPEND(all->waiters, in);
    }
    in->waits = true;
    if (!env_timer_running(&all->check)) {
        env_timer_start(&all->check, CHECK_MS);
    }
    return false;
}

void tls_inputs_resumed(struct tls_inputs *all, struct tls_input *in)
{
    in->progress_ms = env_now_ms(all->env);
    in->bytes = 0;
}

void tls_inputs_take(struct tls_inputs *all, struct tls_input *in, size_t size)
{
    in->bytes += size;
    if (!in->holds || in->bytes >= TLS_INPUT_PROGRESS) {
        tls_inputs_resumed(all, in);
    }
    if (!in->holds) {
        ASSERT(!in->waits && all->n_held < all->max);
        all->n_held++;
        in->holds = true;
        in->woken = false;
        DL_APPEND(all->holders, in);
    }
}

void tls_inputs_release(struct tls_inputs *all, struct tls_input *in)
{
    if (in->waits) {
        DL_DELETE(all->waiters, in);
    } else if (in->holds) {
        DL_DELETE(all->holders, in);
        all->n_held--;
    }
    in->waits = in->holds = false;
    if (all->waiters != NULL && !env_timer_running(&all->wake)) {
        env_timer_start(&all->wake, 0);
    }
}
