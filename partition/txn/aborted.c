#include "partition/txn/aborted.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "partition/partition_impl.h"

/* ---- in memory ----------------------------------------------------------- */
#define LIST_FIRST 8

void aborted_add(struct aborted_list *list,
                 const struct aborted_transaction *transaction)
{
    if (list->from > 0 && list->from + list->count == list->capacity) {
        memmove(list->items, list->items + list->from,
                list->count * sizeof *list->items);
        list->from = 0;
    }
    if (list->count == list->capacity) {
        list->capacity = list->capacity == 0 ? LIST_FIRST : list->capacity * 2;
        list->items =
            mem_realloc(list->items, list->capacity * sizeof *list->items);
    }
    ASSERT(list->from + list->count < list->capacity);
    list->items[list->from + list->count++] = *transaction;
}

/* The index of the first transaction whose marker is at or after `offset`. */
static uint32_t place_of(const struct aborted_list *list, kafka_offset offset)
{
    uint32_t low = list->from, high = list->from + list->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (list->items[middle].marker.v >= offset.v) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

const struct aborted_transaction *aborted_at(const struct aborted_list *list,
                                             kafka_offset marker)
{
    uint32_t at = place_of(list, marker);
    return at < list->from + list->count && list->items[at].marker.v == marker.v
               ? &list->items[at]
               : NULL;
}

void aborted_forget(struct aborted_list *list, kafka_offset offset)
{
    uint32_t at = place_of(list, offset);
    ASSERT(at - list->from <= list->count);
    list->count -= at - list->from;
    list->from = at;
    if (list->count == 0) {
        aborted_free(list);
    }
}

void aborted_free(struct aborted_list *list)
{
    mem_free(list->items);
    *list = (struct aborted_list){0};
}

void aborted_find(const struct aborted_list *list, kafka_offset from,
                  kafka_offset upto, struct aborted_list *out)
{
    for (uint32_t i = place_of(list, from); i < list->from + list->count; i++) {
        if (list->items[i].first.v < upto.v) {
            aborted_add(out, &list->items[i]);
        }
    }
}

static int by_first(const void *a, const void *b)
{
    const struct aborted_transaction *x = a, *y = b;
    return (x->first.v > y->first.v) - (x->first.v < y->first.v);
}

void aborted_sort(struct aborted_list *list)
{
    if (list->count > 1) {
        qsort(list->items + list->from, list->count, sizeof *list->items,
              by_first);
    }
}

/* ---- in files ------------------------------------------------------------ */
/* The chain is followed this far before the forward scan joins in, and the scan
 * then takes this many entries, about one read, for each link of the chain. */
#define CHAIN_HEAD_START 8
#define SCAN_STEP_ENTRIES 256

static void add_marker(const struct aborted_search *s,
                       const struct side_entry *e, struct aborted_list *list)
{
    if (side_tells_aborted(e) && e->aborted_from.v < s->upto.v) {
        aborted_add(list, &(struct aborted_transaction){
                              e->producer_id, e->aborted_from, e->base_offset});
    }
}

/* A scan forward from the start of the search, until every transaction with a
 * batch in the range has ended. */
struct forward_scan {
    struct side_cursor cursor;
    struct buffer open; /* those transactions' producer ids, ascending */
    struct aborted_list found;
    enum { SCAN_NEW, SCAN_RUNNING, SCAN_AT_END, SCAN_COMPLETE, SCAN_OFF } state;
};

static void set_open(struct forward_scan *f, int64_t producer_id, bool open)
{
    const size_t size = sizeof producer_id;
    (void)buffer_reserve(&f->open, size);
    int64_t *ids = (void *)f->open.data;
    size_t n = f->open.size / size, low = 0, high = n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ids[middle] < producer_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    bool was_open = low < n && ids[low] == producer_id;
    if (open && !was_open) {
        memmove(ids + low + 1, ids + low, (n - low) * size);
        ids[low] = producer_id;
        f->open.size += size;
    } else if (!open && was_open) {
        memmove(ids + low, ids + low + 1, (n - low - 1) * size);
        f->open.size -= size;
    }
}

static void scan_entry(const struct aborted_search *s, struct forward_scan *f,
                       const struct side_entry *e)
{
    bool in_range = e->base_offset.v < s->upto.v;
    if (!in_range && f->open.size == 0) {
        f->state = SCAN_COMPLETE;
    } else if (e->control != CONTROL_NONE) {
        add_marker(s, e, &f->found);
        set_open(f, e->producer_id, false);
    } else if (in_range && e->type == ENTRY_DATA &&
               (e->attributes & BATCH_TRANSACTIONAL) != 0) {
        set_open(f, e->producer_id, true);
    }
}

/* After an error the result is left to the chain, which may not need the slot
 * that failed. */
static void scan_step(struct aborted_search *s, struct forward_scan *f)
{
    struct side_entry e;
    enum err status = ERR_OK;
    if (f->state == SCAN_NEW) {
        f->state = SCAN_RUNNING;
        status = segment_find_offset(&s->view, s->from, &f->cursor.next, &e);
    }
    for (int i = 0;
         i < SCAN_STEP_ENTRIES && status == ERR_OK && f->state == SCAN_RUNNING;
         i++) {
        status = side_cursor_next(&s->view, &f->cursor, &e);
        if (status == ERR_OK) {
            scan_entry(s, f, &e);
        }
    }
    if (status == ERR_NOT_FOUND) {
        bool ended = f->open.size == 0 && s->upto.v <= s->view.segment.end.v;
        f->state = ended ? SCAN_COMPLETE : SCAN_AT_END;
    } else if (status != ERR_OK) {
        f->state = SCAN_OFF;
    }
}

/* Moves from the entry `e` at `slot` to the abort marker before it. */
static enum err follow_link(struct aborted_search *s, uint64_t *slot,
                            struct side_entry *e)
{
    if (e->aborted_back >= *slot) {
        return ERR_CORRUPT;
    }
    *slot -= e->aborted_back;
    enum err status = segment_read_entry(&s->view, slot, e);
    return status == ERR_OK && !side_tells_aborted(e) ? ERR_CORRUPT : status;
}

/* Follows a segment's chain of abort markers back to the start of the search.
 * That is slow if many aborts follow, and the forward scan is slow if a
 * transaction is long. So they take turns, and the first to finish counts. */
static enum err scan_segment(struct aborted_search *s)
{
    ASSERT(s->view.segment.slots > 1);
    bool scans = s->may_omit_unused && s->looked.v == s->from.v;
    struct forward_scan f = {.state = scans ? SCAN_NEW : SCAN_OFF};
    struct side_entry e;
    uint64_t slot = s->view.segment.slots - 1;
    enum err status = segment_read_entry(&s->view, &slot, &e);
    for (uint64_t links = 0;
         status == ERR_OK && side_last_offset(&e).v >= s->looked.v; links++) {
        add_marker(s, &e, &s->found);
        if (e.aborted_back == 0) {
            break;
        }
        if (links >= CHAIN_HEAD_START && f.state != SCAN_OFF) {
            scan_step(s, &f);
        }
        if (f.state == SCAN_COMPLETE || f.state == SCAN_AT_END) {
            aborted_free(&s->found); /* no earlier segment has added to it */
            s->found = f.found;
            f.found = (struct aborted_list){0};
            s->over = f.state == SCAN_COMPLETE;
            break;
        }
        status = follow_link(s, &slot, &e);
    }
    aborted_free(&f.found);
    buffer_free(&f.open);
    side_cursor_free(&f.cursor);
    return status;
}

static void search_run(struct env_work *work)
{
    struct aborted_search *s = work->arg;
    struct side_head head;
    ASSERT(!s->over && s->status == ERR_OK); /* a failure ends the search */
    s->status = segment_view_open(&s->view, false);
    if (s->status == ERR_OK) {
        s->status = segment_read_head(&s->view, &head);
    }
    if (s->status == ERR_OK && s->view.segment.base.v > s->from.v &&
        head.stable.v >= s->upto.v) {
        /* Every transaction that began before `upto` ended before this
         * segment. */
        s->over = true;
    } else if (s->status == ERR_OK && s->view.segment.slots > 1) {
        s->status = scan_segment(s);
    }
}

static void search_done(struct env_work *work);

/* Markers from this offset on are in memory. */
static kafka_offset memory_from(const struct partition *p)
{
    return ring_count(&p->log.ring) > 0 ? ring_at(&p->log.ring, 0)->base_offset
                                        : p->log.high_watermark;
}

/* Whether the search at `offset` must read a segment index. For a compacted
 * segment it must, because memory may still have markers that were removed. */
static bool is_in_files(const struct partition *p, kafka_offset offset)
{
    if (offset.v >= flush_state(&p->flush)->next.v ||
        partition_segment_count(p) == 0) {
        return false;
    }
    size_t at = partition_segment_find(p, offset);
    return offset.v < memory_from(p).v ||
           partition_segment_at(p, at).compaction != 0;
}

/* Searches the next segment, or memory if that has the rest. True when
 * finished. */
static bool search_next(struct aborted_search *s)
{
    struct partition *p = s->partition;
    ASSERT(s->from.v <= s->looked.v);
    if (!s->over && !partition_is_closed(p) && is_in_files(p, s->looked)) {
        size_t at = partition_segment_find(p, s->looked);
        partition_view_take(p, at, &s->view);
        disk_read_submit(p, &s->work, search_run, search_done, s);
        return false;
    }
    if (!s->over) {
        aborted_find(&p->aborted, s->looked, s->upto, &s->found);
    }
    aborted_sort(&s->found);
    return true;
}

static void search_done(struct env_work *work)
{
    struct aborted_search *s = work->arg;
    struct partition *p = s->partition;
    kafka_offset end = s->view.segment.end;
    s->status = partition_view_end(p, &s->view, s->status);
    if (s->status == ERR_CANCELED) {
        s->status = ERR_OK; /* continues in the current segments */
    } else if (s->status == ERR_OK) {
        s->looked = end.v > s->looked.v ? end : s->looked;
    } else {
        s->over = true;
    }
    if (search_next(s)) {
        s->cb(s);
        partition_unref(p);
    }
}

bool aborted_search(struct aborted_search *s)
{
    s->looked = s->from;
    s->status = ERR_OK;
    s->over = false;
    s->found = (struct aborted_list){0};
    partition_ref(s->partition);
    if (!search_next(s)) {
        return false;
    }
    partition_unref(s->partition);
    return true;
}

void aborted_check_invariants(const struct aborted_list *list,
                              kafka_offset high_watermark)
{
    ASSERT(list->from + list->count <= list->capacity);
    ASSERT((list->count == 0) == (list->items == NULL));
    for (uint32_t i = 0; i < list->count; i++) {
        const struct aborted_transaction *t = &list->items[list->from + i];
        ASSERT(t->first.v >= 0);
        ASSERT(t->marker.v < high_watermark.v);
        ASSERT(i == 0 || t[-1].marker.v < t->marker.v);
    }
}
