/* Transaction requests between brokers (RPC_COORDINATOR), served by the shard
 * that owns the named partition. A coordinator sends markers to partition
 * leaders, and a leader checks with the coordinator that a transaction may
 * write to its partition.
 *
 * The format is in network byte order. After the partition id (transport.h)
 * come u8 format (1), u8 kind, and then:
 *   kind 1, marker  i64 producer id, i16 its epoch, i32 coordinator epoch, bool
 *                   commits, bool bumps (coordinator/txn/transactions.h)
 *   kind 2, ask     bool adds, blob transactional id, i64 producer id, i16 its
 *                   epoch, blob topic, i32 partition
 * The response is a u16 Kafka error code. A blob is a u32 length and the
 * bytes. */
#ifndef BROKER_PEERS_TRANSACTION_CALLS_H
#define BROKER_PEERS_TRANSACTION_CALLS_H

#include "broker/shard/shard.h"

struct transaction_calls;

/* Verifies that the partition is in the producer's transaction, or with `adds`,
 * adds it. Retriable errors are retried until the timeout. The caller keeps the
 * struct alive until `cb`, which is called once and never inside the call. */
struct transaction_query {
    struct wire_str transactional_id;
    struct producer_identity producer;
    struct wire_str topic;
    int32_t partition;
    bool adds;
    bool aborts; /* the client knows TRANSACTION_ABORTABLE */
    uint32_t timeout_ms;
    void (*cb)(struct transaction_query *ask);
    void *arg;
    /* The result of transactions_request, mapped for clients:
     * INVALID_PRODUCER_EPOCH for a fenced producer, and with `aborts`,
     * TRANSACTION_ABORTABLE if the partition is not in the transaction. */
    enum kafka_error error;
};
void transaction_query(struct broker_shard *s, struct transaction_query *ask);

/* These implement partition_ops.begins and transactions_options.mark. The
 * latter's `arg` is the shard. */
void transaction_begins(struct broker_shard *s, const char *topic,
                        int32_t partition, struct partition_begin *begin);
void transaction_mark(void *shard, struct transaction_marker *marker);

/* Starts serving other brokers' requests. */
void transaction_calls_open(struct broker_shard *s);
/* Fails all pending calls, and sends no more. */
void transaction_calls_stop(struct broker_shard *s);
void transaction_calls_free(struct broker_shard *s);

#endif
