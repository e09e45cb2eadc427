/* Measures both tiers of a partition, and computes where each should start.
 * Changes nothing. `oldest` is the path to the log start, or a part of it.
 * Runs on the shard's thread. */
#ifndef PARTITION_TIER_TIER_RETENTION_H
#define PARTITION_TIER_TIER_RETENTION_H

#include "partition/tier/tier_path.h"

/* The size of the committed batches that are not in the store. */
uint64_t tier_pending_bytes(const struct partition *p);
/* Adds the objects that have not expired to the remote size and count. */
void tier_measure(const struct partition *p, const struct tier_path *oldest,
                  struct tier_status *status);
/* The log start that retention.ms and retention.bytes ask for. A page that is
 * not in memory expires only as a whole. */
kafka_offset tier_total_retention(const struct partition *p,
                                  const struct tier_path *oldest);
/* Reports the time from which retention.ms counts, for each object or page that
 * has not expired. */
void tier_each_retention_time(
    const struct partition *p, const struct tier_path *oldest,
    void (*cb)(void *arg, int64_t time_ms, kafka_offset end), void *arg);
/* Whether the disk of any replica is low on space. */
bool tier_needs_space(struct partition *p);
/* The local start that local retention or a low disk asks for. It may be beyond
 * the end of the list. */
kafka_offset tier_local_retention(struct partition *p);
/* Whether uploaded records must leave the disk soon. The active segment is then
 * closed early, and segments go even while a peer copies them. Otherwise they
 * would fill this disk, or never fit on the disk of the peer. */
bool tier_frees_space(struct partition *p);

#endif
