/* Finds the intact batches of a .log file without its segment index. Does
 * blocking I/O. */
#ifndef PARTITION_REPAIR_BATCH_SCAN_H
#define PARTITION_REPAIR_BATCH_SCAN_H

#include "partition/repair/read_window.h"
#include "partition/storage/segment.h"

struct batch_scan {
    struct read_window *log;
    uint64_t position, end_position; /* the byte range left to scan */
    kafka_offset next, end;          /* the offsets that the range may hold */
    bool compacted;                  /* offsets may be missing */
    bool skips;                      /* the scan continues past corrupt bytes */
};

/* Builds an index entry for the next batch. The term is the batch's leader
 * epoch; the Raft index and checksum chain are not set. Returns ERR_NOT_FOUND
 * at the end, and ERR_CORRUPT for corrupt bytes unless `skips` is set. */
MUST_USE enum err batch_scan_next(struct batch_scan *scan,
                                  struct side_entry *out);

#endif
