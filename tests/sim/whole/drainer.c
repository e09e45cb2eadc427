/* A client that drains a broker's leadership or replicas, or removes the
 * broker, and later undoes the change, regardless of faults. It drains one
 * broker at a time, so that the others can take its replicas, and sometimes
 * pauses all moves. A broker being removed is stopped once it is empty, is dead
 * from the start, or keeps running. */
#include <stdio.h>

#include "jepsen/support/random.h"
#include "metadata/placement/drain.h"
#include "metadata/placement/replica_policy.h"
#include "schema/drain_broker.h"
#include "schema/incremental_alter_configs.h"
#include "tests/sim/whole/impl.h"

enum { OP_SET = 0, OP_DELETE = 1 };
enum { RESOURCE_BROKER = 4 }; /* Kafka's resource type */

enum request { DRAINS, PAUSES, RESUMES };

struct drainer {
    struct client client;
    struct env_timer timer;
    int at;               /* the index of the drained broker; -1: none */
    enum drain want;      /* DRAIN_NONE undoes the drain */
    enum request request; /* the latest request */
    /* For each removed broker, the time by which all brokers know that it may
     * rejoin. */
    uint64_t back_ns[BROKERS_MAX];
    bool stops;   /* stop the broker once it is empty */
    bool empty;   /* the broker was seen empty */
    int n_drains; /* replica drains so far */
    /* the broker was unregistered at the time of the request */
    bool was_unknown;
    bool asked, sure; /* `sure`: the latest request got a response */
};

static void again(struct drainer *d)
{
    struct prng *rng = &d->client.prng;
    uint64_t most = d->client.world->plan.change_ms_max;
    uint64_t ms = !d->sure                ? prng_between(rng, 100, 2000)
                  : d->request != DRAINS  ? prng_between(rng, 1000, most / 2)
                  : d->want == DRAIN_NONE ? prng_between(rng, 1000, most)
                  : prng_chance(rng, 1, 4)
                      ? prng_between(rng, 1, 1500) /* mid-drain */
                      : prng_between(rng, 3000, 4 * most);
    env_timer_start(&d->timer, ms);
}

static bool is_unknown(const struct drainer *d)
{
    const struct image *image = probe_image(d->client.world);
    return image != NULL && image_broker(image, d->at + 1) == NULL;
}

static void done(void *arg, const struct answer *answer)
{
    struct drainer *d = arg;
    const struct drain_broker_response *drain = answer->response;
    const struct incremental_alter_configs_response *pause = answer->response;
    d->asked = false;
    if (answer->fate == FATE_ANSWERED) {
        int16_t e = d->request == DRAINS ? drain->error_code
                                         : pause->responses[0].error_code;
        /* A repeated undrain is rejected if the first attempt succeeded but its
         * response was lost: the broker is not registered yet, and has no
         * settings left. */
        bool twice = e == KAFKA_INVALID_REQUEST && d->want == DRAIN_NONE &&
                     d->request == DRAINS;
        /* The broker was removed by an earlier request whose response was lost,
         * or has not rejoined since its last removal. */
        bool gone = e == KAFKA_INVALID_REQUEST && d->request == DRAINS &&
                    (d->was_unknown || is_unknown(d));
        d->sure = e == KAFKA_NONE || twice || gone;
        if (!d->sure && e != KAFKA_REQUEST_TIMED_OUT &&
            e != KAFKA_NOT_CONTROLLER) {
            sim_fail(d->client.world->sim, "%s: broker %d, %s: %s, %d",
                     d->client.name, d->at + 1, drain_name(d->want),
                     kafka_error_name(e), e);
        }
    }
    if (d->sure && d->want == DRAIN_NONE && d->request == DRAINS) {
        d->back_ns[d->at] = sim_now_ns(d->client.world->sim) + 15 * SIM_S;
        d->at = -1;
    }
    again(d);
}

/* ---- changes ------------------------------------------------------------- */
#define LOOK_NS (250 * SIM_MS)

/* The next three functions run as separate events, because one simulated node
 * must not stop or start another. */
static void kill_permanently(void *arg)
{
    struct whole_broker *b = arg;
    b->held = true;
    b->world->storm.struck_ns = sim_now_ns(b->world->sim);
    broker_crash(b, SIM_RANDOM);
}

static void release(void *arg)
{
    broker_release(arg);
}

static void look(void *arg)
{
    struct drainer *d = arg;
    struct world *w = d->client.world;
    if (w->phase != PHASE_CHAOS) {
        return;
    }
    sim_at(w->sim, sim_now_ns(w->sim) + LOOK_NS, look, d);
    if (d->want < DRAIN_REPLICAS || !probe_is_empty(&w->brokers[d->at])) {
        return;
    }
    d->empty = true;
    if (d->stops && broker_stop_cleanly(&w->brokers[d->at])) {
        w->brokers[d->at].held = true;
        w->storm.struck_ns = sim_now_ns(w->sim);
    }
}

/* With three brokers only leadership is drained, because the replicas have no
 * destination. Replicas are drained as soon as there is a spare broker. */
