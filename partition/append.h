/* Appends produced batches, and keeps the requests that wait for space in
 * the WAL, for durability (acks=1) or for the commit (acks=all). A request
 * is in at most one queue, and batches are appended in order of arrival.
 * Transaction markers and held batches (txn/txn_markers.h) go first. The queues
 * have no limit of their own: each request holds request memory, and the broker
 * stops reading from clients when that is exhausted.
 * Callbacks run at the end of an event loop iteration, never inside a
 * callback of the Raft group. Runs on the shard's thread. */
#ifndef PARTITION_APPEND_H
#define PARTITION_APPEND_H

#include "partition/list.h"
#include "raft/wait_cause.h"

struct produce_room;

struct produce_queues {
    /* Requests, ordered by log index. */
    struct partition_link wait_commit, wait_durable;
    /* Requests that wait for WAL space, oldest first. */
    struct partition_link wait_room;
    struct partition_link done; /* requests that await their callback */
    struct produce_room *room;  /* the registered wait for WAL space, or NULL */
    uint64_t turned_away_ms;    /* time of the last retriable error */
    struct env_timer slow_timer; /* fires when a queued request becomes slow */
    uint64_t slow_due_ms;
    bool turned_away; /* turned_away_ms is set */
};

static inline bool produce_awaits_durable(const struct produce_queues *q)
{
    return !list_empty(&q->wait_durable);
}

/* Initializes the private fields of a request. */
void produce_begin(struct partition *p, struct partition_produce *req);
/* Whether this broker may append now. If not, the request is failed. */
bool produce_may_append(struct partition *p, struct partition_produce *req);
/* Called after validation. Appends the batch, queues it, or fails the
 * request. */
void produce_checked(struct partition *p, struct partition_produce *req);
/* Like produce_checked, for a held batch, which has already had its turn.
 * Returns false if the log has no space; hold_room_made is then called later.
 */
bool produce_resume(struct partition *p, struct partition_produce *req);
/* Retries the batches that wait for space in the log, or for a scan of it
 * (conditions/conditions.h). */
void produce_unblock(struct partition *p);
void produce_fail(struct partition_produce *req, enum kafka_error error,
                  const char *message);
/* Like produce_fail, but for a retriable error, which may leave a gap in the
 * producer's sequence numbers. */
void produce_turn_away(struct partition_produce *req, enum kafka_error error,
                       const char *message);

/* What the oldest queued request waits for. False: no request is queued. */
bool produce_oldest_wait(struct partition *p, enum wait_cause *cause);

void produce_init(struct partition *p);
/* Calls back the requests that are complete. */
void produce_finish_turn(struct partition *p);
/* Fails the requests whose entries were truncated. */
void produce_truncated(struct partition *p, log_index first);
void produce_fail_waiting(struct partition *p, enum kafka_error error);
/* Times out the requests that wait for the WAL or for their commit. */
void produce_fail_stalled(struct partition *p);
void produce_closed(struct partition *p);
bool produce_is_idle(const struct partition *p);
void produce_check(const struct partition *p);

#endif
