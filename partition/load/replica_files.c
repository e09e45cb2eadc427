#include "partition/load/replica_files.h"

#include "base/assert.h"
#include "base/mem.h"
#include "partition/load/opening.h"
#include "partition/partition_impl.h"
#include "partition/storage/stranded.h"
#include "raft/recovery/unusable.h"

/* The delay before a sweep is repeated that lacked descriptors or space. */
#define SWEEP_AGAIN_MS 100

/* ---- jobs of an open replica --------------------------------------------- */
struct job {
    struct env_work work;
    struct env_timer again;
    struct partition *partition, *copy;
};

static void job_start(struct partition *p, struct partition *copy,
                      void (*run)(struct env_work *work),
                      void (*done)(struct env_work *work))
{
    struct job *job = mem_zalloc(sizeof *job);
    job->partition = p;
    job->copy = copy;
    files_acquire(p, JOB_LOAD);
    partition_ref(p);
    partition_work(p->env, &job->work, run, done, job);
}

static void job_end(struct job *job)
{
    struct partition *p = job->partition;
    load_copy_free(job->copy);
    mem_free(job);
    files_release(p, JOB_LOAD);
    partition_unref(p);
}

/* ---- leftovers after a transfer ------------------------------------------ */
static void sweep_run(struct env_work *work)
{
    struct partition *copy = ((struct job *)work->arg)->copy;
    copy->load.status = leftovers_sweep(copy);
}

static void sweep_done(struct env_work *work);

static void sweep_again(struct env_timer *timer)
{
    struct job *job = timer->arg;
    if (job->partition->life == PARTITION_OPEN) {
        partition_work(job->copy->env, &job->work, sweep_run, sweep_done, job);
    } else {
        job_end(job); /* the next load sweeps */
    }
}

/* No flush may begin before it has succeeded: a file that should have been
 * renamed could be overwritten. */
static void sweep_done(struct env_work *work)
{
    struct job *job = work->arg;
    struct partition *p = job->partition;
    enum err status = job->copy->load.status;
    leftovers_adopt(p, job->copy);
    if (status == ERR_OK) {
        job_end(job);
        return;
    }
    if (err_is_shortage(status)) {
        file_cache_close_unused(p->shard->files);
    } else {
        partition_write_failed(p, "the directory", status);
    }
    env_timer_init(p->env, &job->again, sweep_again, job);
    env_timer_start(&job->again, SWEEP_AGAIN_MS);
}

/* ---- restoring ----------------------------------------------------------- */
void replica_files_received(struct partition *p, struct partition *copy)
{
    ASSERT(p->stored.loaded == NULL && p->life == PARTITION_OPEN);
    p->stored.loaded = copy;
}

void partition_load(struct partition *p)
{
    ASSERT(p->life == PARTITION_OPENING);
    load_files(p->stored.loaded);
}

enum err replica_files_take(struct partition *p, bool is_empty)
{
    struct partition *copy = p->stored.loaded;
    bool are_absent = p->stored.are_absent;
    p->stored.loaded = NULL;
    p->stored.are_absent = false;
    if (copy != NULL && copy->flush.state.index.v == p->flush.state.index.v) {
        enum err status = load_adopt(p, copy);
        load_copy_free(copy);
        if (p->life == PARTITION_OPEN) {
            job_start(p, load_copy_new(p), sweep_run, sweep_done);
        }
        return status;
    }
    load_copy_free(copy);
    if (is_empty && are_absent) {
        p->flush.unusable = p->flush.awaits_load = false;
        p->flush.salvage = SALVAGE_EXACT;
        return ERR_OK;
    }
    ASSERT(p->life == PARTITION_OPENING);
    p->stored.loaded = load_copy_new(p);
    return ERR_NOT_READY;
}

/* ---- unusable files ------------------------------------------------------ */
bool partition_is_rebuilding(const struct partition *p)
{
    return flush_is_unusable(&p->flush) &&
           (files_holders(&p->files, JOB_LOAD) > 0 || p->stored.are_absent);
}

