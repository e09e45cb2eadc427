#include "partition/storage/recycle.h"

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"
#include "raft/recovery/unusable.h"

/* A replica keeps one spare, or as many as fit into this size. */
#define SPARE_BYTES_MAX ((uint64_t)256 << 20)
#define PAUSE_MS 60000

struct recycle_job {
    struct env_work work;
    struct partition *partition;
    kafka_offset base;
    uint32_t era;
    uint64_t size; /* of a new spare, or to which the active segment is cut */
    enum err status;
};

static void job_submit(struct recycle_job fields,
                       void (*run)(struct env_work *work),
                       void (*done)(struct env_work *work))
{
    struct recycle_job *job = mem_alloc(sizeof *job);
    *job = fields;
    partition_ref(job->partition);
    partition_work(job->partition->env, &job->work, run, done, job);
}

static void job_free(struct env_work *work)
{
    struct recycle_job *job = work->arg;
    struct partition *p = job->partition;
    mem_free(job);
    partition_unref(p);
}

static bool may_keep_old_bytes(struct partition *p)
{
    return p->life == PARTITION_OPEN && !p->config.deleted &&
           env_now_ms(p->env) >= p->recycling.paused_until_ms &&
           files_available(p, JOB_KEEP_SPARES) && !raft_disk_is_dead(p->disk) &&
           disk_space_has_surplus(partition_disk_space(p));
}

/* Whether a worker may have the segment's file open. */
static bool may_be_open(struct partition *p, const struct segment *s)
{
    return !files_available(p, JOB_RECYCLE) ||
           segments_may_be_viewed(&p->segments, s);
}

/* Spares must not cause the purge of a deleted topic. */
static void report_size(struct partition *p)
{
    struct recycling *r = &p->recycling;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < r->n_spares; i++) {
        bytes += r->spares[i].bytes;
    }
    disk_disposable_set(&r->size, partition_disk_space(p), bytes);
}

void recycle_free(struct partition *p)
{
    disk_disposable_deleted(&p->recycling.size);
}

/* ---- removing spares ----------------------------------------------------- */
static void remove_run(struct env_work *work)
{
    struct recycle_job *job = work->arg;
    char path[LIMIT_PATH];
    segment_path(path, job->partition->dir, job->base.v, SEGMENT_SPARE);
    job->status = removal_discard(job->partition->env, path, REMOVAL_OBSOLETE);
}

static void remove_done(struct env_work *work)
{
    const struct recycle_job *job = work->arg;
    if (job->status != ERR_OK && job->status != ERR_NOT_FOUND) {
        leftovers_retry(job->partition);
    }
    job_free(work);
}

static void spare_remove(struct partition *p, kafka_offset base)
{
    if (!partition_is_closed(p) && !raft_disk_is_dead(p->disk)) {
        job_submit((struct recycle_job){.partition = p, .base = base},
                   remove_run, remove_done);
    }
}

void recycle_give_up(struct partition *p)
{
    struct recycling *r = &p->recycling;
    r->era++;
    r->busy_until_ms = r->excess_until_ms = 0;
    for (uint32_t i = 0; i < r->n_spares; i++) {
        r->spares[i].until_ms = 0;
    }
}

void recycle_pause(struct partition *p)
{
    p->recycling.paused_until_ms = env_now_ms(p->env) + PAUSE_MS;
    recycle_maintain(p);
}

/* ---- making spares ------------------------------------------------------- */
static void keep_run(struct env_work *work)
{
    struct recycle_job *job = work->arg;
    const struct partition *p = job->partition;
    enum err e = removal_apply_segment(
        p->env, p->dir, &(struct segment){.base = job->base},
        (struct removal_cause){.reason = REMOVAL_EXPIRED,
                               .facts = REMOVAL_RECYCLABLE});
    /* No crash may bring back the old name with new contents. */
    job->status = e == ERR_OK ? env_dir_sync(p->env, p->dir) : e;
}

static void keep_done(struct env_work *work)
{
    struct recycle_job *job = work->arg;
    struct partition *p = job->partition;
    struct recycling *r = &p->recycling;
    ASSERT(r->n_pending > 0 && r->n_spares < RECYCLE_SPARES_MAX);
    r->n_pending--;
    if (job->status == ERR_OK && job->era == r->era) {
        ASSERT(files_still_allow(&p->files, JOB_KEEP_SPARES));
        r->spares[r->n_spares++] = (struct spare_file){
            job->base, env_now_ms(p->env) + p->shard->options.recycle_ms,
            job->size};
        report_size(p);
    } else {
        spare_remove(p, job->base);
    }
    if (job->status != ERR_OK) {
        leftovers_retry(p);
    }
    if (job->status == ERR_IO) { /* a flush's fsync may now miss this error */
        partition_write_failed(p, "a recycled segment", job->status);
    }
    files_release(p, JOB_RECYCLE);
    job_free(work);
}

