/* The brokers of a cluster: their addresses, queues of calls and backoff. */
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_redirect.h"
#include "client/client_impl.h"
#include "client/retry.h"
#include "config/listeners.h"
#include "schema/apis.h"
#include "schema/describe_cluster.h"
#include "schema/find_coordinator.h"
#include "schema/metadata.h"

/* The number of known brokers that a KAFKA_ANY_BROKER call tries besides the
 * bootstrap servers. */
#define ANY_EXTRA_ATTEMPTS 3

/* ---- the pool ------------------------------------------------------------ */
struct kafka_pool *kafka_pool_new(struct env *env)
{
    struct kafka_pool *pool = mem_zalloc(sizeof *pool);
    pool->env = env;
    return pool;
}

static void pool_finish_closing(struct kafka_pool *pool)
{
    if (pool->closed == NULL || pool->n_clients > 0) {
        return;
    }
    if (pool->tls != NULL) {
        env_tls_close(pool->tls, pool->closed, pool->closed_arg);
    } else {
        pool->closed(pool->closed_arg);
    }
}

void kafka_pool_close(struct kafka_pool *pool, void (*closed)(void *arg),
                      void *arg)
{
    pool->closed = closed;
    pool->closed_arg = arg;
    pool_finish_closing(pool);
}

void kafka_pool_free(struct kafka_pool *pool)
{
    ASSERT(pool->n_clients == 0 && pool->frame_bytes == 0);
    if (pool->tls != NULL) {
        env_tls_free(pool->tls);
    }
    mem_free(pool);
}

/* ---- failures ------------------------------------------------------------ */
void kafka_broker_disconnect(struct kafka_broker *broker)
{
    if (broker->connection != NULL) {
        kafka_connection_close(broker->connection);
        broker->connection = NULL;
    }
}

static void schedule(struct kafka_broker *broker)
{
    uint64_t now = env_now_ms(broker->client->pool->env);
    if (broker->calls != NULL && !env_timer_running(&broker->timer)) {
        env_timer_start(&broker->timer,
                        broker->retry_ms > now ? broker->retry_ms - now : 0);
    }
}

/* Delays the next attempt with exponential backoff and up to 20% of jitter. */
static void back_off(struct kafka_broker *broker)
{
    const struct kafka_settings *s = broker->client->settings;
    struct env *env = broker->client->pool->env;
    uint64_t ms = retry_backoff_ms(s->backoff_ms, s->backoff_max_ms,
                                   broker->n_failures++);
    broker->retry_ms = env_now_ms(env) + ms + env_random(env) % (ms / 5 + 1);
    env_timer_stop(&broker->timer);
}

/* Fails the broker's first queued call, or every call if `all` is set. A call's
 * callback may free the client. */
static void fail_calls(struct kafka_broker *broker, bool all, enum err status,
                       const char *why)
{
    struct kafka_client *client = broker->client;
    struct kafka_call *failed = broker->calls;
    broker->calls = all ? NULL : failed->next;
    back_off(broker);
    schedule(broker);
    client->references++;
    while (failed != NULL && !client->freed) {
        struct kafka_call *call = failed;
        failed = all ? call->next : NULL;
        call->status = status;
        snprintf(call->why, sizeof call->why, "%s", why);
        call->cb(call);
    }
    kafka_client_unref(client);
}

static bool any_has_untried_address(struct kafka_client *client)
{
    unsigned known = HASH_COUNT(client->brokers);
    unsigned n = (unsigned)client->settings->n_bootstrap +
                 (known < ANY_EXTRA_ATTEMPTS ? known : ANY_EXTRA_ATTEMPTS);
    client->any_attempts = (client->any_attempts + 1) % n;
    return client->any_attempts != 0;
}

void kafka_broker_failed(struct kafka_broker *broker, enum err status,
                         const char *why)
{
    struct kafka_client *client = broker->client;
    bool was_ready = broker->connection->ready;
    bool was_idle = was_ready && broker->connection->call == NULL;
    bool is_any = broker == &client->any;
    kafka_broker_disconnect(broker);
    client->any_position += is_any;
    if (was_idle || (is_any && !was_ready && status != ERR_REFUSED &&
                     any_has_untried_address(client))) {
        schedule(broker);
    } else {
        fail_calls(broker, !was_ready, status, why);
    }
}

