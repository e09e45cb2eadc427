/* Stranded records: a replica flushed them to its segments, but has lost the
 * checkpoint that named them. Unless the WAL or another replica has them too, a
 * forced recovery loses them. Runs on a worker. */
#ifndef PARTITION_STORAGE_STRANDED_H
#define PARTITION_STORAGE_STRANDED_H

#include "partition/partition.h"

/* The highest end offset in any segment index of the replica's directory. */
kafka_offset stranded_find_end(const struct partition *p);
/* The end offset of a segment that the log does not have, by its index. If that
 * is unreadable, the result is INT64_MAX. */
struct segment;
kafka_offset stranded_segment_end(const struct partition *p,
                                  const struct segment *segment);
/* Copies the stranded records of the active segment, which the next flush
 * overwrites, to a .saved file. Later segments are leftovers (leftovers.h). */
MUST_USE enum err stranded_save(const struct partition *p);

#endif
