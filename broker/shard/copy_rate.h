/* The rate at which moving replicas are copied to this broker, unless a limit
 * is configured. It adapts to keep produce latency within twice its baseline.
 * Each broker reports whether it has producers and whether they are delayed
 * (peer_status.h). While any broker has producers, the rate starts low, rises
 * gradually as long as it is the bottleneck, and halves when producers are
 * delayed. This protects the network and the processors, which the devices'
 * schedulers do not see. */
#ifndef BROKER_SHARD_COPY_RATE_H
#define BROKER_SHARD_COPY_RATE_H

#include <stdatomic.h>

#include "base/env/env.h"
#include "base/histogram.h"

#define COPY_RATE_MS 500
#define MOVE_LIMIT_SAVED_MS 250 /* rate_limit_new */
/* The rate while there are no producers. */
#define COPY_RATE_INITIAL (UINT64_C(32) << 20)

/* ---- rate control (pure) ------------------------------------------------- */
struct copy_rate {
    uint64_t rate;     /* bytes per second */
    uint64_t usual_ns; /* baseline p99 latency, without moves; 0: unknown */
    struct histogram produced; /* produce latencies at the last sample */
    unsigned busy; /* remaining samples for which producers count as active */
    bool slow;
};
/* Input to the copy rate control: what happened in the cluster since the last
 * sample. */
struct copy_rate_peers {
    bool moves;          /* replicas are moving */
    bool uncommitted;    /* the rate limit held back incoming replicas */
    bool others_produce; /* other brokers have producers */
    bool others_wait;
};
void copy_rate_init(struct copy_rate *copy_rate);
/* Call every COPY_RATE_MS. `produced` is cumulative. */
void copy_rate_sample(struct copy_rate *copy_rate,
                      const struct histogram *produced,
                      struct copy_rate_peers around);

/* ---- per-shard state ----------------------------------------------------- */
/* A broker's producers, shared by its shards. */
struct broker_producers {
    _Atomic uint64_t counts[HISTOGRAM_STEPS + 1]; /* cumulative latencies */
    atomic_bool slow, busy;
};

struct broker;
struct broker_shard;
void copy_rate_start(struct broker_shard *s);
void copy_rate_stop(struct broker_shard *s);
void copy_rate_free(struct broker_shard *s);
/* The broker's copy rate. Call it on shard 0. */
uint64_t copy_rate_current(const struct broker_shard *s);
/* Whether the broker's producers are delayed. */
bool copy_rate_is_slow(const struct broker *b);
/* Whether the broker has producers. */
bool copy_rate_is_busy(const struct broker *b);

#endif
