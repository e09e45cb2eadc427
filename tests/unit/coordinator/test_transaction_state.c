/* Tests every row of the table in transaction_state.h, epoch exhaustion, and
 * the records. A test that guards against another project's bug is named after
 * it. */
#include <stdlib.h>

#include "coordinator/txn/transaction_record.h"
#include "tests/unit/support/runner/test.h"

#define NONE ((struct producer_identity){-1, -1})

static struct transaction_state begun(const struct transaction_state *s,
                                      int64_t spare)
{
    struct transaction_state next;
    ck_assert_int_eq(transaction_begin(s, NONE, 60000, spare, 1, &next),
                     KAFKA_NONE);
    return next;
}

static struct transaction_state added(const struct transaction_state *s,
                                      bool bumps)
{
    struct transaction_state next;
    ck_assert_int_eq(transaction_add(s, s->producer, bumps, 10, &next),
                     KAFKA_NONE);
    return next;
}

static struct transaction_state in_phase(enum transaction_phase phase,
                                         bool bumps)
{
    struct transaction_state s = begun(&transaction_new, 7), next;
    if (phase == TRANSACTION_EMPTY) {
        return s;
    }
    s = added(&s, bumps);
    if (phase == TRANSACTION_ONGOING) {
        return s;
    }
    bool commits = phase == TRANSACTION_PREPARE_COMMIT ||
                   phase == TRANSACTION_COMPLETE_COMMIT;
    ck_assert_int_eq(
        transaction_end(&s, s.producer, commits, bumps, 9, 20, &next),
        KAFKA_NONE);
    return phase == TRANSACTION_PREPARE_COMMIT ||
                   phase == TRANSACTION_PREPARE_ABORT
               ? next
               : transaction_complete(&next, 30);
}

#define LATER KAFKA_CONCURRENT_TRANSACTIONS
#define REFUSED KAFKA_INVALID_TXN_STATE

TEST_CASE("all");

TEST(test_transaction_state__table)
{
    static const struct {
        enum transaction_phase phase;
        enum kafka_error begin, add, commit, abort;
    } rows[] = {
        {TRANSACTION_EMPTY, KAFKA_NONE, KAFKA_NONE, REFUSED, REFUSED},
        {TRANSACTION_ONGOING, LATER, KAFKA_NONE, KAFKA_NONE, KAFKA_NONE},
        {TRANSACTION_PREPARE_COMMIT, LATER, LATER, LATER, REFUSED},
        {TRANSACTION_PREPARE_ABORT, LATER, LATER, REFUSED, LATER},
        {TRANSACTION_COMPLETE_COMMIT, KAFKA_NONE, KAFKA_NONE, KAFKA_NONE,
         REFUSED},
        {TRANSACTION_COMPLETE_ABORT, KAFKA_NONE, KAFKA_NONE, REFUSED,
         KAFKA_NONE},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct transaction_state s = in_phase(rows[i].phase, false), next;
        struct producer_identity me = s.producer, other = {8, 0},
                                 old = {me.id, (int16_t)(me.epoch - 1)};
        ck_assert_int_eq(s.phase, rows[i].phase);
        ck_assert_int_eq(transaction_begin(&s, NONE, 60000, -1, 40, &next),
                         rows[i].begin);
        ck_assert_int_eq(next.phase, rows[i].begin == KAFKA_NONE
                                         ? TRANSACTION_EMPTY
                                     : s.phase == TRANSACTION_ONGOING
                                         ? TRANSACTION_PREPARE_ABORT
                                         : s.phase);
        ck_assert_int_eq(transaction_add(&s, me, false, 40, &next),
                         rows[i].add);
        ck_assert_int_eq(transaction_end(&s, me, true, false, -1, 40, &next),
                         rows[i].commit);
        ck_assert_int_eq(transaction_end(&s, me, false, false, -1, 40, &next),
                         rows[i].abort);
        ck_assert_int_eq(transaction_end(&s, other, true, false, -1, 40, &next),
                         KAFKA_INVALID_PRODUCER_ID_MAPPING);
        ck_assert_int_eq(transaction_end(&s, old, true, false, -1, 40, &next),
                         KAFKA_PRODUCER_FENCED);
        ck_assert_int_eq(transaction_add(&s, old, false, 40, &next),
                         KAFKA_PRODUCER_FENCED);
    }
}

