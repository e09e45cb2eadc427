/* Who of a consumer group reads which partitions (KIP-848's server side
 * assignors). Pure; the same for members in the same order.
 *
 *   uniform   everybody has as many partitions as the others, or one more, as
 *             far as subscriptions let them; who has one keeps it if it can.
 *   range     of each topic a member has neighbours, and the same ones of all
 *             topics that have equally many partitions and readers. */
#ifndef COORDINATOR_CONSUMER_ASSIGN_H
#define COORDINATOR_CONSUMER_ASSIGN_H

#include <stdint.h>

#include "base/arena.h"
#include "base/types.h"

/* A partition that a member has, shall have or gives up. */
struct share {
    struct uuid topic;
    int32_t partition;
    int32_t epoch; /* the member's when it got it */
};
/* By topic and partition, the epoch apart. */
int share_compare(const void *a, const void *b);

struct assign_topic {
    struct uuid id;
    int32_t n_partitions;
};

struct assign_member {
    int n_topics;
    const int *topics; /* that it subscribes to: places in the list, rising */
    int n_shares;
    const struct share *shares; /* in: what it should have until now, sorted;
                                 * out: from now on, of the arena */
};

/* Topics are sorted by id. */
typedef void assign_fn(struct arena *arena, const struct assign_topic *topics,
                       int n_topics, struct assign_member *members,
                       int n_members);
assign_fn assign_uniform, assign_range;

#endif
