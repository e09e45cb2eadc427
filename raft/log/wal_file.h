/* The WAL's files and wal.meta. A file is free, then used, then retired, then
 * free again. It retires when none of its entries is needed any more, and is
 * free only once the header of a durable WAL flush records the retirement.
 * Recovery therefore never needs a file that is being overwritten. Runs on the
 * shard's thread. */
#ifndef RAFT_LOG_WAL_FILE_H
#define RAFT_LOG_WAL_FILE_H

#include "raft/log/erase/wal_erase.h"
#include "raft/log/wal_format.h"
#include "raft/log/wal_pins.h"

enum wal_file_state {
    WAL_FILE_FREE,    /* may be written from the beginning */
    WAL_FILE_USED,    /* recovery needs the file */
    WAL_FILE_RETIRED, /* free once a durable flush records the retirement */
    WAL_FILE_FILLING, /* being zero-filled to its full size */
};

struct wal_file {
    uint32_t number;
    uint64_t bytes; /* the usable size, in whole blocks */
    uint64_t made;  /* the last known size on disk; the file may be larger */
    uint64_t generation;
    /* Bytes that the WAL bypass has saved in this file since it was last
     * recycled. */
    uint64_t reclaimed;
    enum wal_file_state state;
    struct env_file *file;
    struct wal_pins pins; /* entries not yet flushed to segments */
    struct wal_residue residue;
};

struct wal_files {
    struct wal_file **all;  /* all[k] is wal-<k+1>.log */
    struct wal_file **used; /* by generation; the last is being written */
    uint32_t count, n_used;
    uint64_t bytes_total;
    uint64_t generation; /* the newest file's generation */
    uint64_t offset;     /* where the next flush goes in the newest file */
    /* The size of the Raft state that is repeated at the start of the newest
     * file. */
    uint64_t begin_bytes;
    uint64_t n_begun;
    bool beginning; /* inside wal_ops.file_begins */

    /* The oldest generation and the checkpoint that recovery needs. */
    uint64_t oldest, checkpoint; /* as written to flush headers */
    uint64_t oldest_durable;     /* `oldest` in the last durable flush */
    /* The next values of `oldest` and `checkpoint`. */
    uint64_t oldest_wanted, checkpoint_wanted;
    /* The `_wanted` values take effect once this WAL position is durable. */
    uint64_t oldest_after;
    uint64_t checkpoint_seq; /* the newest durable checkpoint */

    /* Requests to flush the entries of the oldest file to segments. */
    bool urgent; /* an append is waiting for the oldest file */
    uint64_t requested_generation, requested_ms;
    uint32_t n_repeats; /* repeated requests for the same file */
};

static inline uint32_t wal_files_count(const struct wal_files *f)
{
    return f->count;
}

static inline struct wal_file *wal_files_at(const struct wal_files *f,
                                            uint32_t k)
{
    return f->all[k];
}

static inline uint32_t wal_files_used_count(const struct wal_files *f)
{
    return f->n_used;
}

/* The k-th oldest file in use. */
static inline struct wal_file *wal_files_used_at(const struct wal_files *f,
                                                 uint32_t k)
{
    return f->used[k];
}

static inline uint64_t wal_files_offset(const struct wal_files *f)
{
    return f->offset;
}

static inline uint64_t wal_files_begin_bytes(const struct wal_files *f)
{
    return f->begin_bytes;
}

static inline bool wal_files_beginning(const struct wal_files *f)
{
    return f->beginning;
}

static inline uint64_t wal_files_begun(const struct wal_files *f)
{
    return f->n_begun;
}

static inline uint64_t wal_files_oldest(const struct wal_files *f)
{
    return f->oldest;
}

static inline uint64_t wal_files_checkpoint(const struct wal_files *f)
{
    return f->checkpoint;
}

static inline uint64_t wal_files_newest_checkpoint(const struct wal_files *f)
{
    return f->checkpoint_seq;
}

static inline uint64_t wal_files_oldest_durable(const struct wal_files *f)
{
    return f->oldest_durable;
}

/* How often the request to flush the oldest file was repeated. */
static inline uint32_t wal_files_repeats(const struct wal_files *f)
{
    return f->n_repeats;
}

/* Whether a file has been retired, but no flush header records that yet. */
static inline bool wal_files_retiring(const struct wal_files *f)
{
    return f->oldest_wanted > f->oldest;
}

/* Records that the queued flushes end at `offset` of the newest file. */
static inline void wal_files_written_to(struct wal_files *f, uint64_t offset)
{
    f->offset = offset;
}

/* Records that an append is waiting for the oldest file to become free. */
static inline void wal_files_need_oldest(struct wal_files *f)
{
    f->urgent = true;
}

void wal_file_path(const char *dir, uint32_t number, char out[512]);
struct wal_file *wal_file_add(struct wal *wal, struct env_file *file,
                              uint64_t bytes);
void wal_file_use(struct wal *wal, struct wal_file *file, uint64_t generation);
/* Closes the last file, which must be empty. */
void wal_file_drop_last(struct wal *wal);
void wal_files_close(struct wal *wal);
struct wal_file *wal_file_current(const struct wal *wal);
/* The offset at which ordinary flushes must end. The last two blocks are
 * reserved for attestations: flushes that show the previous flush was
 * complete. */
uint64_t wal_file_limit(const struct wal_file *file);
uint32_t wal_files_free(const struct wal *wal);
/* Starts a new file with space for `bytes` after the Raft state that each file
 * begins with. Returns false if no such file is free. */
bool wal_file_switch(struct wal *wal, uint64_t bytes);
/* Retires the oldest files whose entries are no longer needed. */
void wal_files_retire(struct wal *wal);
/* Frees the files with generations below `oldest`, once a durable flush records
 * that they are not needed. */
void wal_files_free_below(struct wal *wal, uint64_t oldest);
bool wal_file_is_settled(struct wal_file *file);
void wal_meta_path(const char *dir, char out[512]);
/* Builds the contents of wal.meta as if file `number` (0: none) had `bytes`.
 * Free the result with mem_free. */
uint8_t *wal_meta_make(const struct wal *wal, uint32_t number, uint64_t bytes,
                       size_t *size);
enum err wal_meta_write(struct wal *wal);

/* Starts an empty WAL in its first file. */
void wal_files_start(struct wal *wal);
/* Continues a recovered WAL after the flush `last`, which ends at `end`. */
void wal_files_resume(struct wal *wal, const struct wal_flush_header *last,
                      uint64_t end, uint64_t begin_bytes);
/* Grows the newest file by `bytes`, for a record that must not fail. */
void wal_file_grow(struct wal *wal, struct wal_file *file, uint64_t bytes);
/* Called when zero-filling has extended the file to `bytes`. */
void wal_file_extended(struct wal *wal, struct wal_file *file, uint64_t bytes);
/* Asks the owner to flush the entries of the oldest file to segments, when half
 * of the files are in use or an append is waiting. */
void wal_files_request_flush(struct wal *wal);
/* Call before building a flush header. Advances `oldest` and `checkpoint` to
 * their next values if position `oldest_after` is durable. */
void wal_files_advance(struct wal *wal);
void wal_files_check(const struct wal *wal);

#endif
