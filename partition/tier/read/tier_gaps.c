#include "partition/tier/read/tier_gaps.h"

#include "base/mem.h"
#include "partition/partition_impl.h"

#define GAPS_MAX 16

struct tier_gap {
    kafka_offset from, end;
    uint64_t nonce; /* of the list's entry at `end` */
};

static const struct tier_entry *entry_at(const struct partition *p,
                                         kafka_offset offset)
{
    const struct tier_list *list = partition_tier_list(p);
    return tier_entries_find(list->entries, list->count, offset);
}

/* After a forced recovery, other objects may have records at these offsets. */
static bool is_current(const struct partition *p, const struct tier_gap *gap)
{
    const struct tier_entry *e = entry_at(p, gap->end);
    return e != NULL && e->nonce == gap->nonce;
}

void tier_gap_note(struct partition *p, kafka_offset from, kafka_offset end)
{
    ASSERT(from.v < end.v && end.v < partition_tiered_end(p).v);
    if (p->tier_reads.gaps == NULL) {
        p->tier_reads.gaps = mem_zalloc(GAPS_MAX * sizeof(struct tier_gap));
    }
    struct tier_gap *gaps = p->tier_reads.gaps;
    size_t replaced = GAPS_MAX - 1;
    for (size_t i = 0; i < GAPS_MAX; i++) {
        if (gaps[i].end.v == from.v && is_current(p, &gaps[i])) {
            from = gaps[i].from;
            replaced = i;
            break;
        }
    }
    memmove(gaps + 1, gaps, replaced * sizeof *gaps);
    gaps[0] = (struct tier_gap){from, end, entry_at(p, end)->nonce};
}

kafka_offset tier_gap_end(const struct partition *p, kafka_offset offset)
{
    const struct tier_gap *gaps = p->tier_reads.gaps;
    for (size_t i = 0; gaps != NULL && i < GAPS_MAX; i++) {
        if (gaps[i].from.v <= offset.v && offset.v < gaps[i].end.v &&
            is_current(p, &gaps[i])) {
            offset = gaps[i].end;
        }
    }
    return offset;
}

void tier_gaps_clear(struct partition *p)
{
    mem_free(p->tier_reads.gaps);
    p->tier_reads.gaps = NULL;
}
