/* Checks the sequence of a transactor's epochs, and reaches epoch exhaustion
 * within one seed. To get there, an admin client writes the state record of a
 * transactional id with few epochs left, and the transactor continues with that
 * id. */
#include <stdio.h>
#include <string.h>

#include "coordinator/coordinator.h"
#include "coordinator/txn/transaction_record.h"
#include "jepsen/support/random.h"
#include "schema/produce.h"
#include "tests/sim/whole/transactor.h"

/* Each aged transactional id uses two of the TXN_PRODUCERS_MAX producer ids. */
#define AGED_MAX 6
#define OWN_IDS (INT64_C(1) << 40) /* producer ids that no broker issues */

/* ---- invariants ---------------------------------------------------------- */
/* Adopts the next producer id and epoch. Fails unless the epoch advances by at
 * least 1 and at most `most`. The id may change only when the epochs run
 * out. */
static void adopt_identity(struct transactor *t, struct producer_identity next,
                           int most)
{
    struct producer_identity was = t->producer;
    int taken = next.id == was.id
                    ? next.epoch - was.epoch
                    : TRANSACTION_EPOCH_LAST + 1 - was.epoch + next.epoch;
    /* With a new producer id, allow a step of 0: fencing may already have
     * advanced the epoch. */
    int least = next.id == was.id ? 1 : 0;
    if (next.id < 0 || next.epoch < 0 || next.epoch > TRANSACTION_EPOCH_LAST ||
        (was.id >= 0 && (taken < least || taken > most))) {
        sim_fail(t->client.world->sim,
                 "%s: producer %lld epoch %d follows producer %lld epoch %d",
                 t->id, (long long)next.id, next.epoch, (long long)was.id,
                 was.epoch);
    }
    t->producer = next;
    memset(t->sequence, 0, sizeof t->sequence);
}

void txn_epochs_begun(struct transactor *t, struct producer_identity next)
{
    /* One epoch aborts the open transaction, and one is the producer's own.
     * Each attempt may also have reached a new coordinator, which skips
     * epochs. */
    int attempts = 1 + t->epochs.n_lost + t->epochs.n_failed;
    adopt_identity(t, next, 1 + attempts * (1 + TRANSACTION_SKIP_MAX));
    t->epochs.n_failed = 0;
}

void txn_epochs_ended(struct transactor *t, struct producer_identity next)
{
    adopt_identity(t, next, 1);
}

/* ---- near the end -------------------------------------------------------- */
/* Switches to a new transactional id. An id whose record was not acknowledged
 * is never used, because that record may still be written at any time. */
static void take_new_id(struct transactor *t)
{
    snprintf(t->id, sizeof t->id, "x%d-%d", t->at, ++t->epochs.n_ids);
    t->n_lost_begins = t->epochs.n_lost = t->epochs.n_failed = 0;
    transactor_find_again(t);
}

bool txn_epochs_maybe_age(struct transactor *t)
{
    if (t->epochs.n_aged == AGED_MAX || !prng_chance(&t->client.prng, 1, 16)) {
        return false;
    }
    t->epochs.n_aged++;
    t->step = AGE;
    take_new_id(t);
    return true;
}

static void aged(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    const struct produce_response *in = a->response;
    if (a->fate == FATE_ANSWERED &&
        in->responses[0].partition_responses[0].error_code == KAFKA_NONE) {
        transactor_schedule(t, INIT, 0);
    } else {
        take_new_id(t);
    }
}

void txn_epochs_age(struct transactor *t)
{
    struct client *c = &t->epochs.admin;
    struct transaction_record record = {.id = wire_str_of(t->id),
                                        .state = transaction_new};
    struct batch_builder b;
    const uint8_t *bytes;
    size_t size;
    t->producer = (struct producer_identity){
        OWN_IDS + (int64_t)t->epochs.n_ids * TRANSACTORS_MAX + t->at,
        (int16_t)prng_between(&c->prng, TRANSACTION_EPOCH_LAST - 3,
                              TRANSACTION_EPOCH_LAST + 1)};
    record.state.producer = t->producer;
    record.state.timeout_ms = (int32_t)t->timeout_ms;
    record.state.updated_ms = env_wall_ms(c->env);
    batch_builder_init(&b, CODEC_NONE);
    transaction_record_add(&b, record.state.updated_ms, &record);
    if (batch_builder_finish(&b, &bytes, &size) != ERR_OK) {
        sim_fail(c->world->sim, "a batch cannot be built");
    }
    struct produce_request_partition p = {
        .index =
            coordinator_partition_of(record.id, c->world->plan.n_id_partitions),
        .records = {.p = bytes, .n = (int32_t)size}};
    struct produce_request_topic topic = {.name = WIRE_STR(TRANSACTIONS_TOPIC),
                                          .partition_data = &p,
                                          .n_partition_data = 1};
    struct produce_request q;
    produce_request_init(&q);
    q.acks = -1;
    q.timeout_ms = (int32_t)(c->request_ms * 3 / 4);
    q.topic_data = &topic;
    q.n_topic_data = 1;
    client_ask(c, t->coordinator, API_PRODUCE, &q, aged, t);
    batch_builder_free(&b);
}
