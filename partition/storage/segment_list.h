/* A partition's list of closed segments, and the views through which workers
 * read them. The active segment follows the closed ones and is described by
 * the flushed state (settling.h).
 *
 * Closed segments are in offset order and do not overlap. A view keeps no file
 * from being removed, so that a slow or hung reader delays neither retention
 * nor erasure. Its holder learns at partition_view_end that the segment has
 * left the log. Runs on the shard's thread. */
#ifndef PARTITION_STORAGE_SEGMENT_LIST_H
#define PARTITION_STORAGE_SEGMENT_LIST_H

#include "base/env/disk_space.h"
#include "partition/partition.h"
#include "partition/storage/segment.h"

struct segment_list {
    struct segment *closed; /* oldest first */
    size_t n_closed;
    kafka_offset compacted;  /* below this, each key has at most one record */
    uint32_t era, reset_era; /* now, and after the last segments_reset */
    uint32_t views;
    /* What copies have left behind, until no file is being removed. */
    struct disk_disposable disposable;
    const struct segment_view *long_view; /* one of them, or NULL */
    /* The generation (part of the file name) for the next segment files that
     * replace existing files. */
    uint32_t next_generation;
    uint32_t rewritten; /* how often the list was replaced */
    bool frames_good;   /* no compacted segment has linked lz4 blocks */
};

static inline const struct segment *segments_closed(
    const struct segment_list *l)
{
    return l->closed;
}

static inline size_t segments_closed_count(const struct segment_list *l)
{
    return l->n_closed;
}

static inline kafka_offset segments_compacted(const struct segment_list *l)
{
    return l->compacted;
}

/* A counter that changes whenever segments are replaced. */
static inline uint32_t segments_era(const struct segment_list *l)
{
    return l->era;
}

static inline uint32_t segments_rewritten(const struct segment_list *l)
{
    return l->rewritten;
}

static inline bool segments_frames_good(const struct segment_list *l)
{
    return l->frames_good;
}

static inline void segments_set_frames_good(struct segment_list *l, bool good)
{
    l->frames_good = good;
}

static inline uint32_t segments_new_generation(struct segment_list *l)
{
    return l->next_generation++;
}

/* The next three functions count the active segment as the last segment. */
size_t partition_segment_count(const struct partition *p);
struct segment partition_segment_at(const struct partition *p, size_t i);
/* The number of the segment that may hold `offset`. */
size_t partition_segment_find(const struct partition *p, kafka_offset offset);
bool segment_same(const struct segment *a, const struct segment *b);
/* Whether a segment, closed or active, has this base and generation. */
bool segments_have_file(const struct partition *p, const struct segment *s);
/* The size of these segments' files. */
uint64_t segments_file_bytes(const struct segment *segments, size_t n);
/* The position of `s` among the closed segments; the number of closed segments
 * if `s` is no longer listed. */
size_t segments_listed_at(const struct partition *p, const struct segment *s);

/* Takes a view of segment `i`, with its files from the shard's cache. */
void partition_view_take(struct partition *p, size_t i,
                         struct segment_view *view);
/* Like partition_view_take, but for direct I/O. */
void partition_view_take_direct(struct partition *p, size_t i,
                                struct segment_view *view);
/* Like partition_view_take, for the one view that may be held for minutes. */
void partition_view_take_long(struct partition *p, size_t i,
                              struct segment_view *view);
void partition_view_give(struct partition *p, struct segment_view *view);
/* Gives the view back, and returns the `status` of the read. ERR_CORRUPT
 * becomes ERR_CANCELED if the segment has left the log meanwhile: its files may
 * be missing or cut, and the caller starts again from the current list. */
MUST_USE enum err partition_view_end(struct partition *p,
                                     struct segment_view *view,
                                     enum err status);
/* Whether a view may be of this segment. Only the long view's is known. */
bool segments_may_be_viewed(const struct segment_list *l,
                            const struct segment *s);

/* Installs the longer list after a flush has closed segments. Takes ownership
 * of `list`. */
void segments_rolled(struct partition *p, struct segment *list, size_t n);
/* Drops the oldest `n` segments from the list; their files stay. */
void closed_segments_drop(struct partition *p, size_t n);
/* Removes the files of segments that are no longer listed. */
void segments_remove(struct partition *p, const struct segment *segments,
                     size_t n);
/* The same for segments below the log start, whose files may be recycled. */
void segments_expire(struct partition *p, const struct segment *segments,
                     size_t n);
/* Bracket a job that removes or cuts files without a view, so that neither a
 * transfer nor recycling reuses them meanwhile. */
void segments_removal_begins(struct partition *p);
void segments_removal_ended(struct partition *p);

/* To replace the segment list, acquire the files, write the list, release them,
 * and call the next three functions in order. */
/* Call after a worker has written the list. The caller must handle a full disk;
 * any other error goes to partition_write_failed. */
void segments_written(struct partition *p, enum err status);
/* Installs the new list, and takes ownership of it. */
void segments_adopt(struct partition *p, struct segment *list, size_t n,
                    kafka_offset compacted);
/* Removes the replaced segments. Takes ownership of the array. `cause` names
 * the job in the log. */
void segments_retire(struct partition *p, struct segment *segments, size_t n,
                     const char *cause);

/* Ends a copy's reservation. Call after segments_retire or segments_remove,
 * with the size of the files that they got. */
void segments_end_copy(struct partition *p, struct disk_copy *copy,
                       uint64_t bytes);

void segments_init(struct partition *p);
/* Empties the list before another state is restored. */
void segments_reset(struct partition *p);
/* Copies the list between a replica and a worker's copy of it (load.h). */
void segments_copy(struct partition *p, const struct partition *source);
/* Reads the list from disk, without segments below the log start. Runs on a
 * worker. */
MUST_USE enum err segments_load(struct partition *p);
/* Returns the file time of a segment with no timestamp or a future one, and 0
 * for other segments. Also returns 0 if the time cannot be read; a segment
 * without timestamps then does not expire before a restart. */
int64_t segments_file_time(const struct partition *p, const struct segment *s);
void segments_free(struct partition *p);
void segments_check(const struct partition *p);

#endif
