/* From the members that a group has to those that are wanted: which step is the
 * next? Pure: no group, no clock, nothing is changed. The leader asks after
 * each step again, and so does the next leader: what is under way is in the log
 * only.
 *
 * Happy path, for each replica that is to be replaced: the newcomer is added as
 * a learner; when it has everything it gets a vote; who leaves loses its own,
 * hears of that, and is removed. A leader that is to leave hands over first.
 *
 * Where somebody is dead: one that leaves is removed without hearing of it, and
 * before the newcomer votes, or four voters would need three that live; but not
 * before somebody who has everything can take its place, for it may come back.
 * One that stays is waited for only where it is needed.
 *
 * Each step changes the vote of one replica at most, and leaves a majority of
 * voters that live and have everything. */
#ifndef RAFT_MEMBERSHIP_NEXT_STEP_H
#define RAFT_MEMBERSHIP_NEXT_STEP_H

#include "raft/membership/members.h"

struct step_member {
    struct raft_member m;
    bool lives; /* it answered a moment ago */
    bool ready; /* it has everything but what came in a moment ago */
    bool knows; /* the newest configuration is in its log */
};

enum step_kind {
    STEP_NONE, /* they are what is wanted */
    STEP_WAIT, /* for `why` */
    STEP_ADD,  /* as a learner */
    STEP_PROMOTE,
    STEP_DEMOTE,
    STEP_REMOVE,
    STEP_ORDER, /* only who is preferred as leader changes */
    STEP_HAND_OVER
};

struct step {
    enum step_kind kind;
    replica_id who;
    enum group_wait why;
};

/* `members` are those of the newest configuration, which is committed; the
 * leader is one of them and votes. `wanted` has at least one replica, each
 * once, the most preferred leader first; the first `n_voters` are to vote, the
 * others stay learners. */
struct step next_step(const struct step_member *members, int n,
                      replica_id leader, const struct group_replica *wanted,
                      int n_wanted, int n_voters);

/* The members after a step that changes them; how many. Those wanted come
 * first, in their order. */
int step_members(const struct step *step, const struct step_member *members,
                 int n, const struct group_replica *wanted, int n_wanted,
                 struct raft_member out[GROUP_MEMBERS_MAX]);

#endif
