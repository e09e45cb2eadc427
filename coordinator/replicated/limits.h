/* The bounds of the replicated state machine, each with its reason. */
#ifndef COORDINATOR_REPLICATED_LIMITS_H
#define COORDINATOR_REPLICATED_LIMITS_H

/* Bytes of offsets that wait for the end of their transactions: of one, some
 * 100,000 offsets, and of all in one partition of __consumer_offsets. */
#define LIMIT_TRANSACTION_OFFSETS ((size_t)16 << 20)
#define LIMIT_PENDING_OFFSETS ((size_t)64 << 20)
/* Offsets of a committed transaction that are replayed in one event loop
 * iteration, some 5 ms. A batch is not split. */
#define LIMIT_TURN_REPLAYED 2000
/* Requests of one partition that wait for room in the log. */
#define LIMIT_REPLICATED_WAITING 256
/* Bytes of records in one batch, of those that need not stay together: far
 * below what the log takes. */
#define LIMIT_REPLICATED_BATCH ((size_t)256 << 10)
/* Structs decoded from one request, beside its frame: a hundred thousand
 * topics in a Metadata request take 4 MiB. */
#define LIMIT_REQUEST_DECODED ((size_t)64 << 20)

#endif
