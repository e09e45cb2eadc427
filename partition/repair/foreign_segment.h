/* Moves a segment's files out of the way if they belong to another partition or
 * replica, for example after a misdirected restore. The segment then counts as
 * missing, and is repaired as such. The files become *.saved, because their
 * owner may have no other copy. Does blocking I/O. */
#ifndef PARTITION_REPAIR_FOREIGN_SEGMENT_H
#define PARTITION_REPAIR_FOREIGN_SEGMENT_H

#include "partition/repair/index_rebuild.h"

/* Does nothing unless the index of segment `i` is foreign. The .log file is
 * moved only if it belongs to that index. */
MUST_USE enum err foreign_segment_save(const struct index_rebuild *job,
                                       size_t i);

#endif
