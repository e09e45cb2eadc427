/* Places batches directly in the active segment, so that they are written only
 * once. The WAL writes them in runs of whole blocks and records their location
 * (raft/log/wal_bypass.h). The flush then skips those blocks.
 *
 * Invariants: a run never shares a block with flushed data, a running flush or
 * an earlier run, even a truncated one. Until its batches are flushed, the
 * active segment is neither closed nor cut before them. Once the segment is due
 * to roll, nothing bypasses the WAL. Runs on the shard's thread. */
#ifndef PARTITION_STORAGE_WAL_BYPASS_H
#define PARTITION_STORAGE_WAL_BYPASS_H

#include "partition/log_ring.h"
#include "partition/storage/block_writer.h"

/* A partition's WAL bypass state. Byte positions refer to the active
 * segment. */
struct bypass {
    struct prewritten prewritten;
    log_index last; /* the newest batch that may be in a run */
    /* The end of all direct writes (runs), including truncated ones. */
    uint64_t end;
    uint64_t flush_end;  /* where the running flush ends, or 0 */
    uint64_t allocated;  /* the file was extended to this size */
    uint64_t file_bytes; /* the file's size at startup */
    bool wanted;         /* a run was requested since the last flush began */
    bool paused;         /* the running flush may close or cut the segment */
};

static inline log_index bypass_last_index(const struct bypass *b)
{
    return b->last;
}

static inline const struct prewritten *bypass_prewritten(const struct bypass *b)
{
    return &b->prewritten;
}

static inline bool bypass_is_wanted(const struct bypass *b)
{
    return b->wanted;
}

static inline void bypass_reset(struct bypass *b)
{
    prewritten_free(&b->prewritten);
    *b = (struct bypass){0};
}

static inline void bypass_segment_changed(struct bypass *b)
{
    prewritten_free(&b->prewritten);
    *b = (struct bypass){.wanted = b->wanted};
}

static inline void bypass_set_file_bytes(struct bypass *b, uint64_t bytes)
{
    b->file_bytes = bytes;
}

/* These implement group_ops.bypass and group_ops.bypass_failed. */
bool bypass_begin(void *sm, struct bypass_run *run);
void bypass_fail(void *sm, const struct bypass_run *run);
/* Called when a flush of all applied entries begins, and when it has ended. */
void bypass_flush_begins(struct partition *p, bool may_end_segment);
void bypass_flush_ended(struct partition *p);
/* Called for an entry that recovery found in the WAL. The entry's bytes may
 * already be in the segment. */
void bypass_recovered(struct partition *p, const struct group_entry *entry,
                      const struct log_entry *e);
/* Makes the next flush verify the batches that bypassed the WAL, because a
 * transfer may overwrite them. */
void bypass_invalidate(struct partition *p);
/* Called after the entries from `first` on were removed from the log. */
void bypass_truncated(struct partition *p, log_index first);
/* How many bytes of the active segment are flushed, or hold batches that
 * bypassed the WAL. */
uint64_t bypass_needed_bytes(const struct partition *p);
/* The end of the last block of the active segment that a run, even a truncated
 * one, or any entry of the log may occupy. */
uint64_t bypass_bytes_in_use(const struct partition *p);

#endif
