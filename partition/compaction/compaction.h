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

/* Runs that one pass over the partitions can find. They follow each other
 * without a pause, so that thousands of small ones finish in time. */
#define COMPACTION_CANDIDATES 64

struct shard_compaction {
    struct partition *current; /* being compacted, or NULL */
    /* The most urgent partitions of the last pass, by falling need. */
    struct compaction_candidate {
        struct partition *partition;
        double need;
    } candidates[COMPACTION_CANDIDATES];
    size_t n_candidates;
    bool lacked_space; /* the last run ended for that reason */
};

static inline struct partition *compaction_current(
    const struct shard_compaction *c)
{
    return c->current;
}

static inline void compaction_pass_begins(struct shard_compaction *c)
{
    c->n_candidates = 0;
}

/* Considers the partition for compaction, during the shard's periodic pass over
 * its partitions. */
void compaction_look(struct partition *p);
/* Starts to compact the best candidate that compaction_look has found, unless
 * a run is in progress. */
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
