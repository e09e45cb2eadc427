/* Erases the deleted records that share a segment with live ones, and gets an
 * idle partition's active segment closed when it must be compacted.
 *
 * A closed segment with records below the log start is rewritten by a run of
 * compaction.c, once it has had them for `erase_ms`. The active segment must be
 * closed first, and a segment can only begin with a batch. If producers send
 * none, the leader appends a *roll marker*: a commit marker that ends no
 * transaction. It takes one offset, clients and earlier releases skip it, and
 * every replica starts a new segment with it. Runs on the shard's thread. */
#ifndef PARTITION_STORAGE_ERASURE_ERASURE_H
#define PARTITION_STORAGE_ERASURE_ERASURE_H

#include "partition/partition.h"

struct log_entry;

/* No producer has this id. */
#define ROLL_MARKER_PRODUCER_ID INT64_MAX

struct erasure {
    /* No segment has a record below this offset, as far as it is known. */
    kafka_offset erased;
    /* When the records from there to the log start must go; 0: there are
     * none. They are in the segment with this base. */
    uint64_t due_ms;
    kafka_offset base;
    log_index marker; /* the last roll marker that this replica proposed */
    /* When an empty log is flushed once more; 0: it is not. */
    uint64_t empty_due_ms;
    bool had_records; /* at the last check */
};

/* Called in the shard's periodic pass over its partitions. */
void erasure_maintain(struct partition *p);
/* Whether the first closed segment must be rewritten now. */
bool erasure_wants_rewrite(const struct partition *p);
/* The first segment now has no record below `offset`. */
void erasure_rewritten(struct partition *p, kafka_offset offset);
/* Call when segments may have been replaced with another replica's. */
void erasure_reset(struct partition *p);

bool erasure_is_roll_marker(const struct log_entry *e);
/* The age at which a segment with deleted records is closed by the next batch,
 * which makes a roll marker unnecessary. */
int64_t erasure_segment_age_ms(const struct partition *p);

#endif
