/* Zero-fills WAL files in advance, so that writing to them changes no file
 * system metadata. One file is kept free ahead of need. That file is filled in
 * pieces, with pauses between them unless the WAL is about to need the file. A
 * file that is needed early is used at its current size and completed when it
 * is free again. If the device is full, the WAL reuses its existing files and
 * filling is retried.
 *
 * On a small disk, or with many shards, files start small. They grow when the
 * WAL fills them quickly, or when an entry needs it.
 *
 * At most one file is filled at a time, and wal.meta lists a file only after it
 * is durable. The shard's thread decides; a worker writes. */
#ifndef RAFT_LOG_WAL_ZERO_FILL_H
#define RAFT_LOG_WAL_ZERO_FILL_H

#include "base/env/env.h"

struct wal;
struct wal_file;
struct wal_fill;

/* The reason why filling is paused until the timer fires. */
enum wal_fill_pause {
    WAL_FILL_NO_PAUSE,
    /* A file was just filled. Files are extended only on request. */
    WAL_FILL_COOLDOWN,
    WAL_FILL_NO_SPACE /* the device is full */
};

struct wal_zero_fill {
    struct wal_fill *job;     /* the fill in progress, or NULL */
    uint64_t requested_bytes; /* a reservation needs a file this large */
    uint64_t urgent_bytes;    /* ever written without the scheduler */
    enum wal_fill_pause pause;
    bool due;               /* the delay after opening the WAL has passed */
    uint64_t load_bytes;    /* the file size that the load has earned */
    uint64_t file_begun_ms; /* of the current file */
    uint64_t saturated_until_ms;
    unsigned slow_writes; /* large ones, in a row */
    bool ran_full;        /* the previous file was left because it was full */
    /* A full device was logged since the last successful fill. */
    bool no_space_logged;
    struct env_timer timer;
};

void wal_fill_init(struct wal *wal);
/* Creates the first file. Blocks. */
enum err wal_file_make_first(struct wal *wal);
/* Schedules the second file to be filled. Call once the WAL is open. */
void wal_fill_start(struct wal *wal);
/* A write of the WAL has ended. */
void wal_fill_note_write(struct wal *wal, uint64_t ns, uint64_t bytes);
/* Starts filling a file if the WAL will need another, or speeds up the fill in
 * progress. */
void wal_fill_maybe(struct wal *wal);
/* Whether the WAL can get another file. */
bool wal_fill_possible(const struct wal *wal);
/* Requests a file of at least `bytes`. Call when a reservation failed because
 * no free file is large enough. */
void wal_fill_request(struct wal *wal, uint64_t bytes);
void wal_fill_clear_request(struct wal *wal);
/* Call when the WAL has left a file because it was full, or for another
 * reason. */
void wal_fill_file_left(struct wal *wal, bool was_full);
bool wal_fill_in_progress(const struct wal *wal);
/* Whether a worker is writing a piece now. */
bool wal_fill_is_writing(const struct wal *wal);
bool wal_fill_is_extending(const struct wal *wal, const struct wal_file *file);
/* Stops the timer. */
void wal_fill_stop(struct wal *wal);
/* Abandons the file in progress, unless a worker is writing to it. */
void wal_fill_drop(struct wal *wal);

#endif
