#include "broker/share/share_watch_set.h"

#include "base/assert.h"
#include "base/mem.h"
#include "broker/limits.h"
#include "broker/share/share_route.h"

#define WORD_BITS 64

static uint64_t bit_of(uint32_t i)
{
    return UINT64_C(1) << i % WORD_BITS;
}

static void woken(void *arg)
{
    struct share_watch_slot *slot = arg;
    struct share_watch_set *set = slot->set;
    uint32_t i = (uint32_t)(slot - set->slots);
    ASSERT((set->watched[i / WORD_BITS] & bit_of(i)) != 0);
    set->watched[i / WORD_BITS] &= ~bit_of(i);
    ASSERT(set->n_watched > 0);
    set->n_watched--;
    if (set->wake != NULL) {
        set->wake(set->arg);
    } else if (set->n_watched == 0) {
        HASH_DEL(set->shard->shares->kept_sets, set);
        share_watch_set_free(set);
    }
}

struct share_watch_set *share_watch_set_new(struct broker_shard *s,
                                            uint64_t connection,
                                            const struct partition_id *ids,
                                            uint32_t n, struct arena *arena)
{
    size_t words = n / WORD_BITS + 1;
    size_t size = sizeof(struct share_watch_set) + words * sizeof(uint64_t) +
                  n * sizeof(struct share_watch_slot);
    bool in_arena = s->shares->n_watch_slots + n > LIMIT_SHARE_WATCH_SLOTS;
    struct share_watch_set *set =
        in_arena ? arena_array(arena, 1, size) : mem_zalloc(size);
    s->shares->n_watch_slots += in_arena ? 0 : n;
    set->in_arena = in_arena;
    set->shard = s;
    set->connection = connection;
    set->image = image_content_version(s->image);
    set->n = n;
    set->watched = (void *)(set + 1);
    set->slots = (void *)(set->watched + words);
    for (uint32_t i = 0; i < n; i++) {
        set->slots[i] = (struct share_watch_slot){
            .id = ids[i],
            .set = set,
            .watcher = {.wake = woken, .arg = &set->slots[i]}};
    }
    return set;
}

void share_watch_set_free(struct share_watch_set *set)
{
    if (set == NULL) {
        return;
    }
    for (uint32_t i = 0; i < set->n && set->n_watched > 0; i++) {
        share_watch_leave(&set->slots[i].watcher);
    }
    if (!set->in_arena) {
        ASSERT(set->shard->shares->n_watch_slots >= set->n);
        set->shard->shares->n_watch_slots -= set->n;
        mem_free(set);
    }
}

struct share_watch_set *share_watch_set_take(struct broker_shard *s,
                                             uint64_t connection)
{
    struct share_watch_set *set;
    HASH_FIND(hh, s->shares->kept_sets, &connection, sizeof connection, set);
    if (set == NULL) {
        return NULL;
    }
    ASSERT(set->wake == NULL && !set->in_arena);
    HASH_DEL(s->shares->kept_sets, set);
    if (set->image.v != image_content_version(s->image).v) {
        share_watch_set_free(set);
        return NULL;
    }
    return set;
}

void share_watch_set_give(struct share_watch_set *set)
{
    if (set == NULL || set->in_arena || set->n_watched == 0) {
        share_watch_set_free(set);
        return;
    }
    /* Another fetch of the connection may have ended meanwhile. */
    share_watch_set_free(share_watch_set_take(set->shard, set->connection));
    set->wake = NULL;
    HASH_ADD(hh, set->shard->shares->kept_sets, connection,
             sizeof set->connection, set);
}

bool share_watch_set_join(struct share_watch_set *set, uint32_t i,
                          const struct share_watch_key *key)
{
    ASSERT(i < set->n);
    if (!share_watch_join(set->shard, key, &set->slots[i].watcher)) {
        return false;
    }
    set->n_watched += (set->watched[i / WORD_BITS] & bit_of(i)) == 0;
    set->watched[i / WORD_BITS] |= bit_of(i);
    ASSERT(set->n_watched <= set->n);
    return true;
}

uint32_t share_watch_set_next(const struct share_watch_set *set, uint32_t i)
{
    ASSERT(i <= set->n);
    /* The bit after the last slot is never set, and ends the search. */
    uint32_t word = i / WORD_BITS;
    uint64_t unwatched = ~set->watched[word] & ~(bit_of(i) - 1);
    while (unwatched == 0) {
        unwatched = ~set->watched[++word];
    }
    return word * WORD_BITS + (uint32_t)__builtin_ctzll(unwatched);
}
