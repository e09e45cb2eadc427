/* The assignor of share groups. Pure.
 *
 * If all members subscribe to the same topics, each partition gets
 * ceil(members / partitions) members, and the members' partition counts differ
 * by at most one. Otherwise this holds for each topic and its subscribers.
 * Within these rules, members keep their partitions. */
#ifndef COORDINATOR_SHARE_SIMPLE_ASSIGNOR_H
#define COORDINATOR_SHARE_SIMPLE_ASSIGNOR_H

#include "base/arena.h"

/* `topics` and `partitions` are sorted, without duplicates. */
struct simple_member {
    const int *topics;
    int n_topics;
    /* input: the previous assignment; output: the new assignment */
    int *partitions;
    int n_partitions;
};

/* Partitions are numbered across all topics: those of topic t start at
 * first[t], and end before first[t + 1]. */
void simple_assign(struct arena *arena, const int *first, int n_topics,
                   struct simple_member *members, int n_members);

#endif
