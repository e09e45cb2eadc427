/* Schedules compaction and takes a run through its phases; compact.h does
 * the work on the records. A shard compacts one partition at a time. New files
 * take effect only when the durable segment list names them. The shard's thread
 * decides; workers read and write. */
#ifndef PARTITION_COMPACTION_COMPACTION_H
#define PARTITION_COMPACTION_COMPACTION_H

#include "partition/partition.h"

struct compaction;

/* The frame rewrite, erasure and compaction, as in enum space_job. */
#define COMPACTION_KINDS 3

struct partition_compaction {
    struct compaction *run; /* the run in progress, or NULL */
    /* The end of the backoff after a run that failed or made no progress. */
    uint64_t not_before_ms;
    /* For each kind of run. One that waits for space is tried again at
     * `again_ms`, or once the log start has moved, even if the space is not
     * there: its output may have become smaller. */
    struct compaction_retry {
        uint64_t again_ms;
        kafka_offset log_start;
        /* Until then, after giving way, the run needs twice its space. */
        uint64_t cautious_until_ms;
        uint8_t n_waits, n_yields; /* since the last finished output */
        bool underestimated;       /* the output outgrew its reservation */
    } retries[COMPACTION_KINDS];
};

struct shard_compaction {
    struct partition *current;  /* being compacted, or NULL */
    struct partition *dirtiest; /* the best candidate so far, or NULL */
    double dirtiest_need;
    bool lacked_space; /* the last run ended for that reason */
};

static inline struct partition *compaction_current(
    const struct shard_compaction *c)
{
    return c->current;
}

/* Considers the partition for compaction, during the shard's periodic pass over
 * its partitions. */
void compaction_look(struct partition *p);
/* Starts to compact the best candidate that compaction_look has found. */
void compaction_consider(struct partition_shard *shard);
/* Whether the partition's erasure or compaction waits for disk space. */
bool compaction_waits_for_space(const struct partition *p);
/* Abandons the compaction, when the Raft group closes or the replica's state is
 * replaced. */
void compaction_stop(struct partition *p);
/* Drops a partition that leaves the shard from the compaction candidates. */
void compaction_forget(struct partition *p);
void compaction_check(const struct partition *p);

#endif