/* With KIP-890, each EndTxn returns the next epoch. A repeated EndTxn gets the
 * same response, and does not end the next transaction. */
TEST(test_transaction_state__end_comes_again)
{
    struct transaction_state s = in_phase(TRANSACTION_ONGOING, true), next;
    struct producer_identity first = s.producer;
    ck_assert_int_eq(transaction_end(&s, first, true, true, -1, 20, &s),
                     KAFKA_NONE);
    ck_assert_int_eq(transaction_next(&s).epoch, first.epoch + 1);
    ck_assert_int_eq(transaction_end(&s, first, true, true, -1, 20, &next),
                     LATER);
    /* KAFKA-18575: the client gets its next epoch before the markers are
     * written. */
    ck_assert_int_eq(transaction_add(&s, transaction_next(&s), true, 20, &next),
                     LATER);
    s = transaction_complete(&s, 30);
    ck_assert_int_eq(transaction_end(&s, first, true, true, -1, 30, &next),
                     KAFKA_NONE);
    ck_assert_int_eq(next.phase, TRANSACTION_COMPLETE_COMMIT);
    ck_assert_int_eq(transaction_end(&s, first, false, true, -1, 30, &next),
                     REFUSED);
    s = added(&s, true);
    ck_assert_int_eq(transaction_end(&s, first, true, true, -1, 40, &next),
                     KAFKA_PRODUCER_FENCED);
    ck_assert_int_eq(next.phase, TRANSACTION_ONGOING);
}

/* franz-go 967: aborting an empty transaction succeeds. */
TEST(test_transaction_state__end_of_nothing_franz_go_967)
{
    struct transaction_state s = in_phase(TRANSACTION_EMPTY, true), next;
    ck_assert_int_eq(transaction_end(&s, s.producer, false, true, -1, 1, &next),
                     KAFKA_NONE);
    ck_assert_int_eq(next.phase, TRANSACTION_PREPARE_ABORT);
    ck_assert_int_eq(transaction_next(&next).epoch, s.producer.epoch + 1);
}

/* Ending an empty transaction waits for the previous transaction's markers.
 * Kafka's producer sends such an abort in librdkafka's test 0098. */
TEST(test_transaction_state__end_of_nothing_waits_for_the_last_end, 0, 2)
{
    struct transaction_state s = in_phase(
        _i == 0 ? TRANSACTION_PREPARE_COMMIT : TRANSACTION_PREPARE_ABORT, true);
    struct transaction_state next;
    struct producer_identity now = transaction_next(&s);
    for (int commits = 0; commits < 2; commits++) {
        ck_assert_int_eq(
            transaction_end(&s, now, commits == 1, true, 9, 40, &next), LATER);
        struct transaction_state over = transaction_complete(&s, 50);
        ck_assert_int_eq(
            transaction_end(&over, now, commits == 1, true, 9, 60, &next),
            commits == 1 ? REFUSED : KAFKA_NONE);
    }
}

/* KAFKA-19367, KAFKA-18660: epochs are bumped once and never become negative,
 * and the response has the next producer id. */
