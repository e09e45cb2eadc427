/* A member of the share group, with a share session on each leader. It accepts,
 * releases, rejects and renews records at random. During faults it also stalls
 * past its locks, abandons records, and closes or replaces its sessions. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "jepsen/support/random.h"
#include "partition/share/delivery.h"
#include "schema/find_coordinator.h"
#include "schema/share_acknowledge.h"
#include "schema/share_fetch.h"
#include "schema/share_group_heartbeat.h"
#include "tests/sim/whole/queue/queue.h"

#define HEARTBEAT_MS 500
#define RETRY_MS 200
#define HELD_MAX 256 /* more than a fetch can acquire */
#define POISON_EVERY 97
#define EPOCH_CLOSE (-1)

struct held {
    int64_t offset;
    int8_t type; /* the acknowledgement type */
};

struct session_part {
    struct held held[HELD_MAX];
    int n_held;
    bool in_session;
    int64_t term; /* the partition's term when the request was sent */
    int64_t key_ends[QUEUE_KEYS]; /* the queue's, at the same time */
};

/* A share session with one broker. Either a request is in flight or the timer
 * is running. */
struct session {
    struct worker *worker;
    int broker;
    int32_t epoch;
    struct env_timer timer;
    struct session_part parts[PARTS_MAX];
};

struct worker {
    struct client client, heartbeats;
    struct env_timer timer;
    int coordinator; /* negative: not known */
    int32_t epoch;
    bool assigned[PARTS_MAX];
    struct session sessions[BROKERS_MAX];
};

static bool misbehaves(struct client *c, uint64_t one_in)
{
    return c->world->phase == PHASE_CHAOS && prng_chance(&c->prng, 1, one_in);
}

static void expect_error(const struct client *c, bool expected, int error)
{
    if (!expected) {
        sim_fail(c->world->sim, "%s: unexpected %s", c->name,
                 kafka_error_name((int16_t)error));
    }
}

static int part_named(const struct client *c, const struct uuid *id, int index)
{
    int topic = topic_find_id(c, id);
    ASSERT(topic >= 0 && index >= 0 && index < c->world->n_parts_of[topic]);
    return part_of(topic, index);
}

/* ---- membership ---------------------------------------------------------- */
static void coordinator_found(void *arg, const struct answer *a)
{
    struct worker *w = arg;
    const struct find_coordinator_response *in = a->response;
    if (a->fate == FATE_ANSWERED && in->error_code == KAFKA_NONE) {
        w->coordinator = client_broker_of(in->node_id);
    }
    env_timer_start(&w->timer, RETRY_MS);
}

static void assign(struct worker *w,
                   const struct share_group_heartbeat_response_assignment *in)
{
    memset(w->assigned, 0, sizeof w->assigned);
    for (int t = 0; t < in->n_topic_partitions; t++) {
        for (int i = 0; i < in->topic_partitions[t].n_partitions; i++) {
            int part = part_named(&w->client, &in->topic_partitions[t].topic_id,
                                  in->topic_partitions[t].partitions[i]);
            w->assigned[part] = true;
        }
    }
}

static void heartbeat_done(void *arg, const struct answer *a)
{
    struct worker *w = arg;
    const struct share_group_heartbeat_response *in = a->response;
    int e = a->fate == FATE_ANSWERED ? in->error_code : KAFKA_NOT_COORDINATOR;
    if (e == KAFKA_NONE) {
        w->epoch = (int32_t)share_max(in->member_epoch, 0);
        if (in->assignment != NULL) {
            assign(w, in->assignment);
        }
    } else if (e == KAFKA_UNKNOWN_MEMBER_ID || e == KAFKA_FENCED_MEMBER_EPOCH) {
        w->epoch = 0;
    } else {
        expect_error(&w->client,
                     e == KAFKA_NOT_COORDINATOR ||
                         e == KAFKA_COORDINATOR_NOT_AVAILABLE ||
                         e == KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
                     e);
        w->coordinator = -1;
    }
    env_timer_start(&w->timer, HEARTBEAT_MS);
}

