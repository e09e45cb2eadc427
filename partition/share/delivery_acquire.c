/* Chooses the records of one acquisition: the lowest available offsets. The
 * available ranges are cut at the boundaries of batches and of delivery times,
 * and each piece is skipped, postponed or acquired. */
#include <sys/uio.h>

#include "base/assert.h"
#include "partition/limits.h"
#include "partition/share/delivery.h"

struct acquisition {
    struct delivery *d;
    uint64_t member;
    const struct share_demand *demand;
    const struct share_extent *extent;
    struct share_grant *grant;
    const struct share_batch *batch; /* the current one */
    const struct share_batch *sent;  /* the last one in the grant */
    int64_t budget;                  /* records */
    bool exact;
    struct share_ranges changes;
};

/* The highest offset that may be acquired, given the limits on ranges. */
static int64_t ceiling(const struct delivery *d)
{
    int64_t last = SHARE_OFFSET_MAX;
    if (d->map.n >= LIMIT_SHARE_RANGES || delivery_tail_is_held(d)) {
        last = d->map.at[d->map.n - 1].first - 1;
    }
    if (d->map.n >= 2 * LIMIT_SHARE_RANGES || d->crowded) {
        last = share_min(last, d->map.at[0].first + d->policy.max_locks - 1);
    }
    return last;
}

int64_t delivery_next(const struct delivery *d)
{
    int64_t next = d->map.at[d->summary.first_available].first;
    bool blocked = d->summary.acquired >= d->policy.max_locks ||
                   d->journal.n >= LIMIT_SHARE_CHANGES || next > ceiling(d);
    return blocked ? SHARE_NEVER : next;
}

/* ---- the grant ----------------------------------------------------------- */
static void *last_item(const struct buffer *b, size_t size)
{
    return b->size == 0 ? NULL : b->data + b->size - size;
}

/* False if the current batch does not fit into the response. */
static bool grant_batch(struct acquisition *a)
{
    struct share_grant *g = a->grant;
    const struct share_batch *b = a->batch;
    if (a->sent == b) {
        return true;
    }
    if ((g->bytes > 0 || a->demand->has_records) &&
        (int64_t)g->bytes + b->size > a->demand->max_bytes) {
        return false;
    }
    struct iovec piece = {(void *)(uintptr_t)b->data, b->size};
    struct iovec *last = last_item(&g->pieces, sizeof *last);
    if (last != NULL && (uint8_t *)last->iov_base + last->iov_len == b->data) {
        last->iov_len += b->size;
    } else {
        buffer_append(&g->pieces, &piece, sizeof piece);
    }
    g->bytes += (int32_t)b->size;
    a->sent = b;
    return true;
}

static void grant_range(struct acquisition *a, const struct share_range *r)
{
    struct share_acquired range = {r->first, r->last, r->count};
    struct share_acquired *last = last_item(&a->grant->ranges, sizeof *last);
    if (last != NULL && last->last + 1 == r->first && last->count == r->count &&
        (a->exact || r->first - last->first < a->demand->batch_size)) {
        last->last = r->last;
    } else {
        buffer_append(&a->grant->ranges, &range, sizeof range);
    }
    a->grant->n_records += (int32_t)share_range_size(r);
}

/* ---- one piece ----------------------------------------------------------- */
static bool lock_piece(struct acquisition *a, struct share_range *piece)
{
    int64_t most = a->budget + (a->exact ? 0 : LIMIT_SHARE_ROUNDING);
    if (!grant_batch(a)) {
        return false;
    }
    *piece = (struct share_range){
        .first = piece->first,
        .last = share_min(piece->last, piece->first + most - 1),
        .until_ms = a->d->now_ms + a->d->policy.lock_ms,
        .owner = a->member,
        .state = DELIVERY_ACQUIRED,
        .count = (uint8_t)share_min(piece->count + 1, UINT8_MAX),
    };
    a->budget -= share_range_size(piece);
    grant_range(a, piece);
    return true;
}

/* When the group's delay ends for the current batch. A timestamp in the future
 * counts as now. */
static int64_t group_due_ms(const struct acquisition *a)
{
    const struct delivery *d = a->d;
    if (d->policy.delay_ms == 0 || a->batch->timestamp < 0) {
        return INT64_MIN;
    }
    return share_min(a->batch->timestamp, d->wall_ms) + d->policy.delay_ms;
}

