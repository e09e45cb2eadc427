/* Forced recovery of a Raft group that has permanently lost its majority
 * (group_force_recover), and detection of the two ways in which a recovery can
 * lose committed entries: another survivor has a longer log, or a leader
 * contradicts this replica's log.
 *
 * Invariant: an append that contradicts a committed entry never reaches
 * libraft. Runs on the shard's thread. */
#ifndef RAFT_MEMBERSHIP_FORCE_RECOVER_H
#define RAFT_MEMBERSHIP_FORCE_RECOVER_H

#include "raft/group.h"

struct message;
struct message_entry;

struct force_recover {
    /* When a candidate last had a longer log than ours; 0: never. */
    uint64_t longer_ms;
    node_id longer_node; /* the broker with the longer log */
    bool contradicted; /* a leader's log differs from what is committed here */
};

/* Notes whether a candidate has a longer log than ours. Call for each message
 * from another replica. */
void force_recover_note(struct group *group, node_id from,
                        const struct message *message);
/* True: the append would replace committed entries, and must be dropped. */
bool force_recover_contradicts(struct group *group,
                               const struct message *message,
                               const struct message_entry *entries);

/* The broker that recently requested votes with a longer log than ours, and so
 * is the better survivor; or -1. */
node_id group_better_survivor(const struct group *group);
/* Whether another replica was force-recovered without entries that are
 * committed here, so that the two logs have diverged. */
bool group_is_contradicted(const struct group *group);

/* Lists the voters of the newest configuration in the log, and returns their
 * number. Returns 0 if this replica is not a voter. */
int group_electors(const struct group *group,
                   struct group_replica out[GROUP_MEMBERS_MAX]);

/* The term of the configuration that group_seats returns. No leader can have
 * reported that configuration in an earlier term. */
raft_term_t group_seats_term(const struct group *group);

#endif
