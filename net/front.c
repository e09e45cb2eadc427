#include "net/front.h"

#include <string.h>

#include "base/assert.h"
#include "base/tls/env_tls.h"
#include "base/mem.h"
#include "broker/memory.h"
#include "config/listeners.h"
#include "auth/principal/principal.h"
#include "auth/settings/security.h"
#include "link/link.h"
#include "net/links/sync.h"
#include "net/limits.h"
#include "net/wire/admission.h"
#include "net/api/authorizer.h"
#include "auth/certificates.h"
#include "net/wire/connection.h"
#include "net/api/records/fetch_session.h"
#include "net/api/rest/instance_copies.h"
#include "net/api/share/share_session.h"
#include "metadata/security/bootstrap_users.h"
#include "auth/oauth/jwks.h"
#include "net/wire/listener.h"
#include "net/wire/stats.h"
#include "auth/sasl.h"
#include "net/store_settings.h"
#include "net/quota/throttle.h"
#include "net/usage/last_use.h"
#include "net/usage/topic_clients.h"
#include "net/usage/usage.h"
#include "net/route/router.h"
#include "schema/apis.h"

static uint32_t config_u32(const struct broker_config *c, const char *key)
{
    int64_t v = broker_config_int(c, key);
    return v < 0 ? 0 : v > INT32_MAX ? INT32_MAX : (uint32_t)v;
}

static bool is_short(struct broker_shard *shard)
{
    return shard_is_short(shard) || router_is_short(shard->clients->router);
}

static struct connections *connections_new(struct broker_shard *shard,
                                           struct gathering_queue *queue)
{
    const struct broker_config *c = broker_static_config(shard->broker);
    struct connections_options o = {
        .shard = shard,
        .env = shard->env,
        .dispatch = router_dispatch,
        .has_handler = request_has_handler,
        .is_costly = throttle_concerns,
        .connection_first = (uint64_t)shard->index << 48,
        .request_max_bytes = config_u32(c, "socket.request.max.bytes"),
        .idle_max_ms = config_u32(c, "connections.max.idle.ms"),
        .connections_max = LIMIT_CONNECTIONS,
        .memory_max = (size_t)broker_config_int(c, "request.memory.bytes"),
        .decoded_max = memory_decoded_max(c),
        .share_ended = share_sessions_disconnect,
        .response_max = (size_t)broker_config_int(c, "response.memory.bytes"),
        .queue = queue,
        .is_short = is_short,
        .route_ended = route_client_ended,
        .route_free = route_client_free,
    };
    return connections_new_with(&o);
}

struct shared {
    struct throttle *throttle;
    struct admission *admission;
    struct certificates *certificates;
    struct authorizer *authorizer;
    struct jwks *jwks;
    struct kerberos *kerberos;
    struct gathering_queue large_responses;
    atomic_uint n_fetch_sessions;
    void (*loaded)(void *arg); /* the callback of await_credentials */
    void *loaded_arg;
    struct config_listeners listeners;
    struct sasl_rules *sasl[CONFIG_LISTENERS_MAX]; /* per listener, or NULL */
    /* Each listener's rules for mapping certificates to users, or NULL. */
    struct principal_rules *principals[CONFIG_LISTENERS_MAX];
};

struct throttle *front_throttle(const struct broker *b)
{
    return ((struct shared *)broker_front_shared(b))->throttle;
}

struct admission *front_admission(const struct broker *b)
{
    return ((struct shared *)broker_front_shared(b))->admission;
}

const struct authorizer *front_authorizer(const struct broker *b)
{
    return ((struct shared *)broker_front_shared(b))->authorizer;
}

struct certificates *front_certificates(const struct broker *b)
{
    return ((struct shared *)broker_front_shared(b))->certificates;
}

const struct jwks *front_jwks(const struct broker *b)
{
    return ((struct shared *)broker_front_shared(b))->jwks;
}

struct oidc_provider *front_oidc(const struct broker *b)
{
    return jwks_console_provider(front_jwks(b));
}

/* The listener's index in `listeners`, or -1. */
static int listener_at(const struct shared *shared, const char *name)
{
    int i = shared->listeners.n - 1;
    while (i >= 0 && strcmp(shared->listeners.listen[i].name, name) != 0) {
        i--;
    }
    return i;
}

int front_listener_number(const struct broker *b, const char *listener)
{
    return 1 + listener_at(broker_front_shared(b), listener);
}

bool front_is_gateway(const struct broker *b, const char *listener)
{
    const struct shared *shared = broker_front_shared(b);
    int i = listener_at(shared, listener);
    return i >= 0 && shared->listeners.listen[i].gateway;
}

