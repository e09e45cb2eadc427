#include "raft/log/wal_buffer.h"

#include "base/assert.h"
#include "base/env/loop/work_budget.h"
#include "raft/limits.h"
#include "raft/log/wal_internal.h"

/* The retry delay after the owner declines to release flushed entries. Also, at
 * most one chunk per interval is scanned for entries to move out. */
#define EVICT_AGAIN_MS 10
/* Surplus chunks are evicted in pieces of at least this many Raft groups. */
#define PAUSE_PINS 32
/* The interval at which surplus free chunks are released. */
#define TRIM_MS 1000

/* ---- eviction ------------------------------------------------------------ */
static void chunk_released(void *arg)
{
    struct wal *wal = arg;
    wal_room_changed(wal);
    if (wal->buffer.chunks->n_free > LIMIT_LOG_CHUNKS_FREE &&
        wal->life != WAL_CLOSING &&
        !env_timer_running(&wal->buffer.trim_timer)) {
        env_timer_start(&wal->buffer.trim_timer, TRIM_MS);
    }
}

/* Gradually frees chunks that the load no longer needs. */
static void trim_due(struct env_timer *timer)
{
    struct wal *wal = timer->arg;
    wal_bypass_trim(&wal->bypass);
    log_buffer_trim(wal->buffer.chunks, LIMIT_LOG_CHUNKS_FREE);
    if (wal->buffer.chunks->n_free > LIMIT_LOG_CHUNKS_FREE) {
        env_timer_start(&wal->buffer.trim_timer, TRIM_MS);
    }
}

static bool chunk_is_flushed(const struct log_chunk *chunk)
{
    for (uint32_t k = chunk->pins.done; k < chunk->pins.n; k++) {
        const struct wal_pin *pin = &chunk->pins.v[k];
        if (pin->group != NULL && pin->group->settled.v < pin->upto.v) {
            return false;
        }
    }
    return true;
}

/* Releasing many small entries takes long, so other work gets a turn. */
static bool pause_eviction(struct wal *wal)
{
    work_budget_spend(wal->env, PAUSE_PINS);
    if (work_budget_is_spent(wal->env)) {
        wal->buffer.pauses = true;
        env_timer_start(&wal->buffer.retry_timer, 1);
    }
    return wal->buffer.pauses;
}

/* Asks the owner to release a flushed chunk's entries. True if it released
 * all. */
static bool chunk_release_entries(struct wal *wal, struct log_chunk *chunk,
                                  bool may_pause)
{
    struct wal_pins *pins = &chunk->pins;
    for (; pins->done < pins->n; pins->done++) {
        struct wal_pin *pin = &pins->v[pins->done];
        if (pin->group != NULL && !pin->group->forgotten &&
            !wal->ops.evict(wal->arg, &pin->group->id, pin->upto)) {
            env_timer_start(&wal->buffer.retry_timer, EVICT_AGAIN_MS);
            wal->buffer.declined = true;
            return false;
        }
        pin->group = NULL;
        if (may_pause && ++wal->buffer.n_released % PAUSE_PINS == 0 &&
            pause_eviction(wal)) {
            return false;
        }
    }
    return true;
}

/* Drops the oldest chunk whose entries are all flushed and released. So a Raft
 * group that cannot flush pins only its own chunks. */
static bool evict_one(struct wal *wal, bool may_pause)
{
    struct log_chunk *before = NULL;
    if (!wal->buffer.evict_due) {
        return false; /* nothing was flushed since the last attempt */
    }
    wal->buffer.declined = false;
    struct log_chunk *chunk = wal->buffer.chunks->oldest;
    for (; chunk != wal->buffer.chunks->newest; chunk = chunk->next) {
        if (chunk_is_flushed(chunk) &&
            chunk_release_entries(wal, chunk, may_pause)) {
            wal_tails_evicted(&wal->tails, chunk);
            log_buffer_drop(wal->buffer.chunks, before);
            return true;
        }
        if (may_pause && wal->buffer.pauses) {
            return false;
        }
        before = chunk;
    }
    wal->buffer.evict_due = false;
    return false;
}

uint32_t wal_buffer_rest(const struct wal *wal)
{
    const struct log_chunk *chunk = wal->buffer.chunks->newest;
    if (chunk == NULL) {
        return 0;
    }
    return chunk->size - (uint32_t)wal_align(chunk->fill, WAL_BLOCK);
}

/* The memory to charge to the budget for appending `need` more bytes; 0 if they
 * fit in the newest chunk. */
static uint64_t buffer_extra(const struct wal *wal, uint64_t need)
{
    if (need <= wal_buffer_rest(wal)) {
        return 0;
    }
    return wal_min(wal_align(need, wal->buffer.chunks->chunk_bytes),
                   wal->buffer.chunks->counts_max);
}

/* Adds two blocks of overhead per flush. A record never spans two flushes, so
 * the number of records bounds the number of flushes. */
uint64_t wal_record_bytes(const struct wal *wal, uint64_t bytes,
                          uint64_t records)
{
    uint64_t frames = bytes + records * (WAL_FRAME_HEADER + WAL_FRAME_ALIGN);
    uint64_t flushes = frames / wal->buffer.chunks->chunk_bytes;
    flushes = 1 + (records > 0 ? wal_min(flushes, records) : flushes);
    return wal_align(frames, WAL_BLOCK) + flushes * 2 * WAL_BLOCK;
}

