/* A state machine on each partition of an internal topic. It is the base of the
 * group coordinator, and of anything else that keeps its state in a topic.
 *
 * The state results from replaying the partition's log. Only the leader has it.
 *
 *   load    A new leader reads the whole log, in steps that let the event loop
 *           do other work. The state is then live.
 *   write   `decide` reads the state, without changing it, and returns records.
 *           They are appended and replayed at once, so the next decision sees
 *           them before they commit. The response waits for the commit.
 *   read    A majority confirms that this broker leads. Each key's last
 *           committed value is kept (replicated_committed), so a read returns
 *           nothing that could still be lost.
 *   leave   When leadership is lost, the state is dropped with its uncommitted
 *           changes, and waiting requests fail.
 *
 * A decision never depends on records that can fail independently of it. A
 * rejected batch is never replayed. While a batch waits for space in the log,
 * later decisions wait too. An appended batch is lost only together with
 * leadership, which drops the whole state.
 *
 * Transactional records (KIP-98) are applied at their commit marker, and
 * discarded at an abort marker.
 *
 * Each shard has one replicated_topic for the partitions that it owns, and uses
 * it only on its own thread. */
#ifndef COORDINATOR_REPLICATED_REPLICATED_H
#define COORDINATOR_REPLICATED_REPLICATED_H

#include "partition/partition.h"

struct replicated_topic;
struct replicated; /* one partition of a replicated_topic */

/* The state machine's callbacks. `state` is the state of one partition. */
struct replicated_ops {
    /* Creates an empty state. */
    void *(*begin)(void *arg, struct replicated *r);
    /* Applies one record; nothing else may change the state. A null value
     * deletes the key. It must accept any record in any state, because
     * compaction keeps only the newest record of each key. `before` is NULL
     * during loading. Otherwise *before may be set to the key's previous value,
     * which is later passed to `forget`. Returns ERR_CORRUPT for a malformed
     * record. */
    enum err (*replay)(void *state, const struct batch_record *record,
                       void **before);
    void (*forget)(void *before);
    /* Called when loading is complete, and requests may arrive. */
    void (*live)(void *state);
    /* Frees the state, and fails the requests that it holds with
     * NOT_COORDINATOR. */
    void (*end)(void *state);
    /* Asserts the invariants of a live state. */
    void (*check)(const void *state);
};

/* `name` is the topic name, for log messages. `name` and `ops` must outlive the
 * result. */
struct replicated_topic *replicated_topic_new(struct env *env, const char *name,
                                              const struct replicated_ops *ops,
                                              void *arg);
/* While the topic is held, a loaded state does not become live. */
void replicated_topic_hold(struct replicated_topic *t, bool held);
/* Drops all state. Later requests get NOT_COORDINATOR. Idempotent. */
void replicated_topic_stop(struct replicated_topic *t);
/* Stops and frees `t`. Requests in flight still complete. */
void replicated_topic_free(struct replicated_topic *t);

/* ---- events from the owner of the partitions ----------------------------- */
void replicated_role_changed(struct replicated_topic *t, struct partition *p,
                             int32_t index, const struct group_role *role);
/* Call these from the corresponding partition_ops callbacks. */
void replicated_appended(struct replicated_topic *t, int32_t index,
                         kafka_offset base, const uint8_t *batch,
                         uint32_t size);
void replicated_applied(struct replicated_topic *t, int32_t index,
                        kafka_offset base);
/* Call when the partition is closed or about to be deleted. `p` is not used
 * afterwards. Idempotent. */
void replicated_partition_closed(struct replicated_topic *t,
                                 struct partition *p, int32_t index);

/* ---- the state ----------------------------------------------------------- */
/* Gets a partition's live state, or returns NOT_COORDINATOR or
 * COORDINATOR_LOAD_IN_PROGRESS. */
enum kafka_error replicated_state(struct replicated_topic *t, int32_t index,
                                  void **state);
/* Calls `each` for every live state. Returns COORDINATOR_LOAD_IN_PROGRESS if
 * some partition is still loading. */
