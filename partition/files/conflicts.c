#include "partition/files/conflicts.h"

#include "base/assert.h"

enum {
    SEND = FILES_SEND,
    APPEND = FILES_APPEND,
    REWRITE = FILES_REWRITE,
    BUILD = FILES_BUILD,
    REPLACE = FILES_REPLACE,
    RECEIVE = FILES_RECEIVE,
    REMOVE = FILES_REMOVE,
    MISSING = FILES_MISSING,
    COPY = FILES_COPY,
    /* The jobs that work from a copy of the list or of the flushed state. */
    WRITERS = APPEND | REPLACE | RECEIVE,

    LOW_DISK = YIELD_LOW_DISK,
    LOW_DISK_ONCE = YIELD_LOW_DISK_ONCE,
    OVERDUE = YIELD_OVERDUE,
    OUTRUN = YIELD_OUTRUN,
};

/* partition/README.md describes the jobs. A job that does nothing is never a
 * holder: it needs no worker, or notices by itself that files have changed. */
#define ROW(job, access, ...) \
    [JOB_##job] = {.does = (access), .waits_for = __VA_ARGS__}
/* clang-format off */
static const struct file_rule rules[N_FILE_JOBS] = {
    /*  job                does             waits for */
    ROW(FLUSH,             APPEND,          WRITERS, .ahead_of = REPLACE),
    ROW(RESTORE,           REPLACE | REWRITE, WRITERS | REWRITE,
                                            .ahead_of = REWRITE,
                                            .inherits = REPLACE),
    ROW(REFETCH_SWITCH,    REPLACE,         WRITERS | REMOVE | SEND,
                                            .yields = LOW_DISK | OVERDUE,
                                            .ahead_of = SEND),
    ROW(EXPIRE,            0,               WRITERS | SEND,
                                            .yields = LOW_DISK | OVERDUE),
    ROW(COMPACTION_SWITCH, REPLACE,         WRITERS),
    ROW(INDEX_REBUILD,     REPLACE | BUILD, WRITERS | BUILD | MISSING,
                                            .ahead_of = BUILD),
    ROW(CUT,               REPLACE,         WRITERS | BUILD),
    ROW(SWEEP,             REPLACE | REMOVE, WRITERS | BUILD | REMOVE | SEND,
                                            .yields = LOW_DISK | OVERDUE),
    ROW(RECREATE,          REPLACE,         WRITERS),
    ROW(COMPACTION_OUTPUT, 0,               REMOVE),
    ROW(COMPACTION,        BUILD,           BUILD | RECEIVE | REMOVE | SEND,
                                            .yields = LOW_DISK_ONCE | OUTRUN),
    ROW(REFETCH,           BUILD | REWRITE, BUILD | RECEIVE | REPLACE,
                                            .inherits = REWRITE),
    ROW(REPAIR,            REWRITE,         REWRITE),
    ROW(RECEIVE,           RECEIVE,         APPEND | REPLACE | REMOVE),
    ROW(BYPASS,            0,               REPLACE | RECEIVE | MISSING),
    ROW(FLUSH_WRITE,       0,               MISSING),
    ROW(DROP_ALL,          0,               BUILD | SEND, .yields = LOW_DISK),
    ROW(DROP_SNAPSHOT,     0,               SEND),
    ROW(RECYCLE,           REMOVE,          BUILD | RECEIVE | REMOVE,
                                            .shared = true),
    ROW(KEEP_SPARES,       0,               COPY),
    ROW(MANIFEST,          SEND,            REPLACE),
    ROW(DESCRIBE,          0,               REPLACE),
    ROW(UPLOAD,            0,               BUILD),
    ROW(REPORT_COMPACTED,  0,               BUILD | RECEIVE),
    ROW(LEASE,             SEND,            0),
    ROW(MOVE,              COPY,            0),
    ROW(REMOVE,            REMOVE,          0),
    ROW(UNRESTORED,        MISSING,         0),
    ROW(LOAD,              REPLACE | REMOVE, WRITERS),
};
/* clang-format on */

const struct file_rule *file_rule(enum file_job job)
{
    ASSERT(job < N_FILE_JOBS);
    return &rules[job];
}

unsigned file_jobs_do(file_job_set jobs)
{
    unsigned does = 0;
    for (; jobs != 0; jobs &= jobs - 1) {
        does |= rules[__builtin_ctz(jobs)].does;
    }
    return does;
}

unsigned file_conflicts(enum file_job job, file_job_set holders)
{
    const struct file_rule *rule = file_rule(job);
    return rule->waits_for &
           file_jobs_do(rule->shared ? holders & ~JOB_BIT(job) : holders);
}

bool file_job_is_behind(enum file_job job, file_job_set queued,
                        file_job_set holders)
{
    const struct file_rule *rule = file_rule(job);
    unsigned barred = 0;
    for (queued &= ~JOB_BIT(job); queued != 0; queued &= queued - 1) {
        enum file_job other = (enum file_job)__builtin_ctz(queued);
        if ((file_conflicts(other, holders) & MISSING) == 0) {
            barred |= rules[other].ahead_of;
        }
    }
    return (rule->does & ~rule->inherits & barred) != 0;
}
