/* Validates produced batches, and recompresses them if the topic names
 * another codec. Small batches are validated on the shard's thread, within a
 * budget per event loop iteration; the others go to a worker.
 *
 * Batches leave in order of arrival, which idempotent producers need, so the
 * first queued batch is always on a worker. A request that is cancelled on a
 * worker completes when the worker is done. While recompressed batches are at
 * their memory limit, further ones wait for their worker.
 *
 * Only decompression shows how long a batch takes, so a worker first probes it
 * up to LIMIT_SHORT_JOB_BYTES. That completes most batches. The others wait in
 * a lane, where partitions take turns. Each lane has its own workers, so short
 * jobs overtake long ones and neither starves. A partition's batches enter the
 * lanes in order, so one that holds memory never waits for one that needs it.
 */
#ifndef PARTITION_BATCH_VALIDATE_H
#define PARTITION_BATCH_VALIDATE_H

#include "partition/partition.h"

enum lane_kind { LANE_SHORT_PACK, LANE_LONG_PACK, LANE_LONG_CHECK, LANE_KINDS };

struct validation_lane {
    struct validation *turns; /* of the partitions that wait, oldest first */
    unsigned n_running;
};

struct validation {
    struct partition_link queue; /* requests, in order of arrival */
    /* Those that are being probed or wait for a lane, oldest first. */
    struct partition_produce *waiting;
    struct validation_lane *lane; /* where the first waits; may be NULL */
    struct validation *prev, *next;
};

struct shard_validation {
    struct buffer window; /* for decompressing on the shard's thread */
    uint64_t budget_ms;   /* the millisecond that checked_bytes counts for */
    size_t checked_bytes;
    size_t packed_bytes; /* memory held by recompressed batches */
    struct validation_lane lanes[LANE_KINDS];
};

void validate_init(struct partition *p);
/* Validates the batch, and then calls produce_checked, at once or later. */
void validate_begin(struct partition *p, struct partition_produce *req);
/* Frees the recompressed copy of the batch and its conditions, if it has any.
 */
void validate_release(struct partition_produce *req);
/* Skips the validation of a request that still waits for its worker. Set
 * `given_up` first. */
void validate_withdraw(struct partition_produce *req);
/* Fails the requests that wait for a worker with NOT_LEADER_OR_FOLLOWER. */
void validate_fail_waiting(struct partition *p);
void validate_check(const struct partition *p);
void validate_free_shard(struct partition_shard *shard);

#endif
