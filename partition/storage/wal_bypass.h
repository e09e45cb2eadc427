/* Places large batches directly in the active segment, so that they are
 * written only once. The WAL records their location (raft/log/wal_bypass.h),
 * and the flush skips their blocks.
 *
 * Until such a batch is flushed, the active segment is neither closed nor
 * cut before it, and nothing else is written to its blocks. Once the segment
 * is due to roll, no further batch bypasses the WAL. Runs on the shard's
 * thread. */
#ifndef PARTITION_STORAGE_WAL_BYPASS_H
#define PARTITION_STORAGE_WAL_BYPASS_H

#include "partition/log_ring.h"

struct bypass {
    kafka_offset base;   /* of the segment that has the batches */
    log_index last;      /* the newest of them */
    uint64_t end;        /* of their bytes, including truncated batches */
    uint64_t file_bytes; /* of the active segment at startup */
    bool wanted;         /* requested since the last flush began */
    bool paused;         /* the running flush may close or cut the segment */
};

static inline log_index bypass_last_index(const struct bypass *b)
{
    return b->last;
}

static inline bool bypass_is_wanted(const struct bypass *b)
{
    return b->wanted;
}

static inline void bypass_reset(struct bypass *b)
{
    *b = (struct bypass){0};
}

static inline void bypass_set_file_bytes(struct bypass *b, uint64_t bytes)
{
    b->file_bytes = bytes;
}

static inline void bypass_flush_begins(struct bypass *b, bool may_end_segment)
{
    b->wanted = false;
    b->paused = may_end_segment;
}

static inline void bypass_flush_ended(struct bypass *b)
{
    b->paused = false;
}

/* group_ops.bypass and bypass_failed. */
bool bypass_begin(void *sm, log_index index, raft_term_t term,
                  struct settle_place *out);
void bypass_fail(void *sm, log_index index, raft_term_t term);
/* Recovery found this entry in the WAL; its bytes may be in the segment. */
void bypass_recovered(struct partition *p, log_index index,
                      struct log_entry *e);
/* A transfer may overwrite the batches, so the flush must compare them. */
void bypass_invalidate(struct partition *p);
void bypass_truncated(struct partition *p, log_index first);
/* How much of the active segment is flushed or holds such batches. */
uint64_t bypass_needed_bytes(const struct partition *p);

#endif
