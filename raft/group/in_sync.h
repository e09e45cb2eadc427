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
    bool offline;     /* this replica has no intact log and no leader */
    uint64_t led_ms;  /* when this replica last led */
};

/* The leader's view of one follower. */
struct peer_in_sync {
    /* The leader's last index when the follower last caught up. */
    uint64_t target;
    uint64_t caught_up_ms; /* 0: never in this term */
    /* The high watermark that the follower must reach to join the ISR, and when
     * that goal was set. */
    uint64_t goal, goal_ms;
    bool joined; /* the follower has reached `goal` */
    /* In this term, the follower has been in the ISR, and has left it since. */
    bool was_in, left;
};

struct host_in_sync {
    uint64_t version; /* changes whenever any ISR does */
    uint64_t n_shrinks, n_expands;
};

/* Bit i: peers[i] is not in sync. */
static inline uint64_t in_sync_lagging(const struct group_in_sync *in_sync)
{
    return in_sync->lagging;
}

/* The initial state for a follower, when the leader's log ends at `last`. */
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

/* Records that the follower is at the end of the log now. */
static inline void in_sync_on_caught_up(struct peer_in_sync *peer,
                                        uint64_t now_ms)
{
    peer->caught_up_ms = now_ms;
}

/* Called after the follower's match index was updated. */
void in_sync_on_match(struct group *group, struct group_peer *peer);
/* Called when a follower has acknowledged everything up to `index`. */
void in_sync_acked(struct group *group, struct group_peer *peer,
                   uint64_t index);
/* Removes the follower from the ISR until it catches up again. */
void in_sync_lost(struct group *group, struct group_peer *peer);
bool in_sync_is(const struct group *group, const struct group_peer *peer);
/* Recomputes the lagging replicas, after time has passed or a broker went
 * down. */
void in_sync_recompute(struct group *group);
/* Called when a broker goes down. Its replica must catch up again to rejoin the
 * ISR. */
void in_sync_peer_down(struct group *group, node_id node);
/* Replaces the bit mask of lagging peers after the peers were renumbered. */
void in_sync_renumber(struct group *group, uint64_t lagging);
/* Called when the Raft group is removed from its host. */
void in_sync_on_removed(struct group *group);
void in_sync_check_peer(const struct group *group,
                        const struct group_peer *peer);
void in_sync_check_invariants(const struct group *group);

#endif
