/* What the parts of a client that writes in transactions share. */
#ifndef TESTS_SIM_WHOLE_TRANSACTOR_H
#define TESTS_SIM_WHOLE_TRANSACTOR_H

#include "coordinator/txn/transaction_state.h"
#include "tests/sim/whole/impl.h"

#define BATCHES_MAX 6
#define TXN_VALUE_SIZE 16
#define TXN_SHARED_KEYS 4

enum step {
    FIND,
    AGE, /* its id is given an epoch near the last */
    INIT,
    NEXT,
    ADD,
    PRODUCE,
    ZOMBIE,      /* a batch of the epoch before */
    LATE_MARKER, /* the previous transaction's marker comes again */
    ADD_OFFSET,
    COMMIT_OFFSET,
    END,
    ASK_OFFSET,
    IDLE
};
enum outcome { OPEN, COMMITTED, ABORTED, UNKNOWN };

/* A transaction, and which of its records were seen. */
struct deal {
    enum outcome outcome;
    int n;
    uint64_t seen;
    bool has_offset; /* it commits its own number for the transactor's group */
    int n_written;
    struct deal_batch {
        int part, n, first;
        int64_t offset;
    } written[BATCHES_MAX]; /* as they were acknowledged */
};

/* One reading of the topic from its beginning. */
struct txn_reading {
    int64_t position[TXN_PARTITIONS];
    int64_t newest[TXN_PARTITIONS]
                  [TXN_SHARED_KEYS]; /* offsets that were read */
};

struct transactor {
    struct client client;
    int at;
    bool bumps;
    uint32_t timeout_ms;
    enum step step, after_find;
    struct env_timer timer;
    char id[24]; /* transactional */
    int coordinator;
    struct producer_identity producer;
    int32_t sequence[TXN_PARTITIONS];
    struct deal *deals;
    int n_deals;
    uint64_t began_ns;
    /* the one under way */
    struct {
        int part, n, first;
    } batches[BATCHES_MAX];
    int n_batches, at_batch;
    int written_at; /* the broker that acknowledged the newest batch */
    bool commits, end_sent;
    /* A request was not answered. With the older protocol it may come late and
     * hit the next transaction, if that has the same epoch: it gets another. */
    bool doubt;
    /* InitProducerId that were not answered: each may come late, after one that
     * was, and fence who that made. Connections have no order among them. */
    int n_lost_begins;
    uint64_t idle_ns;
    struct {
        struct client admin; /* who may write to internal topics */
        int n_ids, n_aged;
        /* InitProducerId that may have taken an epoch: all of this id without
         * an answer, and those with an error since the last success. */
        int n_lost, n_failed;
    } epochs;
    struct {
        char group[16];
        int coordinator; /* -1: not known */
        bool asked;      /* since the newest transaction began */
        uint64_t pause_ms;
    } offsets;
};

/* ---- transactor.c -------------------------------------------------------- */
void transactor_go(struct transactor *t, enum step step, uint64_t after_ms);
/* Its step once more, when the transaction's coordinator is found. */
void transactor_find_again(struct transactor *t);
bool transactor_error_passes(enum kafka_error e);
/* An error in a transaction: it passes, fences, or is a violation. */
void transactor_failed(struct transactor *t, enum kafka_error e);
/* How a transaction ended has become known. */
void transactor_learn(struct transactor *t, int number, enum outcome outcome);
/* The broker that an answer to FindCoordinator names; -1: none. */
int transactor_found(const struct answer *a);
void transactor_find(struct transactor *t, int8_t key_type, const char *key,
                     answer_cb cb);

/* ---- txn_epochs.c -------------------------------------------------------- */
/* True: it goes on with another id, whose epochs are nearly used up. */
bool txn_epochs_maybe_age(struct transactor *t);
void txn_epochs_age(struct transactor *t);
/* It is told to go on as this one: by InitProducerId, by EndTxn. */
void txn_epochs_begun(struct transactor *t, struct producer_identity next);
void txn_epochs_ended(struct transactor *t, struct producer_identity next);

/* ---- txn_keys.c ---------------------------------------------------------- */
/* The key of a transaction's `index`th record. Returns its size; -1: null. */
int txn_keys_make(const struct world *w, uint32_t index,
                  const uint8_t value[TXN_VALUE_SIZE],
                  uint8_t key[TXN_VALUE_SIZE]);
void txn_keys_saw(const struct world *w, struct txn_reading *reading, int part,
                  int64_t offset, uint32_t index);
/* Fails if the reading skipped a committed record. `complete`: it went to the
 * end, after all transactions had ended. */
void txn_keys_check(struct world *w, const struct txn_reading *reading,
                    bool complete);

/* ---- txn_offsets.c ------------------------------------------------------- */
void txn_offsets_add(struct transactor *t);
void txn_offsets_commit(struct transactor *t);
void txn_offsets_ask(struct transactor *t);

#endif
