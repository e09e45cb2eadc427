/* How the share groups of a partition divide its limit on ranges, so that idle
 * groups do not stop the groups that have consumers.
 *
 * An idle group grows only by the scan for scheduled records. From a quarter of
 * the limit on, the scan only counts them, for the statistics and warnings.
 * Idle groups count against the active groups only from three quarters on.
 *
 * The tables of keys of a shard's ordered groups divide a quarter of its memory
 * for reads. A table may grow to half of what the others leave, so tables that
 * grow together get equal parts, and some is left for the next one. */
#include "base/assert.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/share/share_queue.h"

/* This much of each table is not counted. It is enough for the records that a
 * table may always have. */
#define KEY_BYTES_UNCOUNTED (16 << 10)

bool share_queue_is_idle(const struct share_queue *q)
{
    const struct delivery *d = &q->delivery;
    return d->now_ms >= q->budget.active_until_ms && d->summary.acquired == 0;
}

void share_budget_refresh(struct share_queue *q,
                          const struct share_usage *usage)
{
    struct delivery *d = &q->delivery;
    struct share_budget *b = &q->budget;
    uint64_t limit = d->large ? LIMIT_SHARE_LARGE_PARTITION_RANGES
                              : LIMIT_SHARE_PARTITION_RANGES;
    d->half_crowded = usage->active >= limit / 2 || usage->all >= limit / 4 * 3;
    d->crowded = usage->all >= limit;
    if (!share_queue_is_idle(q) && b->only_counts) {
        /* Scan the counted records again, to record their times. */
        *b = (struct share_budget){.active_until_ms = b->active_until_ms};
        q->scan.offset = 0;
        share_window_drop(&q->scan.window);
    } else if (share_queue_is_idle(q) && usage->all >= limit / 4) {
        b->only_counts = true;
    }
}

static void add_jobs(struct share_jobs *sum, const struct share_jobs *jobs)
{
    sum->first = sum->n > 0 ? share_min(sum->first, jobs->first) : jobs->first;
    sum->n += jobs->n;
    sum->last_due_ms = share_max(sum->last_due_ms, jobs->last_due_ms);
    sum->longest_wait_ms =
        share_max(sum->longest_wait_ms, jobs->longest_wait_ms);
}

static struct share_jobs *bucket_of(struct share_budget *b, int64_t due_ms)
{
    int i = 0;
    while (i < SHARE_JOB_BUCKETS - 1 &&
           (due_ms - b->counts_from_ms) >> i > 1000) {
        i++;
    }
    return &b->counted[i];
}

void share_budget_count(struct share_queue *q, const struct share_extent *x)
{
    const struct delivery *d = &q->delivery;
    const struct share_batch *batch = x->batches;
    if (share_budget_counted(q).n == 0) {
        memset(q->budget.counted, 0, sizeof q->budget.counted);
        q->budget.counts_from_ms = share_max(0, d->wall_ms);
    }
    for (uint32_t i = 0; i < x->times.n; i++) {
        struct share_range r = share_range_cut(
            x->times.at[i], share_max(d->map.tail, q->scan.offset), x->end - 1);
        if (r.first > r.last || r.until_ms <= share_max(0, d->wall_ms)) {
            continue;
        }
        while (batch->last < r.first) {
            batch++;
        }
        int64_t written = batch->timestamp >= 0 ? batch->timestamp : d->wall_ms;
        add_jobs(bucket_of(&q->budget, r.until_ms),
                 &(struct share_jobs){.n = share_range_size(&r),
                                      .first = r.first,
                                      .last_due_ms = r.until_ms,
                                      .longest_wait_ms = r.until_ms - written});
    }
}

struct share_jobs share_budget_counted(const struct share_queue *q)
{
    const struct delivery *d = &q->delivery;
    struct share_jobs sum = {0};
    for (int i = 0; q->budget.only_counts && i < SHARE_JOB_BUCKETS; i++) {
        const struct share_jobs *jobs = &q->budget.counted[i];
        if (jobs->n > 0 && jobs->last_due_ms > d->wall_ms) {
            add_jobs(&sum, jobs);
        }
    }
    /* Retention may have deleted some of them. */
    sum.n = share_min(sum.n, q->scan.offset - d->map.tail);
    return sum.n > 0 ? sum : (struct share_jobs){0};
}

/* ---- tables of keys ------------------------------------------------------ */
static void hold_keys(struct share_queue *q, size_t bytes)
{
    struct partition_shard *shard = q->partition->shard;
    ASSERT(shard->fetch.key_bytes >= q->key_bytes);
    shard->fetch.key_bytes = shard->fetch.key_bytes - q->key_bytes + bytes;
    fetch_hold(shard, &q->key_bytes, bytes);
}

void share_budget_keys(struct share_queue *q)
{
    const struct partition_shard *shard = q->partition->shard;
    struct delivery *d = &q->delivery;
    if (!d->order.is_on && q->key_bytes == 0) {
        return;
    }
    int64_t limit = (int64_t)(shard->options.read_bytes_max / 4);
    int64_t all = (int64_t)shard->fetch.key_bytes;
    int64_t left = limit - (all - (int64_t)q->key_bytes);
    if (q->key_bytes > 0 && all > limit / 2 && share_queue_is_idle(q)) {
        delivery_order_reset(d);
    }
    int64_t bytes =
        (int64_t)key_order_bytes(&d->order.keys) - KEY_BYTES_UNCOUNTED;
    hold_keys(q, (size_t)share_max(0, share_min(bytes, left)));
    d->key_bytes_max = (size_t)share_max(0, left / 2);
    if (q->key_bytes > 0 && d->now_ms < q->budget.active_until_ms) {
        share_queue_wake_at(q, q->budget.active_until_ms);
    }
}

void share_budget_release(struct share_queue *q)
{
    hold_keys(q, 0);
}
