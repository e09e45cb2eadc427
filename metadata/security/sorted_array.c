#include "metadata/security/sorted_array.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

static size_t bytes(const struct sorted_type *type, int n)
{
    return (size_t)n * type->size;
}

/* The first index from `low` to `high` whose item is not before `item`. */
static int lower_bound(const struct sorted_type *type, const char *array,
                       int low, int high, const void *item)
{
    while (low < high) {
        int mid = low + (high - low) / 2;
        if (type->order(array + bytes(type, mid), item) < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

int sorted_unique(const struct sorted_type *type, void *items, int n_items)
{
    if (n_items < 2) {
        return n_items;
    }
    qsort(items, (size_t)n_items, type->size, type->order);
    char *all = items;
    int n = 1;
    for (int i = 1; i < n_items; i++) {
        if (type->order(all + bytes(type, n - 1), all + bytes(type, i)) != 0) {
            memmove(all + bytes(type, n++), all + bytes(type, i), type->size);
        }
    }
    return n;
}

void sorted_insert(const struct sorted_type *type, void *array, int n,
                   const void *items, int n_items)
{
    char *all = array;
    for (int i = n_items - 1, end = n; i >= 0; i--) {
        const char *item = (const char *)items + bytes(type, i);
        int at = lower_bound(type, all, 0, end, item);
        ASSERT(at == end || type->order(all + bytes(type, at), item) > 0);
        memmove(all + bytes(type, at + i + 1), all + bytes(type, at),
                bytes(type, end - at));
        memcpy(all + bytes(type, at + i), item, type->size);
        end = at;
    }
}

void sorted_remove(const struct sorted_type *type, void *array, int n,
                   const void *items, int n_items)
{
    char *all = array;
    for (int i = 0, begin = 0; i <= n_items && n_items > 0; i++) {
        int at = n;
        if (i < n_items) {
            const char *item = (const char *)items + bytes(type, i);
            at = lower_bound(type, all, begin, n, item);
            ASSERT(at < n && type->order(all + bytes(type, at), item) == 0);
        }
        if (i > 0) {
            memmove(all + bytes(type, begin - i), all + bytes(type, begin),
                    bytes(type, at - begin));
        }
        begin = at + 1;
    }
}