const struct sasl_rules *front_sasl(const struct broker *b,
                                    const char *listener)
{
    const struct shared *shared = broker_front_shared(b);
    int i = listener_at(shared, listener);
    return i < 0 ? NULL : shared->sasl[i];
}

const struct principal_rules *front_principals(const struct broker *b,
                                               const char *listener)
{
    const struct shared *shared = broker_front_shared(b);
    int i = listener_at(shared, listener);
    return i < 0 ? NULL : shared->principals[i];
}

/* On a SASL listener the login names the user, whatever the certificate
 * says. */
static struct principal_rules *principals_new(const struct broker_config *c,
                                              const struct config_listener *l)
{
    char why[512]; /* config_security_check has validated the rules */
    struct config_tls tls;
    config_tls_read(c, l, &tls);
    return l->tls && !l->sasl
               ? principal_rules_new(tls.principals, why, sizeof why)
               : NULL;
}

const struct net_stats *front_stats(const struct broker_shard *s)
{
    return connections_stats(s->clients->connections);
}

static const struct histogram *front_produced(const struct broker_shard *s)
{
    /* Cast away const: net_stats_of creates the entry if there was no Produce
     * request yet. */
    struct net_stats *numbers = (struct net_stats *)(uintptr_t)front_stats(s);
    return &net_stats_of(numbers, API_PRODUCE)->seconds;
}

static void *front_new_shared(const struct broker_config *config)
{
    struct shared *shared = mem_zalloc(sizeof *shared);
    shared->throttle = throttle_new(config);
    shared->admission = admission_new();
    shared->certificates = certificates_new(config);
    shared->authorizer = authorizer_new(config);
    shared->jwks = jwks_new(config);
    shared->kerberos = kerberos_new(config);
    char why[512]; /* ignored here; the broker reports the error */
    if (config_listeners_read(config, &shared->listeners, why, sizeof why) !=
        ERR_OK) {
        shared->listeners.n = 0;
    }
    for (int i = 0; i < shared->listeners.n; i++) {
        const struct config_listener *l = &shared->listeners.listen[i];
        shared->sasl[i] =
            l->sasl ? sasl_rules_new(config, l->name,
                                     jwks_of(shared->jwks, l->name),
                                     kerberos_of(shared->kerberos, l->name))
                    : NULL;
        shared->principals[i] = principals_new(config, l);
    }
    return shared;
}

static enum err front_prepare(void *arg, struct env *env, char *why,
                              size_t why_size)
{
    struct shared *shared = arg;
    enum err e = certificates_load(shared->certificates, env, why, why_size);
    if (e == ERR_OK) {
        e = jwks_load(shared->jwks, env, why, why_size);
    }
    if (e == ERR_OK) {
        e = kerberos_load(shared->kerberos, why, why_size);
    }
    if (e == ERR_OK) {
        certificates_begin(shared->certificates, env);
        jwks_begin(shared->jwks, env);
    }
    return e;
}

static struct tls_slot *front_peers_show(void *arg)
{
    return certificates_of_peers(((struct shared *)arg)->certificates);
}

static void front_settings_changed(struct broker_shard *first)
{
    certificates_override(front_certificates(first->broker),
                          store_settings_apply(first, NULL, 0));
}

static void await_keys(void *arg)
{
    struct shared *shared = arg;
    jwks_await(shared->jwks, shared->loaded, shared->loaded_arg);
}

static void front_await_credentials(void *arg, void (*loaded)(void *arg),
                                    void *loaded_arg)
{
    struct shared *shared = arg;
    shared->loaded = loaded;
    shared->loaded_arg = loaded_arg;
    certificates_await(shared->certificates, await_keys, shared);
}

static bool front_lacks_credentials(void *shared, char *why, size_t why_size)
{
    return jwks_is_missing(((struct shared *)shared)->jwks, why, why_size);
}

static void front_reconfigured(void *arg)
{
    certificates_reload(((struct shared *)arg)->certificates);
}

static void front_free_shared(void *arg)
{
    struct shared *shared = arg;
    throttle_free(shared->throttle);
    admission_free(shared->admission);
    certificates_free(shared->certificates);
    authorizer_free(shared->authorizer);
    for (int i = 0; i < shared->listeners.n; i++) {
        sasl_rules_free(shared->sasl[i]);
        principal_rules_free(shared->principals[i]);
    }
    jwks_free(shared->jwks);
    kerberos_free(shared->kerberos);
    mem_free(shared);
}

