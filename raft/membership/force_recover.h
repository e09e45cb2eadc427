/* Forced recovery of a Raft group that has permanently lost its majority
 * (group_force_recover), and detection of another survivor with a longer log.
 * Runs on the shard's thread. */
#ifndef RAFT_MEMBERSHIP_FORCE_RECOVER_H
#define RAFT_MEMBERSHIP_FORCE_RECOVER_H

#include "raft/group.h"

struct message;

struct force_recover {
    /* When a candidate last had a longer log than ours; 0: never. */
    uint64_t longer_ms;
    node_id longer_node; /* the broker with the longer log */
};

/* Notes whether a candidate has a longer log than ours. Call for each message
 * from another replica. */
void force_recover_note(struct group *group, node_id from,
                        const struct message *message);

/* The broker that recently requested votes with a longer log than ours, and so
 * is the better survivor; or -1. */
node_id group_better_survivor(const struct group *group);

/* The current term. Unlike group_role, it is known before the Raft group runs.
 */
raft_term_t group_stored_term(const struct group *group);

/* Lists the voters of the newest configuration in the log, and returns their
 * number. Returns 0 if this replica is not a voter. */
int group_electors(const struct group *group,
                   struct group_replica out[GROUP_MEMBERS_MAX]);

/* The term of the configuration that group_seats returns. No leader can have
 * reported that configuration in an earlier term. */
raft_term_t group_seats_term(const struct group *group);

#endif
