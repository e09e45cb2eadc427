/* Appends the records of one partition_copy to a mirror.
 *
 * Invariants:
 * - The log has no holes: a gap in the source becomes a filler, an empty batch
 *   that spans it. A filler has no leader epoch, because the source's epoch in
 *   a gap is unknown.
 * - Only checked batches are proposed, and no control batch but a transaction
 *   marker. A replica cannot continue after an entry that it cannot parse.
 *
 * Thread: the leader's shard. A worker rewrites the batches that need it. */
#ifndef PARTITION_MIRROR_MIRROR_COPY_H
#define PARTITION_MIRROR_MIRROR_COPY_H

#include "partition/mirror/mirror.h"

enum copy_stage {
    COPY_STAGE_START,
    COPY_STAGE_SKIP,
    COPY_STAGE_RECORDS,
    COPY_STAGE_TAIL,
    COPY_STAGE_ATTACH,
    COPY_STAGE_COMMIT,
    COPY_STAGE_DONE
};

/* The progress of one partition_copy. Zero it before the first run. */
struct copy_job {
    struct partition *partition;
    struct partition_copy *copy;
    enum copy_stage stage;
    size_t used; /* bytes consumed from copy->records */
    /* The next batch, once it is checked; otherwise NULL. */
    const uint8_t *batch;
    struct batch_header header;
    kafka_offset previous_end; /* end offset of the previous batch */
    /* Batches from the worker, which come before the remaining records. */
    struct buffer rewritten;
    size_t rewritten_used;
    kafka_offset rewrite_from;
    enum err rewrite_status;
    struct env_work work;
    bool on_worker;             /* also while `probe` is set */
    struct attach_probe *probe; /* the pending request to the store, or NULL */
    bool probed;
};

/* Continues the copy; the partition must be a ready leader. Returns true when
 * the copy has its result. Otherwise mirror_turn is called when the job can
 * continue. */
bool copy_job_run(struct copy_job *job, struct partition *p,
                  struct partition_copy *copy);
void copy_job_reset(struct copy_job *job);

/* While this returns true, the job must not be run or reset. */
static inline bool copy_job_is_on_worker(const struct copy_job *job)
{
    return job->on_worker;
}

/* ---- for mirror_attach.c ------------------------------------------------- */
/* Ends the job with this result. Returns false. */
bool copy_job_fail(struct copy_job *job, enum copy_result result,
                   const char *message);
/* Appends fillers. Returns true once the log has reached `to`. */
bool copy_job_fill_to(struct copy_job *job, kafka_offset to);
/* Whether fillers may extend the log to this offset. */
bool copy_is_within_reach(const struct partition *p, kafka_offset offset);

#endif
