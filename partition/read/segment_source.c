/* Reads the batches of a fetch from one local segment, on a worker. */
#include "base/assert.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/read/read_source.h"
#include "partition/read/segment_reads.h"

struct segment_job {
    struct env_work work;
    struct source_read *read;
    struct segment_view view;
    struct segment_fetch fetch;
    bool is_uploaded; /* the store has the requested offset too */
};

kafka_offset batches_end(const uint8_t *data, size_t size, kafka_offset from,
                         bool *transactions)
{
    struct batch_header head;
    kafka_offset end = from;
    *transactions = false;
    for (size_t at = 0;
         at < size && batch_header_read(data + at, size - at, &head) == ERR_OK;
         at += batch_size(&head)) {
        end.v = batch_last_offset(&head).v + 1;
        *transactions =
            *transactions || (head.attributes & BATCH_TRANSACTIONAL) != 0;
    }
    return end;
}

/* A read stops at dropped records, so it can skip them only at its start. */
static void check_skipped(struct segment_job *job)
{
    struct source_read *r = job->read;
    enum err e = ERR_OK;
    if (job->view.segment.compaction == 0) {
        r->skips_dropped = true;
    } else {
        e = segment_find_dropped(&job->view, r->offset, &r->skips_dropped);
    }
    r->status = e == ERR_OK ? r->status : e;
}

static void job_run(struct env_work *work)
{
    struct segment_job *job = work->arg;
    struct source_read *r = job->read;
    struct side_entry first;
    uint64_t slot;
    r->status = segment_view_open(&job->view, true);
    if (r->status == ERR_OK) {
        r->status = segment_find_offset(&job->view, r->offset, &slot, &first);
        bool skips = r->status == ERR_NOT_FOUND ||
                     (r->status == ERR_OK && first.base_offset.v > r->offset.v);
        if (skips && job->is_uploaded) {
            check_skipped(job);
        }
    }
    if (r->status == ERR_OK) {
        r->status = segment_fetch(&job->view, slot, &job->fetch);
    }
    r->end = r->status == ERR_NOT_FOUND
                 ? job->view.segment.end
                 : batches_end(job->fetch.data, job->fetch.size, r->offset,
                               &r->transactions);
}

/* All segments were deleted while the read waited for memory. */
static void job_run_empty(struct env_work *work)
{
    struct segment_job *job = work->arg;
    job->read->status = ERR_OK;
    job->read->end = job->read->offset;
    job->fetch.bad.v = -1;
}

static void read_segment(struct source_read *r);

static bool is_in_segments(const struct partition *p, kafka_offset offset)
{
    return !partition_is_closed(p) && partition_segment_count(p) > 0 &&
           offset.v >= partition_segment_at(p, 0).base.v &&
           offset.v < flush_state(&p->flush)->next.v;
}

/* The segment left the log during the read. If others have replaced it, they
 * are read instead. Otherwise the result is empty. */
static void job_canceled(struct segment_job *job)
{
    struct source_read *r = job->read;
    struct partition *p = r->partition;
    mem_free(job->fetch.memory);
    read_buffers_release(p->shard, job->fetch.buffer, true);
    mem_free(job);
    if (is_in_segments(p, r->offset)) {
        read_segment(r);
        return;
    }
    r->status = ERR_OK;
    r->memory = r->data = NULL;
    r->size = 0;
    r->end = r->offset;
    r->bad.v = -1;
    r->reusable = r->skips_dropped = r->transactions = false;
    r->done(r);
}

static void job_done(struct env_work *work)
{
    struct segment_job *job = work->arg;
    struct source_read *r = job->read;
    /* A read that ends before a corrupt batch still succeeds. */
    bool cut_short = r->status == ERR_OK && job->fetch.bad.v >= 0;
    if (partition_view_end(r->partition, &job->view,
                           cut_short ? ERR_CORRUPT : r->status) ==
        ERR_CANCELED) {
        job_canceled(job);
        return;
    }
    read_wait_count(r->partition, job->fetch.device_bytes);
    r->memory = job->fetch.memory;
    r->reusable = job->fetch.reusable;
    read_buffers_release(r->partition->shard, job->fetch.buffer, true);
    r->data = job->fetch.data;
    r->size = job->fetch.size;
    r->bad = job->fetch.bad;
    r->cached = job->fetch.device_bytes == 0;
    if (r->skips_dropped) {
        tier_note_local_gap(
            r->partition, r->offset,
            r->size > 0 ? (kafka_offset){get_i64(r->data)} : r->end);
    }
    page_cache_note_read(r->partition, r->offset, r->end, &job->fetch);
    mem_free(job);
    r->done(r);
}

static void read_segment(struct source_read *r)
{
    struct partition *p = r->partition;
    struct segment_job *job = mem_zalloc(sizeof *job);
    job->read = r;
    job->is_uploaded = r->offset.v < partition_tiered_end(p).v;
    r->skips_dropped = false;
    job->fetch = (struct segment_fetch){
        .max_bytes = r->max_bytes,
        .at_least_one = r->at_least_one,
        .fills_cache = page_cache_admits(p, r->offset, r->max_bytes),
        .buffer = read_buffers_take(p->shard),
        .bad = r->offset};
    if (partition_segment_count(p) == 0) {
        ASSERT(r->offset.v < p->log.start.v);
        partition_read_work(p->env, &job->work, job_run_empty, job_done, job);
        return;
    }
    partition_view_take(p, partition_segment_find(p, r->offset), &job->view);
    segment_read_submit(p, r->offset, &job->work, job_run, job_done, job);
}

const struct read_source segment_source = {.read = read_segment};
