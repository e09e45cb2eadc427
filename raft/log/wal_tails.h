/* Moves unflushed entries out of old chunks of the log buffer, into small tail
 * chunks that hold nothing else. Otherwise one small entry of a quiet Raft
 * group would pin a whole chunk, and the group would need an early flush.
 *
 * Invariants: an entry keeps its index, term and payload. A tail chunk is never
 * the newest chunk, has one pin per Raft group, and takes no more entries after
 * a truncation. Runs on the shard's thread, at the end of an event loop
 * iteration. */
#ifndef RAFT_LOG_WAL_TAILS_H
#define RAFT_LOG_WAL_TAILS_H

#include <stdbool.h>
#include <stdint.h>

struct log_chunk;
struct wal;
struct wal_file;
struct wal_group;

struct wal_tails {
    struct log_chunk *open; /* takes the next entries; may be NULL */
    uint64_t n_opened;      /* identifies `open` */
    uint64_t added_seen;    /* the buffer's bytes_added at the last look */
    uint64_t aged_id;       /* the last chunk that was examined for its age */
    uint64_t sparse_id;     /* the same, while the buffer was full */
    uint64_t paid_ms;       /* when the budget has paid for all moves */
    uint64_t entries_moved;
};

static inline uint64_t wal_tails_entries_moved(const struct wal_tails *t)
{
    return t->entries_moved;
}

/* Moves the entries of quiet Raft groups out of chunks that have become old. */
void wal_tails_move_old(struct wal *wal);
/* For a full buffer: examines one chunk, and empties it if little is live. */
void wal_tails_move_sparse(struct wal *wal);
/* Whether only entries in tail chunks keep the file in use. */
bool wal_tails_hold_alone(const struct wal_file *file);
void wal_tails_truncated(struct wal_tails *tails, struct wal_group *group);
void wal_tails_evicted(struct wal_tails *tails, const struct log_chunk *chunk);

#endif
