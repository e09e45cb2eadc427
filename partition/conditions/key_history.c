#include "partition/conditions/key_history.h"

#include "base/assert.h"

/* The keys are already hashed with a secret. */
static const uint64_t no_secret[2];

static int64_t offset_in(const struct offset_map *map, uint64_t key)
{
    return map != NULL ? offset_map_get(map, &key, sizeof key).v : -1;
}

static bool put(struct offset_map *map, uint64_t key, int64_t offset)
{
    return offset_map_put(map, &key, sizeof key, (kafka_offset){offset});
}

void key_history_init(struct key_history *h, int64_t end, size_t map_bytes)
{
    *h = (struct key_history){.recent = offset_map_new(map_bytes, no_secret),
                              .map_bytes = map_bytes,
                              .floor = end,
                              .recent_from = end,
                              .end = end};
}

void key_history_free(struct key_history *h)
{
    offset_map_free(h->recent);
    offset_map_free(h->older);
}

size_t key_history_bytes(const struct key_history *h)
{
    return offset_map_bytes(h->recent) + offset_map_bytes(h->older);
}

void key_history_append(struct key_history *h, uint64_t key)
{
    if (key != 0 && !put(h->recent, key, h->end)) {
        key_history_forget_older(h);
        h->older = h->recent;
        h->recent = offset_map_new(h->map_bytes, no_secret);
        h->recent_from = h->end;
        h->is_full = true;
        bool fits = put(h->recent, key, h->end);
        ASSERT(fits);
    }
    h->end++;
}

enum key_state key_history_since(const struct key_history *h, uint64_t key,
                                 int64_t since)
{
    int64_t last = offset_in(h->recent, key);
    last = last >= 0 ? last : offset_in(h->older, key);
    /* A tombstone is removed only after the records that it deletes. So if the
     * key still has a record, none of its later ones is hidden in a gap. */
    if (last >= 0) {
        ASSERT(last >= h->floor && last < h->end);
        return last >= since ? KEY_IS_CHANGED : KEY_IS_UNCHANGED;
    }
    /* With 0, the writer has seen no record of the key, and there is none. */
    return since >= h->floor && (since >= h->gaps_end || since == 0)
               ? KEY_IS_UNCHANGED
               : KEY_IS_UNKNOWN;
}

bool key_history_add_older(struct key_history *h, uint64_t key, int64_t offset)
{
    ASSERT(!h->is_full && offset < h->floor);
    if (h->older == NULL) {
        h->older = offset_map_new(h->map_bytes, no_secret);
    }
    return key == 0 || offset_in(h->older, key) > offset ||
           put(h->older, key, offset);
}

void key_history_lower_floor(struct key_history *h, int64_t floor,
                             int64_t gaps_end)
{
    ASSERT(floor < h->floor && gaps_end <= h->floor);
    h->floor = floor;
    h->gaps_end = gaps_end > h->gaps_end ? gaps_end : h->gaps_end;
}

void key_history_forget_older(struct key_history *h)
{
    offset_map_free(h->older);
    h->older = NULL;
    h->floor = h->recent_from;
    h->gaps_end = 0;
}
