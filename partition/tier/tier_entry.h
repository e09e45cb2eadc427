/* One entry of a partition's tier list, and its key in the object store. */
#ifndef PARTITION_TIER_TIER_ENTRY_H
#define PARTITION_TIER_TIER_ENTRY_H

#include "base/env/store/object_store.h"
#include "partition/record/batch.h"
#include "raft/group.h"

/* The folder of an object: cluster/generation/topic/partition/. It differs
 * from the partition's own folder if the object is borrowed. */
struct tier_origin {
    struct uuid cluster, generation, topic;
    int32_t partition;
};

/* An object with the batches of the offsets [base, end), or a page: an object
 * with the consecutive entries for these offsets. */
struct tier_entry {
    struct tier_origin origin;
    kafka_offset base, end;
    raft_term_t term; /* of the leader that uploaded it */
    uint64_t nonce;   /* new for each attempt to upload */
    uint64_t bytes;   /* of the batches; of a page, the sum of its entries */
    /* The footer follows the batches. A page is only a footer. */
    uint32_t footer_size, footer_crc;
    int64_t first_timestamp, max_timestamp; /* -1: no record has one */
    int64_t retention_time_ms;              /* from which retention.ms counts */
    uint32_t page_entries;                  /* 0: not a page */
    /* Attached by a restore: reads drop markers and aborted batches, and clear
     * producer ids and leader epochs. A page passes this on to its entries. */
    bool restored;
};

#endif
