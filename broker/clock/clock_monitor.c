#include "broker/clock/clock_monitor.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/clock/cluster_time.h"
#include "broker/clock/time_record.h"
#include "metadata/image/config_effective.h"

#define TICK_MS 100
#define POLL_MS 1000
/* A reading counts from its arrival, so that it is never ahead and nothing
 * becomes due early. It is behind by up to its round trip, so slower ones are
 * dropped. */
#define ROUND_TRIP_MAX_MS 2000
#define READING_VALID_MS 5000
#define RESPONSE_BYTES_MIN 9 /* from release 0.5.0 */
#define RESPONSE_BYTES 18
/* Beyond any time that a kernel accepts. Keeps the arithmetic in range. */
#define TIME_MAX_MS (INT64_C(1) << 50)

/* A connected broker. It need not be registered: its reading is then ready
 * when the metadata names it. */
struct peer_clock {
    struct clock_monitor *monitor; /* NULL: the slot is free */
    node_id node;
    struct rpc_call call;
    bool is_calling, is_older_release, is_wrong;
    int64_t origin;
    struct trusted_time trusted;
    int64_t poll_at_ms, sent_ms, valid_until_ms; /* monotonic */
};

struct clock_monitor {
    struct broker *broker;
    struct env_timer timer;
    struct cluster_time time;
    struct time_record record;
    int64_t own_origin;
    bool has_metadata, is_serving, has_older_peer, stopped;
    /* From has_metadata to is_serving: see clock_monitor_await. */
    uint64_t wait_until_ms;
    void (*resume)(void *arg);
    bool warned_of_offset, warned_of_pause;
    struct peer_clock peers[LIMIT_BROKERS];
};

static struct transport *transport_of(const struct clock_monitor *m)
{
    return m->broker->shards[0]->transport;
}

static int64_t machine_origin(const struct env *env)
{
    return env_machine_ms(env) - env_monotonic_ms(env);
}

static struct peer_clock *find(struct clock_monitor *m, node_id node)
{
    for (int i = 0; i < LIMIT_BROKERS; i++) {
        if (m->peers[i].monitor != NULL && m->peers[i].node == node) {
            return &m->peers[i];
        }
    }
    return NULL;
}

/* ---- the decision -------------------------------------------------------- */
static void add_voter(const struct clock_monitor *m,
                      const struct peer_clock *peer, struct clock_readings *out)
{
    out->n_voters++;
    if (peer != NULL && out->n < LIMIT_BROKERS &&
        env_monotonic_ms(m->broker->env) < peer->valid_until_ms) {
        out->origins[out->n] = peer->origin;
        out->trusted[out->n++] = peer->trusted;
    }
}

/* The metadata names no other broker. While a cluster forms, or its metadata
 * loads, the connected brokers show that this one is not alone. */
static void add_unregistered(const struct clock_monitor *m,
                             struct clock_readings *out)
{
    for (int i = 0; i < LIMIT_BROKERS; i++) {
        if (m->peers[i].monitor != NULL && !m->peers[i].is_older_release) {
            add_voter(m, &m->peers[i], out);
        }
    }
    if (!m->has_metadata) {
        out->n_voters *= 2; /* any number may be missing: no majority */
    }
}

static void gather(struct clock_monitor *m, struct clock_readings *out)
{
    const struct broker *b = m->broker;
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(b->shards[0]->image, &brokers);
    out->n = out->n_voters = 1;
    out->origins[0] = machine_origin(b->env);
    m->has_older_peer = false;
    for (int i = 0; i < n; i++) {
        const struct peer_clock *peer = find(m, brokers[i]->node);
        if (peer != NULL && peer->is_older_release) {
            m->has_older_peer = true;
        } else if (brokers[i]->node != broker_node(b)) {
            add_voter(m, peer, out);
        }
    }
    out->awaits_peers = !m->is_serving && out->n_voters > 1;
    if (out->n_voters == 1 && m->time.trusted.kind != TRUST_CONFIRMED) {
        add_unregistered(m, out);
    }
}

static uint64_t pause_ms(const struct broker *b)
{
    return strtoull(
        config_broker_effective(b->shards[0]->image, broker_current_config(b),
                                broker_node(b), "clock.jump.pause.ms"),
        NULL, 10);
}

static void publish(const struct clock_monitor *m)
{
    for (unsigned i = 0; i < m->broker->options.n_shards; i++) {
        env_set_clock_origins(m->broker->shards[i]->env, m->time.wall,
                              m->time.expiry);
    }
}

