#include "partition/files/owner.h"

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/tier/tier_retention.h"

struct file_waiter {
    file_job_cb resume;
    uint64_t queued_ms, resumed_ms;
};

/* ---- the decision -------------------------------------------------------- */
/* Whether the job stops waiting for a peer, which must not fill our disk. */
static bool yields(struct partition *p, enum file_job job)
{
    const struct file_owner *o = &p->files;
    bool low =
        disk_space_runs_low(partition_disk_space(p)) || tier_frees_space(p);
    bool overdue =
        (o->queued & JOB_BIT(job)) != 0 &&
        env_now_ms(p->env) - o->waiters[job].queued_ms >= LIMIT_SEND_DELAY_MS;
    unsigned reasons =
        (low ? YIELD_LOW_DISK : 0U) |
        (low && !transfer_was_restarted(&p->catchup) ? YIELD_LOW_DISK_ONCE
                                                     : 0U) |
        (overdue ? YIELD_OVERDUE : 0U) |
        (transfer_is_outrun(p) ? YIELD_OUTRUN : 0U);
    return (file_rule(job)->yields & reasons) != 0;
}

bool files_available(struct partition *p, enum file_job job)
{
    unsigned conflicts = file_conflicts(job, p->files.held);
    if (conflicts == FILES_SEND && yields(p, job)) {
        conflicts = 0;
    }
    return conflicts == 0 &&
           !file_job_is_behind(job, p->files.queued, p->files.held);
}

/* ---- the queue ----------------------------------------------------------- */
static void wake_later(struct partition *p)
{
    if (p->files.waiting != 0) {
        p->files.wake_due = true;
        partition_turn_later(p);
    }
}

void files_cancel(struct partition *p, enum file_job job)
{
    struct file_owner *o = &p->files;
    if ((o->queued & JOB_BIT(job)) == 0) {
        return;
    }
    o->queued &= ~JOB_BIT(job);
    o->waiting &= ~JOB_BIT(job);
    wake_later(p); /* others may have been behind it */
}

static void enqueue(struct partition *p, enum file_job job, file_job_cb resume)
{
    struct file_owner *o = &p->files;
    if (o->waiters == NULL) {
        o->waiters = mem_zalloc(N_FILE_JOBS * sizeof *o->waiters);
    }
    if ((o->queued & JOB_BIT(job)) == 0) {
        o->waiters[job].queued_ms = env_now_ms(p->env);
    }
    o->waiters[job].resume = resume;
    o->waiting |= JOB_BIT(job);
    o->queued |= JOB_BIT(job);
}

bool files_request(struct partition *p, enum file_job job, file_job_cb resume)
{
    struct file_owner *o = &p->files;
    if (o->give_way != NULL &&
        file_conflicts(job, JOB_BIT(o->background)) != 0) {
        o->give_way(p);
    }
    if (files_available(p, job)) {
        files_cancel(p, job);
        return true;
    }
    if (!partition_is_closed(p)) {
        enqueue(p, job, resume);
    }
    return false;
}

void files_wake(struct partition *p)
{
    struct file_owner *o = &p->files;
    if (!o->wake_due) {
        return;
    }
    o->wake_due = false;
    for (enum file_job job = 0; job < N_FILE_JOBS; job++) {
        if ((o->waiting & JOB_BIT(job)) != 0 && files_available(p, job)) {
            o->waiting &= ~JOB_BIT(job);
            o->waiters[job].resumed_ms = env_now_ms(p->env);
            o->waiters[job].resume(p);
        }
    }
}

void files_poll(struct partition *p)
{
    struct file_owner *o = &p->files;
    if (o->queued == 0) {
        return;
    }
    files_check(p); /* before this hides a lost wake-up */
    for (enum file_job job = 0; job < N_FILE_JOBS; job++) {
        if (!files_is_waiting(o, job) &&
            env_now_ms(p->env) - o->waiters[job].resumed_ms >=
                LIMIT_FILES_PLACE_MS) {
            o->queued &= ~JOB_BIT(job);
        }
    }
    o->wake_due = true;
    files_wake(p);
}

/* ---- holders ------------------------------------------------------------- */
void files_acquire(struct partition *p, enum file_job job)
{
    struct file_owner *o = &p->files;
    unsigned yielded = file_rule(job)->yields != 0 ? FILES_SEND : 0U;
    ASSERT(file_rule(job)->does != 0 && (o->waiting & JOB_BIT(job)) == 0);
    ASSERT((file_conflicts(job, o->held) & ~yielded) == 0);
    o->holders[job]++;
    o->held |= JOB_BIT(job);
    if ((file_rule(job)->does & FILES_MISSING) != 0) {
        wake_later(p); /* its waiters are no longer ahead of others */
    }
}

void files_set_background(struct partition *p, enum file_job job,
                          file_job_cb give_way)
{
    ASSERT(p->files.holders[job] == 1 && p->files.give_way == NULL);
    p->files.background = job;
    p->files.give_way = give_way;
}

void files_release(struct partition *p, enum file_job job)
{
    struct file_owner *o = &p->files;
    ASSERT(o->holders[job] > 0);
    if (--o->holders[job] > 0) {
        return;
    }
    o->held &= ~JOB_BIT(job);
    if (o->background == job) {
        o->give_way = NULL;
    }
    wake_later(p);
}

void files_set_held(struct partition *p, enum file_job job, bool held)
{
    ASSERT(p->files.holders[job] <= 1);
    if (held && p->files.holders[job] == 0) {
        files_acquire(p, job);
    } else if (!held && p->files.holders[job] == 1) {
        files_release(p, job);
    }
}

/* ---- changes in place ---------------------------------------------------- */
void files_note_rewrite(struct partition *p, const struct segment *segment)
{
    struct rewritten_segments *w = &p->files.rewritten;
    int64_t first = segment == NULL ? 0 : segment->base.v;
    int64_t end = segment == NULL ? INT64_MAX : first + 1;
    w->first = w->end == 0 || first < w->first ? first : w->first;
    w->end = end > w->end ? end : w->end;
}

struct rewritten_segments files_take_rewritten(struct partition *p)
{
    struct rewritten_segments taken = p->files.rewritten;
    p->files.rewritten = (struct rewritten_segments){0};
    return taken;
}

/* ---- life cycle and invariants ------------------------------------------- */
void files_closed(struct partition *p)
{
    ASSERT(partition_is_closed(p));
    p->files.waiting = p->files.queued = 0;
    files_set_held(p, JOB_LEASE, false);
    files_set_held(p, JOB_MOVE, false);
}

void files_free(struct partition *p)
{
    ASSERT(p->files.held == 0 && p->files.queued == 0);
    mem_free(p->files.waiters);
}

void files_check(const struct partition *p)
{
    const struct file_owner *o = &p->files;
    ASSERT((o->waiting & ~o->queued) == 0);
    ASSERT(IMPLIES(partition_is_closed(p), o->queued == 0));
    ASSERT(IMPLIES(o->wake_due, p->turn.queued));
    /* At most one job writes the log or the list. */
    unsigned writers =
        file_jobs_do(o->held) & (FILES_APPEND | FILES_REPLACE | FILES_RECEIVE);
    ASSERT((writers & (writers - 1)) == 0);
    /* No job waits without a holder, or a job that goes first. */
    for (file_job_set left = o->waiting; left != 0 && !o->wake_due;
         left &= left - 1) {
        enum file_job job = (enum file_job)__builtin_ctz(left);
        ASSERT(file_conflicts(job, o->held) != 0 ||
               file_job_is_behind(job, o->queued, o->held));
    }
}
