/* Opens a replica, without file I/O on the shard's thread:
 *
 *     p = partition_new(...);
 *     while (partition_start(p, ...) == ERR_NOT_READY)
 *         partition_load(p);                             on a worker
 *
 * Until it has started, the replica has no Raft group, so it neither votes nor
 * acknowledges, and the shard's periodic jobs do not see it. */
#ifndef PARTITION_LOAD_OPENING_H
#define PARTITION_LOAD_OPENING_H

#include "partition/partition.h"

/* `name` is for directory names and logs ("orders-3"), and is the same at every
 * start. `place` NULL: the shard's directory. */
struct partition *partition_new(struct partition_shard *shard,
                                const struct partition_place *place,
                                const struct group_creation *creation,
                                const char *name,
                                const struct partition_ops *ops, void *arg);
/* Opens the Raft group that the host has recovered, or else creates it. Call
 * again after ERR_NOT_READY or a shortage. Between the calls, nothing else may
 * change or delete that Raft group. ERR_LOST, ERR_CORRUPT, ERR_IO. */
MUST_USE enum err partition_start(struct partition *p,
                                  const struct group_creation *creation,
                                  const struct partition_config *config);
/* Reads the replica's files, and blocks. Only after ERR_NOT_READY. */
void partition_load(struct partition *p);
/* Frees a replica that has not started and is not being loaded. Its files stay,
 * and ops->closed is not called. */
void partition_discard(struct partition *p);

#endif
