/* The bounds of the transaction coordinator, each with its reason. */
#ifndef COORDINATOR_TXN_LIMITS_H
#define COORDINATOR_TXN_LIMITS_H

#include "coordinator/replicated/limits.h"

/* Partitions of one transaction, and how long a request of its producer waits
 * for the one before to end. */
#define LIMIT_TRANSACTION_PARTITIONS 100000
#define LIMIT_TRANSACTION_WAIT_MS 5000
/* How long a backup may delay commit markers; far below clients' timeouts. */
#define LIMIT_COMMIT_HOLD_MS 10000

#endif
