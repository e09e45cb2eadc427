/* Offsets in transactions. Each transactor has its own empty group, and a
 * transaction commits its own number as that group's offset. A request for
 * stable offsets must be retried, or return the number of the last committed
 * transaction. The response also reveals unknown outcomes, which must agree
 * with the records that consumers see. */
#include "jepsen/support/random.h"
#include "schema/add_offsets_to_txn.h"
#include "schema/offset_fetch.h"
#include "schema/txn_offset_commit.h"
#include "tests/sim/whole/transactor.h"

#define PAUSE_MAX_MS 500

/* ---- invariants ---------------------------------------------------------- */
/* Checks the group's stable offset while no transaction is open. An `offset` of
 * -1 means that no offset was committed. */
static void check_stable_offset(struct transactor *t, int64_t offset)
{
    if (offset < -1 || offset >= t->n_deals ||
        (offset >= 0 && !t->deals[offset].has_offset)) {
        sim_fail(t->client.world->sim, "%s: nobody committed offset %lld",
                 t->offsets.group, (long long)offset);
    }
    for (int k = offset < 0 ? 0 : (int)offset; k < t->n_deals; k++) {
        const struct deal *d = &t->deals[k];
        enum outcome outcome = k == offset ? COMMITTED : ABORTED;
        if (!d->has_offset) {
            continue;
        }
        if (d->outcome != UNKNOWN && d->outcome != outcome) {
            sim_fail(t->client.world->sim,
                     "%s: offset %lld is stable, though %d was %s",
                     t->offsets.group, (long long)offset, k,
                     k == offset ? "aborted" : "committed");
        }
        transactor_learn(t, k, outcome);
    }
}

/* ---- the group's coordinator --------------------------------------------- */
static void find_again(struct transactor *t)
{
    t->offsets.coordinator = -1;
    transactor_schedule(t, t->step, prng_between(&t->client.prng, 20, 300));
}

static void found(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    t->offsets.coordinator = transactor_found(a);
    if (t->offsets.coordinator < 0) {
        find_again(t);
    } else {
        transactor_schedule(t, t->step, 0);
    }
}

/* Whether the group coordinator is known. If not, finds the coordinator and
 * then repeats the step. */
static bool has_coordinator(struct transactor *t)
{
    if (t->offsets.coordinator < 0) {
        transactor_find(t, 0, t->offsets.group, found);
    }
    return t->offsets.coordinator >= 0;
}

/* An unknown topic is retriable, because a broker that has just started knows
 * no topics yet. */
static bool is_retriable(enum kafka_error e)
{
    return transactor_error_passes(e) || e == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

/* ---- AddOffsetsToTxn ----------------------------------------------------- */
static void added(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    const struct add_offsets_to_txn_response *in = a->response;
    if (a->fate != FATE_ANSWERED) {
        transactor_find_again(t);
    } else if (in->error_code != KAFKA_NONE) {
        transactor_failed(t, (enum kafka_error)in->error_code);
    } else {
        transactor_schedule(t, COMMIT_OFFSET, 0);
    }
}

void txn_offsets_add(struct transactor *t)
{
    struct add_offsets_to_txn_request q = {
        .transactional_id = wire_str_of(t->id),
        .producer_id = t->producer.id,
        .producer_epoch = t->producer.epoch,
        .group_id = wire_str_of(t->offsets.group)};
    client_ask(&t->client, t->coordinator, API_ADD_OFFSETS_TO_TXN, &q, added,
               t);
}

/* ---- TxnOffsetCommit ----------------------------------------------------- */
static void committed(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    const struct txn_offset_commit_response *in = a->response;
    enum kafka_error e =
        a->fate == FATE_ANSWERED
            ? (enum kafka_error)in->topics[0].partitions[0].error_code
            : KAFKA_REQUEST_TIMED_OUT;
    if (e == KAFKA_NONE) {
        transactor_schedule(t, END, 0);
    } else if (is_retriable(e)) {
        t->doubt = true;
        find_again(t);
    } else {
        transactor_failed(t, e);
    }
}

void txn_offsets_commit(struct transactor *t)
{
    char name[16];
    struct txn_offset_commit_request q;
    if (!has_coordinator(t)) {
        return;
    }
    topic_name(TXN_TOPIC, name);
    struct txn_offset_commit_request_partition p = {
        .committed_offset = t->n_deals - 1,
        .committed_leader_epoch = -1,
        .committed_metadata = WIRE_NULL_STR};
    struct txn_offset_commit_request_topic topic = {
        .name = wire_str_of(name), .partitions = &p, .n_partitions = 1};
    txn_offset_commit_request_init(&q);
    q.transactional_id = wire_str_of(t->id);
    q.group_id = wire_str_of(t->offsets.group);
    q.producer_id = t->producer.id;
    q.producer_epoch = t->producer.epoch;
    q.topics = &topic;
    q.n_topics = 1;
    client_ask(&t->client, t->offsets.coordinator, API_TXN_OFFSET_COMMIT, &q,
               committed, t);
}

/* ---- OffsetFetch --------------------------------------------------------- */
static void fetched(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    const struct offset_fetch_response *in = a->response;
    int16_t e = KAFKA_REQUEST_TIMED_OUT;
    if (a->fate == FATE_ANSWERED) {
        e = in->error_code != KAFKA_NONE
                ? in->error_code
                : in->topics[0].partitions[0].error_code;
    }
    if (e == KAFKA_NONE) {
        check_stable_offset(t, in->topics[0].partitions[0].committed_offset);
        t->offsets.asked = true;
        t->offsets.pause_ms = 0;
        transactor_schedule(t, NEXT, 0);
    } else if (e == KAFKA_UNSTABLE_OFFSET_COMMIT) {
        /* Retry soon, so that a request races with the write of the marker. */
        uint64_t ms = t->offsets.pause_ms;
        t->offsets.pause_ms = ms < PAUSE_MAX_MS / 2 ? 2 * ms + 1 : PAUSE_MAX_MS;
        transactor_schedule(t, ASK_OFFSET, ms);
    } else if (is_retriable((enum kafka_error)e)) {
        find_again(t);
    } else {
        sim_fail(t->client.world->sim, "%s: asked for its offset: %s",
                 t->offsets.group, kafka_error_name(e));
    }
}

void txn_offsets_send(struct transactor *t)
{
    char name[16];
    int32_t part = 0;
    struct offset_fetch_request q;
    if (!has_coordinator(t)) {
        return;
    }
    topic_name(TXN_TOPIC, name);
    struct offset_fetch_request_topic topic = {wire_str_of(name), &part, 1};
    offset_fetch_request_init(&q);
    q.group_id = wire_str_of(t->offsets.group);
    q.topics = &topic;
    q.n_topics = 1;
    q.require_stable = true;
    client_ask(&t->client, t->offsets.coordinator, API_OFFSET_FETCH, &q,
               fetched, t);
}
