/* Pacing, routing and retries of a canary: a client that repeats and times one
 * operation. Like Kafka's clients, it uses only the brokers that Metadata
 * lists, and keeps requesting Metadata from the same broker while that broker
 * is listed and keeps the connection open. */
#include <stdio.h>

#include "schema/metadata.h"
#include "tests/sim/whole/liveness/impl.h"

#define RETRY_MS 50
#define FLOOD_PAUSE_MS 20

static const struct {
    const char *name;
    uint64_t interval_ms;
} roles[ROLES] = {
    [ROLE_PRODUCE] = {"produce", 300}, [ROLE_FETCH] = {"fetch", 500},
    [ROLE_COMMIT] = {"commit", 500},   [ROLE_TRANSACT] = {"transact", 1500},
    [ROLE_CREATE] = {"create", 4000},  [ROLE_BOOTSTRAP] = {"bootstrap", 1000},
    [ROLE_BACKLOG] = {"backlog", 500},
};

static bool is_listed(const struct canary *c, int broker)
{
    return broker >= 0 && (c->listed >> broker & 1);
}

/* Picks another broker for Metadata requests. If no other broker is listed,
 * uses the bootstrap list, which has all brokers. */
static void change_source(struct canary *c)
{
    int old = c->source;
    c->source_responded = false;
    bool others = (c->listed & ~(1u << old)) != 0;
    do {
        c->source = client_any_broker(&c->client);
    } while (c->source == old || (others && !is_listed(c, c->source)));
}

static void retry(struct canary *c, int broker, int16_t api, const char *why)
{
    snprintf(c->state, sizeof c->state, "%s to b%d: %s (Metadata from b%d)",
             codec_api_find(api)->name, broker, why, c->source);
    sim_note(c->trial->world.sim, "%s", c->state);
    /* Errors of coordinators do not make a client refresh its metadata. */
    c->stale = !is_listed(c, broker) || api == API_METADATA ||
               api == API_PRODUCE || api == API_FETCH ||
               api == API_CREATE_TOPICS;
    c->coordinator = -1;
    env_timer_start(&c->timer, RETRY_MS);
}

void canary_send(struct canary *c, int broker, int16_t api, const void *request,
                 answer_cb cb)
{
    if (api != API_METADATA && !is_listed(c, broker)) {
        retry(c, broker, api, "not listed");
        return;
    }
    snprintf(c->state, sizeof c->state, "%s to b%d: waiting",
             codec_api_find(api)->name, broker);
    client_ask(&c->client, broker, api, request, cb, c);
}

static bool is_retriable(int16_t error)
{
    return fetch_again_later((enum kafka_error)error) ||
           error == KAFKA_REQUEST_TIMED_OUT || error == KAFKA_NOT_CONTROLLER ||
           error == KAFKA_NOT_ENOUGH_REPLICAS ||
           error == KAFKA_NOT_COORDINATOR ||
           error == KAFKA_COORDINATOR_NOT_AVAILABLE ||
           error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KAFKA_CONCURRENT_TRANSACTIONS;
}

bool canary_accept(struct canary *c, const struct answer *a, int16_t error)
{
    if (a->fate != FATE_ANSWERED) {
        if (a->broker == c->source) {
            change_source(c);
        }
        retry(c, a->broker, a->api_key, "no response");
        return false;
    }
    c->source_responded |= a->broker == c->source;
    if (error != KAFKA_NONE) {
        retry(c, a->broker, a->api_key, kafka_error_name(error));
        if (!is_retriable(error)) {
            sim_fail(c->trial->world.sim, "not retriable: %s", c->state);
        }
    }
    return error == KAFKA_NONE;
}

static void forget(struct canary *c)
{
    c->stale = true;
    c->source_responded = false;
    c->listed = 0;
    c->coordinator = -1;
    c->producer_id = -1;
    for (int i = 0; i < PARTITIONS; i++) {
        c->client.parts[i] = (struct client_part){-1, -1};
    }
}

