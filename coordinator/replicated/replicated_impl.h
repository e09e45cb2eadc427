/* What replicated.c (loading, roles, what the log tells) and replicated_write.c
 * (decisions and their answers) share. */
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
    bool stopped;
};

/* What a key was before a record that is under way. Of one key the oldest is
 * in the table: what is committed. */
struct replicated_before {
    UT_hash_handle hh;
    struct replicated_before *newer;  /* of the same key */
    struct replicated_before *newest; /* of the same key; the oldest's only */
    struct replicated_before *next;   /* of the same batch */
    void *was;
    size_t size;
    uint8_t key[];
};

/* A batch that was replayed and is not committed. */
struct replicated_tail {
    struct replicated_tail *next;
    kafka_offset base;
    struct replicated_before *befores, *befores_end; /* oldest first: one key
                                                      * may be there twice */
    struct replicated_open *ended; /* transactions, by this marker */
};

/* A large transaction whose commit marker is the newest batch of the tail. Its
 * records are replayed in slices. Meanwhile writes wait, and the marker stays
 * in the tail even if it is committed, which hides those records from reads. */
struct replicated_commit {
    struct replicated_open *transaction; /* NULL: there is none */
    size_t at;                           /* of its batches, the next one */
    bool marker_committed;
    struct env_timer timer;
};

enum replicated_phase { REPLICATED_FOLLOWS, REPLICATED_LOADS, REPLICATED_LIVE };

struct replicated {
    struct replicated_topic *topic; /* NULL: closed; neither it nor `partition`
                                     * may be touched */
    struct env *env;
    const struct replicated_ops *ops;
    UT_hash_handle hh;
    int32_t index; /* key */
    int refs;      /* the topic's, each request's, the load's, the turn's */
    struct partition *partition;
    int32_t epoch;
    enum replicated_phase phase;
    void *state;           /* NULL: follows */
    uint64_t era;          /* of the state: never used twice */
    kafka_offset replayed; /* up to here the log is in the state */

    /* loading */
    struct partition_fetch fetch;
    struct env_timer load;
    uint64_t fetch_era; /* for which the fetch was begun */
    bool fetching;
    bool trouble_told;
    bool split;         /* it was read up to within a transaction */
    uint32_t rewritten; /* partition_rewritten */

    /* under way, oldest first */
    struct replicated_tail *tail, *tail_end;
    struct replicated_before *befores;  /* uthash, by key */
    struct replicated_open *open;       /* uthash: transactions, by producer */
    struct replicated_pending *pending; /* uthash: keys that these change */
    size_t open_bytes;                  /* of both */

    struct replicated_commit commit;

    /* writes */
    struct replicated_write *waiting; /* for room in the log; or NULL */
    struct replicated_write *queue;   /* behind it, not decided */
    uint32_t n_queue;
    struct replicated_write *parked; /* nothing to write: until what they saw is
                                      * committed */
    struct env_deferred turn;
};

void replicated_ref(struct replicated *r);
void replicated_unref(struct replicated *r);
struct replicated *replicated_find(const struct replicated_topic *t,
                                   int32_t index);
/* KAFKA_NONE when there is a live state. `r` may be NULL. */
enum kafka_error replicated_check(const struct replicated *r);

/* replicated.c. `tail` NULL: it is committed. */
void replicated_replay_batch(struct replicated *r, const uint8_t *batch,
                             size_t size, struct replicated_tail *tail);

/* The oldest batch of the tail is committed. */
void replicated_tail_committed(struct replicated *r);

/* replicated_invariants.c */
void replicated_check_all(const struct replicated *r);

/* replicated_transactions.c */
/* True: the batch belongs to a transaction, or ends one, and that is seen to.
 */
bool replicated_transaction(struct replicated *r, const struct batch_header *h,
                            const uint8_t *batch, size_t size,
                            struct replicated_tail *tail);
void replicated_commit_init(struct replicated *r);
/* Replays the rest of r->commit at once, if there is one. */
void replicated_commit_finish(struct replicated *r);
/* False: a newer record of this key is in the state already. */
bool replicated_is_newest(struct replicated *r, const void *key, size_t size,
                          kafka_offset offset);
/* The marker that ended these is committed. */
void replicated_open_end(struct replicated *r, struct replicated_open *ended);
/* What is always true of them. */
void replicated_open_check(const struct replicated *r);
/* All that are open: the state goes. */
void replicated_open_free(struct replicated *r);

/* replicated_write.c */
/* Room was made, or something was committed: at the end of the turn. */
void replicated_schedule_resume(struct replicated *r);
/* The state goes: who waits and is not in the log is answered. */
void replicated_writes_leave(struct replicated *r);
void replicated_resume(struct env_deferred *d);

#endif
