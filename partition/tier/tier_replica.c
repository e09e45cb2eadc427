#include "partition/tier/tier_replica.h"

#include "partition/partition_impl.h"

const struct tier_list *partition_tier_list(const struct partition *p)
{
    return &p->tier.list;
}

kafka_offset partition_local_start(const struct partition *p)
{
    return tier_list_local_start(&p->tier.list, p->log.start);
}

kafka_offset partition_tiered_end(const struct partition *p)
{
    return tier_list_end(&p->tier.list, p->log.start);
}

uint32_t partition_tier_rewinds(const struct partition *p)
{
    return p->tier.rewinds;
}

bool partition_tier_is_rewound(const struct partition *p, uint32_t rewinds,
                               kafka_offset end)
{
    return p->tier.rewinds != rewinds && p->tier.rewound_end.v < end.v;
}

void tier_note_local_gap(struct partition *p, kafka_offset from,
                         kafka_offset end)
{
    if (from.v < end.v && from.v < partition_tiered_end(p).v &&
        end.v > p->tier.gap_end.v) {
        /* The store may have records whose tombstones are gone locally. */
        p->tier.gap_end = tier_later(end, tier_compacted_end(p));
    }
}

bool tier_is_last_copy(const struct partition *p, kafka_offset base,
                       kafka_offset end)
{
    struct tier_faults faults = p->tier.list.faults;
    tier_faults_clip(&faults, base,
                     tier_earlier(end, partition_local_start(p)));
    return faults.count > 0;
}

kafka_offset tier_compacted_end(const struct partition *p)
{
    const struct segment *closed = segments_closed(&p->segments);
    size_t n = segments_closed_count(&p->segments);
    while (n > 0 && closed[n - 1].compaction == 0) {
        n--;
    }
    return n > 0 ? closed[n - 1].end : (kafka_offset){0};
}

kafka_offset tier_intact_start(const struct partition *p)
{
    kafka_offset start = partition_local_start(p),
                 end = partition_tiered_end(p);
    start = p->tier.gap_end.v > start.v ? p->tier.gap_end : start;
    return start.v < end.v ? start : end;
}

bool partition_is_attaching(const struct partition *p)
{
    return partition_tiered_end(p).v < p->tier.list.attach_end.v;
}
