/* The owner of a replica's files. A job asks it before it uses them, and never
 * asks another job. The rules are in conflicts.h.
 *
 *     if (!files_request(p, JOB_X, resume)) return;   resume asks again
 *     files_acquire(p, JOB_X);
 *     ... workers use the files ...
 *     files_release(p, JOB_X);
 *
 * Waiting jobs resume at the end of the event loop iteration, so no function
 * here but files_wake and files_poll resumes one. Runs on the shard's thread.
 */
#ifndef PARTITION_FILES_OWNER_H
#define PARTITION_FILES_OWNER_H

#include "base/err.h"
#include "partition/files/conflicts.h"

struct partition;
struct segment;
typedef void (*file_job_cb)(struct partition *p);

/* Segments that were changed in place have base offsets in [first, end). */
struct rewritten_segments {
    int64_t first, end;
};

struct file_owner {
    file_job_set held, waiting;
    /* The waiting jobs, and those that have resumed and not yet asked again.
     * They keep their place for LIMIT_FILES_PLACE_MS. */
    file_job_set queued;
    uint32_t holders[N_FILE_JOBS];
    bool wake_due;
    struct file_waiter *waiters; /* by job; NULL until a job has waited */
    /* The holder that stops when a job has to wait for it. */
    enum file_job background;
    file_job_cb give_way;
    struct rewritten_segments rewritten;
};

/* Whether the job may begin now. For jobs that have their own schedule. */
MUST_USE bool files_available(struct partition *p, enum file_job job);
/* The same, but if not, the job waits, and `resume` is called once it may. A
 * closed replica queues nothing. */
MUST_USE bool files_request(struct partition *p, enum file_job job,
                            file_job_cb resume);
/* The job no longer wants the files. It need not be waiting. */
void files_cancel(struct partition *p, enum file_job job);
/* Call only if the files are available to the job, or it waits for nothing. */
void files_acquire(struct partition *p, enum file_job job);
/* Makes a holder background work until it releases the files: `give_way` is
 * called whenever a request conflicts with it. */
void files_set_background(struct partition *p, enum file_job job,
                          file_job_cb give_way);
void files_release(struct partition *p, enum file_job job);
/* Acquires or releases, for a job that has at most one holder. */
void files_set_held(struct partition *p, enum file_job job, bool held);

static inline uint32_t files_holders(const struct file_owner *o,
                                     enum file_job job)
{
    return o->holders[job];
}

static inline bool files_is_waiting(const struct file_owner *o,
                                    enum file_job job)
{
    return (o->waiting & JOB_BIT(job)) != 0;
}

/* Whether a holder does any of `access`. For assertions. */
static inline bool files_in_use(const struct file_owner *o, unsigned access)
{
    return (file_jobs_do(o->held) & access) != 0;
}

/* Whether no holder keeps the job from beginning. A job that holds nothing
 * asserts this where it relies on an earlier answer. */
static inline bool files_still_allow(const struct file_owner *o,
                                     enum file_job job)
{
    return file_conflicts(job, o->held) == 0;
}

/* Call after changing a listed file in place, even if the write failed. A NULL
 * `segment` means that any segment may have changed. */
void files_note_rewrite(struct partition *p, const struct segment *segment);
/* What has changed since the last call. For the job that does FILES_COPY. */
struct rewritten_segments files_take_rewritten(struct partition *p);

/* Resumes the jobs that a release has unblocked. */
void files_wake(struct partition *p);
/* Call periodically, because time and free space also end waits. */
void files_poll(struct partition *p);
/* Empties the queue of a replica that was closed, and ends its lease and the
 * online part of its move. */
void files_closed(struct partition *p);
void files_free(struct partition *p);
void files_check(const struct partition *p);

#endif
