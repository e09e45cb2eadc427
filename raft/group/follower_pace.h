/* How long a follower takes to store a heavy producer's batch. The leader times
 * one batch at a time, and a late follower pauses the next ones
 * (raft/host/wal_pacing.h). Runs on the shard's thread. */
#ifndef RAFT_GROUP_FOLLOWER_PACE_H
#define RAFT_GROUP_FOLLOWER_PACE_H

#include "raft/group.h"

struct group_peer;

/* All zero is a new one. */
struct follower_pace {
    uint64_t index; /* of the batch that is being timed; 0: none */
    uint64_t appended_ms, paused_until_ms;
};

/* The leader's last entry is a heavy producer's batch. */
void follower_pace_note_heavy(struct group *g);
/* Called after the follower's match index was updated. */
void follower_pace_on_match(const struct group *g, struct group_peer *peer);
/* Whether a healthy follower has begun to fall behind. */
bool follower_pace_is_late(const struct group *g);

#endif
