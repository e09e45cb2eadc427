/* Frees the oldest WAL file when a few unflushed entries hold it, by logging
 * them again in the newest. They belong to Raft groups that are quiet, or that
 * cannot flush to their segments. An entry keeps its index, term and payload.
 * Runs on the shard's thread, at the end of an event loop iteration. */
#ifndef RAFT_LOG_WAL_RELOG_H
#define RAFT_LOG_WAL_RELOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct log_chunk;
struct wal;
struct wal_file;
struct wal_frame;
struct wal_group;

struct wal_relog {
    bool wanted;
    bool forced;    /* relog even if the newest file must grow */
    bool appending; /* a relogged entry is being appended */
    /* Counters of the scans of chunks and of files. A wal_group's `marked` or
     * `file_marked` is valid only while it equals its counter. */
    uint64_t mark, file_mark;
    uint64_t bytes_relogged;
};

/* An unflushed entry in a chunk. */
struct live_entry {
    struct wal_group *group;
    uint64_t index;
    uint32_t at, bytes;  /* of its frame */
    uint64_t generation; /* of the file that it was first logged in */
};

struct live_entries {
    struct live_entry *v;
    size_t n, capacity;
    uint64_t bytes; /* of all frames */
};

/* A value that no wal_group's `marked` has yet. */
static inline uint64_t wal_relog_new_mark(struct wal_relog *r)
{
    return ++r->mark;
}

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

/* Lists the chunk's unflushed entries by Raft group and index: all of them if
 * `file` is NULL. The caller frees list->v. */
void wal_chunk_live_entries(struct wal *wal, const struct log_chunk *chunk,
                            const struct wal_file *file,
                            struct live_entries *list);
/* Appends a copy of an entry that the WAL already has. */
void wal_relog_frame(struct wal *wal, struct wal_group *group,
                     const struct wal_frame *frame);
/* If relogging was requested, copies the live entries of the oldest WAL file to
 * the newest. */
void wal_relog_turn(struct wal *wal);
/* Requests relogging if only quiet Raft groups hold the oldest file, and their
 * entries are few beside the files in use or those are `scarce`. */
bool wal_relog_quiet_groups(struct wal *wal, bool scarce);
/* Exempts a chunk from the memory budget if it is pinned only by Raft groups
 * that this broker is not serving. */
void wal_excuse(struct wal *wal);

#endif
