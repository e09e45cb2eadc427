#include "http/front.h"

#include <stdio.h>

#include "auth/certificates.h"
#include "auth/principal/principal.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "base/tls/env_tls.h"
#include "http/call/call_impl.h"
#include "http/limits.h"
#include "http/decode/decoding.h"
#include "http/records/producers.h"
#include "http/routes.h"
#include "metadata/image/config_effective.h"
#include "net/front.h"
#include "net/wire/admission.h"
#include "net/wire/connection.h"
#include "registry/copy/link_comparer.h"
#include "registry/service/service.h"
#include "registry/validate/validator.h"

/* The number of connections on each shard. A connection may outlive shard 0,
 * so each holds a reference. */
struct rest_spread {
    atomic_uint refs;
    atomic_uint n[];
};

static void spread_release(struct rest_spread *spread)
{
    if (spread != NULL && atomic_fetch_sub(&spread->refs, 1) == 1) {
        mem_free(spread);
    }
}

/* The client of one connection. */
struct peer {
    struct rest_spread *spread;
    unsigned shard_index;
    struct broker_shard *shard;
    struct admission_place *place;
    struct tls_context *tls; /* NULL: plaintext */
    char *certificate_user;
    enum rest_endpoint_id endpoint;
    char host[LIMIT_ADDRESS];
};

static void peer_free(void *arg)
{
    struct peer *p = arg;
    if (p->place != NULL) {
        admission_leave(p->place);
    }
    atomic_fetch_sub(&p->spread->n[p->shard_index], 1);
    spread_release(p->spread);
    tls_context_free(p->tls);
    mem_free(p->certificate_user);
    mem_free(p);
}

static void drop(struct peer *p, struct env_stream *stream)
{
    if (stream != NULL) {
        env_stream_close(stream);
    }
    peer_free(p);
}

/* ---- connections --------------------------------------------------------- */
static int connections_per_shard(const struct rest_shard *home)
{
    int n = (int)broker_n_shards(home->shard->broker);
    return (home->settings.connections_max + n - 1) / n;
}

/* Derives the user from the client's certificate. As on a Kafka listener, the
 * certificate names the user only if SASL is off. */
static bool read_certificate(struct peer *p, const struct env_stream *stream)
{
    const struct config_listener *l =
        &p->shard->clients->rest->settings.security;
    const struct principal_rules *rules =
        front_principals(p->shard->broker, l->name);
    char *subject;
    if (!env_tls_subject(stream, &subject)) {
        return false;
    }
    bool names_user = subject != NULL && !l->sasl;
    if (names_user && rules != NULL) {
        p->certificate_user = principal_rules_apply(rules, subject);
    }
    mem_free(subject);
    return !names_user || p->certificate_user != NULL;
}

static void count_rejection(const struct broker_shard *s)
{
    client_rejections_add(admission_rejections(front_admission(s->broker)),
                          CLIENT_LIMIT_HTTP, env_now_ms(s->env));
}

static void adopt(struct peer *p, struct env_stream *stream)
{
    const struct broker_shard *s = p->shard;
    if (!http_server_adopt(s->clients->rest->server, stream, p)) {
        count_rejection(s);
    }
}

static void on_handshake(void *arg, struct env_stream *stream, const char *why)
{
    struct peer *p = arg;
    struct shard_clients *clients = p->shard->clients;
    clients->rest->n_handshakes--;
    if (stream != NULL && read_certificate(p, stream)) {
        adopt(p, stream);
        return;
    }
    if (stream != NULL) {
        why =
            "no rule of ssl.principal.mapping.rules maps the client's "
            "certificate to a user";
    }
    if (why[0] != '\0' && connections_may_complain(clients->connections)) {
        log_warn("http", "TLS handshake failed client=%s reason=%s", p->host,
                 LOG_VALUE(why));
    }
    drop(p, stream);
}

/* Receives a new connection on its assigned shard, which may have stopped
 * meanwhile. */
static void on_arrival(void *arg, struct env_stream *stream)
{
    struct peer *p = arg;
    struct shard_clients *clients = p->shard->clients;
    if (stream == NULL || clients == NULL || clients->rest->closing) {
        drop(p, stream);
    } else if ((int)clients->rest->n_handshakes >=
               connections_per_shard(clients->rest)) {
        count_rejection(p->shard);
        drop(p, stream);
    } else if (p->tls == NULL) {
        adopt(p, stream);
    } else {
        clients->rest->n_handshakes++;
        env_tls_accept(clients->tls, stream, p->tls, on_handshake, p);
    }
}