/* Shortens the piece to records with one delivery time, and returns that. */
static int64_t header_due_ms(const struct acquisition *a,
                             struct share_range *piece)
{
    const struct share_ranges *times = &a->extent->times;
    uint32_t i = share_ranges_find(times, piece->first);
    if (i == times->n) {
        return INT64_MIN;
    }
    if (times->at[i].first > piece->first) {
        piece->last = share_min(piece->last, times->at[i].first - 1);
        return INT64_MIN;
    }
    piece->last = share_min(piece->last, times->at[i].last);
    return times->at[i].until_ms;
}

/* Turns the beginning of an available piece into a change. False ends the
 * acquisition without one. */
static bool decide(struct acquisition *a, struct share_range *piece,
                   bool in_tail)
{
    struct delivery *d = a->d;
    while (a->batch->last < piece->first) {
        a->batch++;
    }
    const struct share_batch *b = a->batch;
    bool in_gap = piece->first < b->first;
    piece->last = share_min(piece->last, in_gap ? b->first - 1 : b->last);
    if (in_gap || b->skipped) {
        *piece = share_range_as(*piece, DELIVERY_SKIPPED);
        return true;
    }
    if (piece->count > 0 || piece->delayed) {
        return lock_piece(a, piece);
    }
    int64_t due = group_due_ms(a);
    if (in_tail && due > d->wall_ms && b->timestamp <= d->wall_ms) {
        /* Later batches arrived later, so they need no ranges of their own. */
        d->held_offset = piece->first;
        d->held_timestamp = b->timestamp;
        return false;
    }
    due = share_max(due, header_due_ms(a, piece));
    if (due <= d->wall_ms) {
        return lock_piece(a, piece);
    }
    piece->state = DELIVERY_WAITING;
    piece->until_ms = due;
    return true;
}

/* ---- one range ----------------------------------------------------------- */
/* Records that failed repeatedly are delivered in ever smaller portions, and
 * finally alone, so that a poison record does not exhaust its neighbours. False
 * if the range must wait for a response of its own. */
static bool isolate_suspects(struct acquisition *a, const struct share_range *r)
{
    int limit = a->d->policy.count_limit;
    int64_t halvings = r->count - share_max(2, (limit + 1) / 2) + 1;
    bool is_last = r->count >= limit - 1;
    if (halvings <= 0) {
        return true;
    }
    if (a->grant->n_records > 0 || (is_last && a->demand->has_records)) {
        return false;
    }
    int64_t size = share_min(share_range_size(r), a->budget);
    a->budget = is_last ? 1 : share_max(1, size >> halvings);
    a->exact = true;
    a->grant->alone = is_last;
    return true;
}

static bool acquire_range(struct acquisition *a, const struct share_range *r,
                          int64_t last)
{
    struct share_range rest = share_range_cut(*r, 0, last);
    if (rest.first > rest.last || !isolate_suspects(a, r)) {
        return false;
    }
    while (rest.first <= rest.last) {
        struct share_range piece = rest;
        if (!decide(a, &piece, r->last == SHARE_TAIL_LAST)) {
            return false;
        }
        share_ranges_push(&a->changes, piece);
        if (a->budget <= 0 || a->changes.n >= LIMIT_SHARE_STEP_RANGES) {
            return false;
        }
        rest.first = piece.last + 1;
    }
    return true;
}

bool delivery_acquire(struct delivery *d, uint64_t member,
                      const struct share_demand *demand,
                      const struct share_extent *extent,
                      struct share_grant *grant)
{
    struct acquisition a = {
        .d = d,
        .member = member,
        .demand = demand,
        .extent = extent,
        .grant = grant,
        .batch = extent->batches,
        .budget = share_min(demand->max_records,
                            d->policy.max_locks - d->summary.acquired),
        .exact = demand->exact,
    };
    int64_t last = share_min(ceiling(d), extent->end - 1);
    ASSERT(delivery_next(d) >= extent->from && delivery_next(d) <= last);
    bool more = a.budget > 0;
    for (uint32_t i = d->summary.first_available; more && i < d->map.n; i++) {
        if (d->map.at[i].state == DELIVERY_AVAILABLE) {
            more = acquire_range(&a, &d->map.at[i], last);
        }
    }
    bool changed = a.changes.n > 0;
    delivery_change(d, &a.changes);
    return changed;
}
