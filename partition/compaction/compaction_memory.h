/* Divides log.cleaner.dedupe.buffer.size among the compactions of a broker.
 *
 * A shard runs one compaction at a time. A quarter of the memory is reserved in
 * equal parts for the shards, so that no compaction waits for memory. The rest
 * goes to the compactions that need more, in the order of their start. May be
 * called on any shard. */
#ifndef PARTITION_COMPACTION_COMPACTION_MEMORY_H
#define PARTITION_COMPACTION_COMPACTION_MEMORY_H

#include <stdatomic.h>
#include <stdint.h>

struct compaction_memory {
    unsigned n_shards;
    _Atomic uint64_t lent; /* of the part that is not reserved */
};

struct compaction_grant {
    uint64_t bytes;
    uint64_t lent; /* of `bytes`, beyond the shard's reserved part */
};

/* Grants up to `wanted` of the broker's `limit` bytes. If `m` is NULL, the
 * shard is the only one. */
struct compaction_grant compaction_memory_take(struct compaction_memory *m,
                                               uint64_t limit, uint64_t wanted);
/* Accepts a zeroed grant. */
void compaction_memory_give(struct compaction_memory *m,
                            const struct compaction_grant *grant);

#endif