/* Counts an HTTP connection against the broker's connection limits. */
static struct admission_place *admit(const struct broker_shard *s,
                                     const char *host)
{
    const struct broker_config *c = broker_current_config(s->broker);
    node_id node = broker_node(s->broker);
    struct admission_limits limits = {
        .all =
            config_broker_effective_int(s->image, c, node, "max.connections"),
        .per_address = config_broker_effective_int(s->image, c, node,
                                                   "max.connections.per.ip"),
        .overrides = config_broker_effective(
            s->image, c, node, "max.connections.per.ip.overrides")};
    return admission_enter(front_admission(s->broker), &limits, host,
                           env_now_ms(s->env));
}

/* Chooses the shard with the fewest connections, so that no shard is at its
 * part of http.max.connections before the broker is at the limit. */
static void choose_shard(struct rest_shard *first, struct peer *p)
{
    struct broker *b = first->shard->broker;
    unsigned n = broker_n_shards(b), best = first->next_shard % n;
    if (first->spread == NULL) {
        first->spread =
            mem_zalloc(sizeof *first->spread + n * sizeof(atomic_uint));
        atomic_store(&first->spread->refs, 1);
    }
    p->spread = first->spread;
    for (unsigned i = 1; i < n; i++) {
        unsigned at = (first->next_shard + i) % n;
        if (atomic_load(&p->spread->n[at]) < atomic_load(&p->spread->n[best])) {
            best = at;
        }
    }
    first->next_shard = best + 1;
    atomic_fetch_add(&p->spread->refs, 1);
    atomic_fetch_add(&p->spread->n[best], 1);
    p->shard_index = best;
    p->shard = broker_shard(b, best);
}

static void accept_on(struct rest_shard *first, enum rest_endpoint_id endpoint,
                      struct env_stream *stream)
{
    const struct config_listener *security = &first->settings.security;
    struct broker *b = first->shard->broker;
    struct peer *p = mem_zalloc(sizeof *p);
    int32_t port;
    p->endpoint = endpoint;
    if (config_address_split(env_stream_peer(stream), p->host, sizeof p->host,
                             &port)) {
        p->place = admit(first->shard, p->host);
    }
    choose_shard(first, p);
    p->tls = certificates_take(front_certificates(b), security->name);
    if (p->place == NULL || (security->tls && p->tls == NULL)) {
        drop(p, stream);
    } else if (p->shard == first->shard) {
        on_arrival(p, stream);
    } else {
        env_stream_move(stream, p->shard->env, on_arrival, p);
    }
}

static void on_api_accept(void *arg, struct env_stream *stream)
{
    accept_on(arg, REST_API, stream);
}

static void on_registry_accept(void *arg, struct env_stream *stream)
{
    accept_on(arg, REST_REGISTRY, stream);
}

static void on_request(void *arg, struct http_exchange *exchange,
                       const struct http_request *request)
{
    const struct peer *p = http_peer(exchange);
    struct rest_call *call = rest_call_new(arg, exchange, request);
    call_of(call)->on_registry_listener = p->endpoint == REST_REGISTRY;
    struct rest_identity *id = &call_of(call)->identity;
    id->host = arena_strdup(&call->arena, p->host);
    if (p->certificate_user != NULL) {
        id->certificate_user = arena_strdup(&call->arena, p->certificate_user);
    }
    rest_dispatch(call);
}

static void on_rejected(void *arg, struct http_exchange *exchange,
                        const struct http_request *request)
{
    rest_fail(rest_call_new(arg, exchange, request), request->status, "%s",
              request->why);
}

/* ---- shards -------------------------------------------------------------- */
static bool runs_registry(const struct rest_shard *home)
{
    return home->shard->index == 0 &&
           rest_settings_has_registry(&home->settings);
}

static void front_shard_open(struct broker_shard *s)
{
    char why[512]; /* ignored: rest_settings_warning reported any error */
    struct rest_settings settings;
    net_front.shard_open(s);
    if (s->index == 0) {
        link_sync_set_comparer(s->clients->link_sync, &link_comparer);
    }
    if (!rest_settings_read(broker_static_config(s->broker), &settings, why,
                            sizeof why)) {
        return;
    }
    struct rest_shard *home = s->clients->rest = mem_zalloc(sizeof *home);
    home->shard = s;
    home->settings = settings;
    home->producers = rest_producers_new();
    struct http_server_options options = {
        .dialect = HTTP_STRICT,
        .head_max = LIMIT_REST_HEAD,
        .connections_max = connections_per_shard(home),
        .handle = on_request,
        .reject = on_rejected,
        .release = peer_free,
        .arg = home};
    home->server = http_server_new(s->env, &options);
    home->schemas = registry_cache_new(LIMIT_REGISTRY_CACHE);
    if (runs_registry(home)) {
        registry_start(s);
    }
    if (rest_settings_has_registry(&settings)) {
        validator_open(s);
    }
}

