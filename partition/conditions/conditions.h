/* Conditional append: the leader decides whether a batch's conditions hold,
 * just before it proposes the batch. Uncommitted records count. Nothing is
 * stored or replicated. Runs on the shard's thread.
 *
 * A partition gets a key history with its first condition on a key, and keeps
 * it for one term. The histories of a shard share a part of the memory for
 * reads. A condition that cannot be checked fails: the writer then reads again,
 * and comes back with a newer offset. */
#ifndef PARTITION_CONDITIONS_CONDITIONS_H
#define PARTITION_CONDITIONS_CONDITIONS_H

#include "partition/list.h"

struct partition_conditions {
    struct leader_history *history; /* or NULL */
    int64_t scan_min;               /* no scan begins below this offset */
    bool is_scanning;               /* nothing is appended meanwhile */
};

struct shard_conditions {
    struct partition_link histories; /* the least recently used first */
    size_t bytes;
    uint64_t secret[2];
    uint64_t conflicts;
};

static inline bool conditions_are_scanning(const struct partition_conditions *c)
{
    return c->is_scanning;
}

struct condition_rules conditions_rules(struct partition *p,
                                        const struct partition_produce *req);
/* Checks the conditions of a validated batch. Returns false if the log must be
 * read first; produce_unblock is then called later. */
MUST_USE bool conditions_check(struct partition *p,
                               const struct partition_produce *req,
                               struct conflict *out);
/* Call when the batch or marker has been appended, at req->base_offset. */
void conditions_appended(struct partition *p,
                         const struct partition_produce *req);
/* Frees a history that is no longer needed. */
void conditions_turn(struct partition *p);

#endif
