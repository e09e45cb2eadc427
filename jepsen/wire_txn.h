/* The producer's side of the transaction protocol, before and after KIP-890, on
 * the wire client. Not thread-safe. After any call returns false, the producer
 * must be initialized again, which aborts its open transaction. */
#ifndef JEPSEN_WIRE_TXN_H
#define JEPSEN_WIRE_TXN_H

#include "jepsen/batches.h"
#include "jepsen/load.h"
#include "jepsen/wire_client.h"
#include "schema/end_txn.h"

/* Keys whose sequence numbers are tracked: more than a test uses at a time. */
#define WIRE_TXN_KEYS 64

struct wire_txn {
    /* set by the owner */
    struct wire_client *client;
    struct arena *arena;
    struct prng *prng;
    char id[40];
    bool bumps; /* the epoch rises after each transaction (KIP-890) */
    /* private, and zero at first */
    struct wire_broker *coordinator;
    int64_t producer_id;
    int16_t epoch;
    struct {
        int64_t key;
        int32_t next;
    } sequences[WIRE_TXN_KEYS];
    bool has_delayed; /* a delayed EndTxn waits on an abandoned connection */
    struct end_txn_request delayed;
    struct wire_broker delayed_by;
};

/* Initializes the producer with InitProducerId. */
bool wire_txn_init_producer(struct wire_txn *t);
/* Adds the key's partition to the transaction. `out` gets the producer fields
 * for a batch of one record. */
bool wire_txn_add(struct wire_txn *t, int64_t key, struct batch_producer *out);
/* Commits an offset of `group`, whose coordinator is `b`, as part of the
 * transaction. */
bool wire_txn_offset(struct wire_txn *t, struct wire_broker *b,
                     struct wire_str group, int64_t key, int64_t offset);
/* EndTxn, with a few retries. False if the outcome is unknown. Sometimes the
 * first attempt is delayed, as by a network, and its connection stays open. */
bool wire_txn_end(struct wire_txn *t, bool commits);
/* Delivers the delayed EndTxn. */
void wire_txn_deliver_delayed(struct wire_txn *t);

#endif