enum kafka_error replicated_each(struct replicated_topic *t,
                                 void (*each)(void *arg, void *state),
                                 void *arg);
/* Like replicated_each, for the partitions from number *cursor on, until the
 * counts that `each` returns reach LIMIT_TURN_LISTED. Sets *cursor to the next
 * partition, or to 0 at the end. */
enum kafka_error replicated_each_piece(struct replicated_topic *t,
                                       int32_t *cursor,
                                       size_t (*each)(void *arg, void *state),
                                       void *arg);
int32_t replicated_index(const struct replicated *r);
/* The leader term in which the state was loaded. */
int32_t replicated_epoch(const struct replicated *r);
/* The offset after the last replayed record. */
kafka_offset replicated_end_offset(const struct replicated *r);
/* The topic's current maximum batch size. */
uint32_t replicated_batch_bytes_max(const struct replicated *r);
/* The cluster's feature level. */
unsigned replicated_level(const struct replicated *r);
/* Whether every replayed record is committed. */
bool replicated_is_settled(const struct replicated *r);
/* The key's committed value: `now` if no uncommitted record changes it, or else
 * the previous value that `replay` saved (NULL: none). */
const void *replicated_committed(const struct replicated *r, const void *key,
                                 size_t size, const void *now);
/* Does an open transaction change this key if it commits? */
bool replicated_is_pending(const struct replicated *r, const void *key,
                           size_t size);
/* Checks that this producer's open transaction may have more records. Returns
 * TRANSACTION_ABORTABLE if it has too many, or COORDINATOR_NOT_AVAILABLE if all
 * open transactions together have too many. */
enum kafka_error replicated_transaction_check(struct replicated *r,
                                              int64_t producer_id);
/* Visits each key that uncommitted records change, with its committed value. */
void replicated_each_in_flight(const struct replicated *r,
                               void (*each)(void *arg, const void *key,
                                            size_t size, const void *was),
                               void *arg);

/* ---- writing ------------------------------------------------------------- */
struct replicated_batch;

/* One write. The caller owns the struct, sets the input fields and zeroes the
 * rest. `done` is called once, asynchronously, and may free the struct. */
struct replicated_write {
    /* Adds zero or more records (replicated_records), or returns an error, in
     * which case nothing is written. May change only its own request. Called at
     * once, or when the log has space. */
    enum kafka_error (*decide)(struct replicated_write *w, const void *state);
    /* `state` is the state that `decide` saw or would have seen, with any later
     * changes, or NULL if it was dropped. Errors besides those of `decide`:
     * NOT_COORDINATOR (the write may still have succeeded),
     * COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE,
     * MESSAGE_TOO_LARGE. */
    void (*done)(struct replicated_write *w, void *state);
    void *arg;
    /* If set, a decision that writes nothing, including an error, completes
     * only after a majority confirms the leader. Otherwise a deposed leader
     * could return a fatal error for a request that its successor accepts. */
    bool confirms;
    uint64_t asked_ms; /* for transactional records; see partition.h */
    /* Results. */
    enum kafka_error error;
    uint32_t bytes; /* size of the largest batch */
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
/* For `decide`: the batch to add records to. A batch is written atomically. */
struct batch_builder *replicated_records(struct replicated_write *w);
/* Like replicated_records, but starts a new batch when the current batch is
 * large. For records that need not be written atomically. */
struct batch_builder *replicated_more_records(struct replicated_write *w);

/* ---- reading ------------------------------------------------------------- */
/* Lets the reads of one client request share a barrier. A majority confirmed
 * the leader after the request began, so the committed state is at least as new
 * as the request requires, until that state is dropped. Zeroed by the caller,
 * and never reused for a later request. */
struct replicated_confirmation {
    uint64_t era; /* private */
};

/* One read, owned by the caller. `cb` is called once, asynchronously. */
struct replicated_read {
    /* `state` is NULL after an error, and otherwise valid until `cb`
     * returns. */
    void (*cb)(struct replicated_read *read, const void *state);
    void *arg;
    struct replicated_confirmation *confirmation; /* may be NULL */
    /* Result. */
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