/* ---- sending ------------------------------------------------------------- */
const char *kafka_client_address(const struct kafka_client *client,
                                 unsigned position)
{
    unsigned n = (unsigned)client->settings->n_bootstrap;
    if (position < n) {
        return client->settings->bootstrap[position];
    }
    const struct kafka_broker *b = client->brokers;
    for (; b != NULL && position > n; position--) {
        b = b->hh.next;
    }
    return b != NULL ? b->address : NULL;
}

static void any_choose_address(struct kafka_client *client)
{
    unsigned n =
        (unsigned)client->settings->n_bootstrap + HASH_COUNT(client->brokers);
    const char *address =
        kafka_client_address(client, client->any_position % n);
    ASSERT(address != NULL);
    snprintf(client->any.address, sizeof client->any.address, "%s", address);
}

void kafka_client_rotate(struct kafka_client *client)
{
    if (client->any.calls == NULL && client->any.connection != NULL) {
        kafka_broker_disconnect(&client->any);
        client->any_position++;
    }
}

static void broker_connect(struct kafka_broker *broker)
{
    struct kafka_client *client = broker->client;
    if (broker == &client->unknown) {
        fail_calls(
            broker, true, ERR_NOT_FOUND,
            "The source named a broker for which it lists no valid address.");
    } else if (client->tls.failed) {
        fail_calls(broker, true, ERR_REFUSED, client->tls.why);
    } else {
        if (broker == &client->any) {
            any_choose_address(client);
        }
        broker->connection = kafka_connection_open(broker);
    }
}

static bool is_busy(const struct kafka_broker *broker)
{
    const struct kafka_connection *c = broker->connection;
    return c != NULL && (!c->ready || c->call != NULL);
}

void kafka_broker_ready(struct kafka_broker *broker)
{
    struct kafka_connection *c = broker->connection;
    if (broker->calls == NULL || is_busy(broker) ||
        broker->client->tls.loading) {
        return;
    }
    if (c == NULL || strcmp(c->address, broker->address) != 0) {
        kafka_broker_disconnect(broker);
        broker_connect(broker);
    } else if (kafka_login_is_due(c)) {
        kafka_login_renew(c);
    } else if (!kafka_connection_send(c, broker->calls)) {
        char why[LIMIT_FAILURE_REASON];
        bool link = !broker->client->settings->for_command;
        snprintf(why, sizeof why,
                 "%s %.100s supports no usable version of the %s request.%s",
                 link ? "Source broker" : "broker", c->address,
                 codec_api_find(broker->calls->api)->name,
                 link ? " Links need Kafka 2.1 or later." : "");
        fail_calls(broker, false, ERR_UNSUPPORTED, why);
    }
}

static void on_timer(struct env_timer *timer)
{
    kafka_broker_ready(timer->arg);
}

struct kafka_broker *kafka_broker_find(const struct kafka_client *client,
                                       node_id node)
{
    struct kafka_broker *broker;
    HASH_FIND(hh, client->brokers, &node, sizeof node, broker);
    return broker;
}

void kafka_broker_cancel(struct kafka_broker *broker, struct kafka_call *call)
{
    if (broker->calls == call) {
        kafka_broker_disconnect(broker);
    }
    LL_DELETE(broker->calls, call);
    schedule(broker);
}

void kafka_call_send(struct kafka_client *client, struct kafka_call *call)
{
    ASSERT(!client->freed && call->frame == NULL);
    struct kafka_broker *broker =
        call->address != NULL
            ? kafka_broker_at(client, call->address, call->session)
        : call->node == KAFKA_ANY_BROKER
            ? &client->any
            : kafka_broker_find(client, call->node);
    broker = broker == NULL ? &client->unknown : broker;
    call->status = ERR_OK;
    call->sent = false;
    call->why[0] = '\0';
    LL_APPEND(broker->calls, call);
    schedule(broker);
}

/* ---- addresses ----------------------------------------------------------- */
static void broker_init(struct kafka_broker *broker,
                        struct kafka_client *client, node_id node)
{
    *broker = (struct kafka_broker){.node = node, .client = client};
    env_timer_init(client->pool->env, &broker->timer, on_timer, broker);
}

static void broker_close(struct kafka_broker *broker)
{
    kafka_broker_disconnect(broker);
    env_timer_stop(&broker->timer);
    broker->calls = NULL;
}