TEST(test_transaction_state__epochs_end_kafka_19367)
{
    for (int16_t epoch = 32764; epoch <= TRANSACTION_EPOCH_LAST; epoch++) {
        struct transaction_state s = in_phase(TRANSACTION_ONGOING, true), next;
        s.producer.epoch = epoch;
        enum kafka_error error =
            transaction_end(&s, s.producer, true, true, -1, 1, &next);
        if (epoch < TRANSACTION_EPOCH_LAST) {
            ck_assert_int_eq(error, KAFKA_NONE);
            ck_assert_int_eq(transaction_next(&next).epoch, epoch + 1);
            continue;
        }
        ck_assert_int_eq(error, TRANSACTION_NEEDS_ID);
        ck_assert_int_eq(next.phase, TRANSACTION_ONGOING);
        ck_assert_int_eq(
            transaction_end(&s, s.producer, true, true, 55, 1, &next),
            KAFKA_NONE);
        /* The markers use the highest epoch, and the producer gets a new id. */
        ck_assert_int_eq(next.producer.epoch, INT16_MAX);
        ck_assert_int_eq(transaction_next(&next).id, 55);
        ck_assert_int_eq(transaction_next(&next).epoch, 0);
        struct transaction_state done = transaction_complete(&next, 2);
        ck_assert_int_eq(done.producer.id, 55);
        ck_assert_int_eq(
            transaction_end(&done, s.producer, true, true, -1, 1, &next),
            KAFKA_NONE);
        ck_assert_int_eq(transaction_next(&next).id, 55);
        /* After a producer is fenced in its last epoch, its successor gets a
         * new id. */
        s = transaction_fence(&s, 1);
        ck_assert_int_eq(s.producer.epoch, INT16_MAX);
        s = transaction_complete(&s, 2);
        s = begun(&s, 66);
        ck_assert_int_eq(s.producer.id, 66);
        ck_assert_int_eq(s.producer.epoch, 0);
    }
}

/* The transaction times out in the last epoch. No producer gets the markers'
 * epoch, so the producer that aborts continues with a new id. */
TEST(test_transaction_state__fenced_in_the_last_epoch)
{
    struct transaction_state s = in_phase(TRANSACTION_ONGOING, true), next;
    s.producer.epoch = TRANSACTION_EPOCH_LAST;
    struct producer_identity me = s.producer, beyond = {me.id, INT16_MAX};
    s = transaction_fence(&s, 1);
    s.before = me; /* as when the state is loaded from the log */
    s = transaction_complete(&s, 2);
    ck_assert_int_eq(transaction_add(&s, beyond, true, 3, &next),
                     KAFKA_PRODUCER_FENCED);
    ck_assert_int_eq(transaction_end(&s, beyond, false, true, 55, 3, &next),
                     KAFKA_PRODUCER_FENCED);
    ck_assert_int_eq(transaction_end(&s, me, true, true, 55, 3, &next),
                     KAFKA_PRODUCER_FENCED);
    ck_assert_int_eq(transaction_end(&s, me, false, true, -1, 3, &next),
                     TRANSACTION_NEEDS_ID);
    ck_assert_int_eq(next.phase, s.phase);
    ck_assert_int_eq(transaction_end(&s, me, false, true, 55, 3, &s),
                     KAFKA_NONE);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(transaction_next(&s).id, 55);
        ck_assert_int_eq(transaction_next(&s).epoch, 0);
        s = i == 0 ? transaction_complete(&s, 4) : s;
    }
    ck_assert_int_eq(transaction_end(&s, me, false, true, -1, 5, &next),
                     KAFKA_NONE);
    ck_assert_int_eq(transaction_next(&next).id, 55);
}

/* KIP-360: a producer reinitializes after an error, and repeats the request. */
TEST(test_transaction_state__same_producer_begins_again)
{
    struct transaction_state s = in_phase(TRANSACTION_COMPLETE_ABORT, false),
                             next;
    struct producer_identity me = s.producer;
    ck_assert_int_eq(transaction_begin(&s, me, 60000, -1, 40, &s), KAFKA_NONE);
    ck_assert_int_eq(s.producer.epoch, me.epoch + 1);
    ck_assert_int_eq(transaction_begin(&s, me, 60000, -1, 40, &next),
                     KAFKA_NONE);
    ck_assert_int_eq(next.producer.epoch, me.epoch + 1);
    s = begun(&s, -1); /* another producer takes over */
    ck_assert_int_eq(transaction_begin(&s, me, 60000, -1, 40, &next),
                     KAFKA_PRODUCER_FENCED);
    s = in_phase(TRANSACTION_ONGOING, false);
    me = s.producer;
    ck_assert_int_eq(transaction_begin(&s, me, 60000, -1, 40, &s), LATER);
    s = transaction_complete(&s, 50);
    ck_assert_int_eq(transaction_begin(&s, me, 60000, -1, 60, &s), KAFKA_NONE);
}

