/* Transactional producers and their read_committed consumers. A producer
 * commits or aborts one transaction after another, and sometimes restarts with
 * one left open. A consumer must see each record of a committed transaction
 * once, none of an aborted one, and all or none if the outcome is unknown.
 *
 * Half of the producers bump their epoch after each transaction, as newer
 * clients do. The others add their partitions explicitly. Some sleep until a
 * transaction times out. Sometimes a zombie sends a batch with the previous
 * epoch. */
#include "tests/sim/whole/transactor.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "jepsen/support/random.h"
#include "partition/record/control_batch.h"
#include "schema/add_partitions_to_txn.h"
#include "schema/end_txn.h"
#include "schema/fetch.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/produce.h"
#include "schema/write_txn_markers.h"

#define TIMEOUT_MS 30000
#define SLEEPER_TIMEOUT_MS 4000
/* Records per batch. A transaction's records must fit into a 64-bit mask. */
#define RECORDS_MAX 8
/* The most producers whose aborted records a reader skips at one time. */
#define GONE_MAX 256

struct txn_reader {
    struct client client;
    struct env_timer timer;
    struct txn_reading reading;
    struct txn_log logs[TXN_PARTITIONS];
    bool in_flight[TXN_PARTITIONS];
    /* When the reader last sent a fetch that reached the log end. */
    uint64_t end_ns[TXN_PARTITIONS];
    bool last; /* the final pass, which also reads from files */
};

/* ---- invariants ---------------------------------------------------------- */
static struct deal *newest(struct transactor *t)
{
    return &t->deals[t->n_deals - 1];
}

void transactor_learn(struct transactor *t, int number, enum outcome outcome)
{
    struct deal *d = &t->deals[number];
    d->outcome = outcome;
    if (outcome == ABORTED && d->seen != 0) {
        sim_fail(t->client.world->sim,
                 "x%d: transaction %d was aborted, and read", t->at, number);
    }
}

static void resolve(struct transactor *t, enum outcome outcome)
{
    if (newest(t)->outcome == OPEN) {
        t->client.world->result.transactions++;
        transactor_learn(t, t->n_deals - 1, outcome);
    }
}

static void saw(struct txn_reader *r, int part, int64_t offset,
                const uint8_t value[TXN_VALUE_SIZE])
{
    struct world *w = r->client.world;
    uint32_t at, number, index;
    memcpy(&at, value, 4);
    memcpy(&number, value + 4, 4);
    memcpy(&index, value + 8, 4);
    struct transactor *t =
        at < (uint32_t)w->n_transactors ? w->transactors[at] : NULL;
    struct deal *d =
        t != NULL && number < (uint32_t)t->n_deals ? &t->deals[number] : NULL;
    if (d == NULL || index >= (uint32_t)d->n) {
        sim_fail(w->sim, "t%d-%d offset %lld: a phantom", TXN_TOPIC, part,
                 (long long)offset);
        return;
    }
    if (d->outcome == ABORTED || (d->seen & UINT64_C(1) << index) != 0) {
        sim_fail(w->sim,
                 "t%d-%d offset %lld: record %u of x%u's transaction "
                 "%u %s",
                 TXN_TOPIC, part, (long long)offset, index, at, number,
                 d->outcome == ABORTED ? "which was aborted" : "once more");
    }
    if (d->outcome == OPEN && !(t->end_sent && t->commits)) {
        sim_fail(w->sim, "x%u: transaction %u is read before its commit", at,
                 number);
    }
    d->seen |= UINT64_C(1) << index;
    txn_keys_saw(w, &r->reading, part, offset, index);
}

void transactions_finish(struct world *w)
{
    if (w->txn_reader != NULL) {
        txn_keys_check(w, &w->txn_reader->reading, true);
    }
}

/* ---- steps --------------------------------------------------------------- */
static void again(struct transactor *t, uint64_t ms)
{
    env_timer_start(&t->timer, ms);
}

void transactor_schedule(struct transactor *t, enum step step,
                         uint64_t after_ms)
{
    t->step = step;
    again(t, after_ms);
}

