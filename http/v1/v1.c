#include "http/v1/v1.h"

#include <stdlib.h>

#include "http/decode/encoding.h"
#include "http/limits.h"
#include "http/records/topic.h"
#include "schema/describe_cluster.h"
#include "schema/list_offsets.h"

#define ROW_BYTES 128

static void get_openapi(struct rest_call *call)
{
    static const uint8_t text[] = {
#include "http/v1/openapi.inc"
    };
    call->content_type = "application/yaml";
    buffer_append(&call->out.text, text, sizeof text);
    rest_respond(call, HTTP_OK);
}

static void on_health(struct rest_call *call, const void *response)
{
    const struct describe_cluster_response *r = response;
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    json_out_bool(o, "healthy", r->n_problems == 0);
    json_out_int(o, "brokers", r->n_brokers);
    json_out_int(o, "brokers_up", r->brokers_up);
    json_out_array(o, "problems");
    for (int i = 0; i < r->n_problems; i++) {
        json_out_object(o, NULL);
        json_out_str(o, "kind", r->problems[i].kind);
        json_out_str(o, "reason", r->problems[i].reason);
        json_out_end(o);
    }
    json_out_end(o);
    json_out_bool(o, "survives_broker_loss",
                  wire_str_is(r->survives_broker_loss, "yes"));
    if (r->survives_rack_loss.n > 0) {
        json_out_bool(o, "survives_rack_loss",
                      wire_str_is(r->survives_rack_loss, "yes"));
    }
    json_out_array(o, "warnings");
    for (int i = 0; i < r->n_warnings; i++) {
        json_out_object(o, NULL);
        json_out_str(o, "kind", r->warnings[i].kind);
        json_out_str(o, "reason", r->warnings[i].reason);
        json_out_end(o);
    }
    rest_respond_ok(call);
}

static void get_health(struct rest_call *call)
{
    struct describe_cluster_request in = {.endpoint_type = 1,
                                          .include_fenced_brokers = true,
                                          .include_health = true};
    rest_kafka(call, API_DESCRIBE_CLUSTER, 2, &in, on_health);
}

static const struct rest_route routes[] = {
    {"POST", "/v1/topics/{topic}/records", v1_produce, REST_LARGE_BODY},
    {"GET", "/v1/topics/{topic}/records", v1_consume, 0},
    {"GET", "/v1/topics/{topic}/latest", v1_latest, 0},
    {"POST", "/v1/topics/{topic}/encode", rest_encode,
     REST_LARGE_BODY | REST_NO_QUERY},
    {"GET", "/v1/topics", v1_topic_list, 0},
    {"POST", "/v1/topics", v1_topic_create, REST_NO_QUERY},
    {"GET", "/v1/topics/{topic}", v1_topic_describe, 0},
    {"PATCH", "/v1/topics/{topic}", v1_topic_grow, REST_NO_QUERY},
    {"DELETE", "/v1/topics/{topic}", v1_topic_delete, REST_NO_QUERY},
    {"GET", "/v1/topics/{topic}/clients", v1_topic_clients, 0},
    {"GET", "/v1/topics/{topic}/configs", v1_config_describe, 0},
    {"PATCH", "/v1/topics/{topic}/configs", v1_config_alter, REST_NO_QUERY},
    {"GET", "/v1/groups", v1_group_list, 0},
    {"GET", "/v1/groups/{group}", v1_group_describe, 0},
    {"DELETE", "/v1/groups/{group}", v1_group_delete, REST_NO_QUERY},
    {"GET", "/v1/groups/{group}/offsets", v1_offset_list, 0},
    {"POST", "/v1/groups/{group}/offsets", v1_offset_commit, REST_NO_QUERY},
    {"DELETE", "/v1/groups/{group}/offsets/{topic}", v1_offset_delete,
     REST_NO_QUERY},
    {"GET", "/v1/cluster/health", get_health, 0},
    {"GET", "/v1/session", v1_session_describe, REST_PUBLIC},
    {"POST", "/v1/session", v1_session_create, REST_PUBLIC},
    {"DELETE", "/v1/session", v1_session_delete, REST_PUBLIC},
    {"POST", "/v1/session/oidc", v1_oidc_begin, REST_PUBLIC},
    {"GET", "/v1/session/oidc/callback", v1_oidc_callback, REST_PUBLIC},
    {"GET", "/v1/openapi.yaml", get_openapi, REST_PUBLIC},
    {0},
};
const struct rest_api v1_api = {.routes = routes};

void v1_respond_rows(struct rest_call *call, size_t n_rows, rest_step write)
{
    rest_work(call, n_rows * ROW_BYTES, write, rest_respond_ok);
}

void v1_write_offset(struct json_out *o, const char *name, int64_t offset)
{
    if (offset < 0) {
        json_out_null(o, name);
    } else {
        json_out_int64(o, name, offset);
    }
}

void v1_list_offsets(struct rest_call *call,
                     struct list_offsets_request_topic *topics,
                     int32_t n_topics, rest_kafka_done done)
{
    struct list_offsets_request in = {
        .replica_id = -1, .topics = topics, .n_topics = n_topics};
    rest_kafka_with(
        call, &(struct rest_kafka_options){.api_key = API_LIST_OFFSETS,
                                           .version = 7,
                                           .request = &in,
                                           .done = done,
                                           .retry_ms = LIMIT_REST_PARTIAL_MS});
}

static int topic_order(const void *a, const void *b)
{
    struct wire_str x = ((const struct list_offsets_response_topic *)a)->name;
    struct wire_str y = ((const struct list_offsets_response_topic *)b)->name;
    return x.n != y.n || x.n <= 0 ? x.n - y.n : memcmp(x.p, y.p, (size_t)x.n);
}

void v1_sort_offsets(const struct list_offsets_response *r)
{
    if (r->n_topics > 1) {
        qsort(r->topics, (size_t)r->n_topics, sizeof *r->topics, topic_order);
    }
    for (int32_t i = 0; i < r->n_topics; i++) {
        const struct list_offsets_response_topic *t = &r->topics[i];
        if (t->n_partitions > 1) {
            qsort(t->partitions, (size_t)t->n_partitions, sizeof *t->partitions,
                  rest_partition_order);
        }
    }
}

int64_t v1_offset_of(const struct list_offsets_response *r,
                     struct wire_str topic, int32_t partition)
{
    const struct list_offsets_response_topic key = {.name = topic}, *t = NULL;
    const struct list_offsets_response_partition *p = NULL;
    if (r->n_topics > 0) {
        t = bsearch(&key, r->topics, (size_t)r->n_topics, sizeof key,
                    topic_order);
    }
    if (t != NULL && t->n_partitions > 0) {
        p = bsearch(&partition, t->partitions, (size_t)t->n_partitions,
                    sizeof *p, rest_partition_order);
    }
    return p != NULL && p->error_code == KAFKA_NONE ? p->offset : -1;
}