static void send_heartbeat(struct worker *w)
{
    struct client *c = &w->heartbeats;
    char names[TOPICS_MAX][16];
    struct wire_str topics[TOPICS_MAX];
    struct share_group_heartbeat_request q = {
        .group_id = WIRE_STR(QUEUE_GROUP),
        .member_id = wire_str_of(c->name),
        .member_epoch = w->epoch > 0 && misbehaves(c, 50) ? -1 : w->epoch,
        .rack_id = WIRE_NULL_STR,
        .subscribed_topic_names = topics,
        .n_subscribed_topic_names = c->world->plan.n_topics};
    for (int t = 0; t < c->world->plan.n_topics; t++) {
        topic_name(t, names[t]);
        topics[t] = wire_str_of(names[t]);
    }
    client_ask(c, w->coordinator, API_SHARE_GROUP_HEARTBEAT, &q, heartbeat_done,
               w);
}

static void keep_membership(struct env_timer *timer)
{
    struct worker *w = timer->arg;
    struct find_coordinator_request q = {.key = WIRE_STR(QUEUE_GROUP)};
    client_refresh(&w->client);
    if (w->coordinator >= 0 && client_has_ids(&w->client)) {
        send_heartbeat(w);
    } else {
        client_ask(&w->heartbeats, client_any_broker(&w->heartbeats),
                   API_FIND_COORDINATOR, &q, coordinator_found, w);
    }
}

/* ---- responses ----------------------------------------------------------- */
static void note_acks(const struct session *s, int part,
                      enum queue_event_kind accept,
                      enum queue_event_kind reject)
{
    struct world *w = s->worker->client.world;
    struct queue_event e = {.partition = part,
                            .time = (int64_t)sim_now_ns(w->sim)};
    for (int i = 0; i < s->parts[part].n_held; i++) {
        const struct held *h = &s->parts[part].held[i];
        if (h->type == SHARE_ACK_ACCEPT || h->type == SHARE_ACK_REJECT) {
            e.kind = h->type == SHARE_ACK_ACCEPT ? accept : reject;
            e.first = e.last = h->offset;
            queue_note(w, e);
        }
    }
}

/* The fetch errors that the Java client retries. Any other error makes poll()
 * throw. */
static bool is_retriable(int e)
{
    return e == KAFKA_NOT_LEADER_OR_FOLLOWER || e == KAFKA_UNKNOWN_TOPIC_ID ||
           e == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           e == KAFKA_KAFKA_STORAGE_ERROR || e == KAFKA_OFFSET_NOT_AVAILABLE;
}

/* Records the result of the acknowledgements. The worker keeps only the records
 * that it renewed. */
static void acks_done(struct session *s, int part, int e)
{
    struct session_part *p = &s->parts[part];
    int n = 0;
    if (e == KAFKA_NONE) {
        note_acks(s, part, QUEUE_CONFIRMED, QUEUE_CONFIRMED);
    } else if (e == KAFKA_INVALID_RECORD_STATE || e == KAFKA_INVALID_REQUEST) {
        note_acks(s, part, QUEUE_ACCEPT_FAILED, QUEUE_REJECT_FAILED);
    } else {
        expect_error(&s->worker->client,
                     is_retriable(e) || e == KAFKA_REQUEST_TIMED_OUT, e);
    }
    for (int i = 0; i < p->n_held && e == KAFKA_NONE; i++) {
        if (p->held[i].type == SHARE_ACK_RENEW) {
            p->held[n++] = p->held[i];
        }
    }
    p->n_held = n;
}

static void forget_session(struct session *s)
{
    s->epoch = 0;
    for (int part = 0; part < PARTS_MAX; part++) {
        s->parts[part].n_held = 0;
        s->parts[part].in_session = false;
    }
}

