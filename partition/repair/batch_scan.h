/* Finds the intact batches of a .log file without its segment index. Blocks. */
#ifndef PARTITION_REPAIR_BATCH_SCAN_H
#define PARTITION_REPAIR_BATCH_SCAN_H

#include "partition/repair/read_window.h"
#include "partition/storage/segment.h"

struct batch_scan {
    struct read_window *log;
    uint64_t position, end_position; /* the bytes that are left */
    kafka_offset next, end;          /* the offsets that they may hold */
    bool compacted;                  /* offsets may be missing */
    bool skips;                      /* continues after corrupt bytes */
};

/* Describes the next batch, with its leader epoch as the term, and without
 * Raft index and chain. ERR_NOT_FOUND at the end. ERR_CORRUPT unless `skips`.
 */
MUST_USE enum err batch_scan_next(struct batch_scan *scan,
                                  struct side_entry *out);

#endif