static void to_step(struct transactor *t, enum step step)
{
    transactor_schedule(t, step, 0);
}

/* Looks up the coordinator again after a pause, because it may have moved or
 * may not be ready. */
void transactor_find_again(struct transactor *t)
{
    t->doubt = true;
    t->after_find = t->step == FIND ? t->after_find : t->step;
    t->step = FIND;
    again(t, prng_between(&t->client.prng, 20, 300));
}

bool transactor_error_passes(enum kafka_error e)
{
    return e == KAFKA_NOT_COORDINATOR || e == KAFKA_COORDINATOR_NOT_AVAILABLE ||
           e == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           e == KAFKA_CONCURRENT_TRANSACTIONS || e == KAFKA_REQUEST_TIMED_OUT;
}

/* Whether the error means that the transaction timed out or a newer producer
 * took over. INVALID_TXN_STATE is never acceptable, because it is fatal to
 * applications. */
static bool is_fenced(enum kafka_error e)
{
    return e == KAFKA_PRODUCER_FENCED || e == KAFKA_INVALID_PRODUCER_EPOCH ||
           e == KAFKA_TRANSACTION_ABORTABLE ||
           e == KAFKA_INVALID_PRODUCER_ID_MAPPING;
}

void transactor_failed(struct transactor *t, enum kafka_error e)
{
    struct world *w = t->client.world;
    uint64_t ms = (sim_now_ns(w->sim) - t->began_ns) / SIM_MS;
    bool clocks = plan_moves_cluster_time(&w->plan);
    if (transactor_error_passes(e)) {
        transactor_find_again(t);
    } else if (is_fenced(e) &&
               (ms >= t->timeout_ms || clocks || t->n_lost_begins > 0)) {
        t->n_lost_begins -= ms < t->timeout_ms && t->n_lost_begins > 0;
        /* An earlier EndTxn may have succeeded, with its response lost. */
        resolve(t, t->end_sent && t->commits ? UNKNOWN : ABORTED);
        to_step(t, INIT);
    } else {
        sim_fail(w->sim, "x%d: step %d of transaction %d after %llu ms: %s",
                 t->at, (int)t->step, t->n_deals - 1, (unsigned long long)ms,
                 kafka_error_name((int16_t)e));
    }
}

int transactor_found(const struct answer *a)
{
    const struct find_coordinator_response *in = a->response;
    if (a->fate != FATE_ANSWERED || in->n_coordinators != 1 ||
        in->coordinators[0].error_code != KAFKA_NONE) {
        return -1;
    }
    return client_broker_of(in->coordinators[0].node_id);
}

static void found(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    t->coordinator = transactor_found(a);
    if (t->coordinator < 0) {
        again(t, prng_between(&t->client.prng, 50, 500));
        return;
    }
    to_step(t, t->after_find);
}

void transactor_find(struct transactor *t, int8_t key_type, const char *key,
                     answer_cb cb)
{
    struct wire_str id = wire_str_of(key);
    struct find_coordinator_request q;
    find_coordinator_request_init(&q);
    q.key_type = key_type;
    q.coordinator_keys = &id;
    q.n_coordinator_keys = 1;
    client_ask(&t->client, client_any_broker(&t->client), API_FIND_COORDINATOR,
               &q, cb, t);
}

static void begun(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    const struct init_producer_id_response *in = a->response;
    if (a->fate != FATE_ANSWERED) {
        t->n_lost_begins++;
        t->epochs.n_lost++;
        transactor_find_again(t);
    } else if (in->error_code != KAFKA_NONE) {
        t->epochs.n_failed++;
        transactor_failed(t, (enum kafka_error)in->error_code);
    } else {
        txn_epochs_begun(
            t, (struct producer_identity){in->producer_id, in->producer_epoch});
        t->doubt = false;
        to_step(t, NEXT);
    }
}

static void init(struct transactor *t, struct wire_str id)
{
    struct init_producer_id_request q;
    init_producer_id_request_init(&q);
    q.transactional_id = id;
    q.transaction_timeout_ms = (int32_t)t->timeout_ms;
    client_ask(&t->client, t->coordinator, API_INIT_PRODUCER_ID, &q, begun, t);
}

