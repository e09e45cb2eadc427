/* The records of __transaction_state, in Kafka's own format. */
#ifndef COORDINATOR_TXN_TRANSACTION_RECORD_H
#define COORDINATOR_TXN_TRANSACTION_RECORD_H

#include "base/arena.h"
#include "coordinator/txn/transactions.h"

struct transaction_record {
    struct wire_str id;
    bool tombstone; /* if set, the fields below are unused */
    struct transaction_state state;
    int n_partitions; /* `partitions` is sorted by topic */
    const struct transaction_partition *partitions;
};
/* Builds the record key for a transactional id, allocated in `a`. */
struct wire_bytes transaction_record_key(struct arena *a, struct wire_str id);
void transaction_record_add(struct batch_builder *b, int64_t now_ms,
                            const struct transaction_record *record);
/* The result points into the record and `a`. Returns ERR_NOT_FOUND for another
 * record type, or ERR_CORRUPT. */
MUST_USE enum err transaction_record_read(const struct batch_record *from,
                                          struct arena *a,
                                          struct transaction_record *out);

#endif
