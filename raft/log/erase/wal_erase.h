/* Erases old records from the WAL's files. The WAL does not know which records
 * have been deleted, so it keeps none for long after their flush to segments.
 *
 * A file is due `erase_ms` after its oldest record was written, or once the WAL
 * has had no new record for a tenth of that time. The WAL leaves a file that is
 * due, has its entries flushed or logs them again, and overwrites the file with
 * zeros once it is free. Bytes that a busy WAL overwrites in time cost nothing.
 *
 * Invariants: only free files are written, so recovery reads nothing that is
 * erased. The zeros are written on the WAL's thread, in order with the flushes,
 * so a file can be reused at any moment. Erasure makes no file due, so an idle
 * WAL stops writing. The rest runs on the shard's thread. */
#ifndef RAFT_LOG_ERASE_WAL_ERASE_H
#define RAFT_LOG_ERASE_WAL_ERASE_H

#include "base/env/env.h"

struct wal;
struct wal_file;
struct wal_erase_piece;

/* What one file may hold. A due time of 0 means that there are no records. */
struct wal_residue {
    uint64_t end;     /* the file has only zeros from here on */
    uint64_t new_end; /* this generation has overwritten all bytes before it */
    uint64_t new_due_ms; /* for the records of this generation */
    uint64_t old_due_ms; /* for those of earlier ones, between the two ends */
    bool has_copies;     /* of entries that were logged again, and are needed */
    bool unknown;        /* found by recovery, and possibly erased already */
};

struct wal_erase {
    struct env_timer timer;
    struct wal_erase_piece *piece; /* being written, or NULL */
    bool appended;                 /* a record, since the last step */
    uint64_t idle_ms;              /* from then on, every record is due */
    uint64_t relog_ms; /* when to stop waiting for a flush; 0: not waiting */
    /* A checkpoint is wanted once this position is durable; 0: none is. */
    uint64_t checkpoint_after;
    uint64_t bytes_erased;
};

static inline bool wal_erase_is_writing(const struct wal_erase *e)
{
    return e->piece != NULL;
}

static inline uint64_t wal_erase_bytes(const struct wal_erase *e)
{
    return e->bytes_erased;
}

void wal_erase_init(struct wal *wal);
/* Call after recovery, before the first write. */
void wal_erase_start(struct wal *wal);
void wal_erase_stop(struct wal *wal);

/* A new generation of the file begins. */
void wal_erase_file_reused(struct wal *wal, struct wal_file *file);
/* A data entry was appended to the file, or logged again there. */
void wal_erase_appended(struct wal *wal, struct wal_file *file, bool is_copy);
/* A flush has been written to this range of the file. */
void wal_erase_written(struct wal_file *file, uint64_t offset, uint64_t bytes);

#endif
