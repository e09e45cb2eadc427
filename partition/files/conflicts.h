/* Which jobs may use a replica's files at the same time. Each job has one row
 * in the table of conflicts.c: what it does to the files, and what it waits
 * for. Pure. */
#ifndef PARTITION_FILES_CONFLICTS_H
#define PARTITION_FILES_CONFLICTS_H

#include <stdbool.h>
#include <stdint.h>

enum file_access {
    FILES_SEND = 1 << 0,    /* a peer reads files, and may return for more */
    FILES_APPEND = 1 << 1,  /* extends the log, from a copy of the list */
    FILES_REWRITE = 1 << 2, /* verifies listed files, and repairs them */
    FILES_BUILD = 1 << 3,   /* writes replacements for listed files */
    FILES_REPLACE = 1 << 4, /* replaces the list or an index, or cuts a file */
    FILES_RECEIVE = 1 << 5, /* writes the leader's state beside the replica's */
    FILES_REMOVE = 1 << 6,  /* removes files whose names may be used again */
    FILES_MISSING = 1 << 7, /* keeps open an active file that has no name */
    FILES_COPY = 1 << 8,    /* copies files by name, without a view */
};

/* Reasons to stop waiting for FILES_SEND. The peer then needs a new manifest,
 * which costs time but no data. */
enum file_yield {
    YIELD_LOW_DISK = 1 << 0,
    YIELD_OVERDUE = 1 << 1, /* the job has waited for LIMIT_SEND_DELAY_MS */
    YIELD_OUTRUN = 1 << 2,  /* the peer reads too slowly ever to catch up */
    /* For a job that recurs and restarts the copy. The copy may be the move
       that relieves the disk, so it must end. */
    YIELD_LOW_DISK_ONCE = 1 << 3,
};

/* Waiting jobs resume in this order. */
enum file_job {
    JOB_FLUSH,
    JOB_RESTORE,
    JOB_REFETCH_SWITCH,
    JOB_EXPIRE,
    JOB_COMPACTION_SWITCH,
    JOB_INDEX_REBUILD,
    JOB_CUT,
    JOB_SWEEP,
    JOB_RECREATE,
    JOB_COMPACTION_OUTPUT,
    JOB_COMPACTION,
    JOB_REFETCH,
    JOB_REPAIR,
    JOB_RECEIVE,
    JOB_BYPASS,
    JOB_FLUSH_WRITE,
    JOB_DROP_ALL,
    JOB_DROP_SNAPSHOT,
    JOB_RECYCLE,
    JOB_KEEP_SPARES,
    JOB_MANIFEST,
    JOB_DESCRIBE,
    JOB_UPLOAD,
    JOB_REPORT_COMPACTED,
    JOB_LEASE,
    JOB_MOVE,
    JOB_REMOVE,
    JOB_UNRESTORED,
    JOB_LOAD,
    N_FILE_JOBS
};

typedef uint32_t file_job_set;
#define JOB_BIT(job) ((file_job_set)1 << (job))
_Static_assert(N_FILE_JOBS <= 32, "a set has one bit for each job");

struct file_rule {
    unsigned does;      /* enum file_access, while the job holds the files */
    unsigned waits_for; /* what no holder may do when the job begins */
    unsigned yields;    /* enum file_yield */
    /* While the job waits, no job that does this begins, unless it waits for
       FILES_MISSING, which may last until an operator frees space. */
    unsigned ahead_of;
    /* What the job takes over from a holder, or must do at once. No job is
       ahead of it there. */
    unsigned inherits;
    bool shared; /* the job does not wait for holders of its own kind */
};

const struct file_rule *file_rule(enum file_job job);
/* What these jobs do, together. */
unsigned file_jobs_do(file_job_set jobs);
/* What the `holders` do that keeps `job` from beginning. */
unsigned file_conflicts(enum file_job job, file_job_set holders);
/* Whether `job` must let one of the `queued` jobs go first. */
bool file_job_is_behind(enum file_job job, file_job_set queued,
                        file_job_set holders);

#endif