static void broker_remove(struct kafka_client *client,
                          struct kafka_broker *broker)
{
    broker_close(broker);
    HASH_DEL(client->brokers, broker);
    mem_free(broker);
}

struct kafka_broker *kafka_broker_at(struct kafka_client *client,
                                     const char *address, bool session)
{
    struct kafka_broker *b = client->addressed;
    unsigned n = 0;
    for (; b != NULL; b = b->next, n++) {
        if (b->session == session && strcmp(b->address, address) == 0) {
            return b;
        }
    }
    if (n < 2 * LIMIT_CLIENT_BROKERS) {
        b = mem_alloc(sizeof *b);
        broker_init(b, client, KAFKA_ANY_BROKER);
        b->session = session;
        snprintf(b->address, sizeof b->address, "%s", address);
        LL_PREPEND(client->addressed, b);
    }
    return b;
}

void kafka_session_close(struct kafka_client *client, const char *address)
{
    struct kafka_broker *broker = kafka_broker_at(client, address, true);
    if (broker != NULL) {
        ASSERT(broker->calls == NULL);
        kafka_broker_disconnect(broker);
    }
}

struct env_stream *kafka_session_detach(struct kafka_client *client,
                                        const char *address,
                                        const struct env_stream_ops *ops,
                                        void *arg)
{
    struct kafka_broker *broker = kafka_broker_at(client, address, true);
    struct kafka_connection *c = broker != NULL ? broker->connection : NULL;
    if (c == NULL || is_busy(broker) || c->n_writes > 0) {
        return NULL;
    }
    struct env_stream *stream = c->stream;
    broker->connection = NULL;
    kafka_connection_unref(c);
    env_stream_redirect(stream, ops, arg);
    return stream;
}

const char *kafka_address_dialed(const char *address)
{
    size_t n = strspn(address, "0123456789");
    return n > 0 && address[n] == '@' ? address + n + 1 : address;
}

bool kafka_address_write(const struct kafka_client *client,
                         struct wire_str host, int32_t port,
                         char address[LIMIT_ADDRESS])
{
    char text[LIMIT_ADDRESS];
    if (host.n <= 0) {
        return false;
    }
    snprintf(text, sizeof text, "%.*s", host.n, host.p);
    const char *name =
        client->settings->for_command ? kafka_address_dialed(text) : text;
    bool ipv6 = name[0] != '[' && strchr(name, ':') != NULL;
    int size =
        snprintf(address, LIMIT_ADDRESS, "%.*s%s%s%s:%d", (int)(name - text),
                 text, ipv6 ? "[" : "", name, ipv6 ? "]" : "", port);
    return size < LIMIT_ADDRESS &&
           kafka_address_is_valid(address + (name - text));
}

static void set_broker(struct kafka_client *client, node_id node,
                       struct wire_str host, int32_t port)
{
    char address[LIMIT_ADDRESS];
    if (node < 0 || !kafka_address_write(client, host, port, address)) {
        return;
    }
    struct kafka_broker *broker = kafka_broker_find(client, node);
    if (broker == NULL && HASH_COUNT(client->brokers) < LIMIT_CLIENT_BROKERS) {
        broker = mem_alloc(sizeof *broker);
        broker_init(broker, client, node);
        HASH_ADD(hh, client->brokers, node, sizeof node, broker);
    }
    if (broker != NULL) {
        memcpy(broker->address, address, strlen(address) + 1);
        broker->listed = true;
    }
}

static void learn_brokers(struct kafka_client *client,
                          const struct metadata_response *r)
{
    struct kafka_broker *broker, *next;
    for (int32_t i = 0; i < r->n_brokers && i < LIMIT_CLIENT_BROKERS; i++) {
        set_broker(client, r->brokers[i].node_id, r->brokers[i].host,
                   r->brokers[i].port);
    }
    HASH_ITER(hh, client->brokers, broker, next)
    {
        if (!broker->listed && broker->calls == NULL && r->n_brokers > 0) {
            broker_remove(client, broker);
        } else {
            broker->listed = false;
        }
    }
}

