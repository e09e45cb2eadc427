/* Leadership transfer, on request (group_transfer) or back to the preferred
 * replica. The leader stops appending, waits until the target has the whole
 * log, and repeats TimeoutNow until it is deposed or the transfer times out.
 *
 * Invariants: only a leader has a transfer, and the host counts the transfers
 * in progress. Runs on the shard's thread. */
#ifndef RAFT_GROUP_LEADER_TRANSFER_H
#define RAFT_GROUP_LEADER_TRANSFER_H

#include "raft/group.h"

struct leader_transfer {
    replica_id to; /* the target; 0: no transfer is in progress */
    uint64_t until_ms, sent_ms;
    /* Since when a preferred replica has been eligible to lead; 0: none is. */
    uint64_t preferred_since_ms;
    /* While the preferred replica cannot lead, the next eligible replica takes
     * over. */
    bool in_order;
    bool optional; /* the leader has no penalty, and could go on leading */
};

struct host_leader_transfers {
    uint32_t in_progress;
};

static inline bool leader_transfer_in_progress(
    const struct leader_transfer *transfer)
{
    return transfer->to != 0;
}

/* Call at each tick of a leader. */
void leader_transfer_tick(struct group *group);
/* Steps down at once, without waiting for the disk or for a follower. A
 * successor that has the whole log is told to campaign. */
void leader_transfer_resign(struct group *group);
void leader_transfer_on_elected(struct group *group);
/* Ends the transfer, if there is one. */
void leader_transfer_end(struct group *group);
void leader_transfer_check_invariants(const struct group *group);
/* Checks the host's count of transfers. Visits every Raft group, so it is too
 * slow to run after every event. */
void leader_transfer_check_host(const struct raft_host *host);

#endif
