#include "partition/offset_timestamp.h"

#include "base/mem.h"
#include "partition/partition_impl.h"

static void lookup_run(struct env_work *work)
{
    struct partition_timestamp *req = work->arg;
    struct side_entry e;
    uint64_t slot;
    req->status = segment_view_open(req->view, false);
    if (req->status == ERR_OK) {
        req->status = segment_find_offset(req->view, req->from, &slot, &e);
    }
    if (req->status == ERR_OK) {
        req->timestamp_ms = e.max_timestamp;
    }
}

static bool lookup(struct partition_timestamp *req);

static void cache_result(struct partition_timestamp *req)
{
    struct partition *p = req->partition;
    p->timestamp_cache.offset = req->offset;
    p->timestamp_cache.timestamp_ms = req->timestamp_ms;
}

static void lookup_done(struct env_work *work)
{
    struct partition_timestamp *req = work->arg;
    struct partition *p = req->partition;
    kafka_offset end = req->view->segment.end;
    partition_view_give(p, req->view);
    mem_free(req->view);
    req->view = NULL;
    /* compaction may have left nothing there */
    if (req->status == ERR_NOT_FOUND && end.v > req->from.v) {
        req->from = end;
        if (!lookup(req)) {
            return;
        }
    }
    if (req->status == ERR_OK) {
        cache_result(req);
    }
    partition_unref(p);
    req->cb(req);
}

/* False if a worker continues the lookup. */
static bool lookup(struct partition_timestamp *req)
{
    struct partition *p = req->partition;
    uint32_t i = ring_find_offset(&p->ring, req->from);
    const struct log_entry *e =
        i < ring_count(&p->ring) ? ring_at(&p->ring, i) : NULL;
    if (req->from.v >= flush_state(&p->flush)->next.v ||
        (e != NULL && e->base_offset.v <= req->from.v)) {
        req->status = e != NULL ? ERR_OK : ERR_NOT_FOUND;
        req->timestamp_ms = e != NULL ? e->max_timestamp : -1;
        return true;
    }
    size_t segment = partition_segment_find(p, req->from);
    req->view = mem_zalloc(sizeof *req->view);
    partition_view_take(p, segment, req->view);
    partition_work(p->env, &req->work, lookup_run, lookup_done, req);
    return false;
}

int64_t partition_uncommitted_timestamp(const struct partition *p)
{
    if (p->end.v == p->high_watermark.v) {
        return -1;
    }
    uint32_t i = ring_find_offset(&p->ring, (kafka_offset){p->end.v - 1});
    return i < ring_count(&p->ring) ? ring_at(&p->ring, i)->max_timestamp : -1;
}

bool partition_timestamp_at(struct partition *p,
                            struct partition_timestamp *req)
{
    req->partition = p;
    req->timestamp_ms = -1;
    req->from = req->offset.v > p->log_start.v ? req->offset : p->log_start;
    if (req->from.v >= p->high_watermark.v) {
        return true;
    }
    if (p->timestamp_cache.timestamp_ms >= 0 &&
        p->timestamp_cache.offset.v == req->offset.v &&
        req->offset.v >= p->log_start.v) {
        req->timestamp_ms = p->timestamp_cache.timestamp_ms;
        return true;
    }
    if (lookup(req)) {
        if (req->status == ERR_OK) {
            cache_result(req);
        }
        return true;
    }
    partition_ref(p);
    return false;
}
