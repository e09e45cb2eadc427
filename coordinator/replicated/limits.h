/* The bounds of the replicated state machine, each with its reason. */
#ifndef COORDINATOR_REPLICATED_LIMITS_H
#define COORDINATOR_REPLICATED_LIMITS_H

/* The maximum size of the offsets in open transactions: per transaction (about
 * 100,000 offsets), and per partition of __consumer_offsets. */
#define LIMIT_TRANSACTION_OFFSETS ((size_t)16 << 20)
#define LIMIT_PENDING_OFFSETS ((size_t)64 << 20)
/* The most offsets of a committed transaction that are replayed in one event
 * loop iteration (about 5 ms). A batch is always replayed whole, even beyond
 * the limit. */
#define LIMIT_TURN_REPLAYED 2000
/* A listing reads further partitions in one event loop iteration until it has
 * this many groups or transactional ids. */
#define LIMIT_TURN_LISTED 1000
/* The most queued writes of a partition that are decided in one event loop
 * iteration. Request memory bounds the queue itself. */
#define LIMIT_TURN_WRITES 256
/* The batch size for records that need not be written atomically. It is far
 * below the log's maximum. */
#define LIMIT_REPLICATED_BATCH ((size_t)256 << 10)
/* The most memory for the structs decoded from one request, excluding its
 * frame. A Metadata request with 100,000 topics needs 4 MiB. */
#define LIMIT_REQUEST_DECODED ((size_t)64 << 20)

#endif