/* ---- a transaction ------------------------------------------------------- */
static void next(struct transactor *t)
{
    struct prng *rng = &t->client.prng;
    struct world *w = t->client.world;
    if (!t->offsets.asked &&
        (w->phase != PHASE_CHAOS || prng_chance(rng, 1, 4))) {
        to_step(t, ASK_OFFSET);
        return;
    }
    if (w->phase != PHASE_CHAOS) {
        t->step = IDLE;
        t->idle_ns = sim_now_ns(w->sim);
        return;
    }
    if (txn_epochs_maybe_age(t)) {
        return;
    }
    if ((t->n_deals & (t->n_deals - 1)) == 0) {
        size_t room = t->n_deals == 0 ? 1 : 2 * (size_t)t->n_deals;
        t->deals = realloc(t->deals, room * sizeof *t->deals);
    }
    struct deal d = {.outcome = OPEN, .has_offset = prng_chance(rng, 1, 2)};
    t->n_batches = (int)prng_between(rng, 1, BATCHES_MAX);
    for (int i = 0; i < t->n_batches; i++) {
        t->batches[i].part = (int)prng_below(rng, TXN_PARTITIONS);
        t->batches[i].n = (int)prng_between(rng, 1, RECORDS_MAX);
        t->batches[i].first = d.n;
        d.n += t->batches[i].n;
    }
    t->deals[t->n_deals++] = d;
    t->at_batch = 0;
    t->commits = prng_chance(rng, 2, 3);
    t->end_sent = t->offsets.asked = false;
    t->began_ns = sim_now_ns(w->sim);
    to_step(t, t->bumps ? PRODUCE : ADD);
}

static void added(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    const struct add_partitions_to_txn_response *in = a->response;
    if (a->fate != FATE_ANSWERED) {
        transactor_find_again(t);
        return;
    }
    for (int i = 0; i < in->n_results_by_topic_v3_and_below; i++) {
        for (int k = 0;
             k < in->results_by_topic_v3_and_below[i].n_results_by_partition;
             k++) {
            int16_t e = in->results_by_topic_v3_and_below[i]
                            .results_by_partition[k]
                            .partition_error_code;
            if (e == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
                /* Retry, because a broker that has just started may not know
                 * the topic. */
                transactor_find_again(t);
                return;
            }
            if (e != KAFKA_NONE) {
                transactor_failed(t, (enum kafka_error)e);
                return;
            }
        }
    }
    to_step(t, PRODUCE);
}

static void add(struct transactor *t, struct wire_str id)
{
    char name[16];
    int32_t parts[TXN_PARTITIONS];
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic topic = {
        .partitions = parts};
    struct add_partitions_to_txn_request q;
    for (int32_t p = 0; p < TXN_PARTITIONS; p++) {
        bool has = false;
        for (int i = 0; i < t->n_batches; i++) {
            has = has || t->batches[i].part == p;
        }
        if (has) {
            parts[topic.n_partitions++] = p;
        }
    }
    topic_name(TXN_TOPIC, name);
    topic.name = wire_str_of(name);
    add_partitions_to_txn_request_init(&q);
    q.v3_and_below_transactional_id = id;
    q.v3_and_below_producer_id = t->producer.id;
    q.v3_and_below_producer_epoch = t->producer.epoch;
    q.v3_and_below_topics = &topic;
    q.n_v3_and_below_topics = 1;
    client_ask(&t->client, t->coordinator, API_ADD_PARTITIONS_TO_TXN, &q, added,
               t);
}

static void after_batch(struct transactor *t)
{
    bool sleeps = t->timeout_ms == SLEEPER_TIMEOUT_MS &&
                  prng_chance(&t->client.prng, 1, 60);
    t->step = ++t->at_batch < t->n_batches ? PRODUCE
              : !newest(t)->has_offset     ? END
              : t->bumps                   ? COMMIT_OFFSET
                                           : ADD_OFFSET;
    again(t, sleeps ? prng_between(&t->client.prng, t->timeout_ms - 200,
                                   t->timeout_ms + 400)
                    : 0);
}