bool wal_buffer_has_space(struct wal *wal, uint64_t need, bool is_small)
{
    uint64_t chunk = wal->buffer.chunks->chunk_bytes;
    bool keeps = !is_small && wal->options.buffer_bytes_max >= 16 * chunk;
    uint64_t extra = buffer_extra(wal, need) + (keeps ? chunk : 0);
    while (extra > 0 && wal->buffer.chunks->bytes_count + extra >
                            wal->options.buffer_bytes_max) {
        if (!evict_one(wal, false)) {
            wal->buffer.full = true;
            return false;
        }
    }
    return true;
}

bool wal_buffer_is_held(struct wal *wal)
{
    while (wal->buffer.chunks->bytes_count >
           wal->options.buffer_bytes_max / 2) {
        if (wal->buffer.pauses || !evict_one(wal, true)) {
            return wal->buffer.declined;
        }
    }
    return false;
}

bool wal_buffer_is_nearly_full(const struct wal *wal)
{
    return wal->buffer.chunks->bytes_count >
           wal->options.buffer_bytes_max / 5 * 4;
}

/* ---- growth -------------------------------------------------------------- */
/* The first touch of a huge page takes milliseconds on a virtual machine, so a
 * worker touches the next page before the event loop needs it. */
static void prefault_run(struct env_work *work)
{
    const struct wal *wal = work->arg;
    for (size_t at = 0; at < MEM_HUGE_PAGE; at += WAL_BLOCK) {
        wal->buffer.next_page[at] = 0;
    }
}

static void prefault_done(struct env_work *work)
{
    struct wal *wal = work->arg;
    log_buffer_add_page(wal->buffer.chunks, wal->buffer.next_page);
    wal->buffer.next_page = NULL;
    if (wal->life == WAL_CLOSING) {
        wal_close_step(wal);
    }
}

static void prefault_maybe(struct wal *wal)
{
    struct wal_buffer *b = &wal->buffer;
    if (b->next_page != NULL ||
        b->chunks->bytes_count >= wal->options.buffer_bytes_max) {
        return;
    }
    b->next_page = log_buffer_next_page(b->chunks);
    if (b->next_page != NULL) {
        b->prefault = (struct env_work){
            .run = prefault_run, .done = prefault_done, .arg = wal};
        env_work_submit(wal->env, ENV_POOL_IO, &b->prefault);
    }
}

/* ---- life cycle ---------------------------------------------------------- */
static void retry_due(struct env_timer *timer)
{
    struct wal *wal = timer->arg;
    wal->buffer.evict_due = true;
    wal->buffer.pauses = false;
    wal_turn_defer(wal);
    wal_room_changed(wal);
}

void wal_buffer_init(struct wal *wal)
{
    uint64_t chunk =
        wal_min(LIMIT_LOG_CHUNK_BYTES, wal->options.buffer_bytes_max / 8);
    chunk = chunk < 2 * WAL_BLOCK ? 2 * WAL_BLOCK : chunk;
    chunk -= chunk % WAL_BLOCK;
    wal->buffer.bytes_low =
        wal_min(wal->options.buffer_bytes_max, LIMIT_LOG_BUFFER_LOW);
    uint64_t quarter = wal_min(wal->options.buffer_bytes_max / 4, UINT32_MAX);
    wal->buffer.chunks =
        log_buffer_new((uint32_t)chunk, (uint32_t)quarter, chunk_released, wal);
    wal->buffer.evict_due = true;
    env_timer_init(wal->env, &wal->buffer.retry_timer, retry_due, wal);
    env_timer_init(wal->env, &wal->buffer.trim_timer, trim_due, wal);
}

void wal_buffer_turn(struct wal *wal)
{
    if (wal->buffer.full &&
        env_now_ms(wal->env) >= wal->buffer.moved_ms + EVICT_AGAIN_MS) {
        wal->buffer.full = false;
        wal->buffer.moved_ms = env_now_ms(wal->env);
        env_timer_start(&wal->buffer.retry_timer, EVICT_AGAIN_MS);
        wal_tails_move_sparse(wal);
        wal_excuse(wal);
    }
    wal_tails_move_old(wal);
    while (!wal->buffer.pauses &&
           wal->buffer.chunks->bytes_live >
               wal->buffer.bytes_low + wal->buffer.chunks->bytes_tails &&
           evict_one(wal, true)) {
    }
    prefault_maybe(wal);
}

void wal_buffer_stop(struct wal *wal)
{
    env_timer_stop(&wal->buffer.retry_timer);
    env_timer_stop(&wal->buffer.trim_timer);
}

void wal_buffer_check(const struct wal *wal)
{
    const struct log_buffer *buffer = wal->buffer.chunks;
    uint64_t bytes = 0;
    uint32_t n_free = 0;
    for (const struct log_chunk *c = buffer->oldest; c != NULL; c = c->next) {
        bytes += c->size;
        ASSERT(c->refs > 0 && c->lent < c->refs && c->fill <= c->size);
        ASSERT(c->pins.done <= c->pins.n);
        ASSERT(c->next == NULL ? c == buffer->newest : c->id <= c->next->id);
        ASSERT(c->is_tail ? c != buffer->newest
                          : c->next == NULL || c->id < c->next->id);
    }
    for (const struct log_chunk *c = buffer->free; c != NULL; c = c->next) {
        n_free++;
        ASSERT(c->refs == 0 && c->lent == 0);
    }
    /* bytes_live also counts evicted chunks that still have readers. */
    ASSERT(bytes <= buffer->bytes_live);
    ASSERT(buffer->bytes_lent <= buffer->bytes_live);
    ASSERT(buffer->bytes_count <= buffer->bytes_live);
    ASSERT(n_free == buffer->n_free && buffer->n_free_least <= n_free);
}
