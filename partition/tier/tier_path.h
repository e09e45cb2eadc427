/* The pages that lead from a partition's list to the object at one offset. A
 * leader keeps them in memory, so that it can decide about single objects
 * without waiting for the store. Runs on the shard's thread. */
#ifndef PARTITION_TIER_TIER_PATH_H
#define PARTITION_TIER_TIER_PATH_H

#include "partition/tier/tier.h"

/* A zeroed path is empty. */
struct tier_path {
    struct path_page *pages; /* each is an entry of the one before */
    uint32_t depth;
    struct path_load *load; /* the request in progress, or NULL */
    uint64_t retry_ms;
};

/* Forgets the pages that do not lead to `offset`, and requests the next one
 * that does. Its arrival calls tier_leader_wake. */
void tier_path_follow(struct partition *p, struct tier_path *path,
                      kafka_offset offset);
/* The contents of this entry, or NULL if it is not a page of the path. */
const struct tier_page *tier_path_page(const struct tier_path *path,
                                       const struct tier_entry *entry);
void tier_path_clear(struct tier_path *path);

#endif
