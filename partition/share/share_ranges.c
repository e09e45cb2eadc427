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

void share_ranges_drop(struct share_ranges *list, uint32_t n)
{
    ASSERT(n > 0 && n <= list->n);
    list->n -= n;
    memmove(list->at, list->at + n, list->n * sizeof *list->at);
    fit(list, list->n);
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

struct share_ranges share_ranges_merge(const struct share_ranges *old,
                                       const struct share_range *run,
                                       uint32_t n)
{
    struct share_ranges merged = {0};
    uint32_t i = 0;
    ASSERT(n > 0 && old->n > 0 && old->at[old->n - 1].last > run[n - 1].last);
    int64_t next = 0; /* the lowest offset not merged yet */
    for (const struct share_range *c = run; c < run + n; c++) {
        ASSERT(c->first >= 0 && c->last <= SHARE_OFFSET_MAX);
        for (;; i++) {
            share_ranges_push(&merged,
                              share_range_cut(old->at[i], next, c->first - 1));
            if (old->at[i].last > c->last) {
                break;
            }
        }
        if (!share_range_is_finished(c)) {
            share_ranges_push(&merged, *c);
        }
        next = c->last + 1;
    }
    for (; i < old->n; i++) {
        share_ranges_push(&merged,
                          share_range_cut(old->at[i], next, SHARE_TAIL_LAST));
    }
    return merged;
}
