/* Closes a partition's active segment without a client's write.
 *
 * The leader appends a *roll entry*, a control entry that has no Kafka offset.
 * Replicas may have cut their segments at different offsets, so a follower
 * requests one if only its own segment must be closed.
 *
 * Invariant: after a roll entry at offset N, every replica's active segment is
 * named N, and begins with the first roll entry at that offset. Transfers rely
 * on it (repair/catchup.c). So a flush never skips or postpones a roll, and no
 * batch bypasses the WAL while one is pending. Runs on the shard's thread. */
#ifndef PARTITION_STORAGE_ERASURE_ROLL_H
#define PARTITION_STORAGE_ERASURE_ROLL_H

#include "partition/partition.h"

struct catchup_job;
struct group_fetch;

struct segment_roll {
    log_index last;              /* the newest roll entry; 0: none is known */
    struct group_fetch *request; /* to the leader, in flight; or NULL */
};

/* Whether the log has a roll entry that is not flushed yet. */
bool roll_is_pending(const struct partition *p);
/* Whether the cluster's feature level allows roll entries. */
bool roll_is_supported(const struct partition *p);
/* Proposes a roll entry, or requests one from the leader. It may not come, so
 * call this periodically for as long as the segment must be closed. */
void roll_request(struct partition *p);

/* Call after a roll entry was appended, and after the log was truncated. */
void roll_appended(struct partition *p, log_index index);
void roll_truncated(struct partition *p);
/* Cancels the request, when the replica closes or gets another state. */
void roll_stop(struct partition *p);

/* The leader's side of a request: a read of CATCHUP_FILE_REQUEST. */
MUST_USE enum err roll_serve_begin(struct partition *p,
                                   struct catchup_job *job);

#endif