static enum kafka_error produce_error(const struct answer *a)
{
    const struct produce_response *in = a->response;
    if (a->fate != FATE_ANSWERED || in->n_responses != 1 ||
        in->responses[0].n_partition_responses != 1) {
        return KAFKA_REQUEST_TIMED_OUT;
    }
    return (enum kafka_error)in->responses[0].partition_responses[0].error_code;
}

/* Checks the response to a batch with the previous epoch. The broker has seen
 * the newer epoch, so it must reject the batch as fenced. */
static void zombie_produced(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    enum kafka_error e = produce_error(a);
    if (e == KAFKA_NONE || e == KAFKA_INVALID_TXN_STATE ||
        e == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER) {
        sim_fail(t->client.world->sim, "x%d: a batch of the epoch before: %s",
                 t->at, kafka_error_name((int16_t)e));
    }
    after_batch(t);
}

static void produced(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    uint64_t pause = prng_between(&t->client.prng, 20, 200);
    enum kafka_error e = produce_error(a);
    if (e == KAFKA_NONE) {
        int part = t->batches[t->at_batch].part;
        t->sequence[part] += t->batches[t->at_batch].n;
        t->written_at = a->broker;
        const struct produce_response *in = a->response;
        newest(t)->written[newest(t)->n_written++] = (struct deal_batch){
            part, t->batches[t->at_batch].n, t->batches[t->at_batch].first,
            in->responses[0].partition_responses[0].base_offset};
        if (t->producer.epoch > 0 && prng_chance(&t->client.prng, 1, 30)) {
            to_step(t, ZOMBIE);
        } else if (t->bumps && prng_chance(&t->client.prng, 1, 30)) {
            to_step(t, LATE_MARKER);
        } else {
            after_batch(t);
        }
    } else if (is_fenced(e) || e == KAFKA_INVALID_TXN_STATE) {
        transactor_failed(t, e);
    } else if (e == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER) {
        sim_fail(t->client.world->sim, "x%d: a sequence is refused", t->at);
    } else { /* all other errors are retriable */
        t->doubt = true;
        client_refresh(&t->client);
        again(t, pause);
    }
}

static void produce(struct transactor *t, struct wire_str id)
{
    struct client *c = &t->client;
    int part = t->batches[t->at_batch].part;
    bool zombie = t->step == ZOMBIE;
    int leader =
        zombie ? t->written_at : c->parts[part_of(TXN_TOPIC, part)].leader;
    char name[16];
    if (leader < 0 || uuid_is_zero(&c->topic_ids[TXN_TOPIC])) {
        client_refresh(c);
        again(t, 100);
        return;
    }
    struct batch_builder b;
    const uint8_t *bytes;
    size_t size;
    batch_builder_init(&b, CODEC_NONE);
    b.producer_id = t->producer.id;
    b.producer_epoch = (int16_t)(t->producer.epoch - zombie);
    b.base_sequence = t->sequence[part];
    b.attributes = BATCH_TRANSACTIONAL;
    for (int i = 0; i < t->batches[t->at_batch].n; i++) {
        uint8_t value[TXN_VALUE_SIZE] = {0};
        uint32_t number = (uint32_t)t->n_deals - 1, at = (uint32_t)t->at,
                 index = (uint32_t)(t->batches[t->at_batch].first + i);
        memcpy(value, &at, 4);
        memcpy(value + 4, &number, 4);
        memcpy(value + 8, &index, 4);
        uint8_t key[TXN_VALUE_SIZE];
        int key_size = txn_keys_make(c->world, index, value, key);
        batch_builder_add(&b, env_wall_ms(c->env), key_size < 0 ? NULL : key,
                          key_size, value, TXN_VALUE_SIZE, NULL, 0);
    }
    if (batch_builder_finish(&b, &bytes, &size) != ERR_OK) {
        sim_fail(c->world->sim, "a batch cannot be built");
    }
    topic_name(TXN_TOPIC, name);
    struct produce_request_partition p = {
        .index = part, .records = {.p = bytes, .n = (int32_t)size}};
    struct produce_request_topic topic = {.name = wire_str_of(name),
                                          .topic_id = c->topic_ids[TXN_TOPIC],
                                          .partition_data = &p,
                                          .n_partition_data = 1};
    struct produce_request q;
    produce_request_init(&q);
    q.transactional_id = id;
    q.acks = -1;
    q.timeout_ms = (int32_t)(c->request_ms * 3 / 4);
    q.topic_data = &topic;
    q.n_topic_data = 1;
    client_ask(c, leader, API_PRODUCE, &q, zombie ? zombie_produced : produced,
               t);
    batch_builder_free(&b);
}

