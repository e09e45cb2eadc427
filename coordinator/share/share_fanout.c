#include "coordinator/share/share_fanout.h"

#include "base/assert.h"

#define CALLS_PER_ITERATION 256
/* The timeout of one call: long enough for a leader election, and well below
 * clients' request timeouts. */
#define CALL_TIMEOUT_MS 5000

static void call_done(struct share_call *call)
{
    struct share_fanout *f = call->arg;
    if (--f->n_in_flight == 0 && f->n_sent == f->n_calls) {
        f->done(f->arg);
    }
}

static void send_slice(struct env_timer *timer)
{
    struct share_fanout *f = timer->arg;
    for (int i = 0; i < CALLS_PER_ITERATION && f->n_sent < f->n_calls; i++) {
        struct share_call *call = &f->calls[f->n_sent++];
        call->timeout_ms = CALL_TIMEOUT_MS;
        call->cb = call_done;
        call->arg = f;
        f->n_in_flight++;
        f->send(f->send_arg, call);
    }
    if (f->n_sent < f->n_calls) {
        env_timer_start(&f->timer, 0);
    }
}

void share_fanout_start(struct share_fanout *f, struct env *env)
{
    ASSERT(f->n_calls > 0);
    f->n_sent = f->n_in_flight = 0;
    env_timer_init(env, &f->timer, send_slice, f);
    send_slice(&f->timer);
}

bool share_fanout_cancel(struct share_fanout *f)
{
    env_timer_stop(&f->timer);
    while (f->n_sent < f->n_calls) {
        f->calls[f->n_sent++].error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    return f->n_in_flight > 0;
}
