/* A run: consecutive whole blocks that the WAL writes directly to a state
 * machine's file (raft/log/wal_bypass.h). The WAL lists the entries, and the
 * state machine says where they go. Filled in on the shard's thread. */
#ifndef RAFT_BYPASS_RUN_H
#define RAFT_BYPASS_RUN_H

#include "raft/group.h"

struct bypass_entry {
    log_index index;
    raft_term_t term;
    uint64_t offset; /* in the file; set by the state machine */
};

struct bypass_piece {
    const uint8_t *data;
    uint32_t size;
    struct log_chunk *chunk; /* the run holds a reference; may be NULL */
    uint32_t crc;            /* CRC-32C of the piece; 0: not known */
};

struct bypass_run {
    /* In index order, each at least one block long. Smaller entries between
     * them are logged in full. */
    struct bypass_entry *entries;
    uint32_t n_entries;

    /* The state machine sets the rest. */
    char path[LIMIT_PATH];
    /* The run's byte range in the file, at block boundaries. `from` is before
     * the first entry, or less than a block into it. `to` is the last block
     * boundary within the last entry. */
    uint64_t from, to;
    struct bypass_piece *pieces; /* the run's bytes; the WAL frees the array */
    uint32_t n_pieces;
    uint64_t durable_size; /* no crash leaves the file shorter than this */
    uint64_t allocate_to;  /* first extend the file to this size; 0: do not */
    /* The run was rejected, because a flush must first create the file. */
    bool needs_flush;
    bool cached; /* write through the page cache */
};

#endif