static bool names_gateway(int16_t api, const void *response)
{
    if (api == API_METADATA) {
        const struct metadata_response *m = response;
        return m->n_brokers == 1 && m->brokers->node_id == GATEWAY_NODE_ID;
    }
    if (api == API_DESCRIBE_CLUSTER) {
        const struct describe_cluster_response *c = response;
        return c->n_brokers == 1 && c->brokers->broker_id == GATEWAY_NODE_ID;
    }
    return api == API_FIND_COORDINATOR &&
           ((const struct find_coordinator_response *)response)->node_id ==
               GATEWAY_NODE_ID;
}

void kafka_broker_responded(struct kafka_broker *broker)
{
    struct kafka_call *call = broker->calls;
    if (broker->client->settings->for_command &&
        !broker->connection->selected &&
        names_gateway(call->api, call->response)) {
        /* The call stays queued, and is sent again after SelectBroker. */
        kafka_call_release(call);
        kafka_login_select(broker->connection);
        return;
    }
    if (call->api == API_METADATA &&
        (call->address == NULL || call->node == KAFKA_ANY_BROKER)) {
        learn_brokers(broker->client, call->response);
    }
    if (broker == &broker->client->any) {
        broker->client->any_attempts = 0;
    }
    broker->calls = call->next;
    broker->n_failures = 0;
    schedule(broker);
    call->cb(call);
}

/* ---- the client ---------------------------------------------------------- */
static void tls_run(struct env_work *work)
{
    struct kafka_client *client = work->arg;
    const struct kafka_settings *s = client->settings;
    char *why = client->tls.why;
    client->tls.failed =
        (s->uses_tls &&
         kafka_settings_load_tls(s->tls, work->env, &client->tls.context, why,
                                 sizeof client->tls.why) != ERR_OK) ||
        (s->mechanism == KAFKA_OAUTHBEARER &&
         kafka_settings_load_tls(s->token_tls, work->env,
                                 &client->tls.token_context, why,
                                 sizeof client->tls.why) != ERR_OK);
}

static void tls_done(struct env_work *work)
{
    struct kafka_client *client = work->arg;
    client->tls.loading = false;
    schedule(&client->any);
    schedule(&client->unknown);
    for (struct kafka_broker *b = client->addressed; b != NULL; b = b->next) {
        schedule(b);
    }
    for (struct kafka_broker *b = client->brokers; b != NULL; b = b->hh.next) {
        schedule(b);
    }
    kafka_client_unref(client);
}

struct kafka_client *kafka_client_new(struct kafka_pool *pool,
                                      struct kafka_settings *settings)
{
    ASSERT(pool->closed == NULL);
    struct kafka_client *client = mem_zalloc(sizeof *client);
    client->pool = pool;
    client->settings = settings;
    client->references = 1;
    pool->n_clients++;
    broker_init(&client->any, client, KAFKA_ANY_BROKER);
    broker_init(&client->unknown, client, KAFKA_ANY_BROKER);
    bool tls = settings->uses_tls || settings->mechanism == KAFKA_OAUTHBEARER;
    if (tls) {
        pool->tls = pool->tls != NULL ? pool->tls : env_tls_new(pool->env);
    }
    if (settings->for_command) {
        client->tls.context = settings->command.tls;
    } else if (tls) {
        client->references++;
        client->tls.loading = true;
        client->tls.work =
            (struct env_work){.run = tls_run, .done = tls_done, .arg = client};
        env_work_submit(pool->env, ENV_POOL_IO, &client->tls.work);
    }
    return client;
}

const struct kafka_settings *kafka_client_settings(
    const struct kafka_client *client)
{
    return client->settings;
}

void kafka_client_unref(struct kafka_client *client)
{
    if (--client->references == 0) {
        struct kafka_pool *pool = client->pool;
        tls_context_free(client->tls.context);
        tls_context_free(client->tls.token_context);
        mem_free(client->token);
        kafka_settings_free(client->settings);
        mem_free(client);
        pool->n_clients--;
        pool_finish_closing(pool);
    }
}

void kafka_client_free(struct kafka_client *client)
{
    struct kafka_broker *broker, *next;
    client->freed = true;
    broker_close(&client->any);
    broker_close(&client->unknown);
    while ((broker = client->addressed) != NULL) {
        client->addressed = broker->next;
        broker_close(broker);
        mem_free(broker);
    }
    HASH_ITER(hh, client->brokers, broker, next)
    {
        broker_remove(client, broker);
    }
    kafka_client_unref(client);
}
