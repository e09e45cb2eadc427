#include "client/latest_values.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/mem.h"

/* A record's slots in the array and in qsort, and the allocator's header. */
#define ITEM_OVERHEAD 48
/* Smaller tables are not worth a sort. */
#define TRIM_MIN ((size_t)16 << 10)

static int key_order(const struct latest_key *a, const struct latest_key *b)
{
    size_t common = (size_t)MIN(a->bytes.n, b->bytes.n);
    int order = common > 0 ? memcmp(a->bytes.p, b->bytes.p, common) : 0;
    order = order != 0 ? order : a->bytes.n - b->bytes.n;
    return order != 0 ? order : a->partition - b->partition;
}

static int value_order(const void *a, const void *b)
{
    const struct latest_value *x = *(struct latest_value *const *)a;
    const struct latest_value *y = *(struct latest_value *const *)b;
    int order = key_order(&x->key, &y->key);
    return order != 0 ? order
                      : (x->offset > y->offset) - (x->offset < y->offset);
}

static size_t size_of(const struct batch_record *r)
{
    return sizeof(struct latest_value) + (size_t)r->key_size +
           (size_t)MAX(r->value_size, 0) + r->headers_size;
}

static const uint8_t *copy(uint8_t **at, const uint8_t *data, int64_t size)
{
    const uint8_t *start = *at;
    if (size > 0) {
        memcpy(*at, data, (size_t)size);
        *at += size;
    }
    return size < 0 ? NULL : start;
}

void latest_values_add(struct latest_values *v, int32_t partition,
                       int64_t offset, const struct batch_record *record)
{
    struct latest_key key = {{record->key, record->key_size}, partition};
    if (record->key_size >= 0) {
        bool is_binary = record->key_size > 0 && record->key[0] == 0;
        v->saw_binary_key |= is_binary;
        v->saw_other_key |= !is_binary;
    }
    if (record->key_size < 0 || key_order(&key, &v->from) < 0 ||
        (v->cut != NULL && key_order(&key, &v->cut->key) >= 0) ||
        (v->only.n >= 0 &&
         key_order(&key, &(struct latest_key){v->only, partition}) != 0)) {
        return;
    }
    struct latest_value *item = mem_alloc(size_of(record));
    struct batch_record *r = &item->record;
    uint8_t *at = item->data;
    *item = (struct latest_value){key, offset, *record};
    r->key = item->key.bytes.p = copy(&at, r->key, r->key_size);
    r->value = copy(&at, r->value, r->value_size);
    r->headers = copy(&at, r->headers, (int64_t)r->headers_size);
    if (v->n == v->capacity) {
        v->capacity = 2 * v->capacity + 1;
        v->items =
            mem_realloc(v->items, v->capacity * sizeof(struct latest_value *));
    }
    v->items[v->n++] = item;
    v->bytes += size_of(record) + ITEM_OVERHEAD;
}

bool latest_values_need_trim(const struct latest_values *v)
{
    return v->bytes > 2 * MAX(v->trimmed_bytes, MIN(v->budget, TRIM_MIN));
}

void latest_values_trim(struct latest_values *v)
{
    size_t n = v->n;
    bool full = false;
    if (n > 0) {
        qsort(v->items, n, sizeof(struct latest_value *), value_order);
    }
    v->n = v->bytes = 0;
    for (size_t i = 0; i < n; i++) {
        struct latest_value *item = v->items[i];
        if (full || item->record.value_size < 0 ||
            (i + 1 < n && key_order(&item->key, &v->items[i + 1]->key) == 0)) {
            mem_free(item);
        } else if (v->bytes >= v->budget) {
            full = true;
            mem_free(v->cut);
            v->cut = item;
        } else {
            v->items[v->n++] = item;
            v->bytes += size_of(&item->record) + ITEM_OVERHEAD;
        }
    }
    v->trimmed_bytes = MIN(v->bytes, v->budget);
}

bool latest_values_saw_only_binary_keys(const struct latest_values *v)
{
    return v->saw_binary_key && !v->saw_other_key;
}

void latest_values_free(struct latest_values *v)
{
    for (size_t i = 0; i < v->n; i++) {
        mem_free(v->items[i]);
    }
    mem_free(v->items);
    mem_free(v->cut);
    *v = (struct latest_values){0};
}

void latest_scan_advance(struct latest_scan *scan, int64_t position,
                         int64_t readable_end)
{
    if (position - scan->position > scan->n_records) {
        scan->end = MAX(scan->end, readable_end);
    }
    scan->position = position;
    scan->n_records = 0;
}
