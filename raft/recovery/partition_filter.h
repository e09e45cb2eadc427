/* A set of partition ids of fixed size. It may report ids that were never
 * added, but never misses one that was. All zero is the empty set. The bits are
 * stored on disk, so the hash must not change. */
#ifndef RAFT_RECOVERY_PARTITION_FILTER_H
#define RAFT_RECOVERY_PARTITION_FILTER_H

#include "raft/group.h"

#define PARTITION_FILTER_BYTES 2048

struct partition_filter {
    uint8_t bits[PARTITION_FILTER_BYTES];
};

void partition_filter_add(struct partition_filter *filter,
                          const struct partition_id *id);
/* Adds every possible id. */
void partition_filter_fill(struct partition_filter *filter);
bool partition_filter_has(const struct partition_filter *filter,
                          const struct partition_id *id);
/* Adds the ids of `other`. */
void partition_filter_merge(struct partition_filter *filter,
                            const struct partition_filter *other);
/* Keeps only ids that `other` has too. True: the filter has changed. */
bool partition_filter_narrow(struct partition_filter *filter,
                             const struct partition_filter *other);

#endif
