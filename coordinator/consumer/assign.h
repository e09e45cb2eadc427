/* The server-side assignors of consumer groups (KIP-848). Pure, and
 * deterministic for a given order of members.
 *
 *   uniform   Members' partition counts differ by at most one, as far as their
 *             subscriptions allow. A partition keeps its owner if possible.
 *   range     A member gets a contiguous range of each topic: the same range
 *             for topics with equal numbers of partitions and subscribers. */
#ifndef COORDINATOR_CONSUMER_ASSIGN_H
#define COORDINATOR_CONSUMER_ASSIGN_H

#include <stdint.h>

#include "base/arena.h"
#include "base/types.h"

/* A partition in a member's current or target assignment, or being revoked. */
struct share {
    struct uuid topic;
    int32_t partition;
    int32_t epoch; /* the member epoch when the partition was assigned */
};
/* Orders by topic and partition, and ignores the epoch. */
int share_compare(const void *a, const void *b);

struct assign_topic {
    struct uuid id;
    int32_t n_partitions;
};

struct assign_member {
    int n_topics;
    const int *topics; /* subscribed topics, as ascending indexes */
    int n_shares;
    /* in: the previous target, sorted; out: the new target, in the arena */
    const struct share *shares;
};

/* The signature of an assignor. `topics` is sorted by id. */
typedef void assign_fn(struct arena *arena, const struct assign_topic *topics,
                       int n_topics, struct assign_member *members,
                       int n_members);
assign_fn assign_uniform, assign_range;

#endif
