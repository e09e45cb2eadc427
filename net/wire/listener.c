#include "net/wire/listener.h"

#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "base/tls/env_tls.h"
#include "base/env/env_peer.h"
#include "base/env/loop/watchdog.h"
#include "base/limits.h"
#include "base/mem.h"
#include "config/listeners.h"
#include "config/networks.h"
#include "auth/principal/principal.h"
#include "metadata/image/config_effective.h"
#include "net/limits.h"
#include "net/wire/admission.h"
#include "auth/certificates.h"
#include "net/wire/connection.h"
#include "net/wire/proxied.h"
#include "net/front.h"
#include "net/quota/throttle.h"

#define RATE_KEY "max.connection.creation.rate"

/* A connection too many in its second, until it is closed or let in. */
struct late {
    struct late *prev, *next;
    struct listener *of;
    struct env_stream *stream;
    struct admission_place *place; /* NULL: it will be closed */
    struct env_timer timer;
};

struct listener {
    struct env *env;
    struct late *late;
    unsigned n_late;
    struct env_listener *listening;
    struct broker *broker;
    const char *name;
    unsigned next;             /* shard of the next connection */
    const char *proxy_sources; /* "": none */
    struct proxied_streams proxied;
    /* its own limits */
    int number;
    int64_t most, rate;
    struct admission_pace pace;
};

/* A stream on its way to its connection; the listener may be gone when it
 * arrives. */
struct move {
    struct broker_shard *to;
    const char *name;
    struct admission_place *place;
    struct tls_context *tls;                  /* NULL: in plain text */
    const struct sasl_rules *sasl;            /* NULL: nobody has to log in */
    const struct principal_rules *principals; /* of those who need not */
    char host[LIMIT_ADDRESS];
};

static void refuse(const struct move *m, struct env_stream *stream)
{
    admission_leave(m->place);
    tls_context_free(m->tls);
    if (stream != NULL) {
        env_stream_close(stream);
    }
}

static void adopt(const struct move *m, struct env_stream *stream,
                  const char *principal)
{
    struct connection_origin origin = {
        .listener = m->name,
        .principal = principal,
        .place = m->place,
        .sasl = m->sasl,
        .gateway = front_is_gateway(m->to->broker, m->name)};
    connections_adopt(m->to->clients->connections, stream, &origin);
}

/* Whom the client's certificate makes it, to be freed; NULL: it has shown none,
 * or is to log in. False: nobody, because of *why. */
static bool find_user(const struct move *m, const struct env_stream *stream,
                      char **user, const char **why)
{
    char *names;
    *user = NULL;
    if (!env_tls_subject(stream, &names)) {
        *why =
            "the client's certificate has neither a subject nor a critical "
            "subjectAltName";
        return false;
    }
    bool counts = names != NULL && m->sasl == NULL;
    if (counts && m->principals != NULL) {
        *user = principal_rules_apply(m->principals, names);
    }
    mem_free(names);
    *why =
        "no rule of ssl.principal.mapping.rules maps the names in the client's "
        "certificate to a user";
    return !counts || *user != NULL;
}

/* A handshake is over. */
static void shaken(void *arg, struct env_stream *stream, const char *why)
{
    struct move *m = arg;
    char *user = NULL;
    tls_context_free(m->tls);
    m->tls = NULL;
    if (stream != NULL && find_user(m, stream, &user, &why)) {
        env_tls_share(stream);
        adopt(m, stream, user);
    } else {
        if (why[0] != '\0') {
            connections_complain(m->to->clients->connections, m->host, why);
        }
        refuse(m, stream);
    }
    mem_free(user);
    mem_free(m);
}

/* On the shard of the connection. */
static void arrive(const struct move *m, struct env_stream *stream)
{
    if (m->to->clients == NULL || stream == NULL) {
        refuse(m, stream); /* that shard has stopped, or it was lost */
    } else if (m->tls == NULL) {
        adopt(m, stream, NULL);
    } else {
        struct move *shaking = mem_alloc(sizeof *shaking);
        *shaking = *m;
        snprintf(shaking->host, sizeof shaking->host, "%s",
                 env_stream_peer(stream));
        env_tls_accept(m->to->clients->tls, stream, m->tls, shaken, shaking);
    }
}

