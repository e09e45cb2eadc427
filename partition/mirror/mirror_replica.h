/* Keeps a replica's mirror state and leader epochs in step with its log.
 *
 * Invariants:
 * - `appended` is `applied` advanced over the entries that are not committed.
 *   The checkpoint, and so a state transfer, carries `applied`.
 * - While the log is copying, leader epochs come from the batches. Otherwise
 *   they are the entries' Raft terms.
 *
 * Thread: the partition's shard. */
#ifndef PARTITION_MIRROR_MIRROR_REPLICA_H
#define PARTITION_MIRROR_MIRROR_REPLICA_H

#include "partition/mirror/mirror_log.h"

struct mirror_replica {
    struct mirror_log appended, applied;
};

static inline bool mirror_is_copying(const struct mirror_replica *m)
{
    return m->appended.phase == MIRROR_PHASE_COPYING;
}

static inline struct mirror_log mirror_committed(const struct mirror_replica *m)
{
    return m->applied;
}

void mirror_restore(struct partition *p, const struct mirror_log *flushed);
/* Call mirror_appended and mirror_applied before the entry advances the
 * partition's offsets. */
void mirror_appended(struct partition *p, const struct group_entry *entry);
void mirror_applied(struct partition *p, const struct group_entry *entry);
void mirror_truncated(struct partition *p);

/* The configured goal, unless the log was written from newer metadata. */
enum mirror_goal mirror_goal(const struct partition *p);
/* Checks whether clients may write to the log. Returns POLICY_VIOLATION on a
 * mirror, and the retriable NOT_LEADER_OR_FOLLOWER while mirroring ends. */
enum kafka_error mirror_check_write(const struct partition *p);
/* Like epochs_end, but also covers the epochs between a mirror's last copied
 * epoch and its Raft term. */
bool partition_epoch_end(const struct partition *p, int32_t epoch,
                         int32_t *found, kafka_offset *end);

#endif