/* Returns false if the broker cannot start. */
static bool listen_on(struct rest_shard *home, enum rest_endpoint_id id,
                      char *why, size_t why_size)
{
    const struct rest_endpoint *at = &home->settings.endpoints[id];
    struct env_listener *listener;
    if (at->address[0] == '\0') {
        return true;
    }
    enum err e = env_listen(home->shard->env, at->address,
                            id == REST_API ? on_api_accept : on_registry_accept,
                            home, &listener);
    if (e == ERR_OK) {
        home->listeners[id] = listener;
        env_listener_yield(listener);
        log_info(id == REST_API ? "http" : "registry",
                 "listening address=%s security_listener=%s",
                 LOG_VALUE(env_listener_address(listener)),
                 home->settings.security.name);
    } else if (home->settings.required) {
        snprintf(why, why_size,
                 "Cannot listen on %s: %s. To use another address, change "
                 "`%s`.",
                 at->address, broker_listen_why(e), at->key);
    } else {
        log_warn("http",
                 "the %s%s will not be available: cannot listen on %s: %s; to "
                 "use another address, change `%s`",
                 at->name, id == REST_API ? " and the console" : "",
                 at->address, broker_listen_why(e), at->key);
    }
    return e == ERR_OK || !home->settings.required;
}

static bool front_listening(struct broker_shard *first, char *why,
                            size_t why_size)
{
    struct rest_shard *home = first->clients->rest;
    return home == NULL || (listen_on(home, REST_API, why, why_size) &&
                            listen_on(home, REST_REGISTRY, why, why_size));
}

static bool url_of(const struct broker *b, enum rest_endpoint_id id,
                   const char *path, char *url, size_t size)
{
    const struct rest_shard *home = broker_shard(b, 0)->clients->rest;
    char host[LIMIT_ADDRESS];
    int32_t port;
    if (home == NULL || home->listeners[id] == NULL ||
        !config_address_split(env_listener_address(home->listeners[id]), host,
                              sizeof host, &port)) {
        return false;
    }
    bool any = host[strspn(host, "0.:")] == '\0';
    bool v6 = !any && strchr(host, ':') != NULL;
    snprintf(url, size, "%s://%s%s%s:%d%s",
             home->settings.security.tls ? "https" : "http", v6 ? "[" : "",
             any ? "localhost" : host, v6 ? "]" : "", (int)port, path);
    return true;
}

bool http_front_url(const struct broker *b, char *url, size_t size)
{
    return url_of(b, REST_API, "/", url, size);
}

bool http_front_registry_url(const struct broker *b, char *url, size_t size)
{
    return url_of(b, REST_REGISTRY, "", url, size);
}

void http_front_add_stats(const struct broker_shard *s, struct http_stats *sum)
{
    if (s->clients->rest != NULL) {
        http_server_add_stats(s->clients->rest->server, sum);
    }
}

static void on_part_closed(void *arg)
{
    struct rest_shard *home = arg;
    home->n_closing--;
    rest_shard_check_closed(home);
}

static void front_shard_close(struct broker_shard *s, uint32_t ms,
                              void (*closed)(void *arg), void *arg)
{
    struct rest_shard *home = s->clients->rest;
    if (home == NULL) {
        net_front.shard_close(s, ms, closed, arg);
        return;
    }
    for (int i = 0; i < REST_ENDPOINTS; i++) {
        if (home->listeners[i] != NULL) {
            env_listener_close(home->listeners[i]);
            home->listeners[i] = NULL;
        }
    }
    home->closing = true;
    home->n_closing = 2 + runs_registry(home);
    home->closed = closed;
    home->closed_arg = arg;
    if (runs_registry(home)) {
        registry_stop(s, on_part_closed, home);
    }
    http_server_close(home->server, ms, on_part_closed, home);
    net_front.shard_close(s, ms, on_part_closed, home);
}

static void front_shard_free(struct broker_shard *s)
{
    struct rest_shard *home = s->clients->rest;
    if (home != NULL) {
        if (rest_settings_has_registry(&home->settings)) {
            validator_free(s);
        }
        if (runs_registry(home)) {
            registry_free(s);
        }
        registry_cache_free(home->schemas);
        spread_release(home->spread);
        http_server_free(home->server);
        rest_producers_free(home->producers);
        decoding_caches_free(home->decoding_caches);
        mem_free(home->passwords);
        mem_free(home);
    }
    net_front.shard_free(s);
}

struct broker_front http_front(void)
{
    struct broker_front front = net_front;
    front.shard_open = front_shard_open;
    front.listening = front_listening;
    front.shard_close = front_shard_close;
    front.shard_free = front_shard_free;
    return front;
}
