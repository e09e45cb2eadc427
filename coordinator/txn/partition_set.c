#include "coordinator/txn/partition_set.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

static int compare_names(struct wire_str a, struct wire_str b)
{
    int32_t n = a.n < b.n ? a.n : b.n;
    int order = n > 0 ? memcmp(a.p, b.p, (size_t)n) : 0;
    return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

static int compare(const void *a, const void *b)
{
    const struct transaction_partition *x = a, *y = b;
    int order = compare_names(x->topic, y->topic);
    return order != 0
               ? order
               : (x->partition > y->partition) - (x->partition < y->partition);
}

void partition_set_free(struct partition_set *set)
{
    for (int i = 0; i < set->n; i++) {
        if (i + 1 == set->n || set->at[i].topic.p != set->at[i + 1].topic.p) {
            mem_free((void *)(uintptr_t)set->at[i].topic.p);
        }
    }
    mem_free(set->at);
    *set = (struct partition_set){0};
}

/* The index of the first of `n` sorted partitions that is not below `p`. */
static int lower_bound(const struct transaction_partition *at, int n,
                       const struct transaction_partition *p)
{
    int low = 0;
    while (low < n) {
        int middle = low + (n - low) / 2;
        if (compare(&at[middle], p) < 0) {
            low = middle + 1;
        } else {
            n = middle;
        }
    }
    return low;
}

bool partition_set_has(const struct partition_set *set,
                       const struct transaction_partition *p)
{
    int i = lower_bound(set->at, set->n, p);
    return i < set->n && compare(&set->at[i], p) == 0;
}

/* Returns the set's name for the topic of `p`, and copies the name if the topic
 * is new. */
static struct wire_str own_name(struct partition_set *set,
                                const struct transaction_partition *p)
{
    struct transaction_partition first = {p->topic, INT32_MIN};
    int i = lower_bound(set->at, set->n, &first);
    if (i < set->n && compare_names(set->at[i].topic, p->topic) == 0) {
        return set->at[i].topic;
    }
    size_t size = p->topic.n > 0 ? (size_t)p->topic.n : 0;
    char *name = mem_zalloc(size + 1);
    if (size > 0) {
        memcpy(name, p->topic.p, size);
    }
    set->n_topics++;
    set->name_bytes += size;
    return (struct wire_str){.p = name, .n = p->topic.n};
}

/* Reduces sorted partitions to those that the set lacks, with names that the
 * set owns. Returns their number. */
static int keep_new(struct partition_set *set, struct transaction_partition *at,
                    int n)
{
    int kept = 0;
    for (int i = 0; i < n; i++) {
        struct transaction_partition p = at[i];
        if ((kept > 0 && compare(&at[kept - 1], &p) == 0) ||
            partition_set_has(set, &p)) {
            continue;
        }
        p.topic = kept > 0 && compare_names(at[kept - 1].topic, p.topic) == 0
                      ? at[kept - 1].topic
                      : own_name(set, &p);
        at[kept++] = p;
    }
    return kept;
}

void partition_set_add(struct partition_set *set,
                       const struct transaction_partition *partitions, int n)
{
    if (n == 0) {
        return;
    }
    struct transaction_partition *more = mem_alloc((size_t)n * sizeof *more);
    memcpy(more, partitions, (size_t)n * sizeof *more);
    qsort(more, (size_t)n, sizeof *more, compare);
    n = keep_new(set, more, n);
    if (set->n + n > set->capacity) {
        set->capacity = set->n + set->n / 2 + n;
        set->at = mem_realloc(set->at, (size_t)set->capacity * sizeof *more);
    }
    /* Merge from the end, so that no partition moves twice. */
    int unmoved = set->n;
    for (int i = n - 1; i >= 0; i--) {
        int place = lower_bound(set->at, unmoved, &more[i]);
        ASSERT(place == unmoved || compare(&set->at[place], &more[i]) > 0);
        memmove(set->at + place + i + 1, set->at + place,
                (size_t)(unmoved - place) * sizeof *more);
        set->at[place + i] = more[i];
        unmoved = place;
    }
    set->n += n;
    ASSERT(set->n <= set->capacity && set->n_topics <= set->n);
    mem_free(more);
}
