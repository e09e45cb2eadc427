/* What ShareFetch and ShareAcknowledge have in common. A handler describes its
 * request here, and builds the response from the parts. In between:
 *
 *   1. The session checks the epoch, and lists its partitions if they changed.
 *   2. Acknowledgements go to their partitions, as do releases if it closes.
 *   3. While those commit, a fetch acquires records (share_acquire.c).
 *
 * Runs on the connection's shard. Callbacks only record their result and
 * schedule the request, so it responds in one place, with nothing in flight. */
#ifndef NET_API_SHARE_SHARE_REQUEST_H
#define NET_API_SHARE_SHARE_REQUEST_H

#include "broker/share/share_watch_set.h"
#include "net/api/api.h"
#include "net/api/share/share_session.h"
#include "partition/share/share_op.h"

struct share_part {
    struct partition_id id; /* must be first, for share_partition_compare */
    bool named;             /* the request names this partition */
    bool releases;          /* it belongs to a session that closes */
    bool has_acks;
    struct share_ack *acks;
    uint32_t n_acks;
    enum kafka_error ack_error, fetch_error;
    struct share_records *records;
};

/* The progress of a fetch through the partitions of its session. */
struct share_acquire {
    struct share_demand demand; /* how much the fetch still wants to acquire */
    int32_t min_bytes;
    uint64_t deadline_ms;
    bool waits; /* max_wait_ms is not zero */
    /* The session's partitions; NULL once the fetch is done. */
    struct share_watch_set *set;
    /* Parts with a result that the request does not name; struct share_part. */
    struct buffer unnamed;
    uint32_t n_visited;     /* partitions visited or skipped in this round */
    uint32_t n_extra;       /* partitions tried after records were found */
    uint32_t n_turn_visits; /* visits in this event loop iteration */
    /* Bytes that were available in this round, but below min_bytes. */
    int64_t declined_bytes;
    /* Whether to try the partitions once more: at once (`again`), or after a
     * short pause (`polls`). */
    bool again, polls;
    bool last_round, failed, done;
    bool asking;       /* `op` is in flight */
    uint32_t asked_at; /* its slot in `set` */
    struct share_op op;
    size_t reserved, charged; /* bytes of the router's memory budget */
};

struct share_request {
    struct request *rq;
    /* The handler sets the next fields. In `session`, it sets group, member_id,
     * epoch and forgotten. */
    struct share_session_step session;
    bool is_fetch, is_renew;
    /* The handler sets only demand, min_bytes, deadline_ms and waits. */
    struct share_acquire acquire;
    void (*respond)(struct share_request *r);

    /* Results for the response. If `error` is set, `parts` is empty. */
    enum kafka_error error;
    const char *message;
    int32_t lock_ms;
    struct share_part *parts; /* sorted */
    uint32_t n_parts;

    /* private */
    struct buffer acks; /* acknowledgements of the last part added */
    int64_t n_ack_types;
    uint64_t member;
    /* For acknowledgements and releases: the parts handled so far, and their
     * operations in flight. */
    uint32_t n_sent, n_pending;
    struct env_deferred step;
    struct env_timer timer;
};

/* Allocates the state of a request that names `n_parts` partitions. Sets
 * `error` if there are too many. */
struct share_request *share_request_new(struct request *rq, int64_t n_parts);
/* Sets the top-level error, unless an error is already set. */
void share_request_fail(struct share_request *r, enum kafka_error error,
                        const char *message);
void share_request_add_part(struct share_request *r, struct uuid topic,
                            int32_t partition);
/* Adds an acknowledgement batch to the newest part. */
void share_request_add_acks(struct share_request *r, struct share_span span,
                            const int8_t *types, int32_t n_types);
void share_request_run(struct share_request *r);

void share_request_schedule(struct share_request *r);
enum kafka_error share_part_authorize(const struct share_request *r,
                                      const struct partition_id *id);
/* Whether the client should go to another leader, which is stored in *to.
 * Otherwise the node and epoch in *to are -1. */
bool share_part_redirect(const struct share_request *r,
                         const struct share_part *part, struct api_leader *to);
/* Explains an acknowledgement's error; null if there is nothing to add. */
struct wire_str share_ack_message(enum kafka_error error);

/* ---- share_acquire.c ----------------------------------------------------- */
/* Call before and after share_session_use, unless acquire.done is set. */
void share_acquire_prepare(struct share_request *r);
void share_acquire_begin(struct share_request *r);
/* Continues acquiring records. Returns true when finished. */
bool share_acquire_continue(struct share_request *r);
/* Adds the unnamed partitions that have a result to `parts`. No operation may
 * be in flight. */
void share_acquire_collect(struct share_request *r);
/* A request's `release`: frees the records once the response is written. */
void share_acquire_release(struct request *rq);

#endif
