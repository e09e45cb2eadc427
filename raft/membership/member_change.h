/* Reconfiguration. The metadata gives each replica the desired members
 * (group_want). The leader polls the replicas, asks next_step.h for one step,
 * and appends the configuration that results.
 *
 * Invariants: a change begins only after the previous one and an entry of the
 * current term are committed (guard G13 in raft/README.md). Only the log is
 * durable, so a new leader continues from the log. Runs on the shard's
 * thread. */
#ifndef RAFT_MEMBERSHIP_MEMBER_CHANGE_H
#define RAFT_MEMBERSHIP_MEMBER_CHANGE_H

#include "raft/group.h"
#include "raft/membership/members.h"

struct member_change {
    struct group_replica *list; /* the desired members, voters first */
    int n, n_voters;            /* 0: the desired members are not known */
    /* The index of the configuration that has the desired members; 0: none
     * yet. */
    uint64_t reached;
    struct group_change now;
    /* The state of the leader's poll of the replicas before each step. */
    uint64_t round; /* 0: no poll is in progress */
    uint64_t asked_ms, again_ms;
    uint64_t since_ms; /* when the last step was taken, or the wait began */
};

static inline bool member_change_is_polling(const struct member_change *change)
{
    return change->round != 0;
}

static inline int member_change_n_desired(const struct member_change *change)
{
    return change->n;
}

/* On the leader: takes the next step towards the desired members. */
void member_change_step(struct group *group);
/* Whether a step remains to be taken or waited for. */
bool member_change_in_progress(const struct group *group);
/* Call after the configuration has changed. `had` lists the `n` previous
 * members. */
void member_change_follow(struct group *group, const struct raft_member *had,
                          int n);
/* Whether replica `id` is to remain a member. */
bool member_change_keeps(const struct group *group, replica_id id);
/* Appends a configuration that differs from the newest by at most one voter.
 * Returns ERR_NOT_READY or ERR_BUSY if no change may begin yet (see the
 * invariants above). */
MUST_USE enum err member_change_append(struct group *group,
                                       const struct raft_member *list, int n);
void member_change_on_elected(struct group *group);
void member_change_free(struct group *group);

#endif
