/* The settings of tiered storage, for one partition and for a shard. */
#ifndef PARTITION_TIER_TIER_CONFIG_H
#define PARTITION_TIER_TIER_CONFIG_H

#include <stdatomic.h>

#include "base/types.h"

struct partition;

struct tier_config {
    bool enabled;
    bool frozen; /* remote.log.copy.disable */
    /* Grows whenever `enabled` changes; 0: the topic was never tiered. */
    uint64_t version;
    /* A negative value sets no limit besides the total retention. */
    int64_t local_retention_ms, local_retention_bytes;
    struct uuid cluster, generation; /* a zero generation stops uploads */
};

struct tier_options {
    struct object_store *store; /* NULL: none is configured */
    /* While false, nothing is uploaded or removed locally. May be NULL. */
    const atomic_bool *store_works;
    uint64_t object_bytes;       /* an object is cut at this size */
    uint64_t upload_interval_ms; /* or when records have waited this long */
    uint64_t cache_bytes;        /* this shard's share of the read cache */
    /* Whether another replica's disk is low on space. May be NULL. */
    bool (*peer_needs_space)(void *arg, struct partition *partition);
    void *arg;
};

#endif
