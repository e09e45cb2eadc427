/* The partitions of a transaction, sorted by topic and number. Pure. */
#ifndef COORDINATOR_TXN_PARTITION_SET_H
#define COORDINATOR_TXN_PARTITION_SET_H

#include "coordinator/txn/transactions.h"

/* A zeroed set is empty. */
struct partition_set {
    /* The set owns the topic names, which are NUL-terminated. The partitions of
     * one topic share a name. */
    struct transaction_partition *at;
    int n;
    int n_topics;
    size_t name_bytes; /* of all topics */
    int capacity;
};

void partition_set_free(struct partition_set *set);
bool partition_set_has(const struct partition_set *set,
                       const struct transaction_partition *p);
/* Copies the partitions that the set lacks. They may be in any order, and may
 * repeat. */
void partition_set_add(struct partition_set *set,
                       const struct transaction_partition *partitions, int n);

#endif
