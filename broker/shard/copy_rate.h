/* How fast replicas that move are copied to this broker, where nobody has set
 * that: as fast as leaves producers at most twice the latency that they had
 * before. Every broker watches its own, and says whether it has some and when
 * they wait (peer_status.h). Where any has, those that receive begin slowly and
 * go faster bit by bit while it is the limit that holds them back; when
 * producers wait they go half as fast. */
#ifndef BROKER_SHARD_COPY_RATE_H
#define BROKER_SHARD_COPY_RATE_H

#include "base/env/env.h"
#include "base/histogram.h"
#include "raft/limits.h"

#define PACE_MS 500
/* While nobody produces. */
#define PACE_RATE_FIRST (LIMIT_CATCHUP_BYTES_PER_S / 4)

/* ---- what is decided, pure ----------------------------------------------- */
struct pace {
    uint64_t rate;     /* bytes a second */
    uint64_t usual_ns; /* of 99 in 100, while nothing moved; 0: unknown */
    struct histogram produced; /* at the last look */
    unsigned busy; /* looks for which producers count as being there */
    bool slow;
};
/* How it has been since the last look. */
struct pace_around {
    bool moves;          /* replicas do */
    bool held_back;      /* by the limit, those that come here */
    bool others_produce; /* at other brokers or shards */
    bool others_wait;
};
void pace_init(struct pace *pace);
/* Every PACE_MS: `produced` counts all since the start. */
void pace_look(struct pace *pace, const struct histogram *produced,
               struct pace_around around);

/* ---- a shard's own ------------------------------------------------------- */
struct broker;
struct broker_shard;
void pace_start(struct broker_shard *s);
void pace_stop(struct broker_shard *s);
void pace_free(struct broker_shard *s);
/* This shard's share now. */
uint64_t pace_rate(const struct broker_shard *s);
/* Producers wait at one of its shards. */
bool pace_is_slow(const struct broker *b);
/* One of its shards has some. */
bool pace_is_busy(const struct broker *b);

#endif
