#include "raft/host/flush_due.h"

#include <stdlib.h>

#include "base/assert.h"
#include "raft/group/group_impl.h"
#include "raft/limits.h"
#include "raft/log/log_chunk.h"
#include "raft/recovery/catchup_impl.h"

/* Pending entries stay in the log buffer, so the Raft groups share this many
 * bytes. None is due by its size below the minimum. */
#define PENDING_BYTES ((uint64_t)24 << 20)
#define PENDING_BYTES_MIN ((uint64_t)64 << 10)
/* Shares above this size together take at most a part of the log buffer,
 * because producers go on while a round is written. */
#define PENDING_BYTES_LARGE ((uint64_t)1 << 20)
#define PENDING_BUFFER_PART 8
/* A Raft group is due when this many eighths of the log buffer have been filled
 * after its oldest unflushed entry. The rest takes the writes during the flush.
 * Without this rule, many small Raft groups fill the buffer before any is due.
 */
#define BUFFER_EIGHTHS_DUE 4
#define BUFFER_EIGHTHS_NEARLY_DUE 3

/* A few active Raft groups on a disk are due after one flush interval. Further
 * ones add intervals, up to a maximum: by default two minutes. */
#define GROUPS_FEW 32
#define GROUPS_PER_INTERVAL 16
#define AGE_INTERVALS_MAX 60
/* The budget of a disk: by default 50 flushes a second. */
#define FLUSHES_PER_INTERVAL 100
/* Raft groups that are flushed by age together. They share one syncfs and one
 * checkpoint. */
#define BATCH_GROUPS 64
/* A stop flushes this many Raft groups with few records, and leaves the others
 * in the WAL. */
#define STOP_GROUPS 256
/* At this age a Raft group no longer waits for the budget. That bounds the
 * length of the WAL, and so the time of a restart. */
#define DEADLINE_MS 240000
/* The same for a postponed flush. Until then, the WAL has the only copy. */
#define POSTPONED_MS 600000

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

uint64_t flush_pending_bytes(const struct group *g)
{
    return entry_table_bytes(&g->table, g->settled, g->applied);
}

/* The no-ops of elections are not worth a flush. They go with the next one. */
static bool has_content(const struct group *g)
{
    return flush_pending_bytes(g) > 0;
}

static bool is_waiting(const struct group *g)
{
    return g->flush.dirty_ms != 0 && has_content(g) && !catchup_holds_files(g);
}

static uint64_t age_ms(const struct group *g)
{
    return group_now(g) - g->flush.dirty_ms;
}

/* The chunk of the oldest applied entry that is neither flushed nor in a tail
 * chunk, or NULL. */
static const struct log_chunk *oldest_chunk(struct group *g)
{
    uint64_t *index = &g->flush.tail_index;
    if (*index < g->settled || *index > g->applied) {
        *index = g->settled;
    }
    for (; *index < g->applied; ++*index) {
        const struct entry_slot *slot = entry_table_at(&g->table, *index + 1);
        if (slot != NULL && slot->place.chunk != NULL &&
            !slot->place.chunk->is_tail) {
            return slot->place.chunk;
        }
    }
    return NULL;
}

static bool holds_old_chunk(struct group *g, unsigned eighths)
{
    const struct log_chunk *chunk = oldest_chunk(g);
    return g->host->wal != NULL && chunk != NULL &&
           log_chunk_age_bytes(chunk) >=
               wal_buffer_bytes_max(g->host->wal) / 8 * eighths;
}

/* Whether a flush is not worth its fixed cost yet, and nothing needs it. */
static bool is_postponed(struct group *g)
{
    return g->flush.postponed_bytes > 0 &&
           flush_pending_bytes(g) < g->flush.postponed_bytes &&
           g->applied - g->settled < LIMIT_RAFT_ENTRIES / 2 &&
           age_ms(g) < POSTPONED_MS && !g->flush.wanted && !catchup_ready(g) &&
           g->host->life == HOST_RUNNING &&
           !holds_old_chunk(g, BUFFER_EIGHTHS_NEARLY_DUE);
}

