/* What the leader of a tiered partition decides: when to upload, and how to
 * change the list. It has at most one upload and one uncommitted change at a
 * time. Runs on the shard's thread. */
#ifndef PARTITION_TIER_TIER_LEADER_H
#define PARTITION_TIER_TIER_LEADER_H

#include "partition/tier/tier.h"

/* Has the leader decide again at the end of this event loop iteration. */
void tier_leader_wake(struct partition *p);
/* Called at the end of an iteration. Follows the replica's role. */
void tier_leader_turn(struct partition *p);
/* The log start that total retention asks for, if the list is not empty. */
kafka_offset tier_leader_retention(const struct partition *p);
/* tier_each_retention_time, with the pages that the leader has in memory. */
void tier_leader_each_retention_time(const struct partition *p,
                                     void (*cb)(void *arg, int64_t time_ms,
                                                kafka_offset end),
                                     void *arg);
/* Whether a store is configured, and passed its last probe. */
bool tier_store_works(const struct partition *p);

#endif
