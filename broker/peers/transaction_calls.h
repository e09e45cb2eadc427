/* What brokers say to each other of transactions (RPC_COORDINATOR, served by
 * the shard that owns the partition named): a coordinator has markers written
 * by the leaders of partitions, and they ask it whether a transaction may reach
 * them.
 *
 * Bytes, in network order, behind the partition's id (transport.h): u8 format
 * 1, u8 kind, then
 *   kind 1, marker  i64 producer id, i16 its epoch, i32 coordinator epoch, bool
 *                   commits, bool bumps (coordinator/txn/transactions.h)
 *   kind 2, ask     bool adds, blob transactional id, i64 producer id, i16 its
 *                   epoch, blob topic, i32 partition
 * Answer: u16 error, Kafka's. A blob is a u32 and so many bytes. */
#ifndef BROKER_PEERS_TRANSACTION_CALLS_H
#define BROKER_PEERS_TRANSACTION_CALLS_H

#include "broker/shard/shard.h"

struct transaction_calls;

/* Is this partition part of the producer's transaction? With `adds` it is made
 * so. The caller's until `cb`, which comes once and never inside the call. What
 * may still come true is waited for, until the time is up. */
struct transaction_ask {
    struct wire_str transactional_id;
    struct producer_identity producer;
    struct wire_str topic;
    int32_t partition;
    bool adds;
    bool aborts; /* the client knows TRANSACTION_ABORTABLE */
    uint32_t timeout_ms;
    void (*cb)(struct transaction_ask *ask);
    void *arg;
    /* out; as transactions_request says, but for what clients are to be told:
     * INVALID_PRODUCER_EPOCH of a fenced one, and with `aborts`
     * TRANSACTION_ABORTABLE when the partition is no part of it */
    enum kafka_error error;
};
void transaction_ask(struct broker_shard *s, struct transaction_ask *ask);

/* partition_ops.begins, and transactions_options.mark; `arg` of the latter is
 * the shard. */
void transaction_begins(struct broker_shard *s, const char *topic,
                        int32_t partition, struct partition_begin *begin);
void transaction_mark(void *shard, struct transaction_marker *marker);

/* Serves others from now on. */
void transaction_calls_open(struct broker_shard *s);
/* Whoever waits is answered; nothing is asked any more. */
void transaction_calls_stop(struct broker_shard *s);
void transaction_calls_free(struct broker_shard *s);

#endif
