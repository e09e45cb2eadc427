/* Reuses the files of segments that retention has deleted. Overwriting a file
 * needs no block allocation, no extent updates and no discard.
 *
 * A deleted .log is renamed to .spare, and later becomes a new segment of the
 * same replica. Its old batches therefore have lower offsets than that segment,
 * and cannot pass for its records. They lie beyond the position that the
 * checkpoint names, and are cut off when the segment is closed, when their time
 * is up, or when the disk runs low. Runs on the shard's thread. */
#ifndef PARTITION_STORAGE_RECYCLE_H
#define PARTITION_STORAGE_RECYCLE_H

#include "base/env/disk_space.h"
#include "partition/partition.h"
#include "partition/storage/segment.h"

#define RECYCLE_SPARES_MAX 8

struct recycling {
    struct spare_file {
        kafka_offset base; /* of the deleted segment, which names the file */
        uint64_t until_ms, bytes;
    } spares[RECYCLE_SPARES_MAX]; /* oldest first */
    uint32_t n_spares;
    struct disk_disposable size; /* of the spares */
    uint32_t n_pending;          /* files that workers are renaming to spares */
    uint32_t era;                /* changes when all spares are given up */
    /* Until this time, the partition has rolled recently enough to recycle. */
    uint64_t busy_until_ms;
    uint64_t paused_until_ms;
    kafka_offset reused; /* the base of the last segment that got a spare */
    bool has_excess; /* the active segment's file may be longer than its log */
    uint64_t excess_until_ms;
};

/* Reports a segment below the log start that is no longer listed. Returns
 * whether its file can become a spare, by a call of recycle_take. */
bool recycle_offer(struct partition *p, const struct segment *s);
void recycle_take(struct partition *p, const struct segment *s);
/* Gives a flush that rolls a spare file, if there is one. */
void recycle_flush_begins(struct partition *p, struct settle *s);
void recycle_flush_ended(struct partition *p, const struct settle *s);
/* Makes the next recycle_maintain remove all old bytes. Recycling resumes after
 * the next roll. */
void recycle_give_up(struct partition *p);
/* Keeps no old bytes for a minute. */
void recycle_pause(struct partition *p);
/* The active segment's file was found to be longer than its flushed batches. */
void recycle_found_excess(struct partition *p);
/* Removes the old bytes that may no longer be kept. */
void recycle_maintain(struct partition *p);
void recycle_free(struct partition *p);

#endif
