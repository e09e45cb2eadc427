/* What an operator must know about a share-partition: the limits that it has
 * reached, invalid delivery times, and waits that outlast retention. */
#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/share/share_queue.h"

#define CHECK_MS 5000
#define REPEAT_MS 600000

/* The retention time that waiting records need: the longest time from a
 * segment's newest timestamp until a record in that segment is due. */
static int64_t longest_wait_ms(const struct share_queue *q)
{
    const struct delivery *d = &q->delivery;
    const struct partition *p = q->partition;
    size_t n = partition_segment_count(p);
    int64_t longest = 0, first = p->log.start.v;
    for (size_t i = 0; i <= n; i++) {
        /* The last iteration treats the unflushed records as one more
         * segment. */
        struct segment s = {.end = p->log.end, .max_timestamp = -1};
        if (i < n) {
            s = partition_segment_at(p, i);
        }
        int64_t time = segment_time(&s) >= 0 ? segment_time(&s) : d->wall_ms;
        int64_t due =
            share_map_summary(&d->map, first, s.end.v - 1).last_wait_end_ms;
        longest = share_max(longest, due - time);
        first = share_max(first, s.end.v);
    }
    return longest;
}

static void check_retention(const struct share_queue *q,
                            struct share_stats *out)
{
    const struct delivery *d = &q->delivery;
    const struct partition_config *c = &q->partition->config;
    struct share_jobs counted = share_budget_counted(q);
    if (c->retention_ms >= 0) {
        int64_t needed =
            share_max(share_max(d->policy.delay_ms, counted.longest_wait_ms),
                      d->summary.waiting > 0 ? longest_wait_ms(q) : 0);
        if (needed > 0 && needed >= c->retention_ms) {
            out->limits |= 1 << SHARE_LIMIT_RETENTION_MS;
            out->retention_needed_ms = needed;
        }
    }
    if (c->retention_bytes < 0) {
        return;
    }
    /* The bytes that retention must keep for the oldest waiting record. */
    struct share_cursor oldest = {
        .map = &d->map, .filter = SHARE_DUE, .due_ms = SHARE_NEVER - 1};
    int64_t offset = share_cursor_next(&oldest) ? oldest.range.first
                     : delivery_tail_is_held(d) ? d->map.tail
                     : counted.n > 0            ? counted.first
                                                : SHARE_NEVER;
    uint64_t bytes = 0;
    for (size_t i = 0; i < partition_segment_count(q->partition); i++) {
        struct segment s = partition_segment_at(q->partition, i);
        bytes += s.end.v > offset ? s.bytes : 0;
    }
    if (bytes > (uint64_t)c->retention_bytes / 4 * 3) {
        out->limits |= 1 << SHARE_LIMIT_RETENTION_BYTES;
    }
}

void share_warnings_find(const struct share_queue *q, struct share_stats *out)
{
    const struct delivery *d = &q->delivery;
    if (delivery_is_full(d) || d->crowded) {
        out->limits |= 1 << SHARE_LIMIT_RANGES;
    }
    if (d->summary.acquired >= d->policy.max_locks) {
        out->limits |= 1 << SHARE_LIMIT_LOCKS;
    }
    if (delivery_order_is_full(d) &&
        delivery_needs_keys(d, d->summary.first_available)) {
        out->limits |= 1 << SHARE_LIMIT_BLOCKED;
    }
    if (q->partition->config.cleanup_delete) {
        check_retention(q, out);
    }
    out->invalid_times =
        (int64_t)(q->state->totals.invalid_times + d->invalid_times);
}

static bool may_log(const struct share_queue *q, int64_t *next_ms)
{
    if (q->delivery.now_ms < *next_ms) {
        return false;
    }
    *next_ms = q->delivery.now_ms + REPEAT_MS;
    return true;
}

static void log_limits(struct share_queue *q)
{
    struct share_stats stats = {0};
    share_warnings_find(q, &stats);
    for (enum share_limit i = 0; i < SHARE_LIMITS; i++) {
        /* Do not log the lock limit, which a busy group often reaches. */
        if (share_limit_in(stats.limits, i) && i != SHARE_LIMIT_LOCKS &&
            may_log(q, &q->warnings.limit_ms[i])) {
            log_warn("partition", "%s: %s group=%s limit=%s",
                     q->partition->name, share_limit_text(i).advice,
                     LOG_VALUE(q->name), share_limit_text(i).name);
        }
    }
}

void share_warnings_log(struct share_queue *q)
{
    struct share_warnings *w = &q->warnings;
    struct delivery *d = &q->delivery;
    if (d->invalid_offset >= 0 && may_log(q, &w->invalid_ms)) {
        log_warn("partition",
                 "%s: a record's delivery time is invalid and was ignored; "
                 "write milliseconds since 1970, or ISO 8601 with a time zone "
                 "group=%s header=%s offset=%lld",
                 q->partition->name, LOG_VALUE(q->name),
                 LOG_VALUE(d->policy.time_header),
                 (long long)d->invalid_offset);
        d->invalid_offset = -1;
    }
    /* No timer is needed: while records wait, the queue runs every second. */
    if (d->now_ms >= w->check_ms) {
        w->check_ms = d->now_ms + CHECK_MS;
        log_limits(q);
    }
}