static void moved(void *arg, struct env_stream *stream)
{
    struct move *m = arg;
    if (stream != NULL) {
        env_stream_set_peer(stream, m->host); /* it may be a PROXY header's */
    }
    arrive(m, stream);
    mem_free(m);
}

/* As they are set now; NULL: no place for one more. */
static struct admission_place *enter(const struct listener *l,
                                     const struct env_stream *stream)
{
    const struct broker *b = l->broker;
    const struct image *image = broker_shard(b, 0)->image;
    const struct broker_config *config = broker_current_config(b);
    node_id node = broker_node(b);
    struct admission_limits limits = {
        .all =
            config_broker_effective_int(image, config, node, "max.connections"),
        .per_address = config_broker_effective_int(image, config, node,
                                                   "max.connections.per.ip"),
        .overrides = config_broker_effective(
            image, config, node, "max.connections.per.ip.overrides"),
        .listener = l->number,
        .per_listener = l->most,
        .may_be_admin = true,
    };
    char host[LIMIT_ADDRESS];
    int32_t port;
    if (!config_address_split(env_stream_peer(stream), host, sizeof host,
                              &port)) {
        host[0] = '\0'; /* it went already */
    }
    return admission_enter(front_admission(b), &limits, host,
                           env_now_ms(l->env));
}

/* Shards take turns, except those that are stuck. */
static struct broker_shard *next_shard(struct listener *l)
{
    struct broker_shard *s;
    do {
        s = broker_shard(l->broker, l->next);
        l->next = (l->next + 1) % broker_n_shards(l->broker);
    } while (s->env != l->env && env_is_stuck(s->env));
    return s;
}

static void let_in(struct listener *l, struct env_stream *stream,
                   struct admission_place *place)
{
    struct move here = {
        .to = next_shard(l),
        .name = l->name,
        .place = place,
        .tls = certificates_take(front_certificates(l->broker), l->name),
        .sasl = front_sasl(l->broker, l->name),
        .principals = front_principals(l->broker, l->name)};
    if (here.to->env == l->env) {
        arrive(&here, stream);
        return;
    }
    struct move *m = mem_alloc(sizeof *m);
    *m = here;
    snprintf(m->host, sizeof m->host, "%s", env_stream_peer(stream));
    env_stream_move(stream, here.to->env, moved, m);
}

static void late_free(struct late *late)
{
    struct listener *l = late->of;
    env_timer_stop(&late->timer);
    DL_DELETE(l->late, late);
    l->n_late--;
    mem_free(late);
}

static void late_end(struct late *late)
{
    if (late->place != NULL) {
        admission_leave(late->place);
    }
    env_stream_close(late->stream);
    late_free(late);
}

static void on_late(struct env_timer *timer)
{
    struct late *late = timer->arg;
    if (late->place == NULL) {
        late_end(late);
        return;
    }
    let_in(late->of, late->stream, late->place);
    late_free(late);
}

static void late_begin(struct listener *l, struct env_stream *stream,
                       struct admission_place *place, uint64_t wait_ms)
{
    struct late *late = mem_zalloc(sizeof *late);
    late->of = l;
    late->stream = stream;
    late->place = place;
    env_timer_init(l->env, &late->timer, on_late, late);
    env_timer_start(&late->timer, wait_ms);
    DL_APPEND(l->late, late);
    l->n_late++;
}

static void count_rejection(const struct listener *l, enum client_limit limit)
{
    client_rejections_add(admission_rejections(front_admission(l->broker)),
                          limit, env_now_ms(l->env));
}

/* By the quota of its address; false: it was taken, to be closed. */
static bool is_in_time(struct listener *l, struct env_stream *stream)
{
    const struct broker_shard *first = broker_shard(l->broker, 0);
    char host[LIMIT_ADDRESS];
    int32_t port;
    if (!config_address_split(env_stream_peer(stream), host, sizeof host,
                              &port)) {
        return true; /* it went already */
    }
    uint32_t wait_ms = throttle_connection(
        front_throttle(l->broker), first->image, host, env_now_ms(l->env));
    if (wait_ms == 0) {
        return true;
    }
    connections_complain(
        first->clients->connections, host,
        "the client's address exceeds its connection_creation_rate quota");
    count_rejection(l, CLIENT_LIMIT_RATE_QUOTA);
    if (l->n_late == LIMIT_LATE_CLOSES) {
        env_stream_close(stream);
        return false;
    }
    late_begin(l, stream, NULL, wait_ms);
    return false;
}