static void make_due(struct group *g)
{
    if (!g->flush.in_progress && g->life == GROUP_OPEN && !is_postponed(g)) {
        group_list_add(g, LIST_DUE);
    }
}

/* ---- due at once --------------------------------------------------------- */
static uint64_t due_bytes(const struct raft_host *host)
{
    uint64_t n = host->lists[LIST_DIRTY].n + 1U, share = PENDING_BYTES / n;
    if (share > PENDING_BYTES_LARGE && host->wal != NULL) {
        uint64_t part = wal_buffer_bytes_max(host->wal) / PENDING_BUFFER_PART;
        share = smaller(share, larger(part / n, PENDING_BYTES_LARGE));
    }
    return smaller(larger(share, PENDING_BYTES_MIN),
                   host->options.settle_bytes);
}

/* Half of the erasure interval leaves the WAL time to erase the entries. */
static uint64_t deadline_ms(const struct group *g)
{
    const struct raft_host_options *o = &g->host->options;
    uint64_t ms = DEADLINE_MS;
    if (o->erase_ms > 0) {
        ms = smaller(ms, o->erase_ms / 2);
    }
    if (g->flush.asked_index > g->settled) {
        ms = smaller(ms, g->flush.asked_age_ms);
    }
    return larger(ms, o->settle_ms);
}

static bool cannot_wait(struct group *g)
{
    return g->flush.wanted || flush_pending_bytes(g) >= due_bytes(g->host) ||
           g->applied - g->settled >= LIMIT_RAFT_ENTRIES / 8 ||
           (is_waiting(g) && (age_ms(g) >= deadline_ms(g) ||
                              holds_old_chunk(g, BUFFER_EIGHTHS_DUE)));
}

void settle_check(struct group *g)
{
    if (catchup_ready(g) || (g->applied > g->settled &&
                             !catchup_holds_files(g) && cannot_wait(g))) {
        make_due(g);
    }
}

void flush_due_soon(struct raft_host *host)
{
    const struct group_list *dirty = &host->lists[LIST_DIRTY];
    uint64_t bytes = due_bytes(host) / 4;
    for (uint32_t i = 0; i < dirty->n; i++) {
        struct group *g = dirty->groups[i];
        if (is_waiting(g) && (flush_pending_bytes(g) >= bytes ||
                              holds_old_chunk(g, BUFFER_EIGHTHS_NEARLY_DUE))) {
            make_due(g);
        }
    }
}

/* ---- due by age ---------------------------------------------------------- */
static bool awaits_turn(struct group *g, const struct raft_disk *disk)
{
    return g->disk == disk && g->life == GROUP_OPEN && is_waiting(g) &&
           !g->flush.in_progress && !group_is_listed(g, LIST_DUE) &&
           !is_postponed(g);
}

static int oldest_first(const void *a, const void *b)
{
    const struct group *x = *(struct group *const *)a;
    const struct group *y = *(struct group *const *)b;
    if (x->flush.dirty_ms != y->flush.dirty_ms) {
        return x->flush.dirty_ms < y->flush.dirty_ms ? -1 : 1;
    }
    return (x->slot > y->slot) - (x->slot < y->slot);
}

/* Returns how many Raft groups it made due. */
static uint32_t make_oldest_due(struct raft_host *host,
                                const struct raft_disk *disk, uint64_t min_ms)
{
    const struct group_list *dirty = &host->lists[LIST_DIRTY];
    struct group **groups = mem_alloc(dirty->n * sizeof(struct group *));
    uint32_t n = 0;
    for (uint32_t i = 0; i < dirty->n; i++) {
        struct group *g = dirty->groups[i];
        if (awaits_turn(g, disk) && age_ms(g) >= min_ms) {
            groups[n++] = g;
        }
    }
    ASSERT(n > 0);
    qsort(groups, n, sizeof(struct group *), oldest_first);
    n = (uint32_t)smaller(n, BATCH_GROUPS);
    for (uint32_t i = 0; i < n; i++) {
        make_due(groups[i]);
    }
    mem_free(groups);
    return n;
}

