/* Keeps a delayed EndTxn from ending the next transaction of a producer that
 * keeps its epoch between transactions. EndTxn does not identify its
 * transaction, so the guard uses the request's connection to prove that the
 * request was sent during the open transaction (see README.md). Pure, and kept
 * only in the coordinator's memory. */
#ifndef COORDINATOR_TXN_END_GUARD_H
#define COORDINATOR_TXN_END_GUARD_H

#include <stdbool.h>
#include <stdint.h>

/* The most connections remembered per transaction. A further connection evicts
 * the oldest. */
#define END_GUARD_CONNECTIONS 8

/* The connection on which a request arrived. */
struct end_guard_origin {
    uint64_t connection; /* unique within a broker */
    uint64_t opened_ms;  /* when the connection opened (env_now_ms) */
};

/* The guard's state, which is reset for each transaction. A zeroed guard admits
 * every request. */
struct end_guard {
    uint64_t since_ms; /* when this broker learned of the transaction */
    uint64_t answered[END_GUARD_CONNECTIONS];
    uint64_t n_answered; /* total, including evicted connections */
};

/* Whether an EndTxn from this connection may end the transaction. */
bool end_guard_admits(const struct end_guard *g, struct end_guard_origin from);
/* Records that a response was sent on this connection. Later requests on the
 * connection cannot predate the transaction. */
void end_guard_responded(struct end_guard *g, struct end_guard_origin to);

#endif
