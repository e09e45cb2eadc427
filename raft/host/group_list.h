/* Lists of a host's Raft groups that have a certain kind of work, so that a
 * tick need not visit them all.
 *
 * Invariant: a Raft group is in a list at most once, and exactly when its
 * bit in `listed` is set. Runs on the shard's thread. */
#ifndef RAFT_HOST_GROUP_LIST_H
#define RAFT_HOST_GROUP_LIST_H

#include "raft/group.h"

/* The subsets of a host's Raft groups that can be visited separately. */
enum host_list {
    LIST_ACTIVE,  /* ticked at every tick */
    LIST_UNTOLD,  /* leaders with a commit to announce */
    LIST_LAGGING, /* leaders with replicas that are not in sync */
    /* Leaders with a follower that needs a state transfer, or a peer that reads
     * their files. */
    LIST_SERVING,
    LIST_DIRTY, /* applied entries are not flushed to segments */
    LIST_DUE,   /* there is enough to flush, or the WAL requires it */
    HOST_LISTS
};

#define LISTED(list) (1u << (list))
struct group_list {
    struct group **groups;
    uint32_t n, size;
};

/* Returns false if the Raft group is already in the list. */
bool group_list_add(struct group *group, enum host_list list);
/* Keeps only the Raft groups for which `stays` returns true. */
void group_list_sift(struct raft_host *host, enum host_list list,
                     bool (*stays)(struct group *group));
void group_list_leave_all(struct group *group);
void group_list_free_all(struct raft_host *host);
/* Checks the list against every Raft group; too slow to run after every
 * event. */
void group_list_check(const struct raft_host *host, enum host_list list);

#endif
