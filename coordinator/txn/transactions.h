/* The transaction coordinator of one shard. It tracks each transactional id's
 * current producer, and the partitions and outcome of its transaction. An id's
 * coordinator is the leader of its partition of __transaction_state, chosen by
 * Java's hash of the id. The state is stored there in Kafka's record format.
 * All calls run on the shard that owns the partition.
 *
 * transaction_state.h has the transitions. A request that must wait for the
 * previous transaction's markers (CONCURRENT_TRANSACTIONS) is held for up to
 * LIMIT_TRANSACTION_WAIT_MS and retried when they are written, which is sooner
 * than the client would retry.
 *
 * With KIP-890, each partition's leader adds its partition in a request of its
 * own. A producer's requests of one event loop iteration share one record. */
#ifndef COORDINATOR_TXN_TRANSACTIONS_H
#define COORDINATOR_TXN_TRANSACTIONS_H

#include <stdatomic.h>

#include "base/codec/wire.h"
#include "coordinator/txn/end_guard.h"
#include "coordinator/replicated/replicated.h"
#include "coordinator/txn/transaction_state.h"

#define TRANSACTIONS_TOPIC "__transaction_state"

struct transactions;

/* A marker to write to one partition. The `mark` callback sends it to the
 * partition's leader, and later calls transactions_marked, never inside the
 * call. */
struct transaction_marker {
    const char *topic; /* valid until transactions_marked */
    int32_t partition;
    struct producer_identity producer;
    int32_t coordinator_epoch;
    bool commits, bumps;
    /* The transaction's times, by the wall clock. */
    int64_t started_ms, ended_ms;
    void *owner; /* for the callback's use */
    /* For the `mark` callback: the last topic that got this marker; initially
     * zero. */
    struct uuid last_marked;
    /* private */
    struct transaction_ending *ending;
    uint64_t again_ms;
    bool under_way, done;
};
/* Reports a marker's result. These are final: NONE, UNKNOWN_TOPIC_OR_PARTITION
 * (it was deleted), INVALID_PRODUCER_EPOCH and TRANSACTION_COORDINATOR_FENCED
 * (a newer producer or coordinator wrote there). Any other error is retried. */
void transactions_marked(struct transaction_marker *marker,
                         enum kafka_error error);

struct transactions_options {
    struct env *env;
    void (*mark)(void *arg, struct transaction_marker *marker);
    void *arg;
    int64_t timeout_max_ms;   /* transaction.max.timeout.ms */
    int64_t id_expiration_ms; /* transactional.id.expiration.ms */
    /* Ignores LIMIT_TRANSACTION_SMALL_BYTES; for the simulator. */
    bool no_small_transactions;
};
struct transactions *transactions_new(
    const struct transactions_options *options);
void transactions_stop(struct transactions *ts);
void transactions_free(struct transactions *ts);
/* Returns the state machine (replicated.h) to which the shard forwards the
 * events of its __transaction_state partitions. */
struct replicated_topic *transactions_log(struct transactions *ts);

/* ---- requests ------------------------------------------------------------ */
struct transaction_partition {
    struct wire_str topic;
    int32_t partition;
};
enum transaction_request_kind {
    TRANSACTION_BEGIN, /* InitProducerId */
    TRANSACTION_ADD,   /* adds partitions */
    /* Fails with INVALID_TXN_STATE unless the partitions were added. */
    TRANSACTION_VERIFY,
    TRANSACTION_END /* EndTxn */
};
/* The caller keeps the request and its inputs alive until `cb`, which is called
 * once, asynchronously. */
struct transaction_request {
    enum transaction_request_kind kind;
    int32_t index; /* partition of __transaction_state */
    struct wire_str transactional_id;
    /* BEGIN: the identity that the client claims, or -1 */
    struct producer_identity producer;
    int32_t timeout_ms; /* BEGIN: the transaction timeout */
    int64_t spare_id;   /* an unused producer id; -1: none */
    bool commits;       /* END: commit, not abort */
    bool bumps;         /* the client gets a new epoch after each transaction */
    /* ADD, END: the request's connection, which is used to detect a delayed
     * EndTxn unless `bumps` is set. */
    struct end_guard_origin origin;
    int n_partitions;
    const struct transaction_partition *partitions;
    /* VERIFY: marks each partition that was not added; may be NULL */
    bool *missing;
    void (*cb)(struct transaction_request *req);
    void *arg;
    /* Set from any thread when the client has stopped waiting, and may have
     * retried. If the request is not decided yet, it completes without
     * effect. */
    atomic_bool gone;
    /* Output. The error is NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, or
     * one from transaction_state.h. */
    enum kafka_error error;
    struct producer_identity next; /* BEGIN, END: the client's next identity */
    /* BEGIN: an open transaction was aborted. Set even on error. */
    bool aborted;
    /* private */
    struct transactions *owner;
    struct transaction_request *prev_waiting, *next_waiting;
    /* Further ADD requests that share this request's write and result. */
    struct transaction_request *merged;
    uint64_t deadline_ms;
    /* The request wrote a PrepareCommit or PrepareAbort. */
    bool ends;
    bool fenced; /* the request's PrepareAbort fenced the previous producer */
    /* The EndTxn was rejected, because it may belong to an earlier
     * transaction. */
    bool doubted;
    struct replicated_write write;
    struct env_deferred deferred;
};
void transactions_request(struct transactions *ts,
                          struct transaction_request *req);

/* ---- holding commits ----------------------------------------------------- */
/* A hold delays the markers of transactions that commit after the hold begins.
 * Once a call returns `committing` 0, every transaction of this partition has
 * either all its commit markers or none, until a successful release in the same
 * coordinator epoch. A hold is not persisted, and ends when it times out or
 * leadership is lost. The caller owns the struct; `cb` is called once,
 * asynchronously. */
struct commit_hold {
    int32_t index; /* partition of __transaction_state */
    struct uuid id;
    /* How long the hold lasts, counted from the first call with this id. 0
     * releases the hold. */
    uint32_t duration_ms;
    void (*cb)(struct commit_hold *hold);
    void *arg;
    /* Results. Errors include CONCURRENT_TRANSACTIONS if another hold is in
     * effect, and REQUEST_TIMED_OUT if this hold has ended. */
    enum kafka_error error;
    int32_t coordinator_epoch;
    int32_t committing; /* earlier commits that still lack markers */
    bool began;         /* this call began the hold */
    /* private */
    struct replicated_read read;
};
void transactions_hold(struct transactions *ts, struct commit_hold *hold);

/* ---- listing and describing ---------------------------------------------- */
struct transaction_view {
    struct wire_str transactional_id;
    const struct transaction_state *state;
    int n_partitions;
    const struct transaction_partition *partitions;
};
/* Calls `each` for the next transactional ids that this shard coordinates;
 * `cursor` is as in replicated_each_piece.
 * COORDINATOR_LOAD_IN_PROGRESS means that the list is incomplete. */
enum kafka_error transactions_each(
    struct transactions *ts, int32_t *cursor,
    void (*each)(void *arg, const struct transaction_view *view), void *arg);
/* Like transactions_each, for one id. Returns TRANSACTIONAL_ID_NOT_FOUND, or an
 * error as in struct transaction_request. */
enum kafka_error transactions_describe(
    struct transactions *ts, int32_t index, struct wire_str transactional_id,
    void (*each)(void *arg, const struct transaction_view *view), void *arg);

#endif