static void request_done(struct session *s, const struct answer *a, int e,
                         bool backs_off)
{
    struct client *c = &s->worker->client;
    uint64_t ms = prng_between(&c->prng, 1, 30);
    expect_error(c,
                 e == KAFKA_NONE || e == KAFKA_SHARE_SESSION_NOT_FOUND ||
                     e == KAFKA_INVALID_SHARE_SESSION_EPOCH,
                 e);
    for (int part = 0; part < PARTS_MAX; part++) {
        if (e != KAFKA_NONE || a->fate == FATE_NOT_SENT) {
            note_acks(s, part, QUEUE_ACCEPT_FAILED, QUEUE_REJECT_FAILED);
        }
    }
    if (a->fate != FATE_ANSWERED || e != KAFKA_NONE ||
        s->epoch++ == EPOCH_CLOSE || misbehaves(c, 60)) {
        forget_session(s);
        backs_off = true;
    } else if (misbehaves(c, 40)) {
        ms = prng_below(&c->prng, 2 * (uint64_t)c->world->queue->lock_ms);
    }
    env_timer_start(&s->timer, backs_off ? RETRY_MS : ms);
}

static void acknowledged(void *arg, const struct answer *a)
{
    struct session *s = arg;
    const struct share_acknowledge_response *in = a->response;
    for (int t = 0; in != NULL && t < in->n_responses; t++) {
        const struct share_acknowledge_response_topic *topic =
            &in->responses[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            int part = part_named(&s->worker->client, &topic->topic_id,
                                  topic->partitions[i].partition_index);
            acks_done(s, part, topic->partitions[i].error_code);
        }
    }
    request_done(s, a, in != NULL ? in->error_code : KAFKA_NONE, false);
}

struct coverage {
    struct session *session;
    int part, n_found;
    bool has_key[QUEUE_KEYS];
};

static void check_due(const struct client *c, const struct batch_record *record)
{
    const uint8_t *at = record->headers;
    struct record_header h;
    if (!batch_record_header(record, &at, &h)) {
        return;
    }
    int64_t early_ms = get_i64(h.value) - env_wall_ms(c->env);
    if (early_ms > c->world->queue->clock_lead_ms) {
        sim_fail(c->world->sim, "%s got a record %lld ms before it was due",
                 c->name, (long long)early_ms);
    }
}

/* Every record is delivered in the end, so a record that was skipped fails this
 * check later. Only a deposed leader may repeat an earlier record. */
static void check_order(struct coverage *c, int64_t offset, uint8_t key)
{
    struct world *w = c->session->worker->client.world;
    const struct session_part *p = &c->session->parts[c->part];
    int64_t *end = &w->queue->key_ends[c->part][key];
    if (c->has_key[key] ||
        (offset + 1 < p->key_ends[key] && p->term != QUEUE_TERM_DEPOSED)) {
        sim_fail(w->sim, "queue t%d-%d offset %lld: out of its key's order",
                 part_topic(c->part), part_index(c->part), (long long)offset);
    }
    c->has_key[key] = true;
    *end = share_max(*end, offset + 1);
}

static void match_record(void *arg, int64_t offset,
                         const struct batch_record *record)
{
    struct coverage *c = arg;
    const struct session_part *p = &c->session->parts[c->part];
    if (c->n_found < p->n_held && p->held[c->n_found].offset == offset) {
        queue_check_record(c->session->worker->client.world, c->part, offset,
                           record);
        check_due(&c->session->worker->client, record);
        if (record->key_size == 1) {
            check_order(c, offset, record->key[0]);
        }
        c->n_found++;
    }
}

static int64_t term_now(const struct session *s, int part)
{
    const struct client *c = &s->worker->client;
    return queue_term(c, part, c->gateway ? -1 : s->broker);
}

static void hold(struct session *s, int part, uint64_t asked_ns,
                 const struct share_fetch_response_partition *in)
{
    struct world *w = s->worker->client.world;
    struct session_part *p = &s->parts[part];
    struct coverage coverage = {.session = s, .part = part};
    if (p->term != QUEUE_TERM_DEPOSED && p->term != term_now(s, part)) {
        p->term = QUEUE_TERM_UNKNOWN;
    }
    for (int i = 0; i < in->n_acquired_records; i++) {
        struct queue_event e = {.kind = QUEUE_DELIVERED,
                                .partition = part,
                                .first = in->acquired_records[i].first_offset,
                                .last = in->acquired_records[i].last_offset,
                                .time = (int64_t)asked_ns,
                                .count = in->acquired_records[i].delivery_count,
                                .term = p->term};
        queue_note(w, e);
        for (int64_t offset = e.first; offset <= e.last; offset++) {
            ASSERT(p->n_held < HELD_MAX);
            p->held[p->n_held++].offset = offset;
        }
    }
    queue_each_record(w, &in->records, match_record, &coverage);
    if (coverage.n_found < p->n_held) {
        sim_fail(w->sim, "queue t%d-%d offset %lld: acquired, but not sent",
                 part_topic(part), part_index(part),
                 (long long)p->held[coverage.n_found].offset);
    }
}

