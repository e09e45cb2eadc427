/* Measures how long clients wait for this broker, so that brokers can compare
 * themselves (broker/peers/fitness/fitness_waits.h). Only the time without
 * progress counts, not the time in a queue, which depends on the load. Long
 * polls, quotas and the object store never count. Runs on the shard's thread.
 */
#ifndef PARTITION_REQUEST_WAITS_H
#define PARTITION_REQUEST_WAITS_H

#include "base/limits.h"
#include "partition/partition.h"
#include "raft/wait_cause.h"

struct wait_sample {
    uint32_t ms; /* the longest current wait */
    enum wait_cause cause;
    /* The longest that one read has run, or that one partition has committed
     * nothing at all. Omits flushes, whose time depends on their size. */
    uint32_t stuck_ms;
    /* Served since the previous sample. */
    uint32_t batches;
    uint64_t bytes;
};

struct wait_samples {
    /* Produce requests and the writes of coordinators. */
    struct wait_sample broker;
    /* Requests that wait for one data directory. `bytes` are reads. */
    struct wait_sample directories[LIMIT_DATA_DIRS];
};

/* A wait is timed from the first sample that sees it. */
void request_waits_sample(struct partition_shard *shard,
                          struct wait_samples *out);

/* ---- for partition/ ------------------------------------------------------ */
struct shard_waits {
    struct partition_link writes;
    uint64_t written_bytes, read_bytes[LIMIT_DATA_DIRS];
    uint32_t written_batches;
};

struct write_wait {
    struct partition_link link;
    log_index index;   /* the wait ends when this entry is applied */
    uint64_t since_ms; /* 0: not timed yet */
    log_index applied; /* unchanged since applied_ms */
    uint64_t applied_ms;
};

void request_waits_init(struct partition_shard *shard);
/* Call when a produce request begins to wait, and when it has succeeded. */
void write_wait_begin(struct partition *p);
void write_wait_count(struct partition *p, uint64_t bytes);
void write_wait_closed(struct partition *p);
void read_wait_count(struct partition *p, uint64_t device_bytes);

#endif
