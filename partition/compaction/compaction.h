/* Schedules compaction and takes a run through its phases; compact.h does
 * the work on the records. A shard compacts one partition at a time, and
 * never one that is being refetched. New files take effect only when the
 * durable segment list names them. The shard's thread decides; workers read
 * and write. */
#ifndef PARTITION_COMPACTION_COMPACTION_H
#define PARTITION_COMPACTION_COMPACTION_H

#include "partition/partition.h"

struct compaction;

struct partition_compaction {
    struct compaction *run; /* in progress, or NULL */
    uint64_t not_before_ms; /* after a run that failed or made no progress */
};

struct shard_compaction {
    struct partition *current;  /* being compacted, or NULL */
    struct partition *dirtiest; /* in this round so far, or NULL */
    double dirtiest_need;
};

static inline bool compaction_is_running(const struct partition_compaction *c)
{
    return c->run != NULL;
}

static inline struct partition *compaction_current(
    const struct shard_compaction *c)
{
    return c->current;
}

/* Considers the partition as a candidate in the shard's current round. */
void compaction_look(struct partition *p);
/* At the end of the round, starts a run on the best candidate. */
void compaction_consider(struct partition_shard *shard);
/* Resumes a run or a refetch that was waiting for other work on the files. */
void compaction_poll(struct partition *p);
/* Abandons the run, because another state is being restored. */
void compaction_stop(struct partition *p);
void compaction_closed(struct partition *p);
/* The partition is leaving the shard. */
void compaction_forget(struct partition *p);
void compaction_check(const struct partition *p);

#endif
