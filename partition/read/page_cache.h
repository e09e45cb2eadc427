/* Decides which segment data enters the kernel's page cache, which is the
 * broker's read cache. The kernel sizes it and evicts from it.
 *
 * A replica that serves consumers writes its segments through the cache; while
 * the device's bandwidth is scarce, only if they read from the segments. A
 * fetch that misses the cache fills it only within the broker's replay budget,
 * so that one replay of a long history does not evict recent records. All other
 * segment I/O of producers and consumers is direct. Runs on the shard's
 * thread. */
#ifndef PARTITION_READ_PAGE_CACHE_H
#define PARTITION_READ_PAGE_CACHE_H

#include "partition/partition.h"
#include "partition/storage/segment.h"

struct partition_cache {
    bool writes;               /* segment writes go through the cache */
    uint64_t read_until_ms;    /* a follower counts as being read until then */
    uint64_t lagging_until_ms; /* the same for reads from the segments */
    /* The offsets that one consumer has just read with direct I/O. */
    kafka_offset direct_from, direct_to;
    bool missed; /* the last read went to the device */
};

struct shard_cache {
    struct replay_budget own_budget;     /* unless the options name one */
    uint64_t cached_bytes, device_bytes; /* read for fetches, by origin */
};

static inline bool page_cache_takes_writes(const struct partition_cache *c)
{
    return c->writes;
}

/* Whether the next fetch from a segment is likely to read the device. */
static inline bool page_cache_expects_miss(const struct partition_cache *c)
{
    return c->missed;
}

/* Chooses between buffered and direct writes. Call only while no write to the
 * active segment is in flight: the kernel does not keep its cache coherent if
 * the two kinds overlap. */
void page_cache_choose_writes(struct partition *p);
/* A consumer has fetched from this replica. */
void page_cache_note_consumer(struct partition *p);
/* Whether a read at `offset` may add the data that it misses to the cache. */
bool page_cache_admits(struct partition *p, kafka_offset offset,
                       size_t max_bytes);
/* Accounts for a completed read of the offsets from `from` up to `to`. */
void page_cache_note_read(struct partition *p, kafka_offset from,
                          kafka_offset to, const struct segment_fetch *read);

#endif
