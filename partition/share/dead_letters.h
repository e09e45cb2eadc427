/* Writes a share-partition's rejected and exhausted records to its dead-letter
 * topic, one batch at a time. A record is written only after its failure is
 * committed, and is finished only after the write is. Failed writes are retried
 * without limit, so a dead letter may be written twice but is never dropped.
 * Runs on the shard's thread; a worker builds the batch. */
#ifndef PARTITION_SHARE_DEAD_LETTERS_H
#define PARTITION_SHARE_DEAD_LETTERS_H

#include "partition/share/share_op.h"

struct share_queue;

/* All zero at first. */
struct dead_letters {
    struct dead_letter_job *job; /* in progress, or NULL */
    int64_t retry_ms, warn_ms;   /* neither happens before its time */
    uint32_t n_failures;         /* since the last success */
};

/* Continues the work, before the queue proposes its journal. */
void dead_letters_run(struct share_queue *q);
void dead_letters_stop(struct dead_letters *letters);
/* The receiving side: SHARE_OP_APPEND. */
void dead_letters_append(struct partition *p, struct share_op *op);

#endif
