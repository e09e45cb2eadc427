#include "partition/storage/wal_bypass.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "raft/bypass_run.h"

/* A run (a direct write to the segment) includes up to this many bytes of
 * earlier batches that went to the WAL. The flush then need not write them. */
#define GAP_BYTES_MAX ((uint64_t)256 << 10)
/* File systems serialize writes that extend a file. So the segment is extended
 * in advance by a fraction of its size, within these bounds. */
#define ALLOCATE_PART 8
#define ALLOCATE_BYTES_MIN ((uint64_t)256 << 10)
#define ALLOCATE_BYTES_MAX ((uint64_t)8 << 20)

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t most(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t block_floor(uint64_t position)
{
    return position - position % ENV_BLOCK_SIZE;
}

static uint64_t block_ceiling(uint64_t position)
{
    return block_floor(position + ENV_BLOCK_SIZE - 1);
}

/* Converts a byte position in the whole log to a position in the active
 * segment. */
static uint64_t position_of(const struct partition *p, uint64_t bytes)
{
    const struct log_state *flushed = flush_state(&p->flush);
    ASSERT(bytes >= flushed->bytes);
    return flushed->position + (bytes - flushed->bytes);
}

/* ---- ranges -------------------------------------------------------------- */
/* Adds a byte range. Returns false if the list is full. */
static bool ranges_add(struct prewritten *w, uint64_t from, uint64_t to)
{
    if (w->n_ranges > 0 && w->ranges[w->n_ranges - 1].to == from) {
        w->ranges[w->n_ranges - 1].to = to;
        return true;
    }
    if (w->n_ranges == PREWRITTEN_RANGES_MAX) {
        return false;
    }
    w->ranges[w->n_ranges++] = (struct byte_range){from, to};
    return true;
}

static uint64_t ranges_end(const struct prewritten *w)
{
    return w->n_ranges > 0 ? w->ranges[w->n_ranges - 1].to : 0;
}

/* Returns how many of the `n` ranges are left. */
static uint32_t list_cut(struct byte_range *ranges, uint32_t n, uint64_t end)
{
    while (n > 0 && ranges[n - 1].from >= end) {
        n--;
    }
    if (n > 0 && ranges[n - 1].to > end) {
        ranges[n - 1].to = end;
    }
    return n;
}

static void ranges_cut(struct prewritten *w, uint64_t end)
{
    w->n_ranges = list_cut(w->ranges, w->n_ranges, end);
    w->n_unverified = list_cut(w->unverified, w->n_unverified, end);
}

/* ---- planning a run ------------------------------------------------------ */
/* Sets each entry's position in the segment. Returns false if the log has
 * changed, or an entry belongs in the next segment. */
static bool place_entries(struct partition *p, struct bypass_run *run)
{
    for (uint32_t k = 0; k < run->n_entries; k++) {
        struct bypass_entry *entry = &run->entries[k];
        uint32_t at = ring_find(&p->log.ring, entry->index);
        if (at == ring_count(&p->log.ring) ||
            entry->index.v <= p->log.applied.v) {
            return false;
        }
        const struct log_entry *e = ring_at(&p->log.ring, at);
        if (e->term.v != entry->term.v || e->type != ENTRY_DATA) {
            return false;
        }
        entry->offset = position_of(p, e->bytes);
        if (settle_would_roll(p, e, entry->offset)) {
            run->needs_flush = true;
            return false;
        }
        run->to = block_floor(entry->offset + e->size);
    }
    return true;
}

/* Chooses the block at which the run starts. Returns false if a flush or an
 * earlier run already uses the blocks of the first entry. */
static bool choose_start(const struct partition *p, struct bypass_run *run)
{
    uint64_t flushed =
        most(flush_state(&p->flush)->position, p->bypass.flush_end);
    uint64_t lowest = block_ceiling(most(flushed, p->bypass.end));
    uint64_t first = run->entries[0].offset;
    run->from = first <= lowest + GAP_BYTES_MAX ? lowest : block_floor(first);
    return run->from <= block_ceiling(first) && run->from < run->to;
}

/* Lists the memory that holds the run's bytes. `last` is the ring position of
 * the run's last entry. */
static void collect_pieces(const struct partition *p, struct bypass_run *run,
                           uint32_t last)
{
    uint32_t at = last;
    while (position_of(p, ring_at(&p->log.ring, at)->bytes) > run->from) {
        ASSERT(at > 0);
        at--;
    }
    run->pieces = mem_alloc((last - at + 1) * sizeof *run->pieces);
    for (; at <= last; at++) {
        const struct log_entry *e = ring_at(&p->log.ring, at);
        if (e->type != ENTRY_DATA) {
            continue;
        }
        struct group_entry view = ring_view(p, at);
        uint64_t position = position_of(p, e->bytes);
        uint64_t from = most(position, run->from);
        uint64_t to = least(position + e->size, run->to);
        run->pieces[run->n_pieces++] = (struct bypass_piece){
            view.payload + (from - position), (uint32_t)(to - from), view.chunk,
            to - from == e->size ? e->crc : 0};
        if (view.chunk != NULL) {
            log_chunk_ref(view.chunk);
        }
    }
}

static void plan_allocation(struct partition *p, struct bypass_run *run)
{
    uint64_t ahead = least(most(run->to / ALLOCATE_PART, ALLOCATE_BYTES_MIN),
                           ALLOCATE_BYTES_MAX);
    if (run->to > p->bypass.allocated) {
        run->allocate_to = p->bypass.allocated = block_floor(
            least(run->to + ahead, (uint64_t)p->config.segment_bytes));
    }
}

bool bypass_begin(void *sm, struct bypass_run *run)
{
    struct partition *p = sm;
    const struct log_state *flushed = flush_state(&p->flush);
    p->bypass.wanted = true;
    if (p->bypass.paused || !files_available(p, JOB_BYPASS)) {
        return false;
    }
    run->durable_size =
        most(flushed->position, ranges_end(&p->bypass.prewritten));
    run->needs_flush = flushed->position == 0 || roll_is_pending(p) ||
                       partition_local_start(p).v >= flushed->next.v;
    if (run->needs_flush || !place_entries(p, run) || !choose_start(p, run) ||
        !ranges_add(&p->bypass.prewritten, run->from, run->to)) {
        return false;
    }
    p->bypass.last = run->entries[run->n_entries - 1].index;
    p->bypass.end = run->to;
    collect_pieces(p, run, ring_find(&p->log.ring, p->bypass.last));
    plan_allocation(p, run);
    run->cached = page_cache_takes_writes(&p->cache);
    segment_path(run->path, p->dir, flushed->base.v, "log");
    return true;
}

/* ---- events -------------------------------------------------------------- */
void bypass_fail(void *sm, const struct bypass_run *run)
{
    struct partition *p = sm;
    ranges_cut(&p->bypass.prewritten, run->from);
}

void bypass_flush_begins(struct partition *p, bool may_end_segment)
{
    p->bypass.wanted = false;
    p->bypass.paused = may_end_segment;
    p->bypass.flush_end = position_of(p, p->log.applied_bytes);
}

void bypass_flush_ended(struct partition *p)
{
    struct prewritten *w = &p->bypass.prewritten;
    p->bypass.paused = false;
    p->bypass.flush_end = 0;
    while (w->n_ranges > 0 &&
           w->ranges[0].to <= flush_state(&p->flush)->position) {
        w->n_ranges--;
        memmove(w->ranges, w->ranges + 1, w->n_ranges * sizeof w->ranges[0]);
    }
    if (prewritten_unverified_end(w) <= flush_state(&p->flush)->position) {
        mem_free(w->unverified);
        w->unverified = NULL;
        w->n_unverified = 0;
    }
}

void bypass_recovered(struct partition *p, const struct group_entry *entry,
                      const struct log_entry *e)
{
    uint64_t start = position_of(p, e->bytes), end = start + e->size;
    struct byte_range unlogged = {start + entry->logged.head_bytes,
                                  end - entry->logged.tail_bytes};
    if (flush_state(&p->flush)->position > 0 && e->size >= ENV_BLOCK_SIZE &&
        block_floor(end) <= p->bypass.file_bytes && !p->bypass.paused &&
        !roll_is_pending(p)) {
        p->bypass.last = entry->index;
        p->bypass.end = most(p->bypass.end, end);
        if (!entry->logged.is_whole && unlogged.from < unlogged.to) {
            prewritten_add_unverified(&p->bypass.prewritten, unlogged);
        }
    }
}

void bypass_invalidate(struct partition *p)
{
    struct prewritten *w = &p->bypass.prewritten;
    for (uint32_t i = 0; i < w->n_ranges; i++) {
        prewritten_add_unverified(w, w->ranges[i]);
    }
    w->n_ranges = 0;
}

void bypass_truncated(struct partition *p, log_index first)
{
    ranges_cut(&p->bypass.prewritten, position_of(p, p->log.end_bytes));
    if (p->bypass.last.v >= first.v) {
        p->bypass.last.v = first.v - 1;
    }
}

uint64_t bypass_needed_bytes(const struct partition *p)
{
    uint64_t flushed = flush_state(&p->flush)->position;
    return p->bypass.last.v > flush_state(&p->flush)->index.v
               ? most(p->bypass.end, flushed)
               : flushed;
}

uint64_t bypass_bytes_in_use(const struct partition *p)
{
    return block_ceiling(most(p->bypass.end, position_of(p, p->log.end_bytes)));
}
