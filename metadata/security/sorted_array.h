/* Inserts or removes many items of a sorted array at once, and moves each other
 * item at most once. Pure. */
#ifndef METADATA_SECURITY_SORTED_ARRAY_H
#define METADATA_SECURITY_SORTED_ARRAY_H

#include <stddef.h>

struct sorted_type {
    size_t size;
    int (*order)(const void *a, const void *b);
};

/* Sorts `items` and drops duplicates. Returns how many are left. */
int sorted_unique(const struct sorted_type *type, void *items, int n_items);
/* In both, `items` must be sorted and unique, and `n` is the array's length
 * before the call. The array must have none of the items, and space for all. */
void sorted_insert(const struct sorted_type *type, void *array, int n,
                   const void *items, int n_items);
/* The array must have all of the items. */
void sorted_remove(const struct sorted_type *type, void *array, int n,
                   const void *items, int n_items);

#endif
