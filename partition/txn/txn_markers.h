/* Appends transaction markers on the leader, and holds batches that cannot
 * be appended yet.
 *
 * The first batch of a transaction waits until the coordinator confirms that
 * the partition belongs to the transaction, since no marker would end it
 * otherwise. It also waits for the marker of the producer's previous
 * transaction, where Kafka would return CONCURRENT_TRANSACTIONS. Later
 * batches of the same producer queue behind it; other producers do not wait.
 * A batch is held for at most LIMIT_PRODUCE_HELD_MS, and a marker
 * invalidates an earlier confirmation. Runs on the shard's thread. */
#ifndef PARTITION_TXN_TXN_MARKERS_H
#define PARTITION_TXN_TXN_MARKERS_H

#include "partition/partition.h"

struct txn_holds {
    struct partition_link producers; /* one struct hold each */
    uint32_t n_requests;             /* held for all of them */
};

static inline uint32_t hold_count(const struct txn_holds *h)
{
    return h->n_requests;
}

void hold_init(struct partition *p);
/* `error` is the result of producers_check. True if the batch is held or was
 * rejected; produce_checked or an error follows. */
bool hold_batch(struct partition *p, struct partition_produce *req,
                enum kafka_error error);
/* A marker for the producer was appended, or had nothing to end. Its batches
 * are retried at the end of the event loop iteration, in hold_turn. */
void hold_marker(struct partition *p, int64_t producer_id);
void hold_turn(struct partition *p);
/* Fails all held requests. */
void hold_fail(struct partition *p, enum kafka_error error);
/* Releases the request, if it is held. */
void hold_cancel(struct partition_produce *req);
void hold_check(const struct partition *p);

#endif