/* By the rates of the broker and of the listener. */
static void let_in_turn(struct listener *l, struct env_stream *stream,
                        struct admission_place *place)
{
    const struct broker_shard *first = broker_shard(l->broker, 0);
    struct admission_pace *all = admission_pace(front_admission(l->broker));
    uint64_t now_ms = env_now_ms(l->env);
    int64_t rate = config_broker_effective_int(
        first->image, broker_current_config(l->broker), broker_node(l->broker),
        RATE_KEY);
    uint64_t wait_ms = admission_wait_ms(all, rate, now_ms);
    uint64_t own_ms = admission_wait_ms(&l->pace, l->rate, now_ms);
    wait_ms = own_ms > wait_ms ? own_ms : wait_ms;
    if (wait_ms > LIMIT_LATE_MS ||
        (wait_ms > 0 && l->n_late == LIMIT_LATE_CLOSES)) {
        connections_complain(
            first->clients->connections, env_stream_peer(stream),
            "too many new connections are waiting because of " RATE_KEY);
        count_rejection(l, CLIENT_LIMIT_RATE);
        admission_leave(place);
        env_stream_close(stream);
        return;
    }
    admission_count(all, rate, now_ms);
    admission_count(&l->pace, l->rate, now_ms);
    if (wait_ms > 0) {
        late_begin(l, stream, place, wait_ms);
    } else {
        let_in(l, stream, place);
    }
}

static void client_accept(void *arg, struct env_stream *stream)
{
    struct listener *l = arg;
    if (!is_in_time(l, stream)) {
        return;
    }
    struct admission_place *place = enter(l, stream);
    if (place == NULL) {
        env_stream_close(stream);
        return;
    }
    let_in_turn(l, stream, place);
}

static void listener_accept(void *arg, struct env_stream *stream)
{
    struct listener *l = arg;
    char host[LIMIT_ADDRESS];
    int32_t port;
    bool known =
        config_address_split(env_stream_peer(stream), host, sizeof host, &port);
    if (!known && l->proxy_sources[0] != '\0') {
        /* It was reset already, as by HAProxy's health check. Its PROXY header
         * can still be read, and must not be taken for a client's request. */
        env_stream_close(stream);
    } else if (known && config_networks_contain(l->proxy_sources, host)) {
        proxied_accept(&l->proxied, stream);
    } else {
        client_accept(l, stream);
    }
}

static int64_t own_limit(const struct listener *l, const char *key)
{
    const char *value = broker_config_of_listener_alone(
        broker_static_config(l->broker), l->name, key);
    return value == NULL ? INT32_MAX : strtoll(value, NULL, 10);
}

enum err listener_open(struct broker_shard *first, const char *address,
                       const char *name, struct listener **out)
{
    struct listener *l = mem_zalloc(sizeof *l);
    l->env = first->env;
    l->broker = first->broker;
    l->name = name;
    l->number = front_listener_number(l->broker, name);
    l->most = own_limit(l, "max.connections");
    l->rate = own_limit(l, RATE_KEY);
    l->proxy_sources = front_is_gateway(l->broker, name)
                           ? broker_config_get(broker_static_config(l->broker),
                                               "gateway.proxy.sources")
                           : "";
    l->proxied = (struct proxied_streams){
        .env = l->env,
        .connections = first->clients->connections,
        .rejections = admission_rejections(front_admission(l->broker)),
        .accept = client_accept,
        .arg = l};
    enum err e = env_listen(l->env, address, listener_accept, l, &l->listening);
    if (e != ERR_OK) {
        mem_free(l);
        return e;
    }
    env_listener_yield(l->listening);
    *out = l;
    return ERR_OK;
}

void listener_close(struct listener *l)
{
    while (l->late != NULL) {
        late_end(l->late);
    }
    proxied_close(&l->proxied);
    env_listener_close(l->listening);
    mem_free(l);
}
