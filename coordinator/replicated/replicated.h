/* State machines on the partitions of an internal topic: what the coordinators
 * of groups have in common with everything that keeps its state in a topic.
 *
 * The state is what the partition's log says, record by record; only the
 * partition's leader has it.
 *
 *   load    Becoming leader, the log is read from its start to its end, in
 *           steps between which the loop does other work. Then it is live.
 *   write   `decide` looks at the state and says what is to be written; it
 *           changes nothing. The records are appended and replayed at once, so
 *           that the next decision sees them while they are under way. The
 *           answer waits until they are committed.
 *   read    A majority confirms that this broker leads. What a key was before
 *           the records under way is kept (replicated_committed), so that
 *           nothing is shown that could still be lost.
 *   leave   Leadership is lost: the state goes, and with it what was not
 *           committed. Whoever waits hears of it.
 *
 * A decision is never built on records that fail by themselves: what the log
 * refuses was not replayed; what waits for room in the log is alone, decisions
 * behind it are made when it is there; and what is in the log is lost only
 * together with the leadership, when all of the state goes.
 *
 * Records written in a transaction (KIP-98) come into the state when its marker
 * commits them, and not at all when it aborts them.
 *
 * One topic object a shard, for the partitions that the shard owns; everything
 * on its thread. */
#ifndef COORDINATOR_REPLICATED_REPLICATED_H
#define COORDINATOR_REPLICATED_REPLICATED_H

#include "partition/partition.h"

struct replicated_topic;
struct replicated; /* one partition of it */

/* The state machine. `state` is one partition's. */
struct replicated_ops {
    /* An empty state. */
    void *(*begin)(void *arg, struct replicated *r);
    /* Changes the state by one record, and nothing else does. A value that is
     * null removes the key. Every record is legal in every state: compaction
     * leaves the newest one of each key, whatever it stood beside. `before` is
     * NULL while the log is loaded; else *before may be set to what the key
     * was, to be given to `forget`. ERR_CORRUPT: it cannot be read. */
    enum err (*replay)(void *state, const struct batch_record *record,
                       void **before);
    void (*forget)(void *before);
    /* All that was committed is replayed; requests may come. */
    void (*live)(void *state);
    /* Frees it. What it parked by itself it answers NOT_COORDINATOR. */
    void (*end)(void *state);
    /* Asserts what is always true of a live state. */
    void (*check)(const void *state);
};

/* `name` of the topic, for the log; it and `ops` live as long as this. */
struct replicated_topic *replicated_topic_new(struct env *env, const char *name,
                                              const struct replicated_ops *ops,
                                              void *arg);
/* From here on there is no state: NOT_COORDINATOR. Twice is fine. */
void replicated_topic_stop(struct replicated_topic *t);
/* Stops it. Requests under way are still answered. */
void replicated_topic_free(struct replicated_topic *t);

/* ---- wiring, by the owner of the partitions ------------------------------ */
void replicated_role_changed(struct replicated_topic *t, struct partition *p,
                             int32_t index, const struct group_role *role);
/* As partition_ops tell them. */
void replicated_appended(struct replicated_topic *t, int32_t index,
                         kafka_offset base, const uint8_t *batch,
                         uint32_t size);
void replicated_applied(struct replicated_topic *t, int32_t index,
                        kafka_offset base);
/* Gone, or about to be deleted: nothing is asked of it any more. Telling it
 * twice is fine. */
void replicated_partition_closed(struct replicated_topic *t,
                                 struct partition *p, int32_t index);

/* ---- the state ----------------------------------------------------------- */
/* A partition's state, when it is live. NOT_COORDINATOR,
 * COORDINATOR_LOAD_IN_PROGRESS. */
enum kafka_error replicated_state(struct replicated_topic *t, int32_t index,
                                  void **state);
/* Calls `each` for every live state. COORDINATOR_LOAD_IN_PROGRESS: another one
 * is being loaded. */
