#include "partition/share/share_ranges.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

#define CAPACITY_MIN 8

void share_ranges_free(struct share_ranges *list)
{
    mem_free(list->at);
    *list = (struct share_ranges){0};
}

/* Grows or shrinks the array, so that it holds `n` ranges. */
static void fit(struct share_ranges *list, uint32_t n)
{
    uint32_t wanted = n + n / 2 + CAPACITY_MIN;
    if (list->at == NULL || n > list->capacity || list->capacity > 4 * wanted) {
        list->at = mem_realloc(list->at, wanted * sizeof *list->at);
        list->capacity = wanted;
    }
}

static bool continues(const struct share_range *a, const struct share_range *b)
{
    return a->last + 1 == b->first && a->state == b->state &&
           a->count == b->count && a->until_ms == b->until_ms &&
           a->owner == b->owner && a->delayed == b->delayed;
}

void share_ranges_push(struct share_ranges *list, struct share_range r)
{
    if (r.first > r.last) {
        return;
    }
    if (list->n > 0 && continues(&list->at[list->n - 1], &r)) {
        list->at[list->n - 1].last = r.last;
        return;
    }
    fit(list, list->n + 1);
    list->at[list->n++] = r;
}

/* Replaces the ranges from index `from` up to `to`. */
static void splice(struct share_ranges *list, uint32_t from, uint32_t to,
                   const struct share_ranges *with)
{
    ASSERT(from <= to && to <= list->n);
    uint32_t n = list->n - (to - from) + with->n;
    fit(list, n > list->n ? n : list->n);
    memmove(list->at + from + with->n, list->at + to,
            (list->n - to) * sizeof *list->at);
    if (with->n > 0) {
        memcpy(list->at + from, with->at, with->n * sizeof *list->at);
    }
    list->n = n;
    fit(list, n);
}

void share_ranges_drop(struct share_ranges *list, uint32_t n)
{
    splice(list, 0, n, &(struct share_ranges){0});
}

uint32_t share_ranges_find(const struct share_ranges *map, int64_t offset)
{
    uint32_t low = 0, high = map->n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (map->at[middle].last < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Rebuilds the affected part of the map, with the neighbours that may merge. */
static void apply_run(struct share_ranges *map, const struct share_range *run,
                      uint32_t n)
{
    struct share_ranges merged = {0};
    uint32_t from = share_ranges_find(map, run[0].first - 1), i = from;
    int64_t next = 0; /* offsets below it are done */
    for (const struct share_range *c = run; c < run + n; c++) {
        ASSERT(c->first >= 0 && c->last <= SHARE_OFFSET_MAX);
        for (;; i++) { /* the tail ends the loop */
            share_ranges_push(&merged,
                              share_range_cut(map->at[i], next, c->first - 1));
            if (map->at[i].last > c->last) {
                break;
            }
        }
        if (!share_range_is_finished(c)) {
            share_ranges_push(&merged, *c);
        }
        next = c->last + 1;
    }
    share_ranges_push(&merged,
                      share_range_cut(map->at[i], next, SHARE_TAIL_LAST));
    splice(map, from, i + 1, &merged);
    share_ranges_free(&merged);
}

void share_ranges_apply(struct share_ranges *map,
                        const struct share_ranges *changes)
{
    ASSERT(map->n > 0 && map->at[map->n - 1].last == SHARE_TAIL_LAST);
    uint32_t from = 0;
    for (uint32_t i = 1; i <= changes->n; i++) {
        if (i == changes->n ||
            changes->at[i].first <= changes->at[i - 1].last) {
            apply_run(map, changes->at + from, i - from);
            from = i;
        }
    }
}
