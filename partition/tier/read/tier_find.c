#include "partition/tier/read/tier_find.h"

#include "base/assert.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_ahead.h"
#include "partition/tier/read/tier_cache.h"
#include "partition/tier/read/tier_fault.h"
#include "partition/tier/read/tier_gaps.h"
#include "partition/tier/read/tier_load.h"
#include "partition/tier/read/tier_unreadable.h"

/* ---- one attempt --------------------------------------------------------- */
static const struct tier_entry *top_entry(const struct partition *p,
                                          kafka_offset offset)
{
    const struct tier_list *list = partition_tier_list(p);
    return tier_entries_find(list->entries, list->count, offset);
}

static enum err block_status(const struct tier_block *b)
{
    if (b == NULL) {
        return ERR_BUSY;
    }
    bool overdue = b->status == ERR_BUSY &&
                   b->used_ms - b->created_ms >= LIMIT_TIER_WAIT_MS;
    return overdue ? ERR_UNREACHABLE : b->status;
}

/* Advances a search by time past a range whose records are all too old. */
static bool skips(struct tier_find *f, int64_t max_timestamp, kafka_offset end)
{
    if (!f->by_time || max_timestamp >= f->timestamp) {
        return false;
    }
    f->offset = end;
    return true;
}

/* Advances past the rest of the loaded chunk, if that has no records. */
static bool skips_gap(struct tier_find *f)
{
    struct tier_block *b = f->chunk;
    if (!f->skips_gaps || f->offset.v < b->records_end.v ||
        b->key.end.v >= tier_intact_start(f->partition).v) {
        return false;
    }
    tier_gap_note(f->partition, f->offset, b->key.end);
    f->offset = b->key.end;
    f->chunk = NULL;
    tier_block_pin(b);
    tier_read_ahead(b);
    tier_block_used(b, true);
    tier_block_unpin(b);
    return true;
}

static bool is_for_consumer(const struct tier_find *f)
{
    return f->wants_chunk && (f->skips_gaps || f->ahead) && !f->checks;
}

static enum err find_chunk(struct tier_find *f, struct tier_block *footer)
{
    const struct tier_chunk *c = footer->footer.chunks;
    ASSERT(f->offset.v < footer->entry.end.v);
    while (c->end.v <= f->offset.v) {
        c++;
    }
    if (skips(f, c->max_timestamp, c->end)) {
        return ERR_NOT_FOUND;
    }
    f->chunk =
        tier_cache_get(f->partition, footer, &footer->entry, c, f->ahead);
    if (f->chunk != NULL && is_for_consumer(f)) {
        f->chunk->for_consumer = true;
        f->chunk->list_nonce = top_entry(f->partition, f->offset)->nonce;
    }
    enum err status = block_status(f->chunk);
    return status == ERR_OK && skips_gap(f) ? ERR_NOT_FOUND : status;
}

/* `e` may be in a page by now, although it was a top-level entry when the chunk
 * was loaded. The next search then need not read that page. */
static bool find_spilled(struct tier_find *f, const struct tier_entry *e)
{
    f->chunk = tier_cache_get_spilled(f->partition, e, f->offset);
    if (f->chunk == NULL) {
        return false;
    }
    f->chunk->list_nonce = top_entry(f->partition, f->offset)->nonce;
    f->entry = f->chunk->entry;
    return true;
}

/* Descends from a top-level entry. ERR_NOT_FOUND: the offset has advanced. */
static enum err descend(struct tier_find *f, const struct tier_entry *e)
{
    struct tier_block *b = NULL;
    while (!skips(f, e->max_timestamp, e->end)) {
        if (is_for_consumer(f) && find_spilled(f, e)) {
            return skips_gap(f) ? ERR_NOT_FOUND : ERR_OK;
        }
        f->entry = *e;
        if (!tier_entry_is_page(e) && !f->wants_chunk) {
            return ERR_OK;
        }
        b = tier_cache_get(f->partition, b, e, NULL, f->ahead);
        if (b == NULL || b->status != ERR_OK) {
            return block_status(b);
        }
        if (!tier_entry_is_page(e)) {
            return find_chunk(f, b);
        }
        e = tier_entries_find(b->page->entries, b->page->count, f->offset);
        ASSERT(e != NULL); /* a verified page ends where its entry ends */
    }
    return ERR_NOT_FOUND;
}

