/* Reads the log for the acquisitions of one share-partition.
 *
 * Due records and retries are scattered over the log, and each may need a read
 * of its own. An acquisition therefore extracts its records from one window
 * after another, for a short time. If records become due faster than they are
 * read, the lowest offsets would starve the others. So in a group with a time
 * header, every second acquisition continues a sweep over all offsets.
 *
 * In a group that orders keys, a busy key has one more record available after
 * each acknowledgement, and would keep the tail from ever being read. So an
 * acquisition that stays short without reaching the tail is followed by one
 * that starts there. */
#include <utlist.h>

#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/share/share_extract.h"
#include "partition/share/share_queue.h"

#define LARGE_READ_BYTES (1 << 20)
/* A read of this size uses the page cache, and does not disturb the partition's
 * read-ahead. */
#define SMALL_READ_BYTES (192 << 10)
#define WINDOW_KEEP_MS 1000
/* The most reads and acquisitions of one queue per event loop iteration. */
#define TURN_STEPS 32
/* An acquisition that already has records starts no further read after this
 * time or this many bytes. */
#define GATHER_MS 50
#define GATHER_BYTES (128 << 10)
/* The scan for scheduled records pauses this long, because the members' own
 * reads may make the scan unnecessary. */
#define SCAN_PAUSE_MS 200
/* The scan waits for the members once it has passed this many available
 * records, so that the state of an unused group stops growing. */
#define SCAN_LEAD_RECORDS 100000

/* The next offset to deliver, never below the log start. The map may still list
 * deleted records, because they are dropped in steps. */
static int64_t next_from(const struct share_queue *q, int64_t from)
{
    return delivery_next(&q->delivery,
                         share_max(from, q->partition->log.start.v));
}

/* While a read waits for the object store, the partition counts as having no
 * records, so that it does not delay the other partitions of a ShareFetch. */
static bool awaits_store(const struct share_queue *q)
{
    return q->reading != NULL && !(*q->reading)->ready &&
           (*q->reading)->fetch.cold;
}

bool share_has_records(const struct share_queue *q)
{
    return !awaits_store(q) && next_from(q, 0) < share_queue_end(q);
}

/* ---- extracting ---------------------------------------------------------- */
static void extract(struct env_work *work)
{
    struct share_op *op = work->arg;
    share_extract(&op->records->grant, &op->records->extracted);
}

/* Completes the acquisition, or submits it again to gather more records. It
 * cannot continue directly, because its queue may have been freed meanwhile. */
static void extracted(struct env_work *work)
{
    struct share_op *op = work->arg;
    struct share_records *r = op->records;
    struct partition *p = r->partition;
    if (r->has_more && r->grant.bytes < GATHER_BYTES &&
        !partition_is_closed(p) &&
        (int64_t)env_now_ms(p->env) < r->gather_until_ms) {
        share_window_drop(&r->window);
        partition_share(p, op);
    } else {
        op->cb(op);
    }
    partition_unref(p);
}

static void start_extraction(struct share_queue *q, struct share_op *op)
{
    op->drained = !share_has_records(q);
    op->records->partition = q->partition;
    DL_DELETE(q->acquiring, op);
    partition_ref(q->partition);
    partition_read_work(q->partition->env, &op->records->work, extract,
                        extracted, op);
}

/* ---- acquiring ----------------------------------------------------------- */
static void finish_acquire(struct share_queue *q, enum kafka_error error)
{
    q->acquiring->drained = !share_has_records(q);
    share_complete(q->partition, &q->acquiring, q->acquiring, error);
}

/* The size of a backlog read, which shrinks when fetch memory is in demand.
 * With many busy partitions, large windows would be dropped half used. */
static int32_t backlog_read_bytes(const struct partition_shard *shard)
{
    return fetch_read_bytes(&shard->fetch) < shard->options.read_bytes_max / 4
               ? LARGE_READ_BYTES
               : SMALL_READ_BYTES;
}

static void start_read(struct share_queue *q, int64_t offset)
{
    const struct delivery *d = &q->delivery;
    bool in_tail = offset >= d->map.tail;
    q->reading = &q->windows[in_tail ? WINDOW_BACKLOG : WINDOW_REDELIVERY];
    share_window_drop(q->reading);
    *q->reading = share_window_read(
        q->partition, offset,
        in_tail ? backlog_read_bytes(q->partition->shard) : SMALL_READ_BYTES,
        &d->policy);
}

/* Handles the result of the pending read, if it is ready. Returns false if
 * acquisitions must wait. */