static void set_aside_run(struct env_work *work)
{
    struct partition *copy = ((struct job *)work->arg)->copy;
    copy->load.status = leftovers_set_all_aside(copy);
}

static void set_aside_done(struct env_work *work)
{
    struct job *job = work->arg;
    struct partition *p = job->partition;
    leftovers_adopt(p, job->copy);
    p->stored.aside_error = job->copy->load.status;
    p->stored.are_absent = p->stored.aside_error == ERR_OK;
    job_end(job);
}

enum err replica_files_set_aside(void *sm)
{
    struct partition *p = sm;
    enum err failure = p->stored.aside_error;
    p->stored.aside_error = ERR_OK;
    if (failure != ERR_OK) {
        return failure;
    }
    if (!files_available(p, JOB_LOAD)) {
        return ERR_NOT_READY;
    }
    if (p->stored.are_absent) {
        return ERR_OK;
    }
    job_start(p, load_copy_new(p), set_aside_run, set_aside_done);
    return ERR_NOT_READY;
}

static void rebuild_run(struct env_work *work)
{
    load_files(((struct job *)work->arg)->copy);
}

static void rebuild_done(struct env_work *work)
{
    struct job *job = work->arg;
    struct partition *p = job->partition;
    ASSERT(p->log.applied.v == p->flush.state.index.v);
    enum err status = load_adopt(p, job->copy);
    if (err_is_shortage(status)) {
        p->flush.salvage = SALVAGE_EXACT; /* worth another try */
    } else if (status == ERR_OK && p->life == PARTITION_OPEN) {
        producers_rebuild(p);
        group_files_rebuilt(p->group);
    }
    job_end(job);
}

void replica_files_rebuild(struct partition *p, enum salvage_mode mode)
{
    ASSERT(flush_is_unusable(&p->flush));
    if (partition_is_rebuilding(p) || !files_available(p, JOB_LOAD)) {
        return;
    }
    struct partition *copy = load_copy_new(p);
    copy->flush.salvage = mode;
    p->flush.awaits_load = true;
    job_start(p, copy, rebuild_run, rebuild_done);
}

/* ---- forced recovery ----------------------------------------------------- */
static void keep_run(struct env_work *work)
{
    leftovers_keep(((struct job *)work->arg)->copy);
}

static void keep_done(struct env_work *work)
{
    struct job *job = work->arg;
    leftovers_adopt(job->partition, job->copy);
    job_end(job);
}

void replica_files_keep_aside(struct partition *p)
{
    if (files_available(p, JOB_LOAD)) {
        job_start(p, load_copy_new(p), keep_run, keep_done);
    }
}

static void stranded_run(struct env_work *work)
{
    struct partition *copy = ((struct job *)work->arg)->copy;
    copy->load.status = stranded_save(copy);
    if (copy->load.status == ERR_OK) {
        leftovers_keep(copy);
    }
}

static void stranded_done(struct env_work *work)
{
    const struct job *job = work->arg;
    struct replica_files_state *s = &job->partition->stored;
    s->stranded_saved = job->copy->load.status == ERR_OK;
    s->saved_index = job->copy->flush.state.index;
    s->saved_end = job->copy->log.end;
    keep_done(work);
}

static bool may_have_stranded(const struct partition *p)
{
    const struct replica_files_state *s = &p->stored;
    return !flush_is_unusable(&p->flush) && !group_log_is_intact(p->group) &&
           !(s->stranded_saved && s->saved_index.v == p->flush.state.index.v &&
             s->saved_end.v == p->log.end.v);
}

bool replica_files_save(struct partition *p)
{
    if (files_holders(&p->files, JOB_LOAD) > 0) {
        return false;
    }
    if (may_have_stranded(p)) {
        if (files_available(p, JOB_LOAD)) {
            job_start(p, load_copy_new(p), stranded_run, stranded_done);
        }
        return false;
    }
    /* A rename that has failed is left to leftovers_maintain. */
    if (p->leftovers.aside && !p->leftovers.keep) {
        replica_files_keep_aside(p);
        return false;
    }
    return true;
}
