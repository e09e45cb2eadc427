/* Counters of partitions and their shard, for metrics. */
#ifndef PARTITION_STATS_H
#define PARTITION_STATS_H

#include "partition/partition.h"
#include "partition/slow_requests.h"

struct partition_shard_stats {
    uint64_t read_bytes, read_bytes_max; /* memory of fetches from files */
    uint64_t corruptions_found, corruptions_repaired; /* in segments */
    uint64_t cached_bytes, device_bytes; /* read from segments for fetches */
    uint64_t recycled_segments;
    uint64_t append_conflicts;
    uint64_t slow_requests[N_WAIT_CAUSES];
};
/* A partition's client traffic since it was opened on this broker. */
struct partition_traffic {
    uint64_t records_in, bytes_in, bytes_out;
    uint64_t records_out; /* offsets spanned by the fetched batches */
};
struct partition_traffic partition_traffic(const struct partition *p);
/* Request statistics of a partition since it was opened on this broker. */
struct partition_activity {
    /* Acknowledged batches, and the sum of their latencies. */
    uint64_t batches, batches_ms;
    uint64_t rejected_batches;
    enum kafka_error last_rejection;
    uint64_t segment_bytes_out; /* fetched from the device, not from memory */
};
struct partition_activity partition_activity(const struct partition *p);
/* The age of the oldest batch that waits for its commit, and of the oldest that
 * waits for WAL space; -1 if no batch waits. */
struct partition_waits {
    int64_t commit_ms, wal_space_ms;
};
struct partition_waits partition_waits(const struct partition *p);
/* How long this replica has known of its oldest open transaction; 0: none. */
uint64_t partition_open_transaction_ms(const struct partition *p);
/* Whether the partition has a corrupt segment that is not repaired yet. */
bool partition_awaits_repair(const struct partition *p);
/* Uncompacted bytes, if the topic's settings call for a compaction; else 0. */
uint64_t partition_compaction_backlog(const struct partition *p);
/* How far the latest timestamp that retention or compaction waits for was in
 * the future at the last retention check. 0 on a follower. */
uint64_t partition_future_timestamp_ms(const struct partition *p);
/* Adds this shard's counters to `sum`. */
void partition_shard_add_stats(const struct partition_shard *shard,
                               struct partition_shard_stats *sum);

#endif