/* Partitions are spread evenly over the shards, so each shard takes itself as
 * typical, and uses an equal part of the budget. */
void flush_due_by_age(struct raft_host *host, const struct raft_disk *disk,
                      uint64_t *next_ms)
{
    const struct group_list *dirty = &host->lists[LIST_DIRTY];
    uint64_t now = env_now_ms(host->env), interval = host->options.settle_ms;
    uint64_t shards = larger(host->options.n_shards, 1);
    uint64_t n_active = 0, oldest_ms = 0;
    if (now < *next_ms) {
        return;
    }
    for (uint32_t i = 0; i < dirty->n; i++) {
        struct group *g = dirty->groups[i];
        n_active += g->disk == disk && is_waiting(g);
        if (awaits_turn(g, disk)) {
            oldest_ms = larger(oldest_ms, age_ms(g));
        }
    }
    uint64_t further = larger(n_active * shards, GROUPS_FEW) - GROUPS_FEW;
    uint64_t due_ms =
        smaller(interval + interval * further / GROUPS_PER_INTERVAL,
                interval * AGE_INTERVALS_MAX);
    if (oldest_ms > 0 && oldest_ms >= due_ms) {
        uint64_t n = make_oldest_due(host, disk, due_ms / 2);
        *next_ms = now + interval * n * shards / FLUSHES_PER_INTERVAL;
    }
}

/* ---- requests ------------------------------------------------------------ */
static void mark_dirty(struct group *g)
{
    if (g->flush.dirty_ms == 0 && has_content(g)) {
        g->flush.dirty_ms = group_now(g);
        if (g->life == GROUP_OPEN) {
            group_list_add(g, LIST_DIRTY);
        }
    }
}

void settle_mark(struct group *g)
{
    mark_dirty(g);
    settle_check(g);
}

void flush_mark_clean(struct group *g)
{
    g->flush.wanted = false;
    g->flush.dirty_ms = 0;
}

void flush_for_window(struct group *g)
{
    g->flush.wanted = g->host->flush.wanted = true;
}

void flush_for_wal(struct group *g)
{
    g->flush.wanted = true;
    settle_check(g);
}

static void flush_first(struct raft_host *host, uint64_t n)
{
    for (uint32_t i = 0; i < host->n_groups && n > 0; i++) {
        if (has_content(host->groups[i])) {
            make_due(host->groups[i]);
            n--;
        }
    }
}

void flush_all_content(struct raft_host *host)
{
    flush_first(host, host->n_groups);
}

void flush_for_stop(struct raft_host *host)
{
    uint64_t shards = larger(host->options.n_shards, 1);
    struct group *metadata = raft_host_find(host, &GROUP_METADATA);
    if (metadata != NULL && has_content(metadata)) {
        make_due(metadata);
    }
    flush_due_soon(host);
    flush_first(host, (STOP_GROUPS + shards - 1) / shards);
}

void group_flush_within(struct group *g, uint64_t ms)
{
    bool has_asked = g->flush.asked_index > g->settled;
    g->flush.asked_age_ms = has_asked ? smaller(ms, g->flush.asked_age_ms) : ms;
    g->flush.asked_index = group_last(g);
}

void group_postpone_flush(struct group *g, uint64_t bytes)
{
    g->flush.postponed_bytes = bytes;
}

void group_flush_resume(struct group *g)
{
    if (g->life == GROUP_OPEN && g->applied > g->settled) {
        g->flush.wanted = true; /* it was due when it was declined */
        settle_mark(g);
    }
}
