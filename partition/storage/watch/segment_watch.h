/* Checks that the active segments are still in their directories. A flush to a
 * deleted or replaced segment succeeds, and the WAL then forgets those records.
 * Such a segment is copied back from the descriptor that flushes use, and the
 * replica's other segments are verified.
 *
 * Workers check and copy. A copy holds JOB_RESTORE, so that no flush, transfer
 * or repair overlaps it. */
#ifndef PARTITION_STORAGE_WATCH_SEGMENT_WATCH_H
#define PARTITION_STORAGE_WATCH_SEGMENT_WATCH_H

#include "partition/partition.h"
#include "partition/storage/file_cache.h"

struct segment_check;
struct segment_restore;

struct segment_watch {
    struct env_timer timer;
    struct segment_check *checks;     /* in progress, at most one per disk */
    struct segment_restore *restores; /* the same */
    uint64_t next_number;             /* of the partition to check next */
    uint64_t hurry_until_ms; /* no pauses until then: a file was missing */
};

/* The active files of a replica that could not be restored. They stay open,
 * and flushes fail as on a full disk, so that the WAL keeps the new records. */
#define UNRESTORED_FILES 2
struct unrestored {
    enum err error; /* ERR_OK: there are none */
    struct file_use uses[UNRESTORED_FILES];
    bool checked_last; /* by segment_watch_closed */
};

void segment_watch_start(struct partition_shard *shard);
void segment_watch_stop(struct partition_shard *shard);
/* Checks a closed replica without references for the last time, before its
 * files are closed. Returns false if a job has taken a reference for that. */
MUST_USE bool segment_watch_closed(struct partition *p);
/* Lets the file cache close the files that could not be restored. */
void segment_watch_release(struct partition *p);

#endif
