#include "partition/share/key_order.h"

#include "base/assert.h"
#include "base/hash.h"

#define CAPACITY_MIN 64
#define MALLOC_OVERHEAD 16
#define NONE (-1)

/* The records of one key, as a list that is linked by offsets. */
struct key_chain {
    uint64_t hash;
    int64_t first, last;
    uint32_t n;
    UT_hash_handle hh;
};

struct key_slot {
    int64_t offset, previous, next;
    struct key_chain *chain; /* NULL once the record is removed */
};

void key_order_free(struct key_order *o)
{
    struct key_chain *chain = o->chains;
    HASH_CLEAR(hh, o->chains);
    while (chain != NULL) {
        struct key_chain *next = chain->hh.next;
        mem_free(chain);
        chain = next;
    }
    mem_free(o->slots);
    *o = (struct key_order){0};
}

size_t key_order_bytes(const struct key_order *o)
{
    size_t buckets = o->chains != NULL ? o->chains->hh.tbl->num_buckets : 0;
    return o->capacity * sizeof *o->slots + buckets * sizeof(UT_hash_bucket) +
           o->n_keys * (sizeof *o->chains + MALLOC_OVERHEAD);
}

/* ---- slots --------------------------------------------------------------- */
/* Index of the first slot at or after `offset`; n_slots if none. */
static uint32_t find(const struct key_order *o, int64_t offset)
{
    uint32_t low = 0, high = o->n_slots;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (o->slots[middle].offset < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct key_slot *slot_of(const struct key_order *o, int64_t offset)
{
    uint32_t i = find(o, offset);
    ASSERT(i < o->n_slots && o->slots[i].offset == offset &&
           o->slots[i].chain != NULL);
    return &o->slots[i];
}

/* Drops the slots of removed records, and leaves space for half as many records
 * again. */
static void repack(struct key_order *o)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < o->n_slots; i++) {
        if (o->slots[i].chain != NULL) {
            o->slots[n++] = o->slots[i];
        }
    }
    ASSERT(n == o->n_records);
    o->n_slots = n;
    o->capacity = n + n / 2 + CAPACITY_MIN;
    o->slots = mem_realloc(o->slots, o->capacity * sizeof *o->slots);
}

/* ---- changing ------------------------------------------------------------ */
static struct key_chain *chain_of(struct key_order *o, uint64_t hash)
{
    struct key_chain *chain;
    HASH_FIND(hh, o->chains, &hash, sizeof hash, chain);
    if (chain == NULL) {
        chain = mem_alloc(sizeof *chain);
        *chain = (struct key_chain){.hash = hash, .first = NONE, .last = NONE};
        HASH_ADD(hh, o->chains, hash, sizeof hash, chain);
        o->n_keys++;
    }
    return chain;
}

/* Makes two records adjacent. NONE stands for an end of the chain. */
static void join(const struct key_order *o, struct key_chain *chain,
                 int64_t earlier, int64_t later)
{
    *(earlier == NONE ? &chain->first : &slot_of(o, earlier)->next) = later;
    *(later == NONE ? &chain->last : &slot_of(o, later)->previous) = earlier;
}

void key_order_add(struct key_order *o, struct keyed_offset record)
{
    ASSERT(o->n_slots == 0 || o->slots[o->n_slots - 1].offset < record.offset);
    if (o->n_slots == o->capacity) {
        repack(o);
    }
    ASSERT(o->n_slots < o->capacity);
    struct key_chain *chain = chain_of(o, record.hash);
    o->slots[o->n_slots++] =
        (struct key_slot){record.offset, NONE, NONE, chain};
    join(o, chain, chain->last, record.offset);
    chain->last = record.offset;
    chain->n++;
    o->n_records++;
    ASSERT(o->n_keys <= o->n_records && o->n_records <= o->n_slots);
}

int64_t key_order_remove(struct key_order *o, int64_t offset)
{
    struct key_slot *slot = slot_of(o, offset);
    struct key_chain *chain = slot->chain;
    int64_t successor = slot->previous == NONE ? slot->next : NONE;
    ASSERT(chain->n > 0 && chain->n <= o->n_records);
    join(o, chain, slot->previous, slot->next);
    slot->chain = NULL;
    o->n_records--;
    if (--chain->n == 0) {
        ASSERT(chain->first == NONE && chain->last == NONE && o->n_keys > 0);
        HASH_DEL(o->chains, chain);
        mem_free(chain);
        o->n_keys--;
    }
    if (o->n_slots > 2 * o->n_records + CAPACITY_MIN) {
        repack(o);
    }
    return successor;
}

/* ---- searching ----------------------------------------------------------- */
int64_t key_order_next(const struct key_order *o, int64_t from)
{
    uint32_t i = find(o, from);
    while (i < o->n_slots && o->slots[i].chain == NULL) {
        i++;
    }
    return i < o->n_slots ? o->slots[i].offset : INT64_MAX;
}

bool key_order_blocks(const struct key_order *o, int64_t offset)
{
    uint32_t i = find(o, offset);
    return i < o->n_slots && o->slots[i].offset == offset &&
           o->slots[i].chain != NULL && o->slots[i].previous != NONE;
}

int64_t key_order_longest(const struct key_order *o, int64_t *offset)
{
    uint32_t most = 1;
    const struct key_chain *c = o->n_records > o->n_keys ? o->chains : NULL;
    for (; c != NULL; c = c->hh.next) {
        if (c->n > most) {
            most = c->n;
            *offset = c->first;
        }
    }
    return most - 1;
}
