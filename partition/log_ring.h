/* The entries of a partition that are in the log buffer, from the oldest
 * that is not evicted to the last appended. Indexes are consecutive, and
 * every entry that is not flushed to segments is in the ring. Runs on the
 * shard's thread. */
#ifndef PARTITION_LOG_RING_H
#define PARTITION_LOG_RING_H

#include "partition/partition.h"
#include "partition/storage/segment.h"

/* An entry in the log buffer. Its payload's address is looked up when needed
 * (ring_view), because the WAL may move entries between event loop
 * iterations. */
struct log_entry {
    raft_term_t term;
    enum entry_type type : 8;
    bool rolls : 1; /* a roll entry (storage/erasure/roll.h) */
    uint32_t size, crc;
    int32_t last_delta;       /* -1 if the entry is not a batch */
    kafka_offset base_offset; /* for a non-batch, the next offset */
    int64_t max_timestamp;    /* -1 if the entry is not a batch */
    uint64_t bytes;           /* total size of all earlier batches */
    /* The other batch header fields that producer state needs. */
    int64_t producer_id;
    int32_t base_sequence;
    int16_t producer_epoch, attributes;
};

struct log_ring {
    struct log_entry *entries;
    uint32_t capacity; /* a power of two, or 0 */
    uint32_t head;     /* array position of the first entry */
    uint32_t count;
    log_index first; /* index of the first entry, if any */
};

static inline uint32_t ring_count(const struct log_ring *ring)
{
    return ring->count;
}

/* The log index of the ring's i-th entry. */
static inline log_index ring_index(const struct log_ring *ring, uint32_t i)
{
    return (log_index){ring->first.v + i};
}

void ring_free(struct log_ring *ring);
struct log_entry *ring_at(const struct log_ring *ring, uint32_t i);
struct partition;
/* Returns the ring's i-th entry with its payload. See struct group_entry for
 * how long the payload stays valid. */
struct group_entry ring_view(const struct partition *p, uint32_t i);
struct log_entry *ring_push(struct log_ring *ring, log_index index);
void ring_pop_front(struct log_ring *ring);
void ring_pop_back(struct log_ring *ring);
/* The ring position of the entry with this log index; `count` if not found. */
uint32_t ring_find(const struct log_ring *ring, log_index index);
/* The ring position of the first batch that ends at or after `offset`; `count`
 * if there is none. */
uint32_t ring_find_offset(const struct log_ring *ring, kafka_offset offset);

#endif
