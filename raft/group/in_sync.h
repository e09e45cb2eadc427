/* The ISR, in Kafka's sense. Only the leader knows it. A replica is in sync
 * from when it reaches the high watermark until it has not been at the end
 * of the log for replica.lag.time.max.ms, or its broker is down. Each
 * replica must reach the high watermark again under a new leader. A replica
 * that has lost entries to corruption (proof.h) is never in sync: an
 * operator who sees a full ISR may stop a broker, and then its vote is
 * needed.
 *
 * Invariant: a Raft group with a lagging replica is in LIST_LAGGING. Runs on
 * the shard's thread. */
#ifndef RAFT_GROUP_IN_SYNC_H
#define RAFT_GROUP_IN_SYNC_H

#include "raft/group.h"

struct group_peer;

struct group_in_sync {
    uint64_t lagging; /* bit i: peers[i] is not in sync */
    bool offline;     /* reported as a replica that lags itself */
    uint64_t led_ms;  /* when this replica last led */
};

/* The leader's view of one follower. */
struct peer_in_sync {
    uint64_t target;        /* the end of the log when it last caught up */
    uint64_t caught_up_ms;  /* 0: never in this term */
    uint64_t goal, goal_ms; /* the high watermark to be reached, as of then */
    bool joined;            /* it has reached that high watermark */
};

struct host_in_sync {
    uint64_t version; /* changes whenever any ISR does */
};

/* Bit i: peers[i] is not in sync. */
static inline uint64_t in_sync_lagging(const struct group_in_sync *in_sync)
{
    return in_sync->lagging;
}

/* A follower of a leader whose log ends at `last`. */
static inline struct peer_in_sync in_sync_new_peer(uint64_t last,
                                                   uint64_t now_ms)
{
    return (struct peer_in_sync){
        .target = last, .goal = last, .goal_ms = now_ms};
}

/* The index at which the follower next counts as caught up. */
static inline uint64_t in_sync_target(const struct peer_in_sync *peer)
{
    return peer->target;
}

/* When the follower was last at the end of the log; 0: never in this term. */
static inline uint64_t in_sync_caught_up_ms(const struct peer_in_sync *peer)
{
    return peer->caught_up_ms;
}

/* The follower is known to be at the end of the log now. */
static inline void in_sync_on_caught_up(struct peer_in_sync *peer,
                                        uint64_t now_ms)
{
    peer->caught_up_ms = now_ms;
}

/* The follower's match index was updated. */
void in_sync_on_match(struct group *group, struct group_peer *peer);
/* A follower acknowledged everything up to `index`. */
void in_sync_acked(struct group *group, struct group_peer *peer,
                   uint64_t index);
/* Removes the follower from the ISR until it catches up again. */
void in_sync_lost(struct group *group, struct group_peer *peer);
bool in_sync_is(const struct group *group, const struct group_peer *peer);
/* Recomputes the lagging replicas, after time has passed or a broker went
 * down. */
void in_sync_recompute(struct group *group);
/* The broker is gone: its replicas have to catch up again. */
void in_sync_peer_down(struct group *group, node_id node);
/* The peers were renumbered, and these are their new bits. */
void in_sync_renumber(struct group *group, uint64_t lagging);
/* The Raft group leaves its host. */
void in_sync_on_removed(struct group *group);
void in_sync_check_peer(const struct group *group,
                        const struct group_peer *peer);
void in_sync_check_invariants(const struct group *group);

#endif
