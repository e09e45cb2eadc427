/* /v1/topics/{topic}/clients: the clients that write and read a topic. */
#include "http/v1/v1.h"
#include "schema/describe_topic_usage.h"

struct listing {
    const struct describe_topic_usage_response *response;
};

static void write_client(struct json_out *o,
                         const struct describe_topic_usage_response_client *c)
{
    json_out_object(o, NULL);
    json_out_str(o, "role", c->role);
    json_out_str(o, "user", c->user);
    json_out_str(o, "client_id", c->client_id);
    json_out_str(o, "host", c->host);
    json_out_str(o, "library", c->library.n > 0 ? c->library : WIRE_NULL_STR);
    json_out_int(o, "bytes", c->bytes);
    json_out_int(o, "records", c->records);
    json_out_int(o, "bytes_per_second", c->bytes_per_second);
    json_out_int(o, "idle_ms", c->idle_ms);
    json_out_array(o, "notes");
    for (int32_t i = 0; i < c->n_notes; i++) {
        json_out_str(o, NULL, c->notes[i]);
    }
    json_out_end(o);
    json_out_end(o);
}

static void write_clients(struct rest_call *call)
{
    const struct describe_topic_usage_response *r =
        ((const struct listing *)call->state)->response;
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    json_out_int(o, "complete_ms", r->clients_coverage.complete_ms);
    json_out_str(o, "complete_reason", r->clients_coverage.reason);
    json_out_ints(o, "silent_brokers", r->silent_brokers, r->n_silent_brokers);
    json_out_int(o, "topic_idle_ms", r->topics->idle_ms);
    json_out_array(o, "clients");
    for (int32_t i = 0; i < r->n_clients; i++) {
        write_client(o, &r->clients[i]);
    }
}

static bool failed(struct rest_call *call, int16_t code, struct wire_str detail)
{
    return rest_failed(call, code, detail, "list the clients of topic %s",
                       rest_path(call, "topic").p);
}

static void on_usage(struct rest_call *call, const void *response)
{
    const struct describe_topic_usage_response *r = response;
    if (!failed(call, r->error_code, r->error_message) &&
        rest_has_one(call, r->n_topics) &&
        !failed(call, r->topics->error_code, WIRE_NULL_STR)) {
        struct listing *listing = call->state =
            REST_NEW(call, struct listing, 1);
        listing->response = r;
        v1_respond_rows(call, (size_t)r->n_clients, write_clients);
    }
}

void v1_topic_clients(struct rest_call *call)
{
    struct wire_str name = rest_path(call, "topic");
    struct describe_topic_usage_request in;
    describe_topic_usage_request_init(&in);
    in.topics = &name;
    in.n_topics = 1;
    in.include_clients = true;
    const struct rest_kafka_options options = {
        .api_key = API_DESCRIBE_TOPIC_USAGE,
        .request = &in,
        .done = on_usage,
        .retry_ms = REST_NO_RETRY};
    rest_kafka_with(call, &options);
}
