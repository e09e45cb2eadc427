/* Keeps a delayed EndTxn from ending the next transaction of a producer that
 * keeps its epoch. Such a request names no transaction, so its connection must
 * show that it was sent during the open one (README.md has the argument).
 * Pure, and in the coordinator's memory only. */
#ifndef COORDINATOR_TXN_END_GUARD_H
#define COORDINATOR_TXN_END_GUARD_H

#include <stdbool.h>
#include <stdint.h>

/* Connections remembered per transaction. The oldest is evicted. */
#define END_GUARD_CONNECTIONS 8

/* The connection on which a request arrived. */
struct end_guard_origin {
    uint64_t connection; /* unique within a broker */
    uint64_t opened_ms;  /* by env_now_ms */
};

/* Reset for each transaction. A zeroed guard admits every request. */
struct end_guard {
    uint64_t since_ms; /* when this broker learned of the transaction */
    uint64_t answered[END_GUARD_CONNECTIONS];
    uint64_t n_answered; /* total, including evicted ones */
};

/* Whether an EndTxn from this connection may end the transaction. */
bool end_guard_admits(const struct end_guard *g, struct end_guard_origin from);
/* Records a response on this connection. Its later requests cannot predate the
 * transaction. */
void end_guard_responded(struct end_guard *g, struct end_guard_origin to);

#endif
