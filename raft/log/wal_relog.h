/* Releases the space that a Raft group holds when it cannot flush to its
 * segments. The group's entries in the oldest WAL file are logged again in
 * the newest, and its entries in nearly empty chunks are moved to the newest
 * chunk. An entry keeps its index, term and payload. Runs on the shard's
 * thread, at the end of an event loop iteration. */
#ifndef RAFT_LOG_WAL_RELOG_H
#define RAFT_LOG_WAL_RELOG_H

#include <stdbool.h>
#include <stdint.h>

struct wal;
struct wal_frame;
struct wal_group;

struct wal_relog {
    bool wanted;
    bool forced;    /* relog even if the newest file must grow */
    bool appending; /* a relogged entry is being appended */
    /* Counters of the scans of chunks and of files. A wal_group's `marked` or
     * `file_marked` is valid only while it equals its counter. */
    uint64_t mark, file_mark;
    uint64_t moved_from; /* the last chunk that wal_move examined */
    uint64_t bytes_relogged, entries_moved;
};

static inline bool wal_relog_is_appending(const struct wal_relog *r)
{
    return r->appending;
}

static inline void wal_relog_set_wanted(struct wal_relog *r, bool wanted)
{
    r->wanted = wanted;
}

/* Called when the newest file has grown beyond its size. Forces relogging,
 * unless relogging caused the growth. */
static inline void wal_relog_file_grew(struct wal_relog *r)
{
    r->wanted = r->forced = !r->appending;
}

static inline uint64_t wal_relog_bytes(const struct wal_relog *r)
{
    return r->bytes_relogged;
}

static inline uint64_t wal_relog_entries_moved(const struct wal_relog *r)
{
    return r->entries_moved;
}

/* Appends a copy of an entry that the WAL already has. */
void wal_relog_frame(struct wal *wal, struct wal_group *group,
                     const struct wal_frame *frame);
/* If relogging was requested, copies the live entries of the oldest WAL file to
 * the newest. */
void wal_relog_turn(struct wal *wal);
/* Examines one chunk, and moves its live entries out if they are few. */
void wal_move(struct wal *wal);
/* Exempts a chunk from the memory budget if it is pinned only by Raft groups
 * that this broker is not serving. */
void wal_excuse(struct wal *wal);

#endif
