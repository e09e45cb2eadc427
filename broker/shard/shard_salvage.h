/* Forced recovery of a local replica's corrupt files. Runs on the thread of the
 * shard that owns the replica. */
#ifndef BROKER_SHARD_SHARD_SALVAGE_H
#define BROKER_SHARD_SHARD_SALVAGE_H

#include "partition/partition.h"

struct broker_shard;

/* Whether the replica could not be opened because its files are corrupt. */
bool shard_is_corrupt(const struct broker_shard *s,
                      const struct partition_id *id);
/* For a replica that cannot be opened: -1 if it may have stranded records
 * (partition/storage/stranded.h), else 0. */
int64_t shard_stranded_end(struct broker_shard *s,
                           const struct partition_id *id);
/* Whether a worker is still loading or rebuilding the replica's files. */
bool shard_is_salvaging(struct broker_shard *s, const struct partition_id *id);
/* Like partition_salvage, but also works for a replica that cannot be opened.
 * No data is discarded while a broker that may have a better copy is
 * unavailable. After REQUEST_TIMED_OUT, call again. Other errors set `why`. */
enum kafka_error shard_salvage(struct broker_shard *s,
                               const struct partition_id *id,
                               enum salvage_mode mode, const char **why);

#endif
