/* Timestamp lookup by offset, for consumer lag in seconds
 * (partition_timestamp_at). The timestamp comes from the batch in memory, or
 * a worker finds it in the segment index. For tiered records it is estimated
 * from the list. The last result is cached, because a stalled consumer is
 * looked up at the same offset repeatedly. Runs on the shard's thread. */
#ifndef PARTITION_OFFSET_TIMESTAMP_H
#define PARTITION_OFFSET_TIMESTAMP_H

#include "partition/partition.h"

struct timestamp_cache {
    kafka_offset offset;
    int64_t timestamp_ms; /* -1: nothing is cached */
};

static inline void timestamp_cache_init(struct timestamp_cache *c)
{
    c->timestamp_ms = -1;
}

#endif
