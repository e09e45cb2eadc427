/* What the leader of a mirror does: it begins and ends the mirror, and runs
 * the queued copies (mirror_copy.h).
 *
 * Invariants:
 * - Each step is decided from the log, so a new leader continues where the
 *   previous one stopped. Nothing follows a control entry until it is applied,
 *   unless it only stores the health.
 * - Copies fail when the term changes, unless this leader raised it: then all
 *   that they had appended was committed.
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
/* Takes the status of a proposal. If it failed, schedules another attempt and
 * returns false. */
bool mirror_proposed(struct partition *p, enum err status);
/* Like mirror_proposed, for a control entry. The next step waits for the
 * entry. */
bool mirror_proposed_control(struct partition *p, enum err status);
/* Whether the term is far enough above `epoch`. If not, raises it. */
bool mirror_term_covers(struct partition *p, int32_t epoch);
/* Accounts for work on the event loop. False: continue in a later iteration. */
bool mirror_may_spend(struct partition *p, size_t bytes);

#endif
