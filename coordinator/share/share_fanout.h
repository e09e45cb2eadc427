/* Sends many calls to partition leaders, a slice in each event loop iteration,
 * and reports when all have completed. Runs on any one shard. */
#ifndef COORDINATOR_SHARE_SHARE_FANOUT_H
#define COORDINATOR_SHARE_SHARE_FANOUT_H

#include "base/env/env.h"
#include "partition/share/share_call.h"

struct share_fanout {
    void (*send)(void *arg, struct share_call *call);
    void *send_arg;
    /* The fanout sets each call's callback and timeout. */
    struct share_call *calls;
    int n_calls;
    void (*done)(void *arg); /* called once, asynchronously */
    void *arg;
    /* Private. */
    int n_sent, n_in_flight;
    struct env_timer timer;
};
/* Starts sending f->calls, which must not be empty. */
void share_fanout_start(struct share_fanout *f, struct env *env);
/* Fails the calls that are not sent yet. Returns true if `done` will still be
 * called. */
bool share_fanout_cancel(struct share_fanout *f);

#endif