static void late_marker_sent(void *arg, const struct answer *a)
{
    (void)a;
    after_batch(arg);
}

/* Resends the previous transaction's marker. The marker has the epoch of the
 * open transaction, but must not end it. No coordinator epoch fences the
 * marker, and its result is the opposite of the open transaction's. */
static void send_late_marker(struct transactor *t)
{
    char name[16];
    int32_t part = t->batches[t->at_batch].part;
    topic_name(TXN_TOPIC, name);
    struct write_txn_markers_request_topic topic = {.name = wire_str_of(name),
                                                    .partition_indexes = &part,
                                                    .n_partition_indexes = 1};
    struct write_txn_markers_request_marker marker = {
        .producer_id = t->producer.id,
        .producer_epoch = t->producer.epoch,
        .transaction_result = !t->commits,
        .topics = &topic,
        .n_topics = 1,
        .coordinator_epoch = INT32_MAX,
        .transaction_version = 2,
    };
    struct write_txn_markers_request q = {.markers = &marker, .n_markers = 1};
    client_ask(&t->client, t->written_at, API_WRITE_TXN_MARKERS, &q,
               late_marker_sent, t);
}

static void ended(void *arg, const struct answer *a)
{
    struct transactor *t = arg;
    const struct end_txn_response *in = a->response;
    if (a->fate != FATE_ANSWERED) {
        transactor_find_again(t);
        return;
    }
    if (in->error_code != KAFKA_NONE) {
        transactor_failed(t, (enum kafka_error)in->error_code);
        return;
    }
    if (t->bumps) {
        txn_epochs_ended(
            t, (struct producer_identity){in->producer_id, in->producer_epoch});
    }
    resolve(t, t->commits ? COMMITTED : ABORTED);
    nemesis_ending(t->client.world, a->broker);
    t->step = t->doubt && !t->bumps ? INIT : NEXT;
    struct prng *rng = &t->client.prng;
    bool busy = nemesis_load(t->client.world);
    /* Sometimes begin the next transaction at once, while the last
     * transaction's markers are in flight. */
    again(t, prng_chance(rng, 1, 2) ? 0 : prng_below(rng, busy ? 200 : 20000));
}

static void end(struct transactor *t, struct wire_str id)
{
    struct end_txn_request q;
    if (!t->end_sent && prng_chance(&t->client.prng, 1, 12)) {
        resolve(t, ABORTED); /* simulates a restart of the client */
        to_step(t, INIT);
        return;
    }
    end_txn_request_init(&q);
    q.transactional_id = id;
    q.producer_id = t->producer.id;
    q.producer_epoch = t->producer.epoch;
    q.committed = t->commits;
    t->end_sent = true;
    client_ask(&t->client, t->coordinator, API_END_TXN, &q, ended, t);
}

static void tick(struct env_timer *timer)
{
    struct transactor *t = timer->arg;
    struct wire_str id = wire_str_of(t->id);
    switch (t->step) {
        case FIND:
            transactor_find(t, 1, t->id, found);
            break;
        case AGE:
            txn_epochs_age(t);
            break;
        case INIT:
            init(t, id);
            break;
        case NEXT:
            next(t);
            break;
        case ADD:
            add(t, id);
            break;
        case PRODUCE:
        case ZOMBIE:
            produce(t, id);
            break;
        case LATE_MARKER:
            send_late_marker(t);
            break;
        case ADD_OFFSET:
            txn_offsets_add(t);
            break;
        case COMMIT_OFFSET:
            txn_offsets_commit(t);
            break;
        case ASK_OFFSET:
            txn_offsets_send(t);
            break;
        case END:
            end(t, id);
            break;
        case IDLE:
            break;
    }
}

