#include "partition/storage/wal_bypass.h"

#include "base/assert.h"
#include "partition/partition_impl.h"

/* Where the entry will be in the active segment. */
static uint64_t position_of(const struct partition *p,
                            const struct log_entry *e)
{
    ASSERT(e->bytes >= flush_state(&p->flush)->bytes);
    return flush_state(&p->flush)->position +
           (e->bytes - flush_state(&p->flush)->bytes);
}

static void note(struct partition *p, log_index index, uint64_t end)
{
    if (p->bypass.base.v != flush_state(&p->flush)->base.v) {
        p->bypass.base = flush_state(&p->flush)->base;
        p->bypass.end = 0;
    }
    p->bypass.last = index;
    p->bypass.end = end > p->bypass.end ? end : p->bypass.end;
}

/* Blocks that the log may still need of an entry that was truncated are left
 * alone, too. */
static bool is_free(const struct partition *p, uint64_t position)
{
    return p->bypass.base.v != flush_state(&p->flush)->base.v ||
           position >= p->bypass.end;
}

bool bypass_begin(void *sm, log_index index, raft_term_t term,
                  struct settle_place *out)
{
    struct partition *p = sm;
    uint32_t at = ring_find(&p->ring, index);
    p->bypass.wanted = true;
    if (at == ring_count(&p->ring) || p->bypass.paused ||
        segments_switching(&p->segments) ||
        transfer_is_receiving(&p->catchup) ||
        flush_state(&p->flush)->position == 0 ||
        p->log_start.v >= flush_state(&p->flush)->next.v) {
        return false;
    }
    struct log_entry *e = ring_at(&p->ring, at);
    if (e->term.v != term.v || e->type != ENTRY_DATA) {
        return false; /* another one is there by now */
    }
    uint64_t position = position_of(p, e);
    if (!is_free(p, position) || settle_would_roll(p, e, position)) {
        return false;
    }
    e->bypass = BYPASS_WRITTEN;
    note(p, index, position + e->size);
    segment_path(out->path, p->dir, flush_state(&p->flush)->base.v, "log");
    out->offset = position;
    return true;
}

void bypass_fail(void *sm, log_index index, raft_term_t term)
{
    struct partition *p = sm;
    uint32_t at = ring_find(&p->ring, index);
    if (at < ring_count(&p->ring) && ring_at(&p->ring, at)->term.v == term.v) {
        ring_at(&p->ring, at)->bypass = BYPASS_NONE;
    }
}

void bypass_recovered(struct partition *p, log_index index, struct log_entry *e)
{
    uint64_t position = position_of(p, e), end = position + e->size;
    uint64_t blocks_end = end - end % ENV_BLOCK_SIZE;
    if (flush_state(&p->flush)->position > 0 && blocks_end > position &&
        blocks_end <= p->bypass.file_bytes) {
        e->bypass = BYPASS_UNVERIFIED;
        note(p, index, end);
    }
}

void bypass_invalidate(struct partition *p)
{
    for (uint32_t i = 0; i < ring_count(&p->ring); i++) {
        struct log_entry *e = ring_at(&p->ring, i);
        if (e->bypass == BYPASS_WRITTEN) {
            e->bypass = BYPASS_UNVERIFIED;
        }
    }
}

void bypass_truncated(struct partition *p, log_index first)
{
    if (p->bypass.last.v >= first.v) {
        p->bypass.last.v = first.v - 1;
    }
}

uint64_t bypass_needed_bytes(const struct partition *p)
{
    return p->bypass.last.v > flush_state(&p->flush)->index.v
               ? p->bypass.end
               : flush_state(&p->flush)->position;
}