bool canary_floods(const struct canary *c)
{
    return (c->trial->floods >> c->role & 1) != 0;
}

static void begin(struct canary *c)
{
    bool fixed = c->role == ROLE_PRODUCE || c->role == ROLE_FETCH ||
                 c->role == ROLE_BACKLOG;
    int previous = c->partition;
    c->began_ns = sim_now_ns(c->trial->world.sim);
    c->partition =
        fixed ? c->index : (int)prng_below(&c->client.prng, PARTITIONS);
    if (canary_floods(c)) {
        c->partition = 0;
    }
    if (fixed && c->partition != previous) {
        c->producer_id = -1; /* its sequence belongs to one partition */
    }
    c->produced = false;
    c->fetch_offset = c->trial->acked[c->partition];
    if (c->role == ROLE_BOOTSTRAP) {
        forget(c);
        c->source = c->index;
    }
}

static void on_metadata(void *arg, const struct answer *a)
{
    struct canary *c = arg;
    const struct metadata_response *r = a->response;
    if (!canary_accept(c, a, KAFKA_NONE)) {
        return;
    }
    c->listed = 0;
    for (int i = 0; i < r->n_brokers; i++) {
        c->listed |= 1u << client_broker_of(r->brokers[i].node_id);
    }
    client_learn(&c->client, r);
    if (!is_listed(c, c->source)) {
        change_source(c);
    }
    c->stale = false;
    env_timer_start(&c->timer, 0);
}

/* Requests the test topic's metadata. The canary that creates topics requests
 * only the brokers, like an admin client. */
static void request_metadata(struct canary *c)
{
    struct metadata_request_topic topic = {.name = WIRE_STR(TOPIC)};
    struct metadata_request q = {.topics = &topic,
                                 .n_topics = c->role != ROLE_CREATE};
    canary_send(c, c->source, API_METADATA, &q, on_metadata);
}

/* A periodic metadata refresh is not timed, because real clients refresh in the
 * background. */
static void on_timer(struct env_timer *timer)
{
    struct canary *c = timer->arg;
    if (c->began_ns == 0 && c->trial->healed) {
        return;
    }
    if (c->source_responded && c->client.conns[c->source] == NULL) {
        change_source(c);
    }
    if (c->began_ns == 0 && !c->stale) {
        begin(c);
    }
    if (c->stale) {
        request_metadata(c);
    } else {
        canary_continue(c);
    }
}

void canary_finish(struct canary *c)
{
    bool hot = c->trial->hot && c->role == ROLE_PRODUCE && c->index == 0;
    uint64_t ms = hot                ? 0
                  : canary_floods(c) ? FLOOD_PAUSE_MS
                                     : roles[c->role].interval_ms;
    trial_measure(c->trial, c);
    c->began_ns = 0;
    c->n_done++;
    c->stale = c->refreshes && prng_chance(&c->client.prng, 1, 4);
    env_timer_start(&c->timer,
                    prng_between(&c->client.prng, ms / 2, ms * 3 / 2));
}

static void boot(struct env *env, void *arg)
{
    struct canary *c = ((struct client *)arg)->actor;
    env_timer_init(env, &c->timer, on_timer, c);
    env_timer_start(&c->timer, 0);
}

void canary_add(struct trial *t, enum role role, int index)
{
    struct canary *c = &t->canaries[t->n_canaries++];
    int *version = c->client.version;
    char name[16];
    snprintf(name, sizeof name, "%s%d", roles[role].name, index);
    client_add(&t->world, &c->client, name, boot, c);
    version[API_METADATA] = version[API_PRODUCE] = version[API_FETCH] = 12;
    version[API_INIT_PRODUCER_ID] = version[API_END_TXN] = 5;
    version[API_FIND_COORDINATOR] = 3;
    version[API_OFFSET_COMMIT] = 8;
    c->trial = t;
    c->role = role;
    c->index = index;
    c->source = client_any_broker(&c->client);
    c->refreshes = prng_chance(&c->client.prng, 1, 2);
    forget(c);
}