static bool finish_read(struct share_queue *q)
{
    const struct share_window *w = *q->reading;
    if (!w->ready) {
        return false;
    }
    q->reading = NULL;
    if (w->error == KAFKA_KAFKA_STORAGE_ERROR) {
        q->sweeps = false; /* the lowest offsets may still be readable */
        share_complete_all(q->partition, &q->acquiring, w->error);
    } else if (w->extent.n_batches == 0) {
        share_queue_wake_at(q, q->delivery.now_ms + SHARE_RETRY_MS);
        return false;
    }
    return true;
}

/* Gives the oldest waiting acquisition the records that it was granted from
 * `w`. */
static void take_grant(struct share_queue *q, struct share_window *w,
                       const struct share_grant *g, bool from_tail)
{
    const struct delivery *d = &q->delivery;
    struct share_op *op = q->acquiring;
    if (op->records == NULL) {
        op->records = mem_zalloc(sizeof *op->records);
        op->records->gather_until_ms =
            op->deadline_ms - SHARE_WAIT_MS + GATHER_MS;
        op->records->sweeps = q->sweeps;
        q->sweeps = !q->sweeps && d->policy.time_header[0] != '\0';
    }
    struct share_records *r = op->records;
    r->grant = *g;
    r->window = share_window_ref(w);
    r->has_more = g->n_records < op->demand.max_records && !g->has_suspects &&
                  next_from(q, g->from) < d->map.tail;
    if (r->sweeps) {
        q->sweep_offset = from_tail ? 0 : g->from;
    }
    if (d->order.is_on) {
        q->sweeps = !from_tail && g->n_records < op->demand.max_records;
        q->sweep_offset = SHARE_NEVER;
    }
    if (r->has_more || g->n_records < g->n_offsets) {
        start_extraction(q, op);
    } else {
        finish_acquire(q, KAFKA_NONE);
    }
}

static void acquire_from(struct share_queue *q, struct share_window *w,
                         int64_t offset)
{
    struct share_op *op = q->acquiring;
    struct share_grant grant =
        op->records != NULL ? op->records->grant : (struct share_grant){0};
    int32_t before = grant.n_records;
    bool from_tail = offset >= q->delivery.map.tail;
    grant.from = offset;
    bool changed = delivery_acquire(&q->delivery, op->member, &op->demand,
                                    &w->extent, &grant);
    if (grant.n_records > before) {
        take_grant(q, w, &grant, from_tail);
    } else if (!changed || before > 0) {
        finish_acquire(q, KAFKA_NONE);
    }
}

static bool declines(const struct share_queue *q, struct share_op *op,
                     int64_t offset)
{
    if (op->min_bytes <= 1 || op->records != NULL) {
        return false;
    }
    int64_t bytes = partition_available(
        q->partition, (kafka_offset){offset},
        (int8_t)q->delivery.policy.read_committed, op->min_bytes);
    op->declined_bytes = bytes < op->min_bytes ? (int32_t)bytes : 0;
    return bytes < op->min_bytes;
}

/* Drops the other windows that have the added offsets. They may be older, and
 * still have a record that was compacted since, which the table lacks. */
static void add_keys(struct share_queue *q, const struct share_window *w)
{
    const struct delivery_order *order = &q->delivery.order;
    int64_t from = order->end;
    delivery_order_add(&q->delivery, &w->extent);
    share_budget_keys(q);
    for (int i = 0; i < WINDOW_COUNT; i++) {
        const struct share_window *other = q->windows[i];
        if (other != NULL && other != w && other->extent.end > from &&
            other->extent.from < order->end) {
            share_window_drop(&q->windows[i]);
        }
    }
}

static struct share_window *window_at(const struct share_queue *q,
                                      int64_t offset)
{
    for (int i = 0; i < WINDOW_COUNT; i++) {
        if (share_window_serves(q->windows[i], offset, &q->delivery.policy)) {
            return q->windows[i];
        }
    }
    return NULL;
}

static void acquire_step(struct share_queue *q, int64_t offset)
{
    bool needs_keys = delivery_needs_keys(&q->delivery, offset);
    if (needs_keys) {
        offset = delivery_order_next(&q->delivery, q->partition->log.start.v);
    }
    struct share_window *w = window_at(q, offset);
    if (w == NULL) {
        start_read(q, offset);
    } else if (needs_keys) {
        add_keys(q, w);
    } else {
        acquire_from(q, w, offset);
    }
}