static void boot(struct env *env, void *arg)
{
    struct client *c = arg;
    struct transactor *t = c->actor;
    env_timer_init(env, &t->timer, tick, t);
    client_share(&t->epochs.admin, c);
    snprintf(t->epochs.admin.name, sizeof c->name, "__admin_client");
    /* Version 12 still identifies topics by name. */
    t->epochs.admin.version[API_PRODUCE] = 12;
    t->step = FIND;
    t->after_find = INIT;
    again(t, 1);
    client_refresh(c);
}

/* ---- reading, as Kafka's consumer does ----------------------------------- */
static void read_batch(struct txn_reader *r, int part, const uint8_t *bytes,
                       const struct batch_header *h)
{
    struct batch_records records;
    struct batch_record record;
    if (batch_records_open(&records, bytes, batch_size(h), 1 << 20) != ERR_OK) {
        sim_fail(r->client.world->sim, "a batch cannot be read");
    }
    while (batch_records_next(&records, &record)) {
        int64_t offset = h->base_offset.v + record.offset_delta;
        if (offset >= r->reading.position[part]) {
            saw(r, part, offset, record.value);
        }
    }
    batch_records_close(&records);
}

static void read_all(struct txn_reader *r, int part,
                     const struct fetch_response_partition *in)
{
    int64_t gone[GONE_MAX];
    int n_gone = 0, at = 0;
    struct batch_header h;
    struct control_batch control;
    size_t size = in->records.n > 0 ? (size_t)in->records.n : 0;
    for (size_t from = 0; from < size; from += batch_size(&h)) {
        const uint8_t *bytes = in->records.p + from;
        if (batch_header_read(bytes, size - from, &h) != ERR_OK ||
            batch_size(&h) > size - from) {
            return;
        }
        for (; at < in->n_aborted_transactions && n_gone < GONE_MAX &&
               in->aborted_transactions[at].first_offset <=
                   batch_last_offset(&h).v;
             at++) {
            gone[n_gone++] = in->aborted_transactions[at].producer_id;
        }
        int i = 0;
        while (i < n_gone && gone[i] != h.producer_id) {
            i++;
        }
        if (control_batch_read(bytes, batch_size(&h), &h, &control) != ERR_OK) {
            sim_fail(r->client.world->sim, "a control batch cannot be read");
        }
        /* A compacted log has gaps, so its sequences cannot be checked. */
        if (!r->client.world->plan.txn_compacted) {
            txn_log_add(r->client.world, &r->logs[part], &h);
        }
        if (control.type == CONTROL_ABORT && i < n_gone) {
            gone[i] = gone[--n_gone];
        } else if (control.type == CONTROL_NONE && i == n_gone) {
            read_batch(r, part, bytes, &h);
        }
        r->reading.position[part] = batch_last_offset(&h).v + 1;
    }
}

struct txn_fetch {
    struct txn_reader *reader;
    int part;
};

static void fetch(struct txn_reader *r, int part, int leader);

/* A tiered fetch may return only one tiny chunk, so the reader could not reach
 * the end in time if it paused between fetches. */
static void catch_up(struct txn_reader *r, int part, int64_t end)
{
    const struct world *w = r->client.world;
    int leader = r->client.parts[part_of(TXN_TOPIC, part)].leader;
    if (w->tier != NULL && w->phase != PHASE_CHAOS && leader >= 0 &&
        r->reading.position[part] < end) {
        fetch(r, part, leader);
    }
}

