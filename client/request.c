#include "client/request.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/kafka_error.h"
#include "client/client_impl.h"
#include "schema/delete_topics.h"
#include "schema/find_coordinator.h"
#include "schema/incremental_alter_configs.h"
#include "schema/metadata.h"
#include "schema/policies.h"

#define PAUSE_MS 100
/* The initial ApiVersions timeout. It doubles after each pass over the brokers
 * in which it expired. */
#define GREETING_MS 1000
/* A connection that was idle this long is replaced before the next request,
 * because its broker may have hung meanwhile. */
#define IDLE_MS 200
#define CHANGE_ATTEMPTS 3
/* A failed login is retried, because new credentials take a moment to reach
 * every broker. */
#define LOGIN_ATTEMPTS 3
#define LOGIN_PAUSE_MS 400
#define CONFIG_APPEND 2

/* ---- the policy ---------------------------------------------------------- */
bool kafka_api_is_read(int16_t api)
{
    return api_only_reads(api);
}

/* An API with `retry depends` has a function may_repeat_NAME here. */
static bool may_repeat_incremental_alter_configs(const struct kafka_call *call)
{
    const struct incremental_alter_configs_request *in = call->request;
    for (int i = 0; i < in->n_resources; i++) {
        for (int k = 0; k < in->resources[i].n_configs; k++) {
            if (in->resources[i].configs[k].config_operation >= CONFIG_APPEND) {
                return false;
            }
        }
    }
    return true;
}

/* Only a request that identifies every topic by its id. */
static bool may_repeat_delete_topics(const struct kafka_call *call)
{
    const struct delete_topics_request *in = call->request;
    for (int i = 0; i < in->n_topics; i++) {
        if (in->topics[i].name.n >= 0) {
            return false;
        }
    }
    return call->version >= 6;
}

static bool is_idempotent(const struct kafka_call *call)
{
    switch (call->api) {
#define CHECK(key, name) \
    case key:            \
        return may_repeat_##name(call);
        API_RETRY_DEPENDS(CHECK)
#undef CHECK
        default:
            return api_is_idempotent(call->api);
    }
}

static bool may_send(const struct kafka_request *r)
{
    return r->n_lost == 0 || kafka_api_is_read(r->call.api) ||
           (is_idempotent(&r->call) && r->n_lost < CHANGE_ATTEMPTS);
}

/* The error code of a response about one key: the top-level code, or the code
 * of the only result. */