static int64_t next_offset(const struct share_queue *q)
{
    const struct share_records *r = q->acquiring->records;
    if (r != NULL) {
        int64_t next = next_from(q, r->grant.from);
        return next < q->delivery.map.tail ? next : SHARE_NEVER;
    }
    const struct share_policy *policy = &q->delivery.policy;
    int64_t next =
        q->sweeps && (policy->orders_keys || policy->time_header[0] != '\0')
            ? next_from(q, share_min(q->sweep_offset, q->delivery.map.tail))
            : SHARE_NEVER;
    return next < share_queue_end(q) ? next : next_from(q, 0);
}

static void serve_acquires(struct share_queue *q)
{
    int steps = 0;
    while ((q->reading == NULL || finish_read(q)) && q->acquiring != NULL) {
        int64_t next = next_offset(q);
        if (next >= share_queue_end(q) ||
            declines(q, q->acquiring, next_from(q, 0))) {
            finish_acquire(q, KAFKA_NONE);
        } else if (steps++ < TURN_STEPS) {
            acquire_step(q, next);
        } else {
            share_queue_wake_at(q, 0);
            return;
        }
    }
}

/* A window is kept briefly, while it has unfinished records and other fetches
 * do not need its memory. */
static void trim_windows(struct share_queue *q)
{
    const struct delivery *d = &q->delivery;
    for (int i = 0; i < WINDOW_COUNT; i++) {
        const struct share_window *w = q->windows[i];
        if (w == NULL || q->reading == &q->windows[i]) {
            continue;
        }
        if (d->now_ms >= w->ready_ms + WINDOW_KEEP_MS ||
            d->map.start >= w->extent.end ||
            !fetch_has_spare_memory(q->partition->shard)) {
            share_window_drop(&q->windows[i]);
        } else {
            share_queue_wake_at(q, w->ready_ms + WINDOW_KEEP_MS);
        }
    }
}

/* ---- scanning ------------------------------------------------------------ */
/* Whether to scan ahead for scheduled records. There is no scan if the group
 * has a delay (which holds back the whole backlog anyway), if the partition is
 * a read-only mirror, or if the disk is full. */
static bool may_scan(const struct share_queue *q)
{
    const struct delivery *d = &q->delivery;
    const struct partition *p = q->partition;
    const struct partition_shard_options *o = &p->shard->options;
    int64_t unread =
        SHARE_TAIL_LAST - share_max(q->scan.offset, d->map.tail) + 1;
    int64_t due = d->summary.available - unread - share_budget_counted(q).n;
    return d->large && due < SCAN_LEAD_RECORDS &&
           d->policy.time_header[0] != '\0' && d->policy.delay_ms == 0 &&
           (q->budget.only_counts || (!delivery_is_full(d) && !d->crowded)) &&
           d->journal.n < LIMIT_SHARE_CHANGES &&
           mirror_check_write(p) == KAFKA_NONE &&
           (o->refuses == NULL ||
            o->refuses(o->refuses_arg, &p->id, 1) == NULL);
}

static void finish_scan(struct share_queue *q)
{
    struct share_scan *s = &q->scan;
    const struct share_extent *x = &s->window->extent;
    bool usable = may_scan(q) &&
                  share_window_serves(s->window, x->from, &q->delivery.policy);
    /* Pause if the members have overtaken the scan, which would then only
     * repeat their reads. */
    bool overtaken = q->delivery.map.tail > x->from;
    if (usable) {
        if (q->budget.only_counts) {
            share_budget_count(q, x);
        } else {
            delivery_schedule(&q->delivery, x);
        }
        s->offset = x->end;
    }
    if (!usable || overtaken || s->offset >= share_queue_end(q)) {
        s->next_ms = q->delivery.now_ms + SCAN_PAUSE_MS;
    }
    share_window_drop(&s->window);
}

/* Finds the scheduled records that no member has reached, so that a later fetch
 * need not read past them, and so that statistics and warnings include them. */
static void scan(struct share_queue *q)
{
    struct share_scan *s = &q->scan;
    const struct delivery *d = &q->delivery;
    if (s->window != NULL && s->window->ready) {
        finish_scan(q);
    }
    s->offset = share_max(s->offset, d->map.tail);
    if (s->window != NULL || s->offset >= share_queue_end(q) || !may_scan(q)) {
        return;
    }
    if (d->now_ms >= s->next_ms) {
        s->window = share_window_read(q->partition, s->offset,
                                      backlog_read_bytes(q->partition->shard),
                                      &d->policy);
    }
    if (s->window == NULL || s->window->ready) {
        share_queue_wake_at(q, s->next_ms);
    }
}

void share_serve(struct share_queue *q)
{
    serve_acquires(q);
    while (q->acquiring != NULL && awaits_store(q)) {
        finish_acquire(q, KAFKA_NONE);
    }
    trim_windows(q);
    scan(q);
}