static void fetched(void *arg, const struct answer *a)
{
    struct txn_fetch *f = arg;
    struct txn_reader *r = f->reader;
    const struct fetch_response *in = a->response;
    r->in_flight[f->part] = false;
    if (a->fate != FATE_ANSWERED || in->n_responses != 1 ||
        in->responses[0].n_partitions != 1) {
        client_refresh(&r->client);
    } else {
        const struct fetch_response_partition *p =
            &in->responses[0].partitions[0];
        if (p->error_code == KAFKA_NONE) {
            read_all(r, f->part, p);
            if (p->records.n > 0) {
                catch_up(r, f->part, p->last_stable_offset);
            }
            if (r->reading.position[f->part] == p->high_watermark &&
                p->last_stable_offset == p->high_watermark) {
                r->end_ns[f->part] = a->asked_ns;
                if (!txn_log_is_closed(&r->logs[f->part])) {
                    sim_fail(r->client.world->sim,
                             "t%d-%d is stable up to %lld, though a marker is "
                             "missing",
                             TXN_TOPIC, f->part, (long long)p->high_watermark);
                }
            }
        } else if (fetch_again_later((enum kafka_error)p->error_code)) {
            client_refresh(&r->client);
        } else {
            sim_fail(r->client.world->sim, "t%d-%d at %lld: %s", TXN_TOPIC,
                     f->part, (long long)r->reading.position[f->part],
                     kafka_error_name(p->error_code));
        }
    }
    mem_free(f);
}

static void fetch(struct txn_reader *r, int part, int leader)
{
    struct client *c = &r->client;
    struct txn_fetch *f = mem_zalloc(sizeof *f);
    char name[16];
    topic_name(TXN_TOPIC, name);
    struct fetch_request_partition p = {
        .partition = part,
        .current_leader_epoch = -1,
        .fetch_offset = r->reading.position[part],
        .last_fetched_epoch = -1,
        .log_start_offset = -1,
        .partition_max_bytes = (int32_t)prng_between(&c->prng, 1, 1 << 14),
        .high_watermark = INT64_MAX,
    };
    struct fetch_request_topic topic = {.topic = wire_str_of(name),
                                        .topic_id = c->topic_ids[TXN_TOPIC],
                                        .partitions = &p,
                                        .n_partitions = 1};
    struct fetch_request q;
    fetch_request_init(&q);
    q.isolation_level = 1;
    q.topics = &topic;
    q.n_topics = 1;
    f->reader = r;
    f->part = part;
    r->in_flight[part] = true;
    client_ask(c, leader, API_FETCH, &q, fetched, f);
}

/* Whether all transactions have ended, and the reader has since read to the log
 * end. */
static bool has_read_all(const struct txn_reader *r)
{
    const struct world *w = r->client.world;
    uint64_t last_ns = 0;
    for (int i = 0; i < w->n_transactors; i++) {
        const struct transactor *t = w->transactors[i];
        if (t->step != IDLE) {
            return false;
        }
        last_ns = t->idle_ns > last_ns ? t->idle_ns : last_ns;
    }
    for (int p = 0; p < TXN_PARTITIONS; p++) {
        if (r->end_ns[p] <= last_ns || r->in_flight[p]) {
            return false;
        }
    }
    return true;
}

/* Rereads from the start: records now in segments must give the same result. */
static void reread(struct txn_reader *r)
{
    struct world *w = r->client.world;
    txn_keys_check(w, &r->reading, false);
    for (int i = 0; i < w->n_transactors; i++) {
        for (int k = 0; k < w->transactors[i]->n_deals; k++) {
            w->transactors[i]->deals[k].seen = 0;
        }
    }
    memset(&r->reading, 0, sizeof r->reading);
    memset(r->logs, 0, sizeof r->logs);
    memset(r->end_ns, 0, sizeof r->end_ns);
}

/* Random rereads stop with the faults, because they could keep the reader from
 * ever reaching the end of a long log. */
static void maybe_reread(struct txn_reader *r)
{
    const struct world *w = r->client.world;
    uint32_t one_in = w->plan.txn_compacted ? 30 : 300;
    bool idle = true;
    for (int p = 0; p < TXN_PARTITIONS; p++) {
        idle = idle && !r->in_flight[p];
    }
    if (!r->last && has_read_all(r)) {
        r->last = true;
        reread(r);
    } else if (w->phase != PHASE_LIVENESS && !r->last && idle &&
               prng_chance(&r->client.prng, 1, one_in)) {
        reread(r);
    }
}

