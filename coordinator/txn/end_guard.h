/* Keeps a delayed EndTxn from ending the next transaction of a producer that
 * keeps its epoch. Such a request names no transaction, so its connection must
 * show that it was sent during the open one (README.md has the argument).
 * Pure, and in the coordinator's memory only. */
#ifndef COORDINATOR_TXN_END_GUARD_H
#define COORDINATOR_TXN_END_GUARD_H

#include <stdbool.h>
#include <stdint.h>

/* Connections remembered of one transaction; the oldest makes room. */
#define END_GUARD_CONNECTIONS 8

/* The connection that a request came by. */
struct end_guard_origin {
    uint64_t connection; /* no two of a broker have the same */
    uint64_t opened_ms;  /* by env_now_ms */
};

/* Made anew for each transaction. All zero, it admits everything. */
struct end_guard {
    uint64_t since_ms; /* this broker has known the transaction since then */
    uint64_t answered[END_GUARD_CONNECTIONS];
    uint64_t n_answered; /* ever */
};

/* May an EndTxn from there end the transaction? */
bool end_guard_admits(const struct end_guard *g, struct end_guard_origin from);
/* That connection gets an answer now: what follows on it is current. */
void end_guard_answered(struct end_guard *g, struct end_guard_origin to);

#endif