static void front_shard_open(struct broker_shard *s)
{
    const struct broker_config *c = broker_static_config(s->broker);
    uint32_t slots = config_u32(c, "max.incremental.fetch.session.cache.slots");
    s->clients = mem_zalloc(sizeof *s->clients);
    struct shared *shared = broker_front_shared(s->broker);
    s->clients->connections = connections_new(s, &shared->large_responses);
    s->clients->router = router_new(s);
    /* Set up TLS if a listener uses it, or if the console may need it for a
     * schema registry. */
    const char *registry = broker_config_get(c, "console.schema.registry.url");
    if ((registry != NULL && registry[0] != '\0') ||
        certificates_number(front_certificates(s->broker), 0).listener !=
            NULL) {
        s->clients->tls = env_tls_new(s->env);
        env_tls_set_budget(
            s->clients->tls,
            &(struct env_tls_budget){.bytes = memory_tls_budget(c),
                                     .is_in_request = connection_is_in_request,
                                     .stalled = connection_tls_stalled});
    }
    s->clients->usage =
        usage_new(s->index, env_wall_ms(s->env), env_now_ms(s->env));
    s->clients->topic_clients = topic_clients_new();
    s->clients->last_use = last_use_open(s);
    s->clients->instances = instance_copies_new();
    s->clients->share_sessions = share_sessions_new();
    s->clients->fetch_sessions = fetch_sessions_new(
        s->env, &shared->n_fetch_sessions, slots, memory_session_partitions(c));
    link_shard_open(s);
    if (s->index == 0) {
        s->clients->link_sync = link_sync_new(s);
        instance_copies_start_expiry(s->clients->instances, s->env);
    }
}

static void front_shard_free(struct broker_shard *s)
{
    ASSERT(s->clients->producer_id_waits == NULL && s->clients->logins == NULL);
    if (s->index == 0) {
        link_sync_free(s->clients->link_sync);
    }
    link_shard_free(s);
    router_free(s->clients->router);
    connections_free(s->clients->connections);
    if (s->clients->tls != NULL) {
        env_tls_free(s->clients->tls);
    }
    usage_free(s->clients->usage);
    last_use_free(s->clients->last_use);
    topic_clients_free(s->clients->topic_clients);
    instance_copies_free(s->clients->instances);
    fetch_sessions_free(s->clients->fetch_sessions);
    share_sessions_free(s->clients->share_sessions);
    mem_free(s->clients);
}

/* Counts the parts of a shard that are still closing. */
struct closing {
    unsigned n_left;
    void (*closed)(void *arg);
    void *arg;
    struct fetch_sessions *fetch_sessions;
};

static void one_closed(void *arg)
{
    struct closing *closing = arg;
    if (--closing->n_left == 0) {
        void (*closed)(void *arg) = closing->closed;
        void *closed_arg = closing->arg;
        mem_free(closing);
        closed(closed_arg);
    }
}

static void connections_closed(void *arg)
{
    struct closing *closing = arg;
    fetch_sessions_close(closing->fetch_sessions, one_closed, closing);
}

static void front_shard_close(struct broker_shard *s, uint32_t ms,
                              void (*closed)(void *arg), void *arg)
{
    struct closing *closing = mem_alloc(sizeof *closing);
    *closing = (struct closing){1, closed, arg, s->clients->fetch_sessions};
    closing->n_left++;
    if (s->index == 0) {
        closing->n_left +=
            link_sync_close(s->clients->link_sync, one_closed, closing);
        instance_copies_stop_expiry(s->clients->instances);
    }
    last_use_stop(s->clients->last_use);
    link_shard_close(s, one_closed, closing);
    if (s->clients->tls != NULL) {
        closing->n_left++;
        env_tls_close(s->clients->tls, one_closed, closing);
    }
    if (s->index == 0) {
        closing->n_left++;
        certificates_close(front_certificates(s->broker), one_closed, closing);
        closing->n_left++;
        jwks_close(((struct shared *)broker_front_shared(s->broker))->jwks,
                   one_closed, closing);
    }
    connections_close(s->clients->connections, ms, connections_closed, closing);
}

const struct broker_front net_front = {
    .new_shared = front_new_shared,
    .free_shared = front_free_shared,
    .prepare = front_prepare,
    .bootstrap_users = bootstrap_users_read,
    .peers_show = front_peers_show,
    .await_credentials = front_await_credentials,
    .lacks_credentials = front_lacks_credentials,
    .settings_changed = front_settings_changed,
    .reconfigured = front_reconfigured,
    .shard_open = front_shard_open,
    .shard_free = front_shard_free,
    .shard_changed = link_shard_changed,
    .shard_close = front_shard_close,
    .stopped = last_use_save,
    .listen = listener_open,
    .unlisten = listener_close,
    .produced = front_produced,
};