static void log_changes(struct clock_monitor *m, int64_t own)
{
    const struct cluster_time *t = &m->time;
    bool is_paused = !clocks_agree(t->wall, t->expiry);
    bool is_off = !is_paused && !clocks_agree(own, t->wall);
    if (is_paused && !m->warned_of_pause) {
        log_warn("clock",
                 "the time has jumped or is unconfirmed, so retention and "
                 "expiry keep to the earlier time for now; check the clocks "
                 "difference_seconds=%lld pause_seconds=%llu",
                 (long long)(t->wall - t->expiry) / 1000,
                 (unsigned long long)pause_ms(m->broker) / 1000);
    } else if (!is_paused && m->warned_of_pause) {
        log_info("clock", "retention and expiry follow the cluster time again");
    }
    if (is_off && !m->warned_of_offset) {
        log_warn("clock",
                 "this machine's clock differs from the cluster time, and is "
                 "ignored; synchronize it (NTP) offset_seconds=%lld",
                 (long long)(own - t->wall) / 1000);
    } else if (!is_off && !is_paused && m->warned_of_offset) {
        log_info("clock", "this machine's clock agrees with the cluster time");
    }
    m->warned_of_pause = is_paused;
    m->warned_of_offset = is_paused ? m->warned_of_offset : is_off;
}

static void decide(struct clock_monitor *m)
{
    struct env *env = m->broker->env;
    struct clock_readings readings;
    gather(m, &readings);
    cluster_time_step(&m->time, &readings, pause_ms(m->broker),
                      env_now_ms(env));
    publish(m);
    if (m->broker->ready) {
        log_changes(m, readings.origins[0]);
    }
    if (m->time.trusted.kind == TRUST_CONFIRMED) {
        time_record_update(&m->record,
                           m->time.trusted.origin + env_monotonic_ms(env));
    }
}

/* An older release would keep returning leadership to a demoted broker. */
static bool is_own_wrong(const struct clock_monitor *m)
{
    return m->time.is_own_wrong && !m->has_older_peer;
}

/* ---- the exchange -------------------------------------------------------- */
static void serve(void *arg, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    const struct clock_monitor *m = arg;
    uint8_t response[RESPONSE_BYTES];
    (void)from;
    (void)body;
    (void)size;
    put_i64(response, env_machine_ms(m->broker->env));
    response[8] = is_own_wrong(m);
    response[9] = (uint8_t)m->time.trusted.kind;
    put_i64(response + 10,
            m->time.trusted.origin + env_monotonic_ms(m->broker->env));
    rpc_respond(request, ERR_OK, response, sizeof response);
}

static void poll_peer(struct peer_clock *peer);

static bool is_valid_time(int64_t ms)
{
    return ms > -TIME_MAX_MS && ms < TIME_MAX_MS;
}

static struct trusted_time read_trusted(const uint8_t *body, size_t size,
                                        int64_t now)
{
    if (size < RESPONSE_BYTES || body[9] > TRUST_CONFIRMED ||
        !is_valid_time(get_i64(body + 10))) {
        return (struct trusted_time){TRUST_NONE, 0};
    }
    return (struct trusted_time){(enum trust_kind)body[9],
                                 get_i64(body + 10) - now};
}

static void on_response(struct rpc_call *call, enum err status,
                        const uint8_t *body, size_t size)
{
    struct peer_clock *peer = call->arg;
    int64_t now = env_monotonic_ms(peer->monitor->broker->env);
    ASSERT(peer->is_calling && !peer->monitor->stopped);
    peer->is_calling = false;
    peer->is_older_release = status == ERR_UNSUPPORTED;
    if (status == ERR_OK && size >= RESPONSE_BYTES_MIN &&
        now - peer->sent_ms <= ROUND_TRIP_MAX_MS &&
        is_valid_time(get_i64(body))) {
        peer->origin = get_i64(body) - now;
        peer->trusted = read_trusted(body, size, now);
        peer->is_wrong = body[8] != 0;
        peer->valid_until_ms = now + READING_VALID_MS;
    } else {
        peer->poll_at_ms = 0;
        /* A starting broker needs a reading before it stamps anything. */
        if (now - peer->sent_ms >= ROUND_TRIP_MAX_MS) {
            poll_peer(peer);
        }
    }
    decide(peer->monitor);
    if (peer->monitor->resume != NULL) {
        env_timer_start(&peer->monitor->timer, 0);
    }
}

static void poll_peer(struct peer_clock *peer)
{
    int64_t now = env_monotonic_ms(peer->monitor->broker->env);
    if (peer->is_calling || peer->is_older_release || now < peer->poll_at_ms) {
        return;
    }
    ASSERT(!peer->monitor->stopped);
    peer->is_calling = true;
    peer->sent_ms = now;
    peer->poll_at_ms = now + POLL_MS;
    peer->call = (struct rpc_call){.cb = on_response, .arg = peer};
    transport_call(transport_of(peer->monitor), peer->node, RPC_CLOCK, NULL, 0,
                   ROUND_TRIP_MAX_MS, &peer->call);
}