static void fetched(void *arg, const struct answer *a)
{
    struct session *s = arg;
    const struct client *c = &s->worker->client;
    const struct share_fetch_response *in = a->response;
    bool failed = false;
    for (int t = 0; in != NULL && t < in->n_responses; t++) {
        for (int i = 0; i < in->responses[t].n_partitions; i++) {
            const struct share_fetch_response_partition *p =
                &in->responses[t].partitions[i];
            int part =
                part_named(c, &in->responses[t].topic_id, p->partition_index);
            int e = p->error_code;
            expect_error(c, e == KAFKA_NONE || is_retriable(e), e);
            failed |= e != KAFKA_NONE;
            acks_done(s, part, p->acknowledge_error_code);
            hold(s, part, a->asked_ns, p);
        }
    }
    request_done(s, a, in != NULL ? in->error_code : KAFKA_NONE, failed);
}

/* ---- requests ------------------------------------------------------------ */
static int8_t draw_type(struct client *c, int64_t offset, bool renews)
{
    if (offset % POISON_EVERY == POISON_EVERY - 1 ||
        prng_chance(&c->prng, 1, 10)) {
        return SHARE_ACK_RELEASE;
    }
    if (renews && prng_chance(&c->prng, 1, 2)) {
        return SHARE_ACK_RENEW;
    }
    return prng_chance(&c->prng, 1, 30) ? SHARE_ACK_REJECT : SHARE_ACK_ACCEPT;
}

static void decide(struct session *s, int part, bool renews)
{
    for (int i = 0; i < s->parts[part].n_held; i++) {
        struct held *h = &s->parts[part].held[i];
        h->type = draw_type(&s->worker->client, h->offset, renews);
    }
    note_acks(s, part, QUEUE_ACCEPT, QUEUE_REJECT);
}

static void acknowledge(struct session *s)
{
    struct client *c = &s->worker->client;
    struct share_acknowledge_request_topic topics[PARTS_MAX];
    struct share_acknowledge_request_partition named[PARTS_MAX];
    struct share_acknowledge_request_acknowledgement_batch acks[HELD_MAX];
    struct share_acknowledge_request q = {.group_id = WIRE_STR(QUEUE_GROUP),
                                          .member_id = wire_str_of(c->name),
                                          .topics = topics};
    s->epoch = misbehaves(c, 20) ? EPOCH_CLOSE : s->epoch;
    q.share_session_epoch = s->epoch;
    q.is_renew_ack = c->version[API_SHARE_ACKNOWLEDGE] >= 2 && misbehaves(c, 4);
    for (int part = 0, n = 0; part < PARTS_MAX; part++) {
        struct session_part *p = &s->parts[part];
        if (p->n_held == 0) {
            continue;
        }
        decide(s, part, q.is_renew_ack);
        named[part] = (struct share_acknowledge_request_partition){
            part_index(part), &acks[n], p->n_held};
        topics[q.n_topics++] = (struct share_acknowledge_request_topic){
            c->topic_ids[part_topic(part)], &named[part], 1};
        for (struct held *h = p->held; h < p->held + p->n_held; h++) {
            acks[n++] =
                (struct share_acknowledge_request_acknowledgement_batch){
                    h->offset, h->offset, &h->type, 1};
        }
    }
    client_ask(c, s->broker, API_SHARE_ACKNOWLEDGE, &q, acknowledged, s);
}

static bool wants(const struct session *s, int part)
{
    return s->worker->assigned[part] &&
           s->worker->client.parts[part].leader == s->broker;
}

/* A request, and what it points to. */
struct fetch {
    struct share_fetch_request q;
    struct share_fetch_request_topic topics[PARTS_MAX];
    struct share_fetch_request_partition named[PARTS_MAX];
    struct share_fetch_request_forgotten_topic forgotten[PARTS_MAX];
    struct share_fetch_request_acknowledgement_batch acks[HELD_MAX];
    int n_acks;
};

