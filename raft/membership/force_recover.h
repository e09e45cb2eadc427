/* What only a lost majority can bring about, when replicas that are left know
 * of different ends (group_go_alone). */
#ifndef RAFT_MEMBERSHIP_FORCE_RECOVER_H
#define RAFT_MEMBERSHIP_FORCE_RECOVER_H

#include "raft/group.h"

/* Who asked for votes within the last seconds with a log that reaches further
 * than this one: that replica should go on instead. -1: nobody. */
node_id group_who_has_more(const struct group *group);
/* A replica went on alone that lacked what is committed here: the two do not
 * fit together any more. */
bool group_is_contradicted(const struct group *group);

/* Those whose votes this replica needs to be elected, by the newest list in its
 * log; 0: it has no vote there. */
int group_electors(const struct group *group,
                   struct group_replica out[GROUP_MEMBERS_MAX]);

/* Of the entry that made the members which group_seats has: the least term in
 * which a leader can have told them. */
raft_term_t group_seats_term(const struct group *group);

#endif
