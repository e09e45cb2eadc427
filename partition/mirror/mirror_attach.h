/* Makes the tiered objects of another cluster the history of an empty mirror.
 * The leader checks that its store has the last object, commits TIER_ATTACH,
 * appends fillers for the objects' offsets, and adds the entries to the list.
 *
 * From TIER_ATTACH to the last entry, the fillers hide records. The partition
 * then serves no fetch, uploads nothing, and accepts no other copy. Each step
 * is decided from the log, so any leader can continue with the same request.
 *
 * Thread: the leader's shard. */
#ifndef PARTITION_MIRROR_MIRROR_ATTACH_H
#define PARTITION_MIRROR_MIRROR_ATTACH_H

#include "partition/mirror/mirror_copy.h"

/* The step of COPY_STAGE_ATTACH. Returns true if the job can continue at once.
 */
bool mirror_attach_step(struct copy_job *job);
/* Makes the job's request to the store, if there is one, end soon. */
void mirror_attach_cancel(struct copy_job *job);

#endif
