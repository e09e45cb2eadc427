#include "partition/offset_timestamp.h"

#include "base/mem.h"
#include "partition/partition_impl.h"

/* A lookup in files. It works on a copy of the request, because the request may
 * fail while a worker reads. `client` is then NULL. */
struct file_lookup {
    struct partition_timestamp copy, *client;
    struct read_waiter wait;
};

/* Stores the batch's timestamp as the result. Returns false instead if the
 * batch is a transaction marker that the request skips. */
static bool take_batch(struct partition_timestamp *req, kafka_offset base,
                       int16_t attributes, int64_t timestamp_ms)
{
    req->is_marker = (attributes & BATCH_CONTROL) != 0;
    if (req->is_marker && req->skip_markers-- > 0) {
        req->from.v = base.v + 1;
        return false;
    }
    req->timestamp_ms = timestamp_ms;
    return true;
}

static void lookup_run(struct env_work *work)
{
    struct partition_timestamp *req = work->arg;
    struct side_entry e;
    uint64_t slot;
    req->status = segment_view_open(req->view, false);
    while (req->status == ERR_OK) {
        req->status = segment_find_offset(req->view, req->from, &slot, &e);
        if (req->status == ERR_OK &&
            take_batch(req, e.base_offset, e.attributes, e.max_timestamp)) {
            return;
        }
    }
}

static bool lookup(struct partition_timestamp *req);
static void lookup_file(struct partition_timestamp *req);

static void cache_result(struct partition_timestamp *req)
{
    struct partition *p = req->partition;
    p->timestamp_cache.offset = req->from;
    p->timestamp_cache.timestamp_ms = req->is_marker ? -1 : req->timestamp_ms;
}

static void lookup_done(struct env_work *work)
{
    struct partition_timestamp *req = work->arg;
    struct partition *p = req->partition;
    kafka_offset end = req->view->segment.end;
    req->status = partition_view_end(p, req->view, req->status);
    mem_free(req->view);
    req->view = NULL;
    /* Continue in the next segment if the rest of this segment was compacted
     * away, or has only transaction markers. Repeat a canceled read. */
    bool repeats = req->status == ERR_CANCELED;
    if (repeats || (req->status == ERR_NOT_FOUND &&
                    (end.v > req->from.v || req->is_marker))) {
        kafka_offset from = repeats ? req->from : end;
        req->from = from.v > p->log.start.v ? from : p->log.start;
        if (!lookup(req)) {
            lookup_file(req);
            return;
        }
    }
    if (req->status == ERR_OK) {
        cache_result(req);
    }
    struct file_lookup *l = req->arg;
    struct partition_timestamp *client = l->client;
    if (client != NULL) {
        client->timestamp_ms = req->timestamp_ms;
        client->from = req->from;
    }
    read_waiter_end(&l->wait);
    mem_free(l);
    partition_unref(p);
    if (client != NULL) {
        client->cb(client);
    }
}

static void lookup_abandon(struct read_waiter *wait, enum kafka_error error)
{
    struct file_lookup *l = wait->arg;
    struct partition_timestamp *client = l->client;
    (void)error; /* the timestamp stays unknown */
    l->client = NULL;
    client->cb(client);
}

/* Returns true if the lookup is complete, and false if it needs a file. */
static bool lookup(struct partition_timestamp *req)
{
    struct partition *p = req->partition;
    while (req->from.v < tier_intact_start(p).v) {
        req->status = ERR_OK;
        if (take_batch(req, req->from,
                       tier_is_marker(p, req->from) ? BATCH_CONTROL : 0,
                       tier_estimate_timestamp(p, req->from))) {
            return true;
        }
    }
    for (;;) {
        uint32_t i = ring_find_offset(&p->log.ring, req->from);
        const struct log_entry *e =
            i < ring_count(&p->log.ring) ? ring_at(&p->log.ring, i) : NULL;
        bool ended = req->from.v >= p->log.high_watermark.v;
        if (!ended && req->from.v < flush_state(&p->flush)->next.v &&
            (e == NULL || e->base_offset.v > req->from.v)) {
            break;
        }
        req->status = ended || e == NULL ? ERR_NOT_FOUND : ERR_OK;
        if (req->status != ERR_OK ||
            take_batch(req, e->base_offset, e->attributes, e->max_timestamp)) {
            return true;
        }
    }
    return false;
}

static void lookup_file(struct partition_timestamp *req)
{
    struct partition *p = req->partition;
    req->is_marker = false;
    size_t segment = partition_segment_find(p, req->from);
    req->view = mem_zalloc(sizeof *req->view);
    partition_view_take(p, segment, req->view);
    disk_read_submit(p, &req->work, lookup_run, lookup_done, req);
}

int64_t partition_uncommitted_timestamp(const struct partition *p)
{
    if (p->log.end.v == p->log.high_watermark.v) {
        return -1;
    }
    uint32_t i =
        ring_find_offset(&p->log.ring, (kafka_offset){p->log.end.v - 1});
    return i < ring_count(&p->log.ring)
               ? ring_at(&p->log.ring, i)->max_timestamp
               : -1;
}

bool partition_timestamp_at(struct partition *p,
                            struct partition_timestamp *req)
{
    req->partition = p;
    req->timestamp_ms = -1;
    req->from = req->offset.v > p->log.start.v ? req->offset : p->log.start;
    if (req->from.v >= p->log.high_watermark.v) {
        return true;
    }
    if (p->timestamp_cache.timestamp_ms >= 0 &&
        p->timestamp_cache.offset.v == req->from.v) {
        req->timestamp_ms = p->timestamp_cache.timestamp_ms;
        return true;
    }
    if (lookup(req)) {
        if (req->status == ERR_OK) {
            cache_result(req);
        }
        return true;
    }
    if (disk_reads_admit(p) != KAFKA_NONE) {
        return true;
    }
    struct file_lookup *l = mem_alloc(sizeof *l);
    *l = (struct file_lookup){.copy = *req, .client = req};
    l->copy.arg = l;
    partition_ref(p);
    read_waiter_begin(p, &l->wait, lookup_abandon, l);
    lookup_file(&l->copy);
    return false;
}
