/* What the leader of a mirror does: it begins and ends the mirror, and runs the
 * queued copies (mirror_copy.h).
 *
 * Invariants:
 * - Each step is decided from the log, so a new leader continues where the
 *   previous one stopped. After a control entry other than MIRROR_ENTRY_HEALTH,
 *   nothing is proposed until that entry is applied.
 * - Copies fail when the term changes, unless this leader raised the term
 *   itself: in that case all appended batches were committed.
 *
 * Thread: the partition's shard, at the end of an event loop iteration. */
#ifndef PARTITION_MIRROR_MIRROR_LEADER_H
#define PARTITION_MIRROR_MIRROR_LEADER_H

#include "partition/mirror/mirror_log.h"

struct mirror_leader; /* allocated on first use */

/* What the mirrors of a shard have copied in one event loop iteration. */
struct shard_mirrors {
    uint64_t turn_ms;
    size_t turn_bytes;
};

void mirror_turn(struct partition *p);
void mirror_leader_free(struct partition *p);

/* ---- for mirror_copy.c --------------------------------------------------- */
/* Returns whether a proposal with this status succeeded. After a failure,
 * schedules another attempt. */
bool mirror_proposed(struct partition *p, enum err status);
/* Like mirror_proposed, for a control entry. The next step waits for the
 * entry. */
bool mirror_proposed_control(struct partition *p, enum err status);
/* Whether the Raft term is far enough above the source's leader epoch `epoch`.
 * If not, starts to raise the term. */
bool mirror_term_covers(struct partition *p, int32_t epoch);
/* Charges `bytes` to the shard's copy budget for this event loop iteration.
 * Returns false if the caller must wait for a later iteration. */
bool mirror_may_spend(struct partition *p, size_t bytes);

#endif
