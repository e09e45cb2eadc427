/* Validates produced batches, and recompresses them if the topic names
 * another codec. Small batches are validated on the shard's thread, within a
 * budget per event loop iteration; the others go to a worker.
 *
 * Batches leave in order of arrival, which idempotent producers need, so the
 * first queued batch is always on a worker. A request that is cancelled on a
 * worker completes when the worker is done. If recompressed batches exceed
 * their memory limit, the request gets a retriable error. */
#ifndef PARTITION_BATCH_VALIDATE_H
#define PARTITION_BATCH_VALIDATE_H

#include "partition/partition.h"

struct validation {
    struct partition_link queue; /* requests, in order of arrival */
};

struct shard_validation {
    struct buffer window; /* for decompressing on the shard's thread */
    uint64_t budget_ms;   /* the millisecond that checked_bytes counts for */
    size_t checked_bytes;
    size_t packed_bytes; /* memory held by recompressed batches */
};

void validate_init(struct partition *p);
/* Validates the batch, and then calls produce_checked, at once or later. */
void validate_begin(struct partition *p, struct partition_produce *req);
/* Frees the recompressed copy of the batch, if there is one. */
void validate_release(struct partition_produce *req);
void validate_check(const struct partition *p);
void validate_free_shard(struct partition_shard *shard);

#endif
