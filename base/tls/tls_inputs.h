/* A shard's fixed number of input buffers for TLS clients. OpenSSL needs a
 * whole record before it can decrypt, so a connection holds a buffer from the
 * first byte of a request to the last. A quiet connection holds none. When all
 * are taken, connections wait in order, and their input stays in the kernel.
 * Runs on the shard's thread. */
#ifndef BASE_TLS_TLS_INPUTS_H
#define BASE_TLS_TLS_INPUTS_H

#include "base/env/env.h"

/* While others wait, a holder must receive this many bytes in this time, unless
 * the broker has paused it. */
#define TLS_INPUT_PROGRESS ((size_t)16 << 10)
#define TLS_INPUT_STALL_MS 10000

struct tls_input { /* starts zeroed, except for `arg` */
    void *arg;
    bool holds, waits;
    /* private */
    bool woken; /* it goes before those that wait */
    struct tls_input *prev, *next;
    uint64_t progress_ms;
    size_t bytes; /* received since progress_ms */
};

struct tls_inputs_ops {
    /* A buffer is free, so the connection should try again. */
    void (*wake)(void *arg);
    bool (*is_paused)(void *arg);
    /* The holder has stalled, and must be closed. */
    void (*stalled)(void *arg);
};

struct tls_inputs {
    size_t max;
    /* private */
    struct env *env;
    const struct tls_inputs_ops *ops;
    size_t n_held;
    struct tls_input *holders, *waiters;
    struct env_timer wake, check;
};

void tls_inputs_init(struct tls_inputs *all, struct env *env,
                     const struct tls_inputs_ops *ops);
void tls_inputs_stop(struct tls_inputs *all);
/* Whether `in` holds a buffer, or can take one now. If not, it waits. */
bool tls_inputs_may_take(struct tls_inputs *all, struct tls_input *in);
/* Takes a buffer, unless `in` holds one, and counts `size` received bytes. */
void tls_inputs_take(struct tls_inputs *all, struct tls_input *in, size_t size);
/* Restarts a holder's time, after the broker has paused it. */
void tls_inputs_resumed(struct tls_inputs *all, struct tls_input *in);
/* Returns the buffer, or stops waiting for one. */
void tls_inputs_release(struct tls_inputs *all, struct tls_input *in);

static inline bool tls_inputs_are_wanted(const struct tls_inputs *all)
{
    return all->waiters != NULL;
}

#endif
