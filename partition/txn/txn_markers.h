/* Appends transaction markers on the leader, and holds batches that cannot
 * be appended yet.
 *
 * The first batch of a transaction waits until the coordinator confirms that
 * the partition belongs to the transaction, since no marker would end it
 * otherwise. It also waits for the marker of the producer's previous
 * transaction, where Kafka would return CONCURRENT_TRANSACTIONS. Later
 * batches of the same producer queue behind it; other producers do not wait.
 * If the log is then full, the batches stay held, and get the next free space.
 * A batch is held for at most LIMIT_PRODUCE_HELD_MS, and a marker
 * invalidates an earlier confirmation. Runs on the shard's thread. */
#ifndef PARTITION_TXN_TXN_MARKERS_H
#define PARTITION_TXN_TXN_MARKERS_H

#include "partition/partition.h"

struct txn_holds {
    struct partition_link producers; /* one struct hold per waiting producer */
    struct hold *by_id;              /* the same, as a uthash table */
    uint32_t n_requests;             /* held requests of all producers */
    bool needs_room; /* a held batch waits for space in the log */
};

static inline bool hold_needs_room(const struct txn_holds *h)
{
    return h->needs_room;
}

static inline uint32_t hold_count(const struct txn_holds *h)
{
    return h->n_requests;
}

void hold_init(struct partition *p);
/* Holds the batch if it must wait. `error` is the result of producers_check.
 * Returns true if the batch is held; the request then gets a later
 * produce_resume or an error. */
bool hold_batch(struct partition *p, struct partition_produce *req,
                enum kafka_error error);
/* Called when a marker for the producer was appended, or found no open
 * transaction. hold_turn retries the producer's held batches at the end of the
 * event loop iteration. */
void hold_marker(struct partition *p, int64_t producer_id);
void hold_turn(struct partition *p);
/* Retries the held batches that found no space in the log. */
void hold_room_made(struct partition *p);
/* Fails all held requests. */
void hold_fail(struct partition *p, enum kafka_error error);
/* Removes the request from the held requests, if it is among them. */
void hold_cancel(struct partition_produce *req);
void hold_check(const struct partition *p);

#endif