static void forget(struct peer_clock *peer)
{
    if (peer->is_calling) {
        transport_cancel(transport_of(peer->monitor), &peer->call);
    }
    *peer = (struct peer_clock){0};
}

void clock_monitor_peer_changed(struct broker *b, node_id node, bool up)
{
    struct clock_monitor *m = b->clock;
    if (m == NULL || m->stopped || node == broker_node(b)) {
        return;
    }
    struct peer_clock *peer = find(m, node);
    if (peer != NULL) {
        forget(peer);
    }
    for (int i = 0; i < LIMIT_BROKERS && up; i++) {
        if (m->peers[i].monitor == NULL) {
            m->peers[i] = (struct peer_clock){.monitor = m, .node = node};
            poll_peer(&m->peers[i]);
            return;
        }
    }
}

/* Adds the registered brokers that connected before the monitor started. */
static void add_connected(struct clock_monitor *m)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(m->broker->shards[0]->image, &brokers);
    for (int i = 0; i < n; i++) {
        node_id node = brokers[i]->node;
        if (find(m, node) == NULL &&
            transport_peer_is_up(transport_of(m), node)) {
            clock_monitor_peer_changed(m->broker, node, true);
        }
    }
}

static void update(struct clock_monitor *m)
{
    /* If this clock has jumped, the others may have jumped with it. */
    int64_t own = machine_origin(m->broker->env);
    bool has_jumped = !clocks_agree(own, m->own_origin);
    m->own_origin = own;
    add_connected(m);
    for (int i = 0; i < LIMIT_BROKERS; i++) {
        struct peer_clock *peer = &m->peers[i];
        if (peer->monitor != NULL) {
            peer->poll_at_ms = has_jumped ? 0 : peer->poll_at_ms;
            poll_peer(peer);
        }
    }
    decide(m);
}

static bool must_wait(const struct clock_monitor *m)
{
    return !m->is_serving && m->time.is_guess &&
           env_now_ms(m->broker->env) < m->wait_until_ms;
}

bool clock_monitor_await(struct broker *b, void (*resume)(void *arg))
{
    struct clock_monitor *m = b->clock;
    if (m == NULL || m->stopped) {
        return true;
    }
    if (!m->has_metadata) {
        m->has_metadata = true;
        m->wait_until_ms = env_now_ms(b->env) + CLOCK_PEER_WAIT_MS;
    }
    update(m);
    m->is_serving = !must_wait(m);
    m->resume = m->is_serving ? NULL : resume;
    decide(m);
    return m->is_serving;
}

static void tick(struct env_timer *timer)
{
    struct clock_monitor *m = timer->arg;
    void (*resume)(void *arg) = m->resume;
    update(m);
    env_timer_start(timer, TICK_MS);
    if (resume != NULL && !must_wait(m)) {
        m->resume = NULL;
        resume(m->broker);
    }
}

bool clock_monitor_is_guess(const struct broker *b)
{
    return b->clock != NULL && b->clock->time.is_guess;
}

bool clock_monitor_is_wrong(const struct broker *b, node_id node)
{
    if (b->clock == NULL) {
        return false;
    }
    const struct peer_clock *peer = find(b->clock, node);
    return node == broker_node(b) ? is_own_wrong(b->clock)
                                  : peer != NULL && peer->is_wrong;
}

/* ---- life cycle ---------------------------------------------------------- */
void clock_monitor_start(struct broker *b)
{
    struct clock_monitor *m = mem_zalloc(sizeof *m);
    ASSERT(b->clock == NULL);
    b->clock = m;
    m->broker = b;
    time_record_open(&m->record, b->env, b->dir);
    int64_t recorded = m->record.time_ms - env_monotonic_ms(b->env);
    m->own_origin = machine_origin(b->env);
    m->time = cluster_time_start(m->own_origin,
                                 m->record.time_ms > 0 ? &recorded : NULL,
                                 env_now_ms(b->env));
    publish(m);
    transport_serve(transport_of(m), RPC_CLOCK, serve, m);
    env_timer_init(b->env, &m->timer, tick, m);
    env_timer_start(&m->timer, TICK_MS);
}

bool clock_monitor_stop(struct broker *b)
{
    struct clock_monitor *m = b->clock;
    if (m == NULL) {
        return true;
    }
    m->stopped = true;
    env_timer_stop(&m->timer);
    for (int i = 0; i < LIMIT_BROKERS; i++) {
        forget(&m->peers[i]);
    }
    return !m->record.is_writing;
}

void clock_monitor_free(struct broker *b)
{
    (void)clock_monitor_stop(b);
    mem_free(b->clock);
    b->clock = NULL;
}
