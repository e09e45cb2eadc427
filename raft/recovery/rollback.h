/* Replicas of a data directory that was rolled back
 * (broker/peers/peer_history.h). Unlike a corrupt replica (proof.h), such a
 * replica has also forgotten terms and votes. The replica is *marked*, and
 * guard G15 (raft/README.md) keeps it out of its Raft group until a poll of the
 * other replicas is conclusive (replica_poll.h).
 *
 * The replica then takes the highest term and does not vote in that term. It
 * follows a leader, but votes only for a candidate whose log reaches as far as
 * the longest that was reported, and does not campaign until its own log does.
 *
 * Restored replicas answer polls too, so when several directories were restored
 * from backups of different ages, the newest still wins an election.
 *
 * Invariant: a marked replica is a follower. Runs on the shard's thread. */
#ifndef RAFT_RECOVERY_ROLLBACK_H
#define RAFT_RECOVERY_ROLLBACK_H

#include "raft/group.h"
#include "raft/peer/message.h"
#include "raft/recovery/partition_filter.h"

/* Allocated only while a replica is marked as rolled back. */
struct group_rollback;

struct host_rollback {
    /* The replicas to mark when they are opened or created. */
    struct partition_filter to_mark;
};

static inline bool rollback_is_marked(const struct group_rollback *rollback)
{
    return rollback != NULL;
}

/* Marks the replica as rolled back if raft_host_rolled_back named it. */
void rollback_mark_if_behind(struct group *group);

/* Marks the replica as rolled back, unless it is its Raft group's only
 * voter. */
void rollback_mark(struct group *group);
/* Removes the rolled-back mark, because the replica is trusted again or is
 * being freed. */
void rollback_clear(struct group *group);
/* Cancels any poll without a callback. Call when the Raft group is closing. */
void rollback_cancel(struct group *group);
/* Polls the other replicas if a poll is due. Called at every tick. */
void rollback_tick(struct group *group);
/* Clears the rolled-back mark once the durable log reaches as far as the
 * longest log that the poll found. */
void rollback_check(struct group *group);
/* Whether a message may be passed to libraft. Always true unless the replica is
 * marked as rolled back. */
bool rollback_admits(struct group *group, const struct message *message);
void rollback_check_invariants(const struct group *group);

#endif