static void choose(struct drainer *d)
{
    struct world *w = d->client.world;
    struct prng *rng = &d->client.prng;
    static const enum drain wants[] = {DRAIN_LEADERS, DRAIN_REPLICAS,
                                       DRAIN_REMOVE, DRAIN_REMOVE};
    int joined[BROKERS_MAX];
    int n = brokers_joined(w, joined);
    d->at = joined[prng_below(rng, (uint64_t)n)];
    const struct image *image = probe_image(w);
    const struct image_broker *const *known;
    /* Count the registered brokers too, because a removed broker may not have
     * rejoined yet. */
    bool is_spare = n > 3 && image != NULL && image_brokers(image, &known) > 3;
    d->want = is_spare ? wants[prng_between(rng, d->n_drains == 0, 3)]
                       : DRAIN_LEADERS;
    d->n_drains += d->want >= DRAIN_REPLICAS;
    d->empty = false;
    d->stops = d->want == DRAIN_REMOVE && prng_chance(rng, 5, 6);
    if (d->stops && prng_chance(rng, 1, 4)) {
        sim_at(w->sim, sim_now_ns(w->sim), kill_permanently,
               &w->brokers[d->at]);
    }
}

/* Starts the broker before undraining it, because the metadata may need its
 * vote. */
static void undrain(struct drainer *d)
{
    struct world *w = d->client.world;
    const struct image *image = probe_image(w);
    w->result.drained += d->empty;
    w->result.removed +=
        d->stops && image != NULL && image_is_removed(image, d->at + 1);
    if (w->brokers[d->at].held) {
        sim_at(w->sim, sim_now_ns(w->sim), release, &w->brokers[d->at]);
    }
    d->empty = d->stops = false;
    d->request = DRAINS;
    d->want = DRAIN_NONE;
}

static void send_pause(struct drainer *d)
{
    bool resumes = d->request == RESUMES;
    struct incremental_alter_configs_request_config config = {
        .name = wire_str_of(PAUSED_KEY),
        .config_operation = resumes ? OP_DELETE : OP_SET,
        .value = resumes ? WIRE_NULL_STR : WIRE_STR("true")};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_BROKER,
        .resource_name = WIRE_STR(""),
        .configs = &config,
        .n_configs = 1};
    const struct incremental_alter_configs_request q = {.resources = &resource,
                                                        .n_resources = 1};
    client_ask(&d->client, client_any_broker(&d->client),
               API_INCREMENTAL_ALTER_CONFIGS, &q, done, d);
}

static void send_request(struct drainer *d)
{
    const struct drain_broker_request q = {
        .broker_id = d->at + 1, .mode = wire_str_of(drain_name(d->want))};
    d->asked = true;
    d->was_unknown = is_unknown(d);
    if (d->request == DRAINS) {
        client_ask(&d->client, client_any_broker(&d->client), API_DRAIN_BROKER,
                   &q, done, d);
    } else {
        send_pause(d);
    }
}

/* Chooses the next request after one has completed. */
static void next(struct drainer *d)
{
    struct world *w = d->client.world;
    bool drains = d->request == DRAINS;
    if (d->request == PAUSES) {
        d->request = RESUMES;
    } else if (d->at < 0) {
        d->request = DRAINS;
        choose(d);
    } else if (drains && w->phase == PHASE_CHAOS &&
               prng_chance(&d->client.prng, 1, 3)) {
        d->request = PAUSES;
    } else {
        undrain(d);
    }
}

/* Whether a drain or pause is unexpectedly set, and must be undone again. An
 * abandoned request may arrive after the request that undid it. */
static bool find_leftover(struct drainer *d)
{
    const struct world *w = d->client.world;
    const struct image *image = probe_image(w);
    for (int i = 0; image != NULL && i < w->plan.n_brokers; i++) {
        bool paused = image_broker_config(image, -1, PAUSED_KEY) != NULL;
        if (paused || image_drain(image, i + 1) != DRAIN_NONE) {
            d->at = i;
            d->request = paused ? PAUSES : RESUMES;
            return true;
        }
    }
    return false;
}

static void tick(struct env_timer *timer)
{
    struct drainer *d = timer->arg;
    struct world *w = d->client.world;
    if (d->at < 0 && !find_leftover(d) && w->phase != PHASE_CHAOS) {
        env_timer_start(timer, 1000);
        return;
    }
    if (d->sure) {
        next(d);
    } else if (w->brokers[d->at].held && prng_chance(&d->client.prng, 1, 4)) {
        /* Restart the stopped broker, because the metadata group may have no
         * majority without it. */
        sim_at(w->sim, sim_now_ns(w->sim), release, &w->brokers[d->at]);
    }
    d->sure = false;
    send_request(d);
}

bool drainer_has(const struct world *w, int at)
{
    return w->drainer != NULL && (w->drainer->at == at ||
                                  sim_now_ns(w->sim) < w->drainer->back_ns[at]);
}

/* ---- lifecycle ----------------------------------------------------------- */
static void boot(struct env *env, void *arg)
{
    struct client *c = arg;
    struct drainer *d = c->actor;
    env_timer_init(env, &d->timer, tick, d);
    again(d);
}

void drainer_add(struct world *w)
{
    w->drainer = calloc(1, sizeof *w->drainer);
    w->drainer->at = -1;
    w->drainer->sure = true;
    client_add(w, &w->drainer->client, "drainer", boot, w->drainer);
    sim_at(w->sim, sim_now_ns(w->sim) + LOOK_NS, look, w->drainer);
}

struct sim_node *drainer_node(const struct drainer *d)
{
    return d->client.node;
}

bool drainer_done(const struct drainer *d)
{
    return d->at < 0 && !d->asked;
}

void drainer_free(struct drainer *d)
{
    client_drop(&d->client);
    free(d);
}
