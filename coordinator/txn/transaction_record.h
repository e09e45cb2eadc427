/* The records of __transaction_state.
 *
 * A state record has Kafka's format, and lists all partitions of the
 * transaction. From LEVEL_TXN_ADDITIONS on, the state record of an ongoing
 * transaction may be followed by additions, which list only further partitions.
 * They are numbered from 1, and the number is part of the key, so compaction
 * keeps them all. The next state record replaces them, and its batch has their
 * tombstones. */
#ifndef COORDINATOR_TXN_TRANSACTION_RECORD_H
#define COORDINATOR_TXN_TRANSACTION_RECORD_H

#include "base/arena.h"
#include "coordinator/txn/partition_set.h"

struct transaction_record {
    struct wire_str id;
    int32_t addition; /* the addition's number; 0: a state record */
    bool tombstone;   /* if set, the fields below are unused */
    struct transaction_state state;
    int n_partitions; /* `partitions` is sorted by topic */
    const struct transaction_partition *partitions;
};
/* Builds the record key for a transactional id, allocated in `a`. */
struct wire_bytes transaction_record_key(struct arena *a, struct wire_str id);
void transaction_record_add(struct batch_builder *b, int64_t now_ms,
                            const struct transaction_record *record);
/* Upper bounds on the size of a state record with its batch header, and of an
 * addition's tombstone. */
size_t transaction_record_bytes(struct wire_str id,
                                const struct partition_set *partitions);
size_t transaction_tombstone_bytes(struct wire_str id);
/* The result points into the record and `a`. Returns ERR_NOT_FOUND for another
 * record type, or ERR_CORRUPT. */
MUST_USE enum err transaction_record_read(const struct batch_record *from,
                                          struct arena *a,
                                          struct transaction_record *out);

#endif