static void add_to_fetch(struct session *s, int part, struct fetch *f)
{
    struct session_part *p = &s->parts[part];
    struct uuid topic = s->worker->client.topic_ids[part_topic(part)];
    bool wanted = wants(s, part);
    decide(s, part, false);
    f->named[part] = (struct share_fetch_request_partition){
        part_index(part), &f->acks[f->n_acks], p->n_held};
    for (struct held *h = p->held; h < p->held + p->n_held; h++) {
        f->acks[f->n_acks++] =
            (struct share_fetch_request_acknowledgement_batch){
                h->offset, h->offset, &h->type, 1};
    }
    if (p->n_held > 0 || !p->in_session) {
        f->topics[f->q.n_topics++] =
            (struct share_fetch_request_topic){topic, &f->named[part], 1};
    }
    if (!wanted) {
        f->forgotten[f->q.n_forgotten_topics_data++] =
            (struct share_fetch_request_forgotten_topic){
                topic, &f->named[part].partition_index, 1};
    }
    p->in_session = wanted;
    p->term = term_now(s, part);
    memcpy(p->key_ends, s->worker->client.world->queue->key_ends[part],
           sizeof p->key_ends);
}

static void fetch(struct session *s)
{
    struct client *c = &s->worker->client;
    struct fetch f = {.q = {.group_id = WIRE_STR(QUEUE_GROUP),
                            .member_id = wire_str_of(c->name),
                            .share_session_epoch = s->epoch,
                            .topics = f.topics,
                            .forgotten_topics_data = f.forgotten}};
    f.q.max_wait_ms = (int32_t)prng_below(&c->prng, c->world->plan.fetch_ms);
    f.q.min_bytes = misbehaves(c, 10) ? 5000 : 1;
    f.q.max_bytes = misbehaves(c, 10) ? 1 : 1 << 20;
    f.q.max_records = (int32_t)prng_between(&c->prng, 1, 100);
    f.q.batch_size = (int32_t)prng_between(&c->prng, 1, 100);
    f.q.share_acquire_mode = (int8_t)prng_below(&c->prng, 2);
    for (int part = 0; part < PARTS_MAX; part++) {
        if (s->parts[part].in_session || wants(s, part)) {
            add_to_fetch(s, part, &f);
        }
    }
    client_ask(c, s->broker, API_SHARE_FETCH, &f.q, fetched, s);
}

static void work(struct env_timer *timer)
{
    struct session *s = timer->arg;
    int n_held = 0;
    bool fetches = false;
    for (int part = 0; part < PARTS_MAX; part++) {
        n_held += s->parts[part].n_held;
        fetches |= s->parts[part].in_session || wants(s, part);
    }
    ASSERT(n_held <= HELD_MAX);
    if (n_held > 0 && prng_chance(&s->worker->client.prng, 1, 2)) {
        acknowledge(s);
    } else if (fetches) {
        fetch(s);
    } else {
        env_timer_start(timer, RETRY_MS);
    }
}

static void boot(struct env *env, void *arg)
{
    struct client *c = arg;
    struct worker *w = c->actor;
    c->version[API_METADATA] = codec_api_find(API_METADATA)->offer_max;
    c->version[API_FIND_COORDINATOR] = 3;
    client_draw_gateway(c);
    client_share(&w->heartbeats, c);
    env_timer_init(env, &w->timer, keep_membership, w);
    env_timer_start(&w->timer, 1);
    for (int i = 0; i < c->world->plan.n_brokers; i++) {
        struct session *s = &w->sessions[i];
        s->worker = w;
        s->broker = i;
        env_timer_init(env, &s->timer, work, s);
        env_timer_start(&s->timer, RETRY_MS);
    }
}

struct client *queue_worker_new(struct world *w, int at)
{
    struct worker *worker = calloc(1, sizeof *worker);
    char name[16];
    snprintf(name, sizeof name, "q%d", at);
    worker->coordinator = -1;
    client_add(w, &worker->client, name, boot, worker);
    return &worker->client;
}
