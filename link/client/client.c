/* The brokers of a source: their addresses, queues of calls and backoff. */
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "link/client/client_impl.h"
#include "schema/apis.h"
#include "schema/metadata.h"

/* Known brokers that SOURCE_ANY_BROKER tries besides the bootstrap servers. */
#define ANY_EXTRA_ATTEMPTS 3

/* ---- the pool ------------------------------------------------------------ */
struct source_pool *source_pool_new(struct env *env)
{
    struct source_pool *pool = mem_zalloc(sizeof *pool);
    pool->env = env;
    return pool;
}

static void pool_finish_closing(struct source_pool *pool)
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

void source_pool_close(struct source_pool *pool, void (*closed)(void *arg),
                       void *arg)
{
    pool->closed = closed;
    pool->closed_arg = arg;
    pool_finish_closing(pool);
}

void source_pool_free(struct source_pool *pool)
{
    ASSERT(pool->n_clients == 0 && pool->frame_bytes == 0);
    if (pool->tls != NULL) {
        env_tls_free(pool->tls);
    }
    mem_free(pool);
}

/* ---- failures ------------------------------------------------------------ */
static void disconnect(struct source_broker *broker)
{
    if (broker->connection != NULL) {
        source_connection_close(broker->connection);
        broker->connection = NULL;
    }
}

static void schedule(struct source_broker *broker)
{
    uint64_t now = env_now_ms(broker->client->pool->env);
    if (broker->calls != NULL && !env_timer_running(&broker->timer)) {
        env_timer_start(&broker->timer,
                        broker->retry_ms > now ? broker->retry_ms - now : 0);
    }
}

/* Exponential, with up to 20% of jitter. */
static void back_off(struct source_broker *broker)
{
    const struct source_settings *s = broker->client->settings;
    struct env *env = broker->client->pool->env;
    uint64_t ms = (uint64_t)s->backoff_ms << broker->n_failures;
    if (ms < s->backoff_max_ms) {
        broker->n_failures++;
    } else if (broker->n_failures > 0) {
        ms = s->backoff_max_ms;
    }
    broker->retry_ms = env_now_ms(env) + ms + env_random(env) % (ms / 5 + 1);
    env_timer_stop(&broker->timer);
}

/* Fails the first call, or all. A callback may free the client. */
static void fail_calls(struct source_broker *broker, bool all, enum err status,
                       const char *why)
{
    struct source_client *client = broker->client;
    struct source_call *failed = broker->calls;
    broker->calls = all ? NULL : failed->next;
    back_off(broker);
    schedule(broker);
    client->references++;
    while (failed != NULL && !client->freed) {
        struct source_call *call = failed;
        failed = all ? call->next : NULL;
        call->status = status;
        snprintf(call->why, sizeof call->why, "%s", why);
        call->cb(call);
    }
    source_client_unref(client);
}

static bool any_has_untried_address(struct source_client *client)
{
    unsigned known = HASH_COUNT(client->brokers);
    unsigned n = (unsigned)client->settings->n_bootstrap +
                 (known < ANY_EXTRA_ATTEMPTS ? known : ANY_EXTRA_ATTEMPTS);
    client->any_attempts = (client->any_attempts + 1) % n;
    return client->any_attempts != 0;
}

void source_broker_failed(struct source_broker *broker, enum err status,
                          const char *why)
{
    struct source_client *client = broker->client;
    bool was_ready = broker->connection->ready;
    bool was_idle = was_ready && broker->connection->call == NULL;
    bool is_any = broker == &client->any;
    disconnect(broker);
    client->any_position += is_any;
    if (was_idle || (is_any && !was_ready && status != ERR_REFUSED &&
                     any_has_untried_address(client))) {
        schedule(broker);
    } else {
        fail_calls(broker, !was_ready, status, why);
    }
}

/* ---- sending ------------------------------------------------------------- */
static void any_choose_address(struct source_client *client)
{
    const struct source_settings *s = client->settings;
    unsigned n = (unsigned)s->n_bootstrap;
    unsigned at = client->any_position % (n + HASH_COUNT(client->brokers));
    const char *address = s->bootstrap[at % n];
    for (const struct source_broker *b = client->brokers; b != NULL && at >= n;
         b = b->hh.next, at--) {
        address = b->address;
    }
    snprintf(client->any.address, sizeof client->any.address, "%s", address);
}

void source_client_rotate(struct source_client *client)
{
    if (client->any.calls == NULL && client->any.connection != NULL) {
        disconnect(&client->any);
        client->any_position++;
    }
}

static void broker_connect(struct source_broker *broker)
{
    struct source_client *client = broker->client;
    if (broker == &client->unknown) {
        fail_calls(
            broker, true, ERR_NOT_FOUND,
            "The source named a broker for which it lists no valid address.");
    } else if (client->settings->uses_tls && client->tls.context == NULL) {
        fail_calls(broker, true, ERR_REFUSED, client->tls.why);
    } else {
        if (broker == &client->any) {
            any_choose_address(client);
        }
        broker->connection = source_connection_open(broker);
    }
}

static bool is_busy(const struct source_broker *broker)
{
    const struct source_connection *c = broker->connection;
    return c != NULL && (!c->ready || c->call != NULL);
}