enum err tier_find_now(struct partition *p, struct tier_find *f)
{
    kafka_offset local_start = partition_local_start(p);
    f->partition = p;
    f->entry = (struct tier_entry){0};
    f->chunk = NULL;
    f->status = partition_is_closed(p) ? ERR_CLOSED : ERR_NOT_FOUND;
    if (f->offset.v < p->log.start.v) {
        f->offset = p->log.start;
    }
    while (f->status == ERR_NOT_FOUND) {
        f->offset = f->skips_gaps ? tier_gap_end(p, f->offset) : f->offset;
        const struct tier_entry *e = top_entry(p, f->offset);
        kafka_offset listed = e != NULL ? e->base : local_start;
        bool is_local = f->offset.v >= local_start.v;
        if (f->wants_chunk && !is_local && f->offset.v < listed.v) {
            tier_fault_note(p, f->offset, listed, NULL, "not in the tier list");
            f->entry = (struct tier_entry){.base = f->offset, .end = listed};
            f->status = ERR_CORRUPT;
        } else if (e == NULL || (f->by_time && f->offset.v >= f->before.v)) {
            break;
        } else {
            f->status = descend(f, e);
        }
    }
    return f->status;
}

/* ---- waiting ------------------------------------------------------------- */
static void try_again(struct env_timer *timer)
{
    struct tier_find *f = timer->arg;
    struct partition *p = f->partition;
    uint64_t now = env_now_ms(p->env);
    if (tier_find_now(p, f) == ERR_BUSY) {
        if (now < f->deadline_ms) {
            env_timer_start(timer, f->deadline_ms - now);
            return;
        }
        f->status = ERR_UNREACHABLE;
    }
    if (f->status == ERR_OK && f->chunk != NULL) {
        tier_block_used(f->chunk, false);
    }
    link_remove(&f->link);
    f->cb(f);
    partition_unref(p);
}

void tier_find(struct partition *p, struct tier_find *f)
{
    f->partition = p;
    f->deadline_ms = env_now_ms(p->env) + LIMIT_TIER_WAIT_MS;
    partition_ref(p);
    link_add(&p->tier_reads.finds, &f->link);
    env_timer_init(p->env, &f->timer, try_again, f);
    env_timer_start(&f->timer, 0);
}

void tier_find_cancel(struct tier_find *f)
{
    if (f->link.next != NULL) {
        link_remove(&f->link);
        env_timer_stop(&f->timer);
        partition_unref(f->partition);
    }
}

void tier_reads_init(struct partition *p)
{
    link_init(&p->tier_reads.finds);
}

void tier_reads_wake(struct partition *p)
{
    struct partition_link *finds = &p->tier_reads.finds;
    for (struct partition_link *at = finds->next; at != finds; at = at->next) {
        env_timer_start(&LINK_OF(struct tier_find, link, at)->timer, 0);
    }
    partition_wake_waiters(p);
}

void tier_reads_closed(struct partition *p)
{
    tier_fault_clear(p);
    tier_unreadable_clear(p);
    tier_gaps_clear(p);
    tier_reads_forget(p);
    for (struct tier_block *b = p->tier_reads.blocks; b != NULL;
         b = b->hh.next) {
        if (b->state == BLOCK_LOADING) {
            tier_load_cancel(b);
        }
    }
}

/* ---- timestamps from the list -------------------------------------------- */
bool tier_is_marker(const struct partition *p, kafka_offset offset)
{
    const struct tier_entry *e = top_entry(p, offset);
    return e != NULL && e->end.v - offset.v <= e->end_markers;
}

int64_t tier_estimate_timestamp(const struct partition *p, kafka_offset offset)
{
    const struct tier_entry *e = top_entry(p, offset);
    if (e == NULL || e->first_timestamp < 0 || offset.v <= e->base.v ||
        e->max_timestamp < e->first_timestamp) {
        return e != NULL ? e->first_timestamp : -1;
    }
    int64_t span = e->max_timestamp - e->first_timestamp;
    double elapsed = (double)span * (double)(offset.v - e->base.v) /
                     (double)(e->end.v - 1 - e->base.v);
    return elapsed < (double)span ? e->first_timestamp + (int64_t)elapsed
                                  : e->max_timestamp;
}

int64_t tier_newest_timestamp(const struct partition *p)
{
    const struct tier_list *list = partition_tier_list(p);
    int64_t newest = -1;
    for (size_t i = 0; i < list->count; i++) {
        if (list->entries[i].max_timestamp > newest) {
            newest = list->entries[i].max_timestamp;
        }
    }
    return newest;
}
