/* Lowers the floor of a key history by reading the log, as a new leader must.
 * It first waits until the range is committed. A worker then hashes the keys,
 * so nothing else may use the history until the callback. */
#ifndef PARTITION_CONDITIONS_HISTORY_SCAN_H
#define PARTITION_CONDITIONS_HISTORY_SCAN_H

#include "partition/conditions/key_history.h"
#include "partition/partition.h"

enum scan_result {
    SCAN_COMPLETE,
    SCAN_INTERRUPTED, /* by compaction or a leader change; it can be repeated */
    SCAN_FAILED       /* the range is too large, or cannot be read */
};

struct history_scan {
    struct partition *partition;
    struct key_history *history;
    const uint64_t *secret;
    int64_t from;                          /* the new floor */
    void (*cb)(struct history_scan *scan); /* never inside the call */
    /* out */
    enum scan_result result;
    int64_t next; /* the offsets in [from, next) were read */
    /* private */
    int64_t gaps_end;
    size_t bytes;
    uint32_t rewritten;
    raft_term_t term;
    struct partition_fetch fetch;
    struct partition_waiter waiter;
    struct env_work work;
};

void history_scan_begin(struct history_scan *scan);

#endif
