/* The states and transitions of a transactional id. Pure.
 *
 *   state           begin       add      commit         abort
 *   Empty           Empty       Ongoing  invalid        invalid
 *   Ongoing         (aborts)    Ongoing  PrepareCommit  PrepareAbort
 *   PrepareCommit   retry       retry    retry          invalid
 *   PrepareAbort    retry       retry    invalid        retry
 *   CompleteCommit  Empty       Ongoing  done           invalid
 *   CompleteAbort   Empty       Ongoing  invalid        done
 *
 * "begin" is InitProducerId, which gives the producer a new epoch. It first
 * aborts an ongoing transaction, and is then retried. "retry" is
 * CONCURRENT_TRANSACTIONS, and "invalid" is INVALID_TXN_STATE. A timeout moves
 * Ongoing to PrepareAbort. PrepareX becomes CompleteX when every partition has
 * its marker.
 *
 * Newer clients (KIP-890) get a new epoch after each transaction. A repeated
 * EndTxn ("done") is then recognized by its previous epoch, so a delayed one
 * never ends the next transaction. They may abort an empty transaction once the
 * previous one is complete. Committing an aborted transaction returns
 * PRODUCER_FENCED, which applications can recover from: the log does not record
 * whether the client or a timeout aborted it.
 *
 * Clients get epochs up to TRANSACTION_EPOCH_LAST, and then a new producer id
 * with epoch 0. The one higher epoch is reserved for the markers that fence the
 * last. Every way of ending a transaction takes the next epoch from one
 * function.
 *
 * Sources: KIP-98, KIP-360, KIP-890. */
#ifndef COORDINATOR_TXN_TRANSACTION_STATE_H
#define COORDINATOR_TXN_TRANSACTION_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/env/env_clock.h"
#include "base/kafka_error.h"

#define TRANSACTION_EPOCH_LAST (INT16_MAX - 1)

/* The values match Kafka's records. */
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
    /* In PrepareCommit and PrepareAbort: the id and epoch for the markers. */
    struct producer_identity producer;
    /* The previous id and epoch, which a retried request may carry. */
    struct producer_identity before;
    /* The producer id to use after the transaction completes; -1: unchanged. */
    int64_t next_producer_id;
    bool bumps; /* the producer gets a new epoch after each transaction */
    int32_t timeout_ms;
    /* Wall clock; started_ms is -1 if no transaction is ongoing. */
    int64_t started_ms, updated_ms;
};

/* The state of an unused transactional id. */
extern const struct transaction_state transaction_new;

/* Each transition returns NONE with the next state in *out, or an error. If
 * *out equals the old state, nothing needs to be written. `spare` is an unused
 * producer id, for when the epochs run out. If it is -1, the result may be
 * TRANSACTION_NEEDS_ID. */
#define TRANSACTION_NEEDS_ID KAFKA_COORDINATOR_NOT_AVAILABLE

/* The identity that an InitProducerId request claims. Some clients send 0/0
 * instead of -1/-1 for none; producer id 0 is never issued. */
struct producer_identity transaction_claimed(struct producer_identity sent);
/* InitProducerId. `expected` is the identity that the client sent. In Ongoing,
 * returns CONCURRENT_TRANSACTIONS, and *out is the abort to write first. */
enum kafka_error transaction_begin(const struct transaction_state *s,
                                   struct producer_identity expected,
                                   int32_t timeout_ms, int64_t spare,
                                   int64_t now_ms,
                                   struct transaction_state *out);
/* The most epochs that transaction_skip_epochs skips. One producer id has
 * enough epochs for about 60 average skips. */
#define TRANSACTION_SKIP_MAX 1024
/* Returns the identity that transaction_begin chose, with its epoch raised by a
 * random amount. Used if the state may have been restored from an older copy,
 * because a running producer may then already hold the chosen epoch. */
struct producer_identity transaction_skip_epochs(
    const struct transaction_state *begun, int64_t spare, uint64_t random);
/* The transition for adding a partition to the transaction, or for verifying
 * that the partition was added. */
enum kafka_error transaction_add(const struct transaction_state *s,
                                 struct producer_identity producer, bool bumps,
                                 int64_t now_ms, struct transaction_state *out);
/* Computes the state after an EndTxn request into `out`. */
enum kafka_error transaction_end(const struct transaction_state *s,
                                 struct producer_identity producer,
                                 bool commits, bool bumps, int64_t spare,
                                 int64_t now_ms, struct transaction_state *out);
/* The identity that the EndTxn response gives the client. */
struct producer_identity transaction_next(const struct transaction_state *s);
bool transaction_is_expired(const struct transaction_state *s,
                            struct expiry_time now);
/* Fences the producer and aborts its transaction. */
struct transaction_state transaction_fence(const struct transaction_state *s,
                                           int64_t now_ms);
/* The state after all markers are written. */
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
