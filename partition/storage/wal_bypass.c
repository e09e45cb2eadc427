/* Large batches lie apart: their bytes are written once, to the active segment,
 * where settling finds them and passes over them. The write-ahead log has only
 * where that is (raft/log/wal_bypass.h), so until they are settled durably
 *   - the active segment stays the active one, and is not cut in front of them;
 *   - nothing else is written to the blocks they fill.
 * What would end the segment waits: no further batch goes to it then. */
#include "base/assert.h"
#include "partition/partition_impl.h"

/* Where the entry will be in the active segment. */
static uint64_t position_of(const struct partition *p,
                            const struct log_entry *e)
{
    ASSERT(e->bytes >= p->settled.bytes);
    return p->settled.position + (e->bytes - p->settled.bytes);
}

static void note(struct partition *p, log_index index, uint64_t end)
{
    if (p->apart.base.v != p->settled.base.v) {
        p->apart.base = p->settled.base;
        p->apart.end = 0;
    }
    p->apart.last = index;
    p->apart.end = end > p->apart.end ? end : p->apart.end;
}

/* Blocks that the log may still need of an entry that was truncated are left
 * alone, too. */
static bool is_free(const struct partition *p, uint64_t position)
{
    return p->apart.base.v != p->settled.base.v || position >= p->apart.end;
}

bool apart_begin(void *sm, log_index index, raft_term_t term,
                 struct settle_place *out)
{
    struct partition *p = sm;
    uint32_t at = ring_find(&p->ring, index);
    p->apart.wanted = true;
    if (at == p->ring.count || p->apart.held || p->switching ||
        p->transfer != NULL || p->settled.position == 0 ||
        p->log_start.v >= p->settled.next.v) {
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
    e->apart = APART_THERE;
    note(p, index, position + e->size);
    segment_path(out->path, p->dir, p->settled.base.v, "log");
    out->offset = position;
    return true;
}

void apart_fail(void *sm, log_index index, raft_term_t term)
{
    struct partition *p = sm;
    uint32_t at = ring_find(&p->ring, index);
    if (at < p->ring.count && ring_at(&p->ring, at)->term.v == term.v) {
        ring_at(&p->ring, at)->apart = APART_NOT;
    }
}

void apart_recovered(struct partition *p, log_index index, struct log_entry *e)
{
    uint64_t position = position_of(p, e), end = position + e->size;
    uint64_t blocks_end = end - end % ENV_BLOCK_SIZE;
    if (p->settled.position > 0 && blocks_end > position &&
        blocks_end <= p->apart.file_bytes) {
        e->apart = APART_MAYBE;
        note(p, index, end);
    }
}

void apart_doubt(struct partition *p)
{
    for (uint32_t i = 0; i < p->ring.count; i++) {
        struct log_entry *e = ring_at(&p->ring, i);
        if (e->apart == APART_THERE) {
            e->apart = APART_MAYBE;
        }
    }
}

void apart_truncated(struct partition *p, log_index first)
{
    if (p->apart.last.v >= first.v) {
        p->apart.last.v = first.v - 1;
    }
}

bool apart_any(const struct partition *p)
{
    return p->apart.last.v > p->settled.index.v;
}
