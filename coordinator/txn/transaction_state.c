#include "coordinator/txn/transaction_state.h"

#include "base/assert.h"

const struct transaction_state transaction_new = {
    .producer = {-1, -1},
    .before = {-1, -1},
    .next_producer_id = -1,
    .started_ms = -1,
};

const char *transaction_phase_name(enum transaction_phase phase)
{
    static const char *const names[] = {"Empty",          "Ongoing",
                                        "PrepareCommit",  "PrepareAbort",
                                        "CompleteCommit", "CompleteAbort"};
    ASSERT(phase < TRANSACTION_PHASES);
    return names[phase];
}

static bool same(struct producer_identity a, struct producer_identity b)
{
    return a.id == b.id && a.epoch == b.epoch;
}

/* ---- epochs -------------------------------------------------------------- */
/* Returns `p` with its next epoch. If `p` has no id or no epoch left, returns
 * the unused id `spare` with epoch 0. An id of -1 in the result means that a
 * spare id is needed. */
static struct producer_identity successor(struct producer_identity p,
                                          int64_t spare)
{
    return p.id < 0 || p.epoch >= TRANSACTION_EPOCH_LAST
               ? (struct producer_identity){spare, 0}
               : (struct producer_identity){p.id, (int16_t)(p.epoch + 1)};
}

struct producer_identity transaction_next(const struct transaction_state *s)
{
    return s->next_producer_id >= 0
               ? (struct producer_identity){s->next_producer_id, 0}
               : s->producer;
}

/* Checks that `producer` has the current id and epoch. An epoch above
 * TRANSACTION_EPOCH_LAST is never valid. */
static enum kafka_error check_producer(const struct transaction_state *s,
                                       struct producer_identity producer)
{
    if (s->producer.id < 0 || s->producer.id != producer.id) {
        return KAFKA_INVALID_PRODUCER_ID_MAPPING;
    }
    return s->producer.epoch == producer.epoch &&
                   producer.epoch <= TRANSACTION_EPOCH_LAST
               ? KAFKA_NONE
               : KAFKA_PRODUCER_FENCED;
}

/* ---- begin --------------------------------------------------------------- */
struct producer_identity transaction_claimed(struct producer_identity sent)
{
    return sent.id == 0 && sent.epoch == 0 ? transaction_new.producer : sent;
}

/* Whether `older` was issued for this transactional id before `newer`. The
 * producer id changes only after the last epoch, or after the second-to-last
 * epoch was fenced. */
static bool precedes(struct producer_identity older,
                     struct producer_identity newer)
{
    return older.id == newer.id
               ? older.epoch < newer.epoch
               : older.id >= 0 && older.epoch >= TRANSACTION_EPOCH_LAST - 1;
}

static bool may_begin(const struct transaction_state *s,
                      struct producer_identity expected)
{
    return expected.id < 0 || s->producer.id < 0 ||
           same(expected, s->producer) || same(expected, s->before);
}

enum kafka_error transaction_begin(const struct transaction_state *s,
                                   struct producer_identity expected,
                                   int32_t timeout_ms, int64_t spare,
                                   int64_t now_ms,
                                   struct transaction_state *out)
{
    *out = *s;
    if (!may_begin(s, expected)) {
        return KAFKA_PRODUCER_FENCED;
    }
    if (transaction_is_ending(s)) {
        return KAFKA_CONCURRENT_TRANSACTIONS;
    }
    if (s->phase == TRANSACTION_ONGOING) {
        *out = transaction_fence(s, now_ms);
        if (expected.id >= 0) {
            /* Remember the client's identity, so that its retry is accepted. */
            out->before = expected;
        }
        return KAFKA_CONCURRENT_TRANSACTIONS;
    }
    /* Treat the request as a retry only if it carries an earlier identity of
     * this transactional id. Any other identity could come from two different
     * producers, so each such request gets a new epoch. */
    if (s->phase == TRANSACTION_EMPTY && s->producer.id >= 0 &&
        precedes(expected, s->producer)) {
        return KAFKA_NONE; /* repeat the response that the client missed */
    }
    ASSERT(transaction_is_over(s));
    struct producer_identity next = successor(s->producer, spare);
    if (next.id < 0) {
        return TRANSACTION_NEEDS_ID;
    }
    *out = (struct transaction_state){
        .phase = TRANSACTION_EMPTY,
        .producer = next,
        .before =
            expected.id >= 0 ? expected : (struct producer_identity){-1, -1},
        .next_producer_id = -1,
        .bumps = s->bumps,
        .timeout_ms = timeout_ms,
        .started_ms = -1,
        .updated_ms = now_ms,
    };
    return KAFKA_NONE;
}

struct producer_identity transaction_skip_epochs(
    const struct transaction_state *begun, int64_t spare, uint64_t random)
{
    struct producer_identity p = begun->producer;
    ASSERT(begun->phase == TRANSACTION_EMPTY && p.id >= 0);
    if (p.epoch < TRANSACTION_EPOCH_LAST - TRANSACTION_SKIP_MAX) {
        p.epoch = (int16_t)(p.epoch + 1 + (int)(random % TRANSACTION_SKIP_MAX));
    } else if (begun->before.id < 0 && spare >= 0) {
        /* Too few epochs are left to skip any, so switch to a new id. A
         * producer that sent its previous identity keeps its id, or precedes()
         * would not recognize its retried request. */
        p = (struct producer_identity){spare, 0};
    }
    return p;
}