enum kafka_error replicated_each(struct replicated_topic *t,
                                 void (*each)(void *arg, void *state),
                                 void *arg);
int32_t replicated_index(const struct replicated *r);
/* The term of the leadership that the state is of. */
int32_t replicated_epoch(const struct replicated *r);
/* The offset after the last replayed record. */
kafka_offset replicated_end_offset(const struct replicated *r);
/* The largest batch that the topic lets in now. */
uint32_t replicated_batch_bytes_max(const struct replicated *r);
/* Is anything under way, not committed? */
bool replicated_is_settled(const struct replicated *r);
/* What the key was when only what is committed counts: `now` when nothing that
 * is under way touches it, else what `replay` gave (NULL: nothing). */
const void *replicated_committed(const struct replicated *r, const void *key,
                                 size_t size, const void *now);
/* Does an open transaction change this key if it commits? */
bool replicated_is_pending(const struct replicated *r, const void *key,
                           size_t size);
/* May this producer's open transaction have more records?
 * TRANSACTION_ABORTABLE: it has too many; COORDINATOR_NOT_AVAILABLE: all open
 * ones together do. */
enum kafka_error replicated_transaction_check(struct replicated *r,
                                              int64_t producer_id);
/* The keys that records under way touch, with what they were. */
void replicated_each_in_flight(const struct replicated *r,
                               void (*each)(void *arg, const void *key,
                                            size_t size, const void *was),
                               void *arg);

/* ---- writing ------------------------------------------------------------- */
struct replicated_batch;

/* Caller-owned, zeroed but for the first fields; `done` comes once, never
 * inside the call, and may free it. */
struct replicated_write {
    /* Adds records (replicated_records) or none, or gives an error, then
     * nothing is written. Changes only its own request. Called at once, or
     * when the log has room. */
    enum kafka_error (*decide)(struct replicated_write *w, const void *state);
    /* `state` is the one that was decided on, as it is now; NULL: it is gone.
     * Errors besides those of `decide`: NOT_COORDINATOR (it may have been
     * written nevertheless), COORDINATOR_LOAD_IN_PROGRESS,
     * COORDINATOR_NOT_AVAILABLE, MESSAGE_TOO_LARGE. */
    void (*done)(struct replicated_write *w, void *state);
    void *arg;
    /* A decision that writes nothing, errors too, is told only when a majority
     * confirms that this broker still leads: one that was replaced, and does
     * not know it yet, would refuse for good what its successor allows. */
    bool confirms;
    uint64_t asked_ms; /* as in partition.h: of records in a transaction */
    /* out */
    enum kafka_error error;
    uint32_t bytes; /* of the largest batch */
    /* private */
    struct replicated *r;
    uint64_t era;
    kafka_offset after;
    struct replicated_batch *batches;
    uint32_t n_under_way;
    struct replicated_write *prev, *next;
    struct group_read barrier;
    struct env_deferred deferred;
};
void replicated_write(struct replicated_topic *t, int32_t index,
                      struct replicated_write *w);
/* For `decide`: the batch to add records to. What is in one batch is written
 * as a whole or not at all. */
struct batch_builder *replicated_records(struct replicated_write *w);
/* The same, and a new one when it is long enough: for records that need not
 * stay together. */
struct batch_builder *replicated_more_records(struct replicated_write *w);

/* ---- reading ------------------------------------------------------------- */
/* Caller-owned; `cb` comes once, never inside the call. */
struct replicated_read {
    /* `state` is NULL unless error is NONE; valid until it returns. */
    void (*cb)(struct replicated_read *read, const void *state);
    void *arg;
    /* out */
    enum kafka_error error;
    /* private */
    struct replicated *r;
    uint64_t era;
    struct group_read barrier;
    struct env_deferred deferred;
};
void replicated_read(struct replicated_topic *t, int32_t index,
                     struct replicated_read *read);

#endif
