/* Keeps one connection's batches for a partition in order while its leader
 * changes.
 *
 * On a direct connection, the batches behind a rejected one reach the same
 * broker and are rejected too. A router could send them to the new leader,
 * where they would overtake the client's retry. A batch is therefore rejected
 * if
 * - an earlier one is in flight to another broker, or
 * - an earlier one has failed with a retriable error, and either its response
 *   is not complete yet or the sequence numbers show that its retry has not
 *   arrived. The latter lasts LIMIT_PRODUCE_GAP_MS at most.
 *
 * Pure. */
#ifndef NET_ROUTE_PRODUCE_ORDER_H
#define NET_ROUTE_PRODUCE_ORDER_H

#include "base/kafka_error.h"
#include "raft/group.h"

/* Zero-initialize before use. */
struct produce_order {
    struct order_partition *partitions; /* uthash */
    unsigned n_blocked; /* partitions that wait for a retried batch */
    uint64_t swept_ms;
};

struct order_batch {
    int64_t producer_id; /* -1: not idempotent */
    int16_t producer_epoch;
    int32_t sequence, n_records;
    struct order_partition *partition; /* private */
};

/* Returns false if the batch must be rejected with a retriable error. Otherwise
 * the batch counts as in flight to `node` until produce_order_release. */
bool produce_order_admit(struct produce_order *order,
                         const struct partition_id *id, node_id node,
                         struct order_batch *batch, uint64_t now_ms);
/* Reports the result of an admitted batch, as soon as it is known. */
void produce_order_result(struct produce_order *order,
                          const struct order_batch *batch,
                          enum kafka_error error, uint64_t now_ms);
/* Call when the response that carries the batch's result is complete. */
void produce_order_release(struct produce_order *order,
                           const struct order_batch *batch);
void produce_order_free(struct produce_order *order);

#endif
