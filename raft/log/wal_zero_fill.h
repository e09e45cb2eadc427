/* Zero-fills WAL files in advance, so that writing to them changes no file
 * system metadata. One file is kept free ahead of need. It is filled in
 * pieces, with pauses unless the WAL is about to need it. A file that is
 * needed early is used at its current size and completed when it is free
 * again. If the device is full, the WAL reuses its existing files and
 * filling is retried.
 *
 * At most one file is filled at a time, and wal.meta lists a file only after
 * it is durable. The shard's thread decides; a worker writes. */
#ifndef RAFT_LOG_WAL_ZERO_FILL_H
#define RAFT_LOG_WAL_ZERO_FILL_H

#include "base/env/env.h"

struct wal;
struct wal_file;
struct wal_fill;

/* Why no file is started until the timer fires. */
enum wal_fill_pause {
    WAL_FILL_NO_PAUSE,
    WAL_FILL_COOLDOWN, /* a file was just filled: extend one only on request */
    WAL_FILL_NO_SPACE  /* the device is full */
};

struct wal_zero_fill {
    struct wal_fill *job;     /* in progress, or NULL */
    uint64_t requested_bytes; /* a reservation needs a file this large */
    enum wal_fill_pause pause;
    bool due;             /* the delay after opening has passed */
    bool no_space_logged; /* since the last success */
    struct env_timer timer;
};

void wal_fill_init(struct wal *wal);
/* Creates the first file. Blocks. */
enum err wal_file_make_first(struct wal *wal);
/* The WAL is open: schedules the second file. */
void wal_fill_start(struct wal *wal);
/* Starts a file if one will be needed, or speeds up the one in progress. */
void wal_fill_maybe(struct wal *wal);
/* Whether the WAL can get another file. */
bool wal_fill_possible(const struct wal *wal);
/* A reservation failed because no free file has `bytes`. */
void wal_fill_request(struct wal *wal, uint64_t bytes);
void wal_fill_clear_request(struct wal *wal);
bool wal_fill_in_progress(const struct wal *wal);
bool wal_fill_is_extending(const struct wal *wal, const struct wal_file *file);
/* Stops the timer. */
void wal_fill_stop(struct wal *wal);
/* Abandons the file in progress, unless a worker is writing to it. */
void wal_fill_drop(struct wal *wal);

#endif
