#include "raft/recovery/partition_filter.h"

#include <string.h>

#include "base/crc32c.h"
#include "base/codec/le.h"

/* Bit 0 is reserved for the metadata log. */
static uint32_t bit_of(const struct partition_id *id)
{
    uint8_t partition[4];

    if (partition_id_equal(id, &GROUP_METADATA))
        return 0;
    le_put32(partition, (uint32_t)id->partition);
    uint32_t hash = crc32c(0, id->topic.b, sizeof id->topic.b);

    hash = crc32c(hash, partition, sizeof partition);
    return 1 + hash % (8 * PARTITION_FILTER_BYTES - 1);
}

void partition_filter_add(struct partition_filter *filter,
                          const struct partition_id *id)
{
    uint32_t bit = bit_of(id);

    filter->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
}

void partition_filter_fill(struct partition_filter *filter)
{
    memset(filter->bits, 0xff, sizeof filter->bits);
}

bool partition_filter_has(const struct partition_filter *filter,
                          const struct partition_id *id)
{
    uint32_t bit = bit_of(id);

    return (filter->bits[bit / 8] >> bit % 8 & 1) != 0;
}

void partition_filter_merge(struct partition_filter *filter,
                            const struct partition_filter *other)
{
    for (size_t i = 0; i < sizeof filter->bits; i++)
        filter->bits[i] |= other->bits[i];
}

bool partition_filter_narrow(struct partition_filter *filter,
                             const struct partition_filter *other)
{
    bool changed = false;

    for (size_t i = 0; i < sizeof filter->bits; i++) {
        changed = changed || (filter->bits[i] & ~other->bits[i]) != 0;
        filter->bits[i] &= other->bits[i];
    }
    return changed;
}
