/* Uses the record batches to rebuild the files that a replica needs at startup:
 * the segment indexes, the segment list and the state snapshot. Only after such
 * a file was found corrupt. Except for salvage_job, the functions run on a
 * worker, with a copy of the replica (load/load.h). */
#ifndef PARTITION_REPAIR_SALVAGE_H
#define PARTITION_REPAIR_SALVAGE_H

#include "partition/repair/index_rebuild.h"

/* Returns a rebuild job for the partition's segments. The caller frees the
 * job's `segments`. */
struct index_rebuild salvage_job(const struct partition *p,
                                 enum salvage_mode mode);
/* Rebuilds the segment indexes and the segment list, as far as possible. */
MUST_USE enum err salvage_segments(struct partition *p, enum salvage_mode mode);
/* Replays the log into the empty producer and share group state, and replaces
 * the snapshot with the result. Returns ERR_CORRUPT if the result may differ
 * from the lost state and `mode` does not allow that. */
MUST_USE enum err salvage_state(struct partition *p, enum salvage_mode mode);

#endif
