/* The jobs of a replica that wait for disk space to write a copy
 * (base/env/disk_space.h). A wait is logged once, and counts in the metrics
 * until it ends. A waiting job holds nothing, and its owner starts it again.
 * Runs on the shard's thread. */
#ifndef PARTITION_FILES_SPACE_WAIT_H
#define PARTITION_FILES_SPACE_WAIT_H

#include "base/env/disk_space.h"
#include "partition/partition.h"

enum space_job {
    SPACE_JOB_FRAMES, /* the first three are runs of compaction.c */
    SPACE_JOB_ERASURE,
    SPACE_JOB_COMPACTION,
    SPACE_JOB_REFETCH,
    SPACE_JOB_INDEX,
    N_SPACE_JOBS
};

struct space_waits {
    struct disk_wait jobs[N_SPACE_JOBS];
};

/* The bytes that the job waits for; 0: it does not wait. */
static inline uint64_t space_wait_bytes(const struct space_waits *w,
                                        enum space_job job)
{
    return w->jobs[job].bytes;
}

/* Begins or updates the job's wait. 0 bytes end it. */
void space_wait_set(struct partition *p, enum space_job job, uint64_t bytes);
/* Ends the waits of repairs that are no longer needed. Called in the shard's
 * periodic pass over its partitions. */
void space_waits_maintain(struct partition *p);
/* Ends all waits, when the replica is freed or gets another state. */
void space_waits_end(struct partition *p);

#endif
