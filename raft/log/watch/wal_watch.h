/* Checks that the WAL's files are still where recovery will look for them, and
 * repairs what somebody has deleted, replaced or truncated. Exiting would lose
 * the last copy of acknowledged records if that happened on all brokers.
 *
 * - A deleted or replaced file is copied back from its descriptor.
 * - The entries of a truncated file are still in memory. They are flushed to
 *   segments, and the file retires.
 * - If the directory was moved or unmounted, the process ends. Its files exist.
 *
 * Invariants: once a file is known to be missing, no WAL write succeeds until
 * it is back. No check overlaps a step of zero-filling. The check runs on the
 * WAL's thread, and the rest on the shard's. */
#ifndef RAFT_LOG_WATCH_WAL_WATCH_H
#define RAFT_LOG_WATCH_WAL_WATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct wal;
struct wal_check;

struct wal_watch {
    struct wal_check *check; /* in progress, or NULL */
    bool wanted;
    bool failing; /* the last check could not restore a file */
    bool blocks;  /* the same, for the WAL's thread */
    uint64_t next_ms;
    uint64_t missing_checkpoint; /* its number; 0: none */
    /* Files up to this generation must retire, as one was truncated; or 0. */
    uint64_t abandoned;
    uint64_t n_repairs; /* checks that have repaired something */
};

/* ---- for the WAL's owner ------------------------------------------------- */
/* Call often. Starts a check every second, or at once if `now`. */
void wal_watch_tick(struct wal *wal, bool now);
/* Whether a check is due or in progress. */
bool wal_watch_is_busy(const struct wal *wal);
/* Whether a file exists only as this process's descriptor. */
bool wal_watch_is_failing(const struct wal *wal);
/* Whether the newest checkpoint was deleted. The owner must write another. */
bool wal_watch_lacks_checkpoint(const struct wal *wal);
uint64_t wal_watch_repairs(const struct wal *wal);

/* ---- for the WAL --------------------------------------------------------- */
void wal_watch_turn(struct wal *wal);

static inline bool wal_watch_is_running(const struct wal_watch *watch)
{
    return watch->check != NULL;
}

/* On the WAL's thread: whether writes must fail. */
static inline bool wal_watch_blocks_writes(const struct wal_watch *watch)
{
    return watch->blocks;
}

#endif