static int16_t key_error(const struct codec_struct *type, const char *value)
{
    while (type != NULL) {
        const struct codec_field *results = NULL;
        for (int i = 0; i < type->n_fields; i++) {
            const struct codec_field *field = &type->fields[i];
            if (strcmp(field->name, "error_code") == 0) {
                return *(const int16_t *)(value + field->offset);
            }
            results = results == NULL && field->array ? field : results;
        }
        if (results == NULL ||
            *(const int32_t *)(value + results->count_offset) != 1) {
            break;
        }
        type = results->type;
        memcpy(&value, value + results->offset, sizeof value);
    }
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

static void note_not_controller(void *found, int16_t code)
{
    *(bool *)found |= code == KAFKA_NOT_CONTROLLER;
}

/* Whether a topic change failed with NOT_CONTROLLER. In a ZooKeeper cluster,
 * only the controller changes topics. */
static bool needs_controller(const struct kafka_call *call)
{
    bool found = false;
    if (call->api == API_CREATE_TOPICS || call->api == API_DELETE_TOPICS ||
        call->api == API_CREATE_PARTITIONS) {
        codec_errors(codec_api_find(call->api)->response, call->response,
                     call->version, note_not_controller, &found);
    }
    return found;
}

/* ---- routing ------------------------------------------------------------- */
void kafka_client_prefer(struct kafka_client *client, const char *address)
{
    snprintf(client->preferred, sizeof client->preferred, "%s", address);
}

const char *kafka_client_route(struct kafka_client *client, node_id node)
{
    const struct kafka_broker *broker = kafka_broker_find(client, node);
    return broker != NULL ? broker->address : NULL;
}

static bool goes_to_any(const struct kafka_request *r)
{
    return r->address == NULL && r->found[0] == '\0';
}

/* The next address to try: the preferred broker, the bootstrap servers and, if
 * those are down, the other known brokers. NULL at the end of a pass. */
static const char *candidate(struct kafka_request *r)
{
    const struct kafka_client *client = r->client;
    if (r->position == 0 && client->preferred[0] != '\0') {
        return client->preferred;
    }
    for (r->position = MAX(r->position, 1);
         !r->reached || r->position <= (unsigned)client->settings->n_bootstrap;
         r->position++) {
        const char *address = kafka_client_address(client, r->position - 1);
        if (address == NULL || strcmp(address, client->preferred) != 0) {
            return address;
        }
    }
    return NULL;
}

static void prepare_lookup(struct kafka_request *r)
{
    static const struct metadata_request no_topics;
    r->find = (struct find_coordinator_request){
        .key = r->coordinator != NULL ? *r->coordinator : WIRE_NULL_STR,
        .key_type = (int8_t)r->key_type};
    r->lookup = (struct kafka_call){
        .api = r->to_controller ? API_METADATA : API_FIND_COORDINATOR,
        .min_version = 1,
        .max_version = 3,
        .request = r->to_controller ? (const void *)&no_topics : &r->find};
}

static int16_t read_lookup(struct kafka_request *r)
{
    if (!r->to_controller) {
        const struct find_coordinator_response *out = r->lookup.response;
        r->node = out->node_id;
        return out->error_code != KAFKA_NONE ||
                       kafka_address_write(r->client, out->host, out->port,
                                           r->found)
                   ? out->error_code
                   : (int16_t)KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    const struct metadata_response *m = r->lookup.response;
    for (int i = 0; i < m->n_brokers; i++) {
        if (m->brokers[i].node_id == m->controller_id &&
            kafka_address_write(r->client, m->brokers[i].host,
                                m->brokers[i].port, r->found)) {
            return KAFKA_NONE;
        }
    }
    return KAFKA_NOT_CONTROLLER;
}

/* ---- attempts ------------------------------------------------------------ */
static uint64_t left_until(const struct kafka_request *r, uint64_t end_ms)
{
    uint64_t now = env_now_ms(r->client->pool->env);
    return end_ms > now ? end_ms - now : 0;
}

/* Starts another pass over the brokers, or ends the request. */
static void retry_if(struct kafka_request *r, bool wanted)
{
    uint64_t pause_ms = r->refused ? LOGIN_PAUSE_MS : PAUSE_MS;
    r->n_refusals += r->refused;
    if (!wanted || r->n_refusals == LOGIN_ATTEMPTS ||
        left_until(r, r->end_ms) <= pause_ms + PAUSE_MS / 2) {
        r->cb(r);
        return;
    }
    kafka_call_release(&r->call);
    r->greeting_ms *= r->slow ? 2 : 1;
    r->slow = r->refused = r->reached = false;
    r->found[0] = '\0';
    r->position = 0;
    env_timer_start(&r->timer, pause_ms);
}

static void on_failure(struct kafka_request *r, const struct kafka_call *call)
{
    r->n_lost += call == &r->call && call->sent;
    r->reached |= call->sent || call->status == ERR_REFUSED;
    r->connected |=
        call->status != ERR_UNREACHABLE && call->status != ERR_TIMEOUT;
    /* Keep an earlier TLS or SASL failure, which explains more than a dead
     * broker does. */
    if (!r->refused) {
        r->status = call->status;
        memcpy(r->why, call->why, sizeof r->why);
    }
    r->refused |= call->status == ERR_REFUSED;
    r->error =
        (int16_t)(call->status == ERR_UNSUPPORTED ? KAFKA_UNSUPPORTED_VERSION
                  : r->coordinator != NULL ? KAFKA_COORDINATOR_NOT_AVAILABLE
                                           : KAFKA_NETWORK_EXCEPTION);
    r->position++;
    if (!may_send(r) || left_until(r, r->end_ms) == 0) {
        r->cb(r);
    } else if (goes_to_any(r) && candidate(r) != NULL) {
        env_timer_start(&r->timer, 0);
    } else {
        retry_if(r, (r->patient || r->slow) && call->status != ERR_UNSUPPORTED);
    }
}

static void on_call(struct kafka_call *call)
{
    struct kafka_request *r = call->arg;
    env_timer_stop(&r->timer);
    r->active = NULL;
    if (call->status != ERR_OK) {
        on_failure(r, call);
        return;
    }
    if (goes_to_any(r)) {
        kafka_client_prefer(r->client, r->target);
    }
    r->client->greeting_ms = MIN(r->greeting_ms, 4 * (uint64_t)GREETING_MS);
    r->refused = r->slow = false;
    r->status = ERR_OK;
    if (call == &r->lookup) {
        r->error = read_lookup(r);
        kafka_call_release(call);
        if (r->error == KAFKA_NONE) {
            env_timer_start(&r->timer, 0);
            return;
        }
        snprintf(r->why, sizeof r->why, "%s", kafka_error_name(r->error));
    } else if (goes_to_any(r) && needs_controller(call)) {
        r->to_controller = true;
        r->error = KAFKA_NOT_CONTROLLER;
    } else if (r->error_of != NULL) {
        r->error = r->error_of(call->response);
    } else if (r->coordinator != NULL) {
        r->error = key_error(codec_api_find(call->api)->response->body,
                             call->response);
    } else {
        r->error = KAFKA_NONE;
    }
    retry_if(r, r->patient && (coordinator_error_passes(r->error) ||
                               r->error == KAFKA_NOT_CONTROLLER));
}

static void attempt(struct kafka_request *r)
{
    bool any = goes_to_any(r);
    const char *address = any                  ? candidate(r)
                          : r->address != NULL ? r->address
                                               : r->found;
    struct kafka_call *call = &r->call;
    if (address == NULL) {
        /* No address is left, because another request has changed the list of
         * known brokers. */
        retry_if(r, r->patient);
        return;
    }
    if (any && (r->coordinator != NULL || r->to_controller)) {
        prepare_lookup(r);
        call = &r->lookup;
    }
    snprintf(r->target, sizeof r->target, "%s", address);
    call->address = r->target;
    call->node = any ? KAFKA_ANY_BROKER : 0;
    call->wait_ms = r->timeout_ms;
    call->cb = on_call;
    call->arg = r;
    r->active = call;
    r->broker = kafka_broker_at(r->client, r->target, call->session);
    r->broker = r->broker != NULL ? r->broker : &r->client->unknown;
    const struct kafka_connection *c = r->broker->connection;
    if (c != NULL && !call->session && r->broker->calls == NULL &&
        left_until(r, c->used_ms + IDLE_MS) == 0) {
        kafka_broker_disconnect(r->broker);
    }
    kafka_call_send(r->client, call);

    /* Choose this attempt's timeout. A read-only request leaves time to try
     * other bootstrap servers. Any other request gets all the remaining
     * time. */
    uint64_t left = left_until(r, r->end_ms);
    unsigned n = any && kafka_api_is_read(call->api)
                     ? (unsigned)MIN(r->client->settings->n_bootstrap, 3)
                     : 1;
    uint64_t share = MIN(left, r->timeout_ms / n);
    bool alternatives = r->address == NULL &&
                        (!any || kafka_client_address(r->client, 1) != NULL);
    r->attempt_end_ms = r->end_ms - (left - share);
    env_timer_start(&r->timer,
                    alternatives ? MIN(share, r->greeting_ms) : share);
}

static void on_timer(struct env_timer *timer)
{
    struct kafka_request *r = timer->arg;
    struct kafka_call *call = r->active;
    if (call == NULL) {
        attempt(r);
        return;
    }
    const struct kafka_connection *c = r->broker->connection;
    bool accepted = c != NULL && c->correlation > 0;
    bool greeted = c != NULL && c->versions != NULL;
    if (greeted && left_until(r, r->attempt_end_ms) > 0) {
        env_timer_start(timer, left_until(r, r->attempt_end_ms));
        return;
    }
    kafka_broker_cancel(r->broker, call);
    r->slow |= !greeted;
    r->connected |= accepted;
    call->status = ERR_TIMEOUT;
    snprintf(
        call->why, sizeof call->why, "%.100s: %s.", r->target,
        greeted ? "the request timed out"
        : accepted
            ? "the server accepted the connection but sent no response; check "
              "that the port is a Kafka listener, and whether it requires TLS"
            : "the DNS lookup or the connection attempt timed out");
    on_call(call);
}

void kafka_request_send(struct kafka_client *client, struct kafka_request *r)
{
    struct env *env = client->pool->env;
    r->client = client;
    r->end_ms = env_now_ms(env) + r->timeout_ms;
    r->greeting_ms = MAX(client->greeting_ms, GREETING_MS);
    env_timer_init(env, &r->timer, on_timer, r);
    env_timer_start(&r->timer, 0);
}