/* ---- add ----------------------------------------------------------------- */
enum kafka_error transaction_add(const struct transaction_state *s,
                                 struct producer_identity producer, bool bumps,
                                 int64_t now_ms, struct transaction_state *out)
{
    *out = *s;
    /* A client that already has its next epoch may add partitions before the
     * previous transaction's markers are written, and must retry. */
    if (transaction_is_ending(s) &&
        (same(producer, transaction_next(s)) ||
         check_producer(s, producer) == KAFKA_NONE)) {
        return KAFKA_CONCURRENT_TRANSACTIONS;
    }
    enum kafka_error error = check_producer(s, producer);
    if (error != KAFKA_NONE || s->phase == TRANSACTION_ONGOING) {
        return error;
    }
    ASSERT(transaction_is_over(s));
    out->phase = TRANSACTION_ONGOING;
    out->bumps = bumps;
    out->started_ms = out->updated_ms = now_ms;
    return KAFKA_NONE;
}

/* ---- end ----------------------------------------------------------------- */
static enum kafka_error prepare(const struct transaction_state *s, bool commits,
                                int64_t spare, int64_t now_ms,
                                struct transaction_state *out)
{
    ASSERT(!transaction_is_ending(s));
    ASSERT(s->producer.epoch <= TRANSACTION_EPOCH_LAST);
    out->phase =
        commits ? TRANSACTION_PREPARE_COMMIT : TRANSACTION_PREPARE_ABORT;
    out->updated_ms = now_ms;
    if (!out->bumps) {
        return KAFKA_NONE;
    }
    struct producer_identity next = successor(s->producer, spare);
    if (next.id < 0) {
        *out = *s;
        return TRANSACTION_NEEDS_ID;
    }
    out->before = s->producer;
    out->producer.epoch++;
    out->next_producer_id = next.id == s->producer.id ? -1 : next.id;
    return KAFKA_NONE;
}

/* Handles a repeated EndTxn, or an EndTxn outside a transaction from a producer
 * that keeps its epoch. */
static enum kafka_error repeat_end(const struct transaction_state *s,
                                   bool commits)
{
    bool committed = s->phase == TRANSACTION_PREPARE_COMMIT ||
                     s->phase == TRANSACTION_COMPLETE_COMMIT;
    if (s->phase == TRANSACTION_EMPTY || committed != commits) {
        return KAFKA_INVALID_TXN_STATE;
    }
    return transaction_is_ending(s) ? KAFKA_CONCURRENT_TRANSACTIONS
                                    : KAFKA_NONE;
}

/* Switches the producer to the id `spare`, because its last epoch was
 * fenced. */
static enum kafka_error rotate_producer_id(int64_t spare, int64_t now_ms,
                                           struct transaction_state *out)
{
    if (spare < 0) {
        return TRANSACTION_NEEDS_ID;
    }
    out->phase = TRANSACTION_PREPARE_ABORT;
    out->next_producer_id = spare;
    out->updated_ms = now_ms;
    return KAFKA_NONE;
}

enum kafka_error transaction_end(const struct transaction_state *s,
                                 struct producer_identity producer,
                                 bool commits, bool bumps, int64_t spare,
                                 int64_t now_ms, struct transaction_state *out)
{
    *out = *s;
    if (bumps && s->phase != TRANSACTION_ONGOING && s->before.id >= 0 &&
        same(producer, s->before)) {
        enum kafka_error again = repeat_end(s, commits);
        if (commits && again == KAFKA_INVALID_TXN_STATE) {
            /* The commit is too late: the coordinator has aborted the
             * transaction. */
            return KAFKA_PRODUCER_FENCED;
        }
        return again == KAFKA_NONE &&
                       transaction_next(s).epoch > TRANSACTION_EPOCH_LAST
                   ? rotate_producer_id(spare, now_ms, out)
                   : again;
    }
    if (bumps && s->bumps && transaction_is_ending(s) &&
        same(producer, transaction_next(s))) {
        /* This request ends the next, empty transaction, so it must wait for
         * the current transaction to complete. */
        return KAFKA_CONCURRENT_TRANSACTIONS;
    }
    enum kafka_error error = check_producer(s, producer);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (bumps && commits && transaction_is_over(s)) {
        /* An empty transaction can only be aborted. */
        return KAFKA_INVALID_TXN_STATE;
    }
    if (s->phase != TRANSACTION_ONGOING && !(bumps && transaction_is_over(s))) {
        return repeat_end(s, commits);
    }
    out->bumps = bumps;
    return prepare(s, commits, spare, now_ms, out);
}

/* ---- transitions made by the coordinator --------------------------------- */
bool transaction_is_expired(const struct transaction_state *s,
                            struct expiry_time now)
{
    return s->phase == TRANSACTION_ONGOING &&
           expiry_age_ms(now, s->started_ms) >= s->timeout_ms;
}

struct transaction_state transaction_fence(const struct transaction_state *s,
                                           int64_t now_ms)
{
    struct transaction_state out = *s;
    ASSERT(s->phase == TRANSACTION_ONGOING);
    ASSERT(s->producer.epoch <= TRANSACTION_EPOCH_LAST);
    out.phase = TRANSACTION_PREPARE_ABORT;
    out.producer.epoch++;
    out.before = (struct producer_identity){-1, -1};
    out.updated_ms = now_ms;
    return out;
}

struct transaction_state transaction_complete(const struct transaction_state *s,
                                              int64_t now_ms)
{
    struct transaction_state out = *s;
    ASSERT(transaction_is_ending(s));
    out.phase = s->phase == TRANSACTION_PREPARE_COMMIT
                    ? TRANSACTION_COMPLETE_COMMIT
                    : TRANSACTION_COMPLETE_ABORT;
    out.producer = transaction_next(s);
    out.next_producer_id = -1;
    out.started_ms = -1;
    out.updated_ms = now_ms;
    return out;
}
