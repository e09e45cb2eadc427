/* The tier's part of a partition and of its shard. */
#ifndef PARTITION_TIER_TIER_REPLICA_H
#define PARTITION_TIER_TIER_REPLICA_H

#include "partition/tier/tier.h"

struct partition_tier {
    struct tier_list list;      /* as of the last applied entry */
    struct tier_leader *leader; /* NULL unless it leads a tiered partition */
};

struct shard_tier {
    struct partition_link waiting; /* leaders that wait to upload, in order */
    uint32_t uploads;
    uint64_t upload_bytes; /* the memory that those uploads may use */
};

#endif
