/* What a transactional id is in, and what becomes of it: pure.
 *
 *   state           begin       add      commit         abort
 *   Empty           Empty       Ongoing  refused        refused
 *   Ongoing         (aborts)    Ongoing  PrepareCommit  PrepareAbort
 *   PrepareCommit   later       later    later          refused
 *   PrepareAbort    later       later    refused        later
 *   CompleteCommit  Empty       Ongoing  done           refused
 *   CompleteAbort   Empty       Ongoing  refused        done
 *
 * One whose time is up goes from Ongoing to PrepareAbort. "begin" is
 * InitProducerId, which gives the producer another epoch; of an ongoing one it
 * aborts that first, and comes again. PrepareX becomes CompleteX when all
 * partitions have their marker. "later" is CONCURRENT_TRANSACTIONS, "refused"
 * INVALID_TXN_STATE.
 *
 * Newer clients (KIP-890) have another epoch after every end: there "done" is
 * told by the epoch (the one before the present), so that an end that comes
 * late never ends the next transaction; and the end of a transaction in which
 * nothing was written is as good as any, once the one before is complete. Their
 * commit of what was aborted is PRODUCER_FENCED, which programs outlive: the
 * log does not say whether they aborted it or their time was up.
 *
 * Epochs up to TRANSACTION_EPOCH_LAST are given to clients; behind it comes
 * another producer id with epoch 0. The one in between is for the markers that
 * fence the last one. Whatever ends a transaction takes the next epoch from one
 * function.
 *
 * Sources: KIP-98, KIP-360, KIP-890. */
#ifndef COORDINATOR_TXN_TRANSACTION_STATE_H
#define COORDINATOR_TXN_TRANSACTION_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kafka_error.h"

#define TRANSACTION_EPOCH_LAST (INT16_MAX - 1)

/* Kafka's numbers. */
enum transaction_phase {
    TRANSACTION_EMPTY = 0,
    TRANSACTION_ONGOING = 1,
    TRANSACTION_PREPARE_COMMIT = 2,
    TRANSACTION_PREPARE_ABORT = 3,
    TRANSACTION_COMPLETE_COMMIT = 4,
    TRANSACTION_COMPLETE_ABORT = 5,
    TRANSACTION_PHASES
};
const char *transaction_phase_name(enum transaction_phase phase);

struct producer_identity {
    int64_t id;    /* -1: none */
    int16_t epoch; /* -1: none */
};

struct transaction_state {
    enum transaction_phase phase;
    struct producer_identity producer; /* in PrepareX that of the markers */
    struct producer_identity before;   /* whom a repeated request may name */
    int64_t next_producer_id; /* when all is complete; -1: the same one */
    bool bumps;               /* a new epoch after each transaction */
    int32_t timeout_ms;
    int64_t started_ms, updated_ms; /* wall clock; started -1: not ongoing */
};

/* Of an id that nobody has used. */
extern const struct transaction_state transaction_new;

/* Each gives the state to come, and NONE; or an error. `*out` equal to what it
 * was: nothing is to be written. `spare` is a producer id that nobody has, for
 * when epochs are used up; -1: none is at hand, then the answer may be
 * TRANSACTION_NEEDS_ID. */
#define TRANSACTION_NEEDS_ID KAFKA_COORDINATOR_NOT_AVAILABLE

/* The identity that an InitProducerId request claims. Some clients send 0/0
 * instead of -1/-1 for none; producer id 0 is never issued. */
struct producer_identity transaction_claimed(struct producer_identity sent);
/* InitProducerId; `expected` as the client gave it. Ongoing: *out is the abort
 * that has to come first, and the answer CONCURRENT_TRANSACTIONS. */
enum kafka_error transaction_begin(const struct transaction_state *s,
                                   struct producer_identity expected,
                                   int32_t timeout_ms, int64_t spare,
                                   int64_t now_ms,
                                   struct transaction_state *out);
/* A partition comes to the transaction, or is asked for. */
enum kafka_error transaction_add(const struct transaction_state *s,
                                 struct producer_identity producer, bool bumps,
                                 int64_t now_ms, struct transaction_state *out);
/* EndTxn. */
enum kafka_error transaction_end(const struct transaction_state *s,
                                 struct producer_identity producer,
                                 bool commits, bool bumps, int64_t spare,
                                 int64_t now_ms, struct transaction_state *out);
/* Whoever answers EndTxn tells the client to go on as this one. */
struct producer_identity transaction_next(const struct transaction_state *s);
bool transaction_is_expired(const struct transaction_state *s, int64_t now_ms);
/* The producer is fenced, and what it wrote aborted. */
struct transaction_state transaction_fence(const struct transaction_state *s,
                                           int64_t now_ms);
/* All markers are written. */
struct transaction_state transaction_complete(const struct transaction_state *s,
                                              int64_t now_ms);

static inline bool transaction_is_ending(const struct transaction_state *s)
{
    return s->phase == TRANSACTION_PREPARE_COMMIT ||
           s->phase == TRANSACTION_PREPARE_ABORT;
}
static inline bool transaction_is_over(const struct transaction_state *s)
{
    return s->phase != TRANSACTION_ONGOING && !transaction_is_ending(s);
}

#endif
