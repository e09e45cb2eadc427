#include "registry/service/exchange.h"

#include <stdio.h>

#include "base/assert.h"
#include "registry/service/service_impl.h"
#include "schema/apis.h"
#include "schema/list_offsets.h"

#define LIST_OFFSETS_VERSION 7

static void on_response(struct route_call *call,
                        struct route_response *response)
{
    struct exchange *x = call->arg;
    env_timer_stop(&x->timer);
    x->done(x->registry, response);
    registry_wake(x->registry);
}

static void on_timer(struct env_timer *timer)
{
    struct exchange *x = timer->arg;
    if (x->call.pending != NULL) {
        struct route_response none = {.status = ERR_UNREACHABLE,
                                      .why = "its leader does not respond"};
        exchange_cancel(x);
        x->done(x->registry, &none);
    }
    registry_wake(x->registry);
}

void exchange_init(struct exchange *x, struct registry *r, exchange_done done)
{
    *x = (struct exchange){.registry = r, .done = done};
    env_timer_init(r->shard->env, &x->timer, on_timer, x);
}

bool exchange_is_idle(const struct exchange *x)
{
    return !env_timer_running(&x->timer);
}

void exchange_send(struct exchange *x, int16_t api_key, int16_t version,
                   const void *request, uint32_t timeout_ms)
{
    static const struct route_identity self = {
        .principal = "flotilla-schema-registry",
        .host = "127.0.0.1",
        .client_id = "flotilla-schema-registry",
        .internal = true};
    ASSERT(exchange_is_idle(x) && !x->registry->closing);
    if (x->session == NULL) {
        x->session = route_session_open(x->registry->shard, &self);
    }
    x->call = (struct route_call){
        .api_key = api_key, .version = version, .done = on_response, .arg = x};
    env_timer_start(&x->timer, timeout_ms);
    route_submit(x->session, &x->call, request);
}

void exchange_pause(struct exchange *x, uint32_t ms)
{
    ASSERT(x->call.pending == NULL);
    env_timer_start(&x->timer, ms);
}

void exchange_failed(struct exchange *x, const struct route_response *response,
                     int16_t error_code)
{
    struct registry *r = x->registry;
    snprintf(
        r->problem, sizeof r->problem, "%s",
        response->body == NULL ? response->why : kafka_error_name(error_code));
    exchange_pause(x, REGISTRY_RETRY_MS);
}

void exchange_cancel(struct exchange *x)
{
    env_timer_stop(&x->timer);
    if (x->session != NULL) {
        route_session_close(x->session);
        x->session = NULL;
    }
}

void exchange_list_offset(struct exchange *x, const char *topic_name,
                          int64_t timestamp)
{
    struct list_offsets_request_partition partition = {
        .current_leader_epoch = -1, .timestamp = timestamp};
    struct list_offsets_request_topic topic = {.name = wire_str_of(topic_name),
                                               .partitions = &partition,
                                               .n_partitions = 1};
    const struct list_offsets_request request = {
        .replica_id = -1, .topics = &topic, .n_topics = 1};
    exchange_send(x, API_LIST_OFFSETS, LIST_OFFSETS_VERSION, &request,
                  REGISTRY_REQUEST_MS);
}

int64_t exchange_listed_offset(const struct route_response *response,
                               int16_t *error)
{
    const struct list_offsets_response *body = response->body;
    const struct list_offsets_response_partition *p =
        body != NULL && body->n_topics == 1 && body->topics->n_partitions == 1
            ? body->topics->partitions
            : NULL;
    *error = p != NULL ? p->error_code : KAFKA_UNKNOWN_SERVER_ERROR;
    return *error == KAFKA_NONE ? p->offset : -1;
}
