/* The bounds of the transaction coordinator, each with its reason. */
#ifndef COORDINATOR_TXN_LIMITS_H
#define COORDINATOR_TXN_LIMITS_H

#include "coordinator/replicated/limits.h"

/* The most partitions per transaction, and how long a producer's request waits
 * for its previous transaction to complete. */
#define LIMIT_TRANSACTION_PARTITIONS 100000
#define LIMIT_TRANSACTION_WAIT_MS 5000
/* A transaction whose state record is smaller than this is always written in
 * full, because an addition would save little. */
#define LIMIT_TRANSACTION_SMALL_BYTES 512
/* How long a backup may delay commit markers; far below clients' timeouts. */
#define LIMIT_COMMIT_HOLD_MS 10000

#endif
