/* Rebuilds the files that a replica needs to start from its record batches: the
 * segment indexes, the segment list and the state snapshot. Blocks the shard's
 * thread, and runs only after one of them was found corrupt. */
#ifndef PARTITION_REPAIR_SALVAGE_H
#define PARTITION_REPAIR_SALVAGE_H

#include "partition/repair/index_rebuild.h"

/* A job for the listed segments. The caller frees its `segments`. */
struct index_rebuild salvage_job(const struct partition *p,
                                 enum salvage_mode mode);
/* Rebuilds the segment indexes and the segment list, as far as possible. */
MUST_USE enum err salvage_segments(struct partition *p, enum salvage_mode mode);
/* Replays the log into the empty producer and share group state, and replaces
 * the snapshot with the result. ERR_CORRUPT: `mode` does not allow the possible
 * difference. */
MUST_USE enum err salvage_state(struct partition *p, enum salvage_mode mode);

#endif