bool recycle_offer(struct partition *p, const struct segment *s)
{
    struct recycling *r = &p->recycling;
    uint64_t n = r->n_spares + r->n_pending;
    ASSERT(s->end.v <= flush_local_start(&p->flush).v);
    if (!retention_covers(p, s)) { /* DeleteRecords has removed the segment */
        recycle_give_up(p);
    }
    bool fits = n == 0 || (n < RECYCLE_SPARES_MAX &&
                           (n + 1) * s->bytes <= SPARE_BYTES_MAX);
    return fits && env_now_ms(p->env) < r->busy_until_ms &&
           may_keep_old_bytes(p) && s->generation == 0 &&
           s->bytes >= p->shard->options.recycle_bytes_min &&
           !may_be_open(p, s);
}

void recycle_take(struct partition *p, const struct segment *s)
{
    struct recycling *r = &p->recycling;
    ASSERT(s->generation == 0 &&
           r->n_spares + r->n_pending < RECYCLE_SPARES_MAX);
    ASSERT(files_still_allow(&p->files, JOB_KEEP_SPARES));
    r->n_pending++;
    file_cache_forget(p->shard->files, p->number, s->base.v);
    files_acquire(p, JOB_RECYCLE);
    job_submit(
        (struct recycle_job){
            .partition = p, .base = s->base, .era = r->era, .size = s->bytes},
        keep_run, keep_done);
}

/* ---- using spares -------------------------------------------------------- */
void recycle_flush_begins(struct partition *p, struct settle *s)
{
    struct recycling *r = &p->recycling;
    uint64_t now = env_now_ms(p->env);
    if (s->anew) { /* all records were deleted */
        recycle_give_up(p);
    }
    if (s->anew || s->n_closed == s->n_closed_before) {
        return;
    }
    r->busy_until_ms = now + p->shard->options.recycle_ms;
    if (r->n_spares > 0 && now < r->spares[r->n_spares - 1].until_ms) {
        const struct spare_file *newest = &r->spares[--r->n_spares];
        ASSERT(newest->base.v < s->from.base.v);
        ASSERT(files_still_allow(&p->files, JOB_KEEP_SPARES));
        s->has_spare = r->has_excess = true;
        s->spare = newest->base;
        r->excess_until_ms = newest->until_ms;
        report_size(p);
    }
}

void recycle_flush_ended(struct partition *p, const struct settle *s)
{
    struct recycling *r = &p->recycling;
    if (s->recycled) {
        p->shard->recycled_segments++;
        r->reused = s->to.base;
    } else if (s->has_spare) {
        spare_remove(p, s->spare);
    }
    /* The retry of a failed flush opens the file that the failed one reused. */
    r->has_excess |=
        s->created && r->reused.v > 0 && s->to.base.v == r->reused.v;
}

/* ---- cutting the active segment ------------------------------------------ */
void recycle_found_excess(struct partition *p)
{
    p->recycling.has_excess = true;
    p->recycling.excess_until_ms = 0;
}

static void cut_run(struct env_work *work)
{
    struct recycle_job *job = work->arg;
    const struct partition *p = job->partition;
    char path[LIMIT_PATH];
    struct env_file *file;
    segment_path(path, p->dir, job->base.v, "log");
    job->status = env_file_open(p->env, path, ENV_FILE_WRITE, &file);
    if (job->status == ERR_OK) {
        job->status = removal_cut(file, job->size);
        /* No flush may follow, and a power loss would undo the cut. */
        job->status = job->status == ERR_OK ? env_file_sync(file) : job->status;
        env_file_close(file);
    }
}

static void cut_done(struct env_work *work)
{
    struct recycle_job *job = work->arg;
    struct partition *p = job->partition;
    files_release(p, JOB_CUT);
    if (job->status == ERR_IO) { /* a flush's fsync may now miss this error */
        partition_write_failed(p, "the active segment", job->status);
    }
    /* Otherwise a failed cut harms no record, and is tried again. */
    p->recycling.has_excess = job->status != ERR_OK;
    job_free(work);
}

static void cut_excess(struct partition *p)
{
    const struct log_state *state = flush_state(&p->flush);
    if (state->slots == 0) {
        p->recycling.has_excess = false;
        return;
    }
    /* A replica with a corrupt log may have the last copy of records there. */
    if (!group_log_is_intact(p->group) || raft_disk_is_dead(p->disk) ||
        !files_request(p, JOB_CUT, recycle_maintain)) {
        return;
    }
    /* The WAL bypass may still be writing a run that began earlier. */
    ASSERT(bypass_bytes_in_use(p) >= bypass_needed_bytes(p));
    files_acquire(p, JOB_CUT);
    job_submit((struct recycle_job){.partition = p,
                                    .base = state->base,
                                    .size = bypass_bytes_in_use(p)},
               cut_run, cut_done);
}

void recycle_maintain(struct partition *p)
{
    struct recycling *r = &p->recycling;
    uint64_t now = env_now_ms(p->env);
    if (p->life != PARTITION_OPEN || flush_is_unusable(&p->flush)) {
        return;
    }
    if (!may_keep_old_bytes(p)) {
        recycle_give_up(p);
    }
    while (r->n_spares > 0 && now >= r->spares[0].until_ms) {
        spare_remove(p, r->spares[0].base);
        r->n_spares--;
        memmove(r->spares, r->spares + 1, r->n_spares * sizeof r->spares[0]);
    }
    report_size(p);
    if (r->has_excess && now >= r->excess_until_ms) {
        cut_excess(p);
    }
}
