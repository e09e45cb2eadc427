/* What a partition knows of its idempotent producers and of their transactions:
 * a pure function of the log. Two layers: `applied`, of committed batches, the
 * same on every replica; `appended`, the same with the batches that are in the
 * local log but not yet applied, which is what a new batch is judged by
 * (clients keep five requests in flight). Truncation throws the second layer
 * away; the owner appends what is left again.
 *
 * A transaction is open here from its first batch to its marker, a control
 * batch (control_batch.h). Batches and markers are judged in this order; the
 * first answer counts:
 *
 *   batch                                            answer
 *   is one of the last five, and not of an ended     DUPLICATE_SEQUENCE_NUMBER
 *   transaction
 *   has an older epoch                               INVALID_PRODUCER_EPOCH
 *   has a newer epoch, a transaction is open         CONCURRENT_TRANSACTIONS:
 *                                                    its marker is to come
 *   is of no transaction, but one is open            INVALID_TXN_STATE
 *   has a newer epoch and does not begin with 0      OUT_OF_ORDER_
 *                                                    SEQUENCE_NUMBER
 *   does not follow the last one                     the same
 *
 *   marker                                           answer
 *   of an older coordinator                          TRANSACTION_COORDINATOR_
 *                                                    FENCED
 *   has an older epoch                               INVALID_PRODUCER_EPOCH
 *   of a newer coordinator, and its producer         none: once in the log, it
 *   keeps its epoch                                  fences the one before
 *   has the present epoch, no transaction is open    DUPLICATE_SEQUENCE_NUMBER:
 *                                                    it has been written
 *   has the open transaction's epoch, but its        the same: it ended the
 *   producer has a new one after each                transaction before
 *
 * What coordinators write in a producer's name has no sequence (-1), and none
 * is asked of it.
 *
 * Sources: KIP-98, KIP-360, KIP-890. */
#ifndef PARTITION_TXN_PRODUCER_STATE_H
#define PARTITION_TXN_PRODUCER_STATE_H

#include "base/buffer.h"
#include "partition/record/control_batch.h"

/* Batches of one producer that are remembered to recognise what is sent again:
 * as many as clients may have in flight. */
#define PRODUCER_BATCHES 5

struct producer_batch {
    int32_t first_sequence, last_sequence;
    int32_t offset_delta; /* last offset - base offset */
    kafka_offset last_offset;
    int64_t timestamp; /* the batch's maximum */
};

struct producers; /* of one partition */
struct producers *producers_new(void);
void producers_free(struct producers *ps);
size_t producers_count(const struct producers *ps);

/* Has this producer anything in the log, appended or applied? */
bool producers_known(const struct producers *ps, int64_t producer_id);

/* Decides on a batch with a producer id, against everything appended.
 * KAFKA_NONE: may be appended; KAFKA_DUPLICATE_SEQUENCE_NUMBER: it is
 * `*original`, sent again; INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER
 * are answers. */
enum kafka_error producers_check(const struct producers *ps,
                                 const struct batch_header *header,
                                 struct producer_batch *original);
/* The same for a marker; `bumps`: its producer has a new epoch after each
 * transaction, and the marker has that of the next one. */
enum kafka_error producers_check_marker(const struct producers *ps,
                                        int64_t producer_id, int16_t epoch,
                                        int32_t coordinator_epoch, bool bumps);
/* A marker of this producer came, be there something to end or not: notes the
 * time of this broker's clock. And when the last one did; 0: none. */
void producers_marked(struct producers *ps, int64_t producer_id,
                      uint64_t now_ms);
uint64_t producers_marked_ms(const struct producers *ps, int64_t producer_id);
/* Is a transaction of this producer open, appended or applied? */
bool producers_in_transaction(const struct producers *ps, int64_t producer_id);
/* The batch is in the log at header->base_offset; `control` as
 * control_batch_read. Batches without producer id are ignored here and below.
 */
void producers_append(struct producers *ps, const struct batch_header *header,
                      const struct control_batch *control);
/* The oldest appended batch is applied; `now_ms` is this broker's clock, used
 * only to propose expiry. Of a marker: where the transaction began that it
 * ended, -1 if there was none. */
kafka_offset producers_apply(struct producers *ps,
                             const struct batch_header *header,
                             const struct control_batch *control,
                             uint64_t now_ms);
/* Where the oldest transaction began that is open in the applied layer; -1:
 * none is. */
kafka_offset producers_first_open(const struct producers *ps);
/* For how long that one has been known here; 0: none is open. */
uint64_t producers_open_for_ms(const struct producers *ps, uint64_t now_ms);
/* Forgets everything appended that is not applied. */
void producers_truncate(struct producers *ps);

/* ---- expiry: proposed by the leader, applied by all ---------------------- */
struct producer_expiry {
    int64_t producer_id;
    kafka_offset last_offset; /* a later batch keeps the producer alive */
};
/* Up to `max` producers with nothing pending, no open transaction, and not seen
 * since `before_ms` of producers_apply's clock. */
size_t producers_expired(const struct producers *ps, uint64_t before_ms,
                         struct producer_expiry *out, size_t max);
void producers_expire(struct producers *ps, const struct producer_expiry *e);

/* The ids less than `below`, and those in [from, to]. */
struct producer_ids {
    int64_t below, from, to;
};
#define PRODUCER_IDS_ALL ((struct producer_ids){0, 0, INT64_MAX})
/* Removes them from the applied layer, even if they are in a transaction. */
void producers_forget(struct producers *ps, struct producer_ids ids);

/* ---- snapshots of the applied layer -------------------------------------- */
/* Appends the bytes: version, count, producers, CRC; big-endian. Version 1 as
 * long as there was no transaction. */
void producers_save(const struct producers *ps, struct buffer *out);
/* Fills an empty state. ERR_CORRUPT: damaged; the state is then empty. */
MUST_USE enum err producers_load(struct producers *ps, const uint8_t *data,
                                 size_t size, uint64_t now_ms);

/* For inspection. */
struct producer_view {
    int64_t id;
    int16_t epoch;
    const struct producer_batch *last; /* NULL: none of this epoch */
    kafka_offset last_offset;          /* of batches and markers */
    int32_t coordinator_epoch;         /* of its last marker; -1: none */
    kafka_offset transaction;          /* where it began; -1: none is open */
};
/* Calls `each` for every producer of the applied layer, in the order they came.
 */
void producers_each(const struct producers *ps,
                    void (*each)(void *arg, const struct producer_view *view),
                    void *arg);
/* The open transactions of the applied layer, oldest first. */
uint32_t producers_open_count(const struct producers *ps);
size_t producers_list_open(const struct producers *ps,
                           struct producer_view *out, size_t max);

#endif
