#include "partition/record/txn_filter.h"

#include <stdlib.h>

#include "base/hash.h"
#include "partition/record/control_batch.h"

struct txn_start {
    int64_t producer_id, first_offset;
};

struct open_producer {
    struct txn_start start;
    UT_hash_handle hh;
};

static struct open_producer *find(struct open_producer *set, int64_t id)
{
    struct open_producer *p = NULL;
    HASH_FIND(hh, set, &id, sizeof id, p);
    return p;
}

static void add(struct open_producer **set, struct txn_start start)
{
    if (find(*set, start.producer_id) == NULL) {
        struct open_producer *p = mem_zalloc(sizeof *p);
        p->start = start;
        HASH_ADD(hh, *set, start.producer_id, sizeof start.producer_id, p);
    }
}

static void drop(struct open_producer **set, struct open_producer *p)
{
    HASH_DEL(*set, p);
    mem_free(p);
}

void txn_filter_exclude(struct txn_filter *f, int64_t producer_id,
                        int64_t first_offset)
{
    const struct txn_start start = {producer_id, first_offset};
    buffer_append(&f->excluded, &start, sizeof start);
}

void txn_filter_scan(struct txn_filter *f, const struct batch_header *h,
                     const uint8_t *batch)
{
    struct control_batch marker;
    struct open_producer *open = find(f->scanning, h->producer_id);
    if ((h->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) ==
        BATCH_TRANSACTIONAL) {
        add(&f->scanning, (struct txn_start){h->producer_id, h->base_offset.v});
    } else if (open != NULL && (h->attributes & BATCH_CONTROL) != 0) {
        if (control_batch_read(batch, batch_size(h), h, &marker) == ERR_OK &&
            marker.type == CONTROL_ABORT) {
            txn_filter_exclude(f, h->producer_id, open->start.first_offset);
        }
        drop(&f->scanning, open);
    }
}

static int by_offset(const void *a, const void *b)
{
    const struct txn_start *x = a;
    const struct txn_start *y = b;
    return (x->first_offset > y->first_offset) -
           (x->first_offset < y->first_offset);
}

bool txn_filter_keeps(struct txn_filter *f, const struct batch_header *h)
{
    struct txn_start *starts = (void *)f->excluded.data;
    size_t n = f->excluded.size / sizeof *starts;
    if (!f->sorted && n > 0) {
        qsort(starts, n, sizeof *starts, by_offset);
        f->sorted = true;
    }
    while (f->next < n &&
           starts[f->next].first_offset <= batch_last_offset(h).v) {
        add(&f->skipping, starts[f->next++]);
    }
    struct open_producer *skipped = find(f->skipping, h->producer_id);
    if ((h->attributes & BATCH_CONTROL) == 0) {
        return skipped == NULL && h->record_count > 0;
    }
    if (skipped != NULL) {
        drop(&f->skipping, skipped);
    }
    return false;
}

bool txn_filter_keeps_stable(struct txn_filter *f, const struct batch_header *h)
{
    bool plain = (h->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == 0;
    return plain ? h->record_count > 0 : txn_filter_keeps(f, h);
}

void txn_filter_clear(struct txn_filter *f)
{
    while (f->skipping != NULL) {
        drop(&f->skipping, f->skipping);
    }
    while (f->scanning != NULL) {
        drop(&f->scanning, f->scanning);
    }
    buffer_free(&f->excluded);
    *f = (struct txn_filter){0};
}
