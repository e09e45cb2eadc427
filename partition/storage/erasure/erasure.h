/* Gets deleted records out of one replica's segments in time, and tracks how
 * long they have been there.
 *
 * A closed segment with records below the log start is rewritten by a run of
 * compaction.c, once it has had them for `erase_ms`. The active segment must be
 * closed first (roll.h), as it must for max.compaction.lag.ms. Every replica
 * judges its own files. Runs on the shard's thread. */
#ifndef PARTITION_STORAGE_ERASURE_ERASURE_H
#define PARTITION_STORAGE_ERASURE_ERASURE_H

#include "partition/storage/erasure/erasure_status.h"
#include "partition/partition.h"

/* A due time is `erase_ms` after the deletion; 0: nothing is deleted. */
struct erasure {
    /* No segment has a record below this offset, as far as it is known. */
    kafka_offset erased;
    /* Of the oldest records from there to the log start. */
    uint64_t due_ms;
    /* The newest segment with such records, and their due time. */
    kafka_offset newest;
    uint64_t newest_due_ms;
    /* Of the oldest records that have exceeded max.compaction.lag.ms, and
     * where they begin. */
    uint64_t compaction_due_ms;
    kafka_offset uncompacted;
    uint64_t removal_due_ms; /* of a deleted replica's files */
    bool is_restored; /* the time of the files' last deletion is unknown */
    bool needed_roll; /* at the last check */
};

/* The pass over a shard's partitions that is in progress. */
struct shard_erasure {
    struct erasure_status status;
    uint64_t next_warning_ms;
    unsigned n_warnings; /* logged in this pass */
};

/* Called in the shard's periodic pass: for each partition, and at the end. */
void erasure_maintain(struct partition *p);
void erasure_pass_ended(struct partition_shard *shard);
/* Whether the first closed segment must be rewritten now. */
bool erasure_wants_rewrite(const struct partition *p);
/* The first segment now has no record below `offset`. */
void erasure_rewritten(struct partition *p, kafka_offset offset);
/* Call when segments were loaded, or may have been replaced with another
 * replica's. */
void erasure_reset(struct partition *p);

/* The age at which a segment with deleted records is closed by the next batch.
 * That needs no roll entry, and so no feature level. */
int64_t erasure_segment_age_ms(const struct partition *p);

#endif
