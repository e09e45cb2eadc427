/* POST /v1/admin/{api}: one of Kafka's admin requests, as JSON. The browser
 * combines the responses, so the broker has no second implementation of them.
 */
#include "http/call/kafka.h"
#include "http/console/console_impl.h"
#include "http/console/message_json.h"
#include "http/limits.h"
#include "net/api/groups/explain_group.h"
#include "schema/create_acls.h"
#include "schema/delete_acls.h"
#include "schema/describe_acls.h"
#include "schema/policies.h"

/* The APIs that the console may call, each with the version that defines its
 * JSON fields. */
#define ROW(key, version) {key, version},
static const struct admin_api {
    int16_t key, version;
} admin_apis[] = {API_CONSOLE(ROW)};

struct admin_call {
    const struct codec_api *api;
    int16_t version;
    int64_t broker; /* the target broker; -1: the router chooses */
    const void *request, *response;
};

static void write_response(struct rest_call *call)
{
    const struct admin_call *a = call->state;
    /* A coordinator of an older release omits the lag, so compute it here. */
    if (a->api->key == API_EXPLAIN_GROUP) {
        struct explain_group_response r =
            *(const struct explain_group_response *)a->response;
        (void)explain_group_complete(&r, LAG_STUCK_MS, &call->arena);
    }
    message_to_json(a->api->response, a->version, a->response, &call->out);
}

static void on_response(struct rest_call *call, const void *response)
{
    struct admin_call *a = call->state;
    a->response = response;
    rest_work(call, call->arena.used * CONSOLE_JSON_EXPANSION, write_response,
              rest_respond_ok);
}

static void send_request(struct rest_call *call)
{
    const struct admin_call *a = call->state;
    bool retry = a->broker < 0 && a->api->key != API_METADATA;
    const struct rest_kafka_options options = {
        .api_key = a->api->key,
        .version = a->version,
        .request = a->request,
        .done = on_response,
        .retry_ms = retry ? LIMIT_ADMIN_RETRY_MS : REST_NO_RETRY,
        .to_broker = a->broker >= 0,
        .broker = (node_id)a->broker,
    };
    rest_kafka_with(call, &options);
}

/* Whether an ACL request has an enum field that is 0 (UNKNOWN). Like Kafka, the
 * broker would close the connection, which the HTTP client would see as an
 * outage. */
static bool has_unknown_acl_code(int16_t key, const void *request)
{
    const struct describe_acls_request *describe = request;
    const struct create_acls_request *create = request;
    const struct delete_acls_request *deletion = request;
    if (key == API_DESCRIBE_ACLS) {
        return describe->resource_type_filter == 0 ||
               describe->pattern_type_filter == 0 || describe->operation == 0 ||
               describe->permission_type == 0;
    }
    bool found = false;
    for (int32_t i = 0; key == API_CREATE_ACLS && i < create->n_creations;
         i++) {
        const struct create_acls_request_creation *c = &create->creations[i];
        found |= c->resource_type == 0 || c->resource_pattern_type == 0 ||
                 c->operation == 0 || c->permission_type == 0;
    }
    for (int32_t i = 0; key == API_DELETE_ACLS && i < deletion->n_filters;
         i++) {
        const struct delete_acls_request_filter *f = &deletion->filters[i];
        found |= f->resource_type_filter == 0 || f->pattern_type_filter == 0 ||
                 f->operation == 0 || f->permission_type == 0;
    }
    return found;
}

static void read_request(struct rest_call *call)
{
    struct admin_call *a = call->state;
    const char *why = NULL;
    a->request = message_from_json(a->api->request, a->version, call->json,
                                   &call->arena, &why);
    if (a->request == NULL) {
        rest_fail(call, HTTP_BAD_REQUEST, "Invalid %s request: %s.",
                  a->api->name, why);
    } else if (has_unknown_acl_code(a->api->key, a->request)) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "Invalid %s request: the resource type, pattern type, "
                  "operation or permission type is missing or 0 (UNKNOWN). "
                  "Set all four; in a filter, 1 matches any value.",
                  a->api->name);
    }
}

static const struct admin_api *find_api(struct wire_str name)
{
    for (size_t i = 0; i < sizeof admin_apis / sizeof *admin_apis; i++) {
        if (wire_str_is(name, codec_api_find(admin_apis[i].key)->name)) {
            return &admin_apis[i];
        }
    }
    return NULL;
}

void console_post_admin(struct rest_call *call)
{
    const struct admin_api *row = find_api(rest_path(call, "api"));
    if (row == NULL) {
        rest_fail(call, HTTP_NOT_FOUND,
                  "There is no such admin API. See /v1/console/openapi.json.");
        return;
    }
    struct admin_call *a = REST_NEW(call, struct admin_call, 1);
    *a = (struct admin_call){
        .api = codec_api_find(row->key), .version = row->version, .broker = -1};
    call->state = a;
    if (rest_query_int(call, "broker", 0, INT32_MAX, &a->broker)) {
        rest_work(call, call->body.size, read_request, send_request);
    }
}
