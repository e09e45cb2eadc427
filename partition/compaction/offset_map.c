#include "partition/compaction/offset_map.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "partition/record/key_hash.h"

/* Open addressing: beyond this share of the slots searching becomes slow. */
#define LOAD_PERCENT 85
#define SLOTS_MIN 4
#define SLOTS_FIRST 1024

struct slot {
    uint64_t hash[2];
    int64_t offset; /* -1: free */
};
_Static_assert(sizeof(struct slot) == OFFSET_MAP_SLOT, "as the header says");

struct offset_map {
    uint64_t secret[2];
    uint64_t n_slots, slots_max, count;
    struct slot *slots;
};

/* ---- the table ----------------------------------------------------------- */
static struct slot *slots_new(uint64_t n)
{
    struct slot *slots = mem_alloc((size_t)n * sizeof *slots);
    for (uint64_t i = 0; i < n; i++) {
        slots[i].offset = -1;
    }
    return slots;
}

struct offset_map *offset_map_new(size_t bytes_max, const uint64_t secret[2])
{
    struct offset_map *map = mem_zalloc(sizeof *map);
    map->slots_max =
        bytes_max > 0 ? bytes_max / sizeof(struct slot) : SLOTS_FIRST;
    if (map->slots_max < SLOTS_MIN) {
        map->slots_max = SLOTS_MIN;
    }
    map->n_slots = map->slots_max < SLOTS_FIRST ? map->slots_max : SLOTS_FIRST;
    map->secret[0] = secret[0];
    map->secret[1] = secret[1];
    map->slots = slots_new(map->n_slots);
    return map;
}

void offset_map_free(struct offset_map *map)
{
    if (map != NULL) {
        mem_free(map->slots);
        mem_free(map);
    }
}

/* The slot of this hash, or the free one where it belongs. */
static struct slot *find(const struct offset_map *map, const uint64_t hash[2])
{
    ASSERT(map->count < map->n_slots); /* a free one ends the search */
    uint64_t i = hash[0] % map->n_slots;
    for (;;) {
        struct slot *s = &map->slots[i];
        if (s->offset < 0 || (s->hash[0] == hash[0] && s->hash[1] == hash[1])) {
            return s;
        }
        i = i + 1 == map->n_slots ? 0 : i + 1;
    }
}

/* Room for one key more; false when the bound is reached. */
static bool make_room(struct offset_map *map)
{
    if (map->count < map->n_slots * LOAD_PERCENT / 100) {
        return true;
    }
    if (map->n_slots == map->slots_max) {
        return false;
    }
    struct slot *old = map->slots;
    uint64_t n = map->n_slots, n_moved = 0;
    map->n_slots = n * 2 <= map->slots_max / 3 ? n * 2 : map->slots_max;
    map->slots = slots_new(map->n_slots);
    for (uint64_t i = 0; i < n; i++) {
        if (old[i].offset >= 0) {
            struct slot *s = find(map, old[i].hash);
            ASSERT(s->offset < 0); /* each hash was there once */
            *s = old[i];
            n_moved++;
        }
    }
    ASSERT(n_moved == map->count);
    mem_free(old);
    return true;
}

bool offset_map_put(struct offset_map *map, const void *key, size_t size,
                    kafka_offset offset)
{
    uint64_t hash[2];
    ASSERT(offset.v >= 0);
    key_hash(map->secret, key, size, hash);
    struct slot *s = find(map, hash);
    if (s->offset < 0) {
        if (!make_room(map)) {
            return false;
        }
        s = find(map, hash);
        s->hash[0] = hash[0];
        s->hash[1] = hash[1];
        map->count++;
    }
    s->offset = offset.v;
    return true;
}

kafka_offset offset_map_get(const struct offset_map *map, const void *key,
                            size_t size)
{
    uint64_t hash[2];
    key_hash(map->secret, key, size, hash);
    return (kafka_offset){find(map, hash)->offset};
}

void offset_map_clear(struct offset_map *map)
{
    for (uint64_t i = 0; i < map->n_slots; i++) {
        map->slots[i].offset = -1;
    }
    map->count = 0;
}

uint64_t offset_map_bytes_for(uint64_t keys)
{
    return (keys / LOAD_PERCENT + 1) * 100 * sizeof(struct slot);
}

size_t offset_map_bytes(const struct offset_map *map)
{
    return map != NULL ? (size_t)map->n_slots * sizeof(struct slot) : 0;
}

uint64_t offset_map_count(const struct offset_map *map)
{
    return map->count;
}
