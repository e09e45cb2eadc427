/* State shared by the parts of the transactional client. */
#ifndef TESTS_SIM_WHOLE_TRANSACTOR_H
#define TESTS_SIM_WHOLE_TRANSACTOR_H

#include "coordinator/txn/transaction_state.h"
#include "tests/sim/whole/impl.h"

#define BATCHES_MAX 6
#define TXN_VALUE_SIZE 16
#define TXN_SHARED_KEYS 4

enum step {
    FIND,
    AGE, /* give the transactional id an epoch near the maximum */
    INIT,
    NEXT,
    ADD,
    PRODUCE,
    ZOMBIE,      /* send a batch with the previous epoch */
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
    /* The transaction commits its own number as the offset of the transactor's
     * group. */
    bool has_offset;
    int n_written;
    struct deal_batch {
        int part, n, first;
        int64_t offset;
    } written[BATCHES_MAX]; /* the acknowledged batches */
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
    char id[24]; /* the transactional id */
    int coordinator;
    struct producer_identity producer;
    int32_t sequence[TXN_PARTITIONS];
    struct deal *deals;
    int n_deals;
    uint64_t began_ns;
    /* The current transaction. */
    struct {
        int part, n, first;
    } batches[BATCHES_MAX];
    int n_batches, at_batch;
    int written_at; /* the broker that acknowledged the newest batch */
    bool commits, end_sent;
    /* A request got no response. With the older protocol it could arrive late
     * and affect the next transaction of the same epoch, so the next
     * transaction gets a new epoch. */
    bool doubt;
    /* InitProducerId requests without a response. Connections are not ordered,
     * so each may arrive after a successful one and fence its producer. */
    int n_lost_begins;
    uint64_t idle_ns;
    struct {
        struct client admin; /* a client that may write to internal topics */
        int n_ids, n_aged;
        /* InitProducerId requests that may have used an epoch: all for this id
         * without a response, and those that failed since the last success. */
        int n_lost, n_failed;
    } epochs;
    struct {
        char group[16];
        int coordinator; /* -1: not known */
        /* The group's offset was requested since the newest transaction
         * began. */
        bool asked;
        uint64_t pause_ms;
    } offsets;
};

/* ---- transactor.c -------------------------------------------------------- */
void transactor_schedule(struct transactor *t, enum step step,
                         uint64_t after_ms);
/* Finds the transaction coordinator again, and then repeats the step. */
void transactor_find_again(struct transactor *t);
bool transactor_error_passes(enum kafka_error e);
/* Handles an error in a transaction: retriable, fencing, or a violation. */
void transactor_failed(struct transactor *t, enum kafka_error e);
/* Records a transaction's outcome, once it becomes known. */
void transactor_learn(struct transactor *t, int number, enum outcome outcome);
/* The broker in a FindCoordinator response, or -1. */
int transactor_found(const struct answer *a);
void transactor_find(struct transactor *t, int8_t key_type, const char *key,
                     answer_cb cb);

/* ---- txn_epochs.c -------------------------------------------------------- */
/* Returns true if the transactor switches to another transactional id, whose
 * epochs are nearly used up. */
bool txn_epochs_maybe_age(struct transactor *t);
void txn_epochs_age(struct transactor *t);
/* These functions check and adopt the producer id and epoch from an
 * InitProducerId response and from an EndTxn response. */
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
void txn_offsets_send(struct transactor *t);

#endif