static void read_tick(struct env_timer *timer)
{
    struct txn_reader *r = timer->arg;
    struct client *c = &r->client;
    maybe_reread(r);
    for (int p = 0; p < TXN_PARTITIONS; p++) {
        int leader = c->parts[part_of(TXN_TOPIC, p)].leader;
        if (leader < 0 || uuid_is_zero(&c->topic_ids[TXN_TOPIC])) {
            client_refresh(c);
        } else if (!r->in_flight[p]) {
            fetch(r, p, leader);
        }
    }
    env_timer_start(timer, prng_between(&c->prng, 50, 500));
}

static void reader_boot(struct env *env, void *arg)
{
    struct client *c = arg;
    struct txn_reader *r = c->actor;
    env_timer_init(env, &r->timer, read_tick, r);
    env_timer_start(&r->timer, 1);
    client_refresh(c);
}

/* ---- for the world ------------------------------------------------------- */
void transactor_add(struct world *w, int at)
{
    struct transactor *t = calloc(1, sizeof *t);
    snprintf(t->id, sizeof t->id, "x%d", at);
    snprintf(t->offsets.group, sizeof t->offsets.group, "of-x%d", at);
    t->at = at;
    t->producer = transaction_new.producer;
    t->offsets.coordinator = -1;
    w->transactors[at] = t;
    w->n_transactors = at + 1;
    client_add(w, &t->client, t->id, boot, t);
    client_draw_gateway(&t->client);
    int *version = t->client.version;
    t->bumps = prng_chance(&t->client.prng, 1, 2);
    t->timeout_ms =
        prng_chance(&t->client.prng, 1, 3) ? SLEEPER_TIMEOUT_MS : TIMEOUT_MS;
    version[API_FIND_COORDINATOR] = 4;
    version[API_OFFSET_FETCH] = 7;
    version[API_TXN_OFFSET_COMMIT] = t->bumps ? 5 : 3;
    version[API_METADATA] = codec_api_find(API_METADATA)->offer_max;
    version[API_ADD_PARTITIONS_TO_TXN] = 3;
    version[API_WRITE_TXN_MARKERS] = 2;
    version[API_END_TXN] = t->bumps ? 5 : 4;
    version[API_PRODUCE] = t->bumps ? 12 : 11;
}

void txn_reader_add(struct world *w)
{
    struct txn_reader *r = calloc(1, sizeof *r);
    w->txn_reader = r;
    client_add(w, &r->client, "y0", reader_boot, r);
    client_draw_gateway(&r->client);
    r->client.version[API_METADATA] = codec_api_find(API_METADATA)->offer_max;
}

struct sim_node *transactor_node(const struct transactor *t)
{
    return t->client.node;
}

struct sim_node *txn_reader_node(const struct txn_reader *r)
{
    return r->client.node;
}

bool transactions_done(const struct world *w)
{
    const struct txn_reader *r = w->txn_reader;
    return r == NULL || (r->last && has_read_all(r));
}

void transactor_print(const struct transactor *t)
{
    fprintf(stderr, "x%d: step %d, coordinator b%d, transaction %d\n", t->at,
            (int)t->step, t->coordinator, t->n_deals - 1);
}

void txn_reader_print(const struct txn_reader *r)
{
    for (int p = 0; p < TXN_PARTITIONS; p++) {
        fprintf(stderr, "y0 t%d-%d: at %lld\n", TXN_TOPIC, p,
                (long long)r->reading.position[p]);
    }
    if (!transactions_done(r->client.world)) {
        fprintf(stderr, "y0 has not %s its final reading\n",
                r->last ? "finished" : "started");
    }
}

void transactor_free(struct transactor *t)
{
    client_drop(&t->client);
    free(t->deals);
    free(t);
}

void txn_reader_free(struct txn_reader *r)
{
    client_drop(&r->client);
    free(r);
}
