/* Counters of partitions and their shard, for metrics. */
#ifndef PARTITION_STATS_H
#define PARTITION_STATS_H

#include "partition/partition.h"

struct partition_shard_stats {
    uint64_t read_bytes, read_bytes_max; /* memory of fetches from files */
};
/* What clients wrote and read of one partition since it was opened here. */
struct partition_traffic {
    uint64_t records_in, bytes_in, bytes_out;
};
struct partition_traffic partition_traffic(const struct partition *p);
/* For how long this replica has known its oldest open transaction; 0: none. */
uint64_t partition_open_transaction_ms(const struct partition *p);
/* Adds this shard's. */
void partition_shard_add_stats(const struct partition_shard *shard,
                               struct partition_shard_stats *sum);

#endif
