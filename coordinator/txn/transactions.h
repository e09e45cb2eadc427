/* Transaction coordinator of one shard: which producer a transactional id has
 * now, the partitions of its transaction, and how that ends. The coordinator of
 * an id is the leader of its partition of __transaction_state (Java's hash of
 * the id says which); its state is what that partition's log says, in Kafka's
 * own records. All calls on the shard that owns the partition.
 *
 * transaction_state.h decides. What must wait for the markers of the
 * transaction before (CONCURRENT_TRANSACTIONS) is tried again when they are
 * written, for as long as LIMIT_TRANSACTION_WAIT_MS: clients would only come
 * back later. */
#ifndef COORDINATOR_TXN_TRANSACTIONS_H
#define COORDINATOR_TXN_TRANSACTIONS_H

#include <stdatomic.h>

#include "base/codec/wire.h"
#include "coordinator/txn/end_guard.h"
#include "coordinator/replicated/replicated.h"
#include "coordinator/txn/transaction_state.h"

#define TRANSACTIONS_TOPIC "__transaction_state"

struct transactions;

/* A marker for one partition, on its way. The owner finds the leader, writes it
 * there and calls transactions_marked, not inside the call. */
struct transaction_marker {
    const char *topic; /* valid until then */
    int32_t partition;
    struct producer_identity producer;
    int32_t coordinator_epoch;
    bool commits, bumps;
    int64_t started_ms, ended_ms; /* of the transaction; wall clock */
    void *owner;                  /* the owner's */
    struct uuid last_marked;      /* the owner's too; zero at first */
    /* private */
    struct transaction_ending *ending;
    uint64_t again_ms;
    bool under_way, done;
};
/* NONE; UNKNOWN_TOPIC_OR_PARTITION: it is deleted; INVALID_PRODUCER_EPOCH and
 * TRANSACTION_COORDINATOR_FENCED: somebody newer has written there. For
 * anything else it is tried again. */
void transactions_marked(struct transaction_marker *marker,
                         enum kafka_error error);

struct transactions_options {
    struct env *env;
    void (*mark)(void *arg, struct transaction_marker *marker);
    void *arg;
    int64_t timeout_max_ms;   /* transaction.max.timeout.ms */
    int64_t id_expiration_ms; /* transactional.id.expiration.ms */
};
struct transactions *transactions_new(
    const struct transactions_options *options);
void transactions_stop(struct transactions *ts);
void transactions_free(struct transactions *ts);
/* The partitions of __transaction_state: their owner tells it what becomes of
 * them (replicated.h). */
struct replicated_topic *transactions_log(struct transactions *ts);

/* ---- requests ------------------------------------------------------------ */
struct transaction_partition {
    struct wire_str topic;
    int32_t partition;
};
enum transaction_request_kind {
    TRANSACTION_BEGIN,  /* InitProducerId */
    TRANSACTION_ADD,    /* partitions come to it */
    TRANSACTION_VERIFY, /* are they part of it? else INVALID_TXN_STATE */
    TRANSACTION_END     /* EndTxn */
};
/* Caller-owned; inputs live until `cb`, which comes once and never inside the
 * call. */
struct transaction_request {
    enum transaction_request_kind kind;
    int32_t index; /* of __transaction_state */
    struct wire_str transactional_id;
    struct producer_identity producer; /* BEGIN: as expected, or -1 */
    int32_t timeout_ms;                /* BEGIN */
    int64_t spare_id; /* a producer id that nobody has; -1: none */
    bool commits;     /* END */
    bool bumps;       /* of a client that has a new epoch after each end */
    struct end_guard_origin origin; /* ADD and END of other clients */
    int n_partitions;
    const struct transaction_partition *partitions;
    bool *
        missing; /* VERIFY: of each partition, for INVALID_TXN_STATE; or NULL */
    void (*cb)(struct transaction_request *req);
    void *arg;
    /* Set by any thread: whoever asked waits no more, and may have asked anew
     * since. What is not decided by then is answered, but does nothing. */
    atomic_bool gone;
    /* out: NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, and what
     * transaction_state.h says */
    enum kafka_error error;
    struct producer_identity next; /* BEGIN, END: whom the client goes on as */
    bool aborted; /* BEGIN: a transaction that was open, whatever the error */
    /* private */
    struct transactions *owner;
    struct transaction_request *prev_waiting, *next_waiting;
    uint64_t deadline_ms;
    bool ends;    /* it has written that a transaction ends */
    bool fenced;  /* and that was not its own */
    bool doubted; /* an END that may be of an earlier transaction */
    struct replicated_write write;
    struct env_deferred deferred;
};
void transactions_request(struct transactions *ts,
                          struct transaction_request *req);

/* ---- holding commits ----------------------------------------------------- */
/* Delays the markers of transactions that commit from now on. From a result
 * with `committing` 0 until a successful release in the same epoch, every
 * transaction of this partition has all its commit markers or none. A hold is
 * not stored: it ends with its duration or the leadership. Caller-owned; `cb`
 * comes once, never inside the call. */
struct commit_hold {
    int32_t index; /* of __transaction_state */
    struct uuid id;
    uint32_t duration_ms; /* from the first call with this id; 0 releases */
    void (*cb)(struct commit_hold *hold);
    void *arg;
    /* out: also CONCURRENT_TRANSACTIONS if another hold is in effect, and
     * REQUEST_TIMED_OUT if this one has ended */
    enum kafka_error error;
    int32_t coordinator_epoch;
    int32_t committing; /* earlier commits that still lack markers */
    bool began;         /* with this call */
    /* private */
    struct replicated_read read;
};
void transactions_hold(struct transactions *ts, struct commit_hold *hold);

/* ---- for people ---------------------------------------------------------- */
struct transaction_view {
    struct wire_str transactional_id;
    const struct transaction_state *state;
    int n_partitions;
    const struct transaction_partition *partitions;
};
/* Calls `each` for every transactional id coordinated by this shard now.
 * COORDINATOR_LOAD_IN_PROGRESS: there are more. */
enum kafka_error transactions_each(
    struct transactions *ts,
    void (*each)(void *arg, const struct transaction_view *view), void *arg);
/* The one of this id: TRANSACTIONAL_ID_NOT_FOUND, or as requests. */
enum kafka_error transactions_describe(
    struct transactions *ts, int32_t index, struct wire_str transactional_id,
    void (*each)(void *arg, const struct transaction_view *view), void *arg);

#endif
