/* Writes a share-partition's rejected and exhausted records to its dead-letter
 * topic, one batch at a time. A record is written only after its failure is
 * committed, and is finished only after the dead letter is committed. Failed
 * writes are retried without limit, so a dead letter may be written twice but
 * is never dropped. Runs on the shard's thread; a worker builds the batch. */
#ifndef PARTITION_SHARE_DEAD_LETTERS_H
#define PARTITION_SHARE_DEAD_LETTERS_H

#include "partition/share/share_op.h"

struct share_queue;

/* Zero-initialize before use. */
struct dead_letters {
    struct dead_letter_job *job; /* in progress, or NULL */
    int64_t retry_ms, warn_ms;   /* earliest next retry and next warning */
    uint32_t n_failures;         /* failed attempts since the last success */
};

/* Continues writing dead letters. Call before the queue proposes its
 * journal. */
void dead_letters_run(struct share_queue *q);
void dead_letters_stop(struct dead_letters *letters);
/* Handles SHARE_OP_APPEND on the leader of the dead-letter partition. */
void dead_letters_append(struct partition *p, struct share_op *op);

#endif
