/* Internals shared by replicated.c (loading, roles, log events) and
 * replicated_write.c (decisions and responses). */
#ifndef COORDINATOR_REPLICATED_REPLICATED_IMPL_H
#define COORDINATOR_REPLICATED_REPLICATED_IMPL_H

#include "base/hash.h"
#include "coordinator/replicated/replicated.h"

struct replicated_topic {
    struct env *env;
    const char *name;
    const struct replicated_ops *ops;
    void *arg;
    struct replicated *partitions; /* uthash, by index */
    uint64_t next_era;
    bool held;
    bool stopped;
};

/* A key's value before an uncommitted record. The hash table has the oldest
 * entry of each key, which holds the committed value. */
struct replicated_before {
    UT_hash_handle hh;
    struct replicated_before *newer; /* the next entry for the same key */
    /* the newest entry for the same key; set only in the key's oldest entry */
    struct replicated_before *newest;
    struct replicated_before *next; /* the next entry of the same batch */
    void *was;
    size_t size;
    uint8_t key[];
};

/* A batch that was replayed and is not committed. */
struct replicated_tail {
    struct replicated_tail *next;
    kafka_offset base;
    /* Oldest first; a key may appear more than once. */
    struct replicated_before *befores, *befores_end;
    struct replicated_open *ended; /* transactions that this marker ends */
};

/* A large transaction whose commit marker is the newest batch in `tail`, the
 * list of uncommitted batches. The transaction's records are replayed over
 * several event loop iterations. Meanwhile writes wait, and the marker stays in
 * `tail` even once committed, so that reads do not see a partial
 * transaction. */
struct replicated_commit {
    struct replicated_open *transaction; /* NULL: no replay in progress */
    size_t at; /* byte offset of the next batch to replay */
    bool marker_committed;
    struct env_timer timer;
};

enum replicated_phase { REPLICATED_FOLLOWS, REPLICATED_LOADS, REPLICATED_LIVE };

struct replicated {
    /* NULL after the partition is closed; `partition` is then invalid too. */
    struct replicated_topic *topic;
    struct env *env;
    const struct replicated_ops *ops;
    UT_hash_handle hh;
    int32_t index; /* hash key */
    int refs;      /* held by the topic, each request, the load and `turn` */
    struct partition *partition;
    int32_t epoch;
    enum replicated_phase phase;
    void *state;  /* NULL on a follower */
    uint64_t era; /* identifies this instance of the state; never reused */
    kafka_offset replayed; /* the offset after the last replayed record */

    /* loading */
    struct partition_fetch fetch;
    struct env_timer load;
    uint64_t fetch_era; /* the value of `era` when the fetch began */
    bool fetching;
    bool trouble_told;
    bool split; /* a load step ended inside a transaction */
    /* a saved result of partition_rewritten, to detect compaction */
    uint32_t rewritten;

    /* uncommitted batches, oldest first */
    struct replicated_tail *tail, *tail_end;
    struct replicated_before *befores; /* uthash, by key */
    struct replicated_open *open;      /* uthash: transactions, by producer */
    /* uthash: the keys that open transactions change */
    struct replicated_pending *pending;
    size_t open_bytes; /* memory of `open` and `pending` */

    struct replicated_commit commit;

    /* The write that waits for space in the log, or NULL. */
    struct replicated_write *waiting;
    /* writes queued behind `waiting`, not yet decided */
    struct replicated_write *queue;
    struct env_timer next_writes; /* continues with a long queue */
    /* writes without records, which wait until the records that their decisions
     * saw are committed */
    struct replicated_write *parked;
    struct env_deferred turn;
};

void replicated_ref(struct replicated *r);
void replicated_unref(struct replicated *r);
struct replicated *replicated_find(const struct replicated_topic *t,
                                   int32_t index);
/* KAFKA_NONE when there is a live state. `r` may be NULL. */
enum kafka_error replicated_check(const struct replicated *r);

/* In replicated.c. `tail` is NULL if the batch is already committed. */
void replicated_replay_batch(struct replicated *r, const uint8_t *batch,
                             size_t size, struct replicated_tail *tail);

/* Call when the oldest batch of the tail has been committed. */
void replicated_tail_committed(struct replicated *r);

/* replicated_invariants.c */
void replicated_check_all(const struct replicated *r);

/* replicated_transactions.c */
/* Handles a transactional batch or a marker. Returns false for any other
 * batch. */
bool replicated_transaction(struct replicated *r, const struct batch_header *h,
                            const uint8_t *batch, size_t size,
                            struct replicated_tail *tail);
void replicated_commit_init(struct replicated *r);
/* Replays the remaining records of r->commit now, if a transaction is being
 * replayed. */
void replicated_commit_finish(struct replicated *r);
/* Returns false if the state already has a record of this key that is newer
 * than `offset`. */
bool replicated_is_newest(struct replicated *r, const void *key, size_t size,
                          kafka_offset offset);
/* Frees transactions whose marker is committed. */
void replicated_open_end(struct replicated *r, struct replicated_open *ended);
/* Asserts the invariants of open transactions. */
void replicated_open_check(const struct replicated *r);
/* Frees all open transactions when the state is dropped. */
void replicated_open_free(struct replicated *r);

/* replicated_write.c */
/* Resumes waiting writes at the end of this event loop iteration. Called after
 * a commit, or when the log has space again. */
void replicated_writes_init(struct replicated *r);
void replicated_schedule_resume(struct replicated *r);
/* Fails the queued and parked writes when the state is dropped. */
void replicated_writes_leave(struct replicated *r);
void replicated_resume(struct env_deferred *d);

#endif
