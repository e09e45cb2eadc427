/* The next step from a Raft group's current members to the desired ones, as a
 * pure function. The leader calls it after each step, and so does a new leader,
 * because only the log records progress.
 *
 * To replace a replica: add the new one as a learner, promote it when it has
 * caught up, demote the old one, and remove it once it has learned of its
 * demotion. A departing leader transfers leadership first.
 *
 * A departing replica that is dead is removed without being told, and before
 * its replacement is promoted, because four voters would need three alive. The
 * dead replica may return, though, so it is kept until the replacement has
 * caught up. A dead replica that stays is waited for only when it is needed.
 *
 * Invariant: each step changes at most one vote, and leaves a majority of
 * voters that are alive and caught up. */
#ifndef RAFT_MEMBERSHIP_NEXT_STEP_H
#define RAFT_MEMBERSHIP_NEXT_STEP_H

#include "raft/membership/members.h"

struct step_member {
    struct raft_member m;
    bool lives; /* the replica responded recently */
    bool ready; /* the replica lacks at most the very latest entries */
    bool knows; /* the replica's log has the newest configuration */
};

enum step_kind {
    STEP_NONE, /* the members are as desired */
    STEP_WAIT, /* `why` has the reason */
    STEP_ADD,  /* adds a learner */
    STEP_PROMOTE,
    STEP_DEMOTE,
    STEP_REMOVE,
    STEP_ORDER, /* changes only the leader preference */
    STEP_HAND_OVER
};

struct step {
    enum step_kind kind;
    replica_id who;
    enum group_wait why;
};

/* `members` is the newest configuration, which must be committed and have the
 * leader as a voter. `wanted` has one or more distinct replicas, with the
 * preferred leader first. Its first `n_voters` become voters, and the rest stay
 * learners. */
struct step next_step(const struct step_member *members, int n,
                      replica_id leader, const struct group_replica *wanted,
                      int n_wanted, int n_voters);

/* Lists the members after a step that changes them, and returns their number.
 * The desired members come first, in order. */
int step_members(const struct step *step, const struct step_member *members,
                 int n, const struct group_replica *wanted, int n_wanted,
                 struct raft_member out[GROUP_MEMBERS_MAX]);

#endif
