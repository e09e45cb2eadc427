#include "partition/compaction/compaction_memory.h"

#include <stddef.h>

#include "base/assert.h"

#define RESERVED_PART 4

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

struct compaction_grant compaction_memory_take(struct compaction_memory *m,
                                               uint64_t limit, uint64_t wanted)
{
    if (m == NULL) {
        return (struct compaction_grant){.bytes = smaller(limit, wanted)};
    }
    ASSERT(m->n_shards > 0);
    uint64_t reserved = limit / RESERVED_PART / m->n_shards;
    uint64_t shared = limit - reserved * m->n_shards;
    uint64_t own = smaller(reserved, wanted), more;
    uint64_t lent = atomic_load(&m->lent);
    do { /* `lent` exceeds `shared` if the limit has just been lowered */
        more = smaller(wanted - own, shared - smaller(lent, shared));
    } while (!atomic_compare_exchange_weak(&m->lent, &lent, lent + more));
    return (struct compaction_grant){.bytes = own + more, .lent = more};
}

void compaction_memory_give(struct compaction_memory *m,
                            const struct compaction_grant *grant)
{
    if (grant->lent > 0) {
        uint64_t before = atomic_fetch_sub(&m->lent, grant->lent);
        ASSERT(before >= grant->lent);
    }
}