void source_broker_ready(struct source_broker *broker)
{
    struct source_connection *c = broker->connection;
    if (broker->calls == NULL || is_busy(broker) ||
        broker->client->tls.loading) {
        return;
    }
    if (c == NULL || strcmp(c->address, broker->address) != 0) {
        disconnect(broker);
        broker_connect(broker);
    } else if (source_login_is_due(c)) {
        source_login_renew(c);
    } else if (!source_connection_send(c, broker->calls)) {
        char why[LIMIT_LINK_REASON];
        snprintf(why, sizeof why,
                 "Source broker %.100s supports no usable version of the %s "
                 "request. Links need Kafka 2.1 or later.",
                 c->address, codec_api_find(broker->calls->api)->name);
        fail_calls(broker, false, ERR_UNSUPPORTED, why);
    }
}

static void on_timer(struct env_timer *timer)
{
    source_broker_ready(timer->arg);
}

static struct source_broker *broker_find(const struct source_client *client,
                                         node_id node)
{
    struct source_broker *broker;
    HASH_FIND(hh, client->brokers, &node, sizeof node, broker);
    return broker;
}

void source_call_send(struct source_client *client, struct source_call *call)
{
    ASSERT(!client->freed && call->frame == NULL);
    struct source_broker *broker = call->node == SOURCE_ANY_BROKER
                                       ? &client->any
                                       : broker_find(client, call->node);
    broker = broker == NULL ? &client->unknown : broker;
    call->status = ERR_OK;
    call->why[0] = '\0';
    LL_APPEND(broker->calls, call);
    schedule(broker);
}

/* ---- addresses ----------------------------------------------------------- */
static void broker_init(struct source_broker *broker,
                        struct source_client *client, node_id node)
{
    *broker = (struct source_broker){.node = node, .client = client};
    env_timer_init(client->pool->env, &broker->timer, on_timer, broker);
}

static void broker_close(struct source_broker *broker)
{
    disconnect(broker);
    env_timer_stop(&broker->timer);
    broker->calls = NULL;
}

static void broker_remove(struct source_client *client,
                          struct source_broker *broker)
{
    broker_close(broker);
    HASH_DEL(client->brokers, broker);
    mem_free(broker);
}

void source_client_set_broker(struct source_client *client, node_id node,
                              struct wire_str host, int32_t port)
{
    char address[LIMIT_ADDRESS];
    if (node < 0 || host.n <= 0) {
        return;
    }
    bool ipv6 = host.p[0] != '[' && memchr(host.p, ':', (size_t)host.n) != NULL;
    int size = snprintf(address, sizeof address, "%s%.*s%s:%d", ipv6 ? "[" : "",
                        host.n, host.p, ipv6 ? "]" : "", port);
    if (size >= (int)sizeof address || !source_address_is_valid(address)) {
        return;
    }
    struct source_broker *broker = broker_find(client, node);
    if (broker == NULL && HASH_COUNT(client->brokers) < LIMIT_SOURCE_BROKERS) {
        broker = mem_alloc(sizeof *broker);
        broker_init(broker, client, node);
        HASH_ADD(hh, client->brokers, node, sizeof node, broker);
    }
    if (broker != NULL) {
        memcpy(broker->address, address, (size_t)size + 1);
        broker->listed = true;
    }
}

static void learn_brokers(struct source_client *client,
                          const struct metadata_response *r)
{
    struct source_broker *broker, *next;
    for (int32_t i = 0; i < r->n_brokers && i < LIMIT_SOURCE_BROKERS; i++) {
        source_client_set_broker(client, r->brokers[i].node_id,
                                 r->brokers[i].host, r->brokers[i].port);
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

void source_broker_responded(struct source_broker *broker)
{
    struct source_call *call = broker->calls;
    if (call->api == API_METADATA) {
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
    struct source_client *client = work->arg;
    if (source_settings_load_tls(client->settings, work->env,
                                 &client->tls.context, client->tls.why,
                                 sizeof client->tls.why) != ERR_OK) {
        client->tls.context = NULL;
    }
}

static void tls_done(struct env_work *work)
{
    struct source_client *client = work->arg;
    client->tls.loading = false;
    schedule(&client->any);
    schedule(&client->unknown);
    for (struct source_broker *b = client->brokers; b != NULL; b = b->hh.next) {
        schedule(b);
    }
    source_client_unref(client);
}

struct source_client *source_client_new(struct source_pool *pool,
                                        struct source_settings *settings)
{
    ASSERT(pool->closed == NULL);
    struct source_client *client = mem_zalloc(sizeof *client);
    client->pool = pool;
    client->settings = settings;
    client->references = 1;
    pool->n_clients++;
    broker_init(&client->any, client, SOURCE_ANY_BROKER);
    broker_init(&client->unknown, client, SOURCE_ANY_BROKER);
    if (settings->uses_tls) {
        pool->tls = pool->tls != NULL ? pool->tls : env_tls_new(pool->env);
        client->references++;
        client->tls.loading = true;
        client->tls.work =
            (struct env_work){.run = tls_run, .done = tls_done, .arg = client};
        env_work_submit(pool->env, ENV_POOL_IO, &client->tls.work);
    }
    return client;
}

const struct source_settings *source_client_settings(
    const struct source_client *client)
{
    return client->settings;
}

void source_client_unref(struct source_client *client)
{
    if (--client->references == 0) {
        struct source_pool *pool = client->pool;
        tls_context_free(client->tls.context);
        source_settings_free(client->settings);
        mem_free(client);
        pool->n_clients--;
        pool_finish_closing(pool);
    }
}

void source_client_free(struct source_client *client)
{
    struct source_broker *broker, *next;
    client->freed = true;
    broker_close(&client->any);
    broker_close(&client->unknown);
    HASH_ITER(hh, client->brokers, broker, next)
    {
        broker_remove(client, broker);
    }
    source_client_unref(client);
}
