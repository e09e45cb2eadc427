/* One sweep of a partition by its leader. It lists the partition's folders,
 * compares them with the partition's list, confirms ownership, and carries out
 * the verdicts of metadata/tier/deletion_rules.h.
 *
 * The listing must come first. An object that is already stored, and that the
 * leader later finds neither listed nor pending, can never become listed. */
#ifndef BROKER_TIER_SWEEP_H
#define BROKER_TIER_SWEEP_H

#include "broker/shard/shard.h"

struct sweep;

/* Whether the replica is the ready leader of a topic that is or was tiered. */
bool sweep_is_possible(const struct shard_partition *sp);
/* Updates sp->sweep_report, frees itself and calls `done`, never inside this
 * call. The partition may close in the meantime. */
struct sweep *sweep_start(struct shard_partition *sp,
                          void (*done)(struct broker_shard *s, bool complete));
/* For a shard that is closing: makes `done` come soon. */
void sweep_cancel(struct sweep *sweep);

#endif