/* Two producers claim the same identity, which this transactional id never
 * had. */
TEST(test_transaction_state__foreign_identity_is_no_retry)
{
    const struct producer_identity foreign = {3, 4};
    struct transaction_state first, second;
    ck_assert_int_eq(
        transaction_begin(&transaction_new, foreign, 60000, 7, 40, &first),
        KAFKA_NONE);
    ck_assert_int_eq(transaction_begin(&first, foreign, 60000, 8, 50, &second),
                     KAFKA_NONE);
    ck_assert_int_eq(second.producer.id, first.producer.id);
    ck_assert_int_gt(second.producer.epoch, first.producer.epoch);
}

TEST(test_transaction_state__time_out)
{
    struct transaction_state s = in_phase(TRANSACTION_ONGOING, false);
    ck_assert(!transaction_is_expired(&s, (struct expiry_time){10 + 59999}));
    ck_assert(transaction_is_expired(&s, (struct expiry_time){10 + 60000}));
    struct transaction_state fenced = transaction_fence(&s, 70000);
    ck_assert_int_eq(fenced.phase, TRANSACTION_PREPARE_ABORT);
    ck_assert_int_eq(fenced.producer.epoch, s.producer.epoch + 1);
    ck_assert(!transaction_is_expired(&fenced, (struct expiry_time){1000000}));
}

/* ---- records ------------------------------------------------------------- */

TEST(test_transaction_record__there_and_back)
{
    struct transaction_partition partitions[] = {
        {WIRE_STR("a"), 0}, {WIRE_STR("a"), 5}, {WIRE_STR("bc"), 1}};
    for (int phase = 0; phase < TRANSACTION_PHASES; phase++) {
        struct transaction_record r = {
            .id = WIRE_STR("pays"),
            .state = in_phase((enum transaction_phase)phase, true),
            .n_partitions = phase == TRANSACTION_ONGOING ? 3 : 0,
            .partitions = partitions};
        struct batch_builder b;
        const uint8_t *batch;
        size_t size;
        batch_builder_init(&b, CODEC_NONE);
        transaction_record_add(&b, 5, &r);
        ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
        struct batch_records records;
        struct batch_record record;
        struct transaction_record back;
        struct arena a;
        arena_init(&a, 0);
        ck_assert_int_eq(batch_records_open(&records, batch, size, 1 << 20),
                         ERR_OK);
        ck_assert(batch_records_next(&records, &record));
        ck_assert_int_eq(transaction_record_read(&record, &a, &back), ERR_OK);
        ck_assert_int_eq(back.id.n, 4);
        ck_assert_int_eq(back.state.phase, r.state.phase);
        ck_assert_int_eq(back.state.producer.id, r.state.producer.id);
        ck_assert_int_eq(back.state.producer.epoch, r.state.producer.epoch);
        ck_assert_int_eq(back.state.before.epoch, r.state.before.epoch);
        ck_assert_int_eq(back.state.started_ms, r.state.started_ms);
        ck_assert_int_eq(back.state.bumps, r.state.bumps);
        ck_assert_int_eq(back.n_partitions, r.n_partitions);
        for (int i = 0; i < back.n_partitions; i++) {
            ck_assert_int_eq(back.partitions[i].partition,
                             partitions[i].partition);
            ck_assert_int_eq(back.partitions[i].topic.n, partitions[i].topic.n);
        }
        for (int32_t cut = 0; cut < record.value_size; cut++) {
            struct batch_record less = record;
            less.value_size = cut;
            (void)!transaction_record_read(&less, &a, &back);
        }
        arena_free(&a);
        batch_records_close(&records);
        batch_builder_free(&b);
    }
}
