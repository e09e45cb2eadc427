#include "partition/compaction/offset_set.h"

#include "base/assert.h"
#include "base/mem.h"

#define BLOCK_OFFSETS 64
/* Open addressing: beyond this share of the slots, searching becomes slow. */
#define LOAD_PERCENT 85
#define SLOTS_MIN 2
#define SLOTS_DEFAULT 64
/* 2^64 divided by the golden ratio, which spreads consecutive numbers. */
#define SPREAD UINT64_C(0x9e3779b97f4a7c15)

/* The offsets from number * BLOCK_OFFSETS on. */
struct block {
    uint64_t number;
    uint64_t bits; /* 0: the slot is free */
};

struct offset_set {
    uint64_t n_slots, count;
    struct block slots[];
};

struct offset_set *offset_set_new(size_t bytes)
{
    size_t n = bytes > 0 ? bytes / sizeof(struct block) : SLOTS_DEFAULT;
    n = n > SLOTS_MIN ? n : SLOTS_MIN;
    struct offset_set *set = mem_zalloc(sizeof *set + n * sizeof *set->slots);
    set->n_slots = n;
    return set;
}

void offset_set_free(struct offset_set *set)
{
    mem_free(set);
}

/* The slot of the offset's block, or the free slot where it belongs. */
static uint64_t find(const struct offset_set *set, kafka_offset offset)
{
    ASSERT(set->count < set->n_slots); /* a free slot ends the search */
    uint64_t number = (uint64_t)offset.v / BLOCK_OFFSETS;
    uint64_t i = (number * SPREAD >> 24) % set->n_slots;
    while (set->slots[i].bits != 0 && set->slots[i].number != number) {
        i = i + 1 == set->n_slots ? 0 : i + 1;
    }
    return i;
}

static uint64_t bit_of(kafka_offset offset)
{
    return UINT64_C(1) << (uint64_t)offset.v % BLOCK_OFFSETS;
}

bool offset_set_add(struct offset_set *set, kafka_offset offset)
{
    struct block *b = &set->slots[find(set, offset)];
    if (b->bits == 0) {
        if (set->count >= set->n_slots * LOAD_PERCENT / 100) {
            return false;
        }
        set->count++;
        b->number = (uint64_t)offset.v / BLOCK_OFFSETS;
    }
    b->bits |= bit_of(offset);
    return true;
}

bool offset_set_has(const struct offset_set *set, kafka_offset offset)
{
    return (set->slots[find(set, offset)].bits & bit_of(offset)) != 0;
}
