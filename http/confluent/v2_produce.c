/* v2 produce. Unlike in Confluent's proxy, the status is 200 only if every
 * record is durable, because some clients ignore the results of the records. */
#include "http/confluent/record_format.h"
#include "http/confluent/routes.h"

#define RESULT_BYTES 64 /* roughly the size of one record's JSON result */

struct producing {
    struct rest_produce produce;
    enum record_format format;
    int32_t partition; /* the partition in the URL path, or -1 */
    struct json_in list;
    int32_t n_listed;
};

static void count_records(struct rest_call *call)
{
    struct producing *p = call->state;
    rest_warn_of_fields(call, call->json, "records");
    if (!rest_field(call, call->json, "records", REST_REQUIRED, JSON_IN_ARRAY,
                    &p->list)) {
        return;
    }
    for (struct json_in name, item = p->list;
         json_in_next(call->json, &name, &item);) {
        if (json_in_is(name, "records") && json_in_count(item) > 0) {
            rest_fail(call, HTTP_UNPROCESSABLE,
                      "The field `records` is repeated, so nothing was "
                      "written. Send all records in one array.");
            return;
        }
    }
    p->n_listed = json_in_count(p->list);
    if (p->n_listed == 0) {
        rest_fail(call, HTTP_UNPROCESSABLE,
                  "A request must have at least one record.");
    }
}

static void parse_records(struct rest_call *call)
{
    struct producing *p = call->state;
    p->produce.records = REST_NEW(call, struct rest_record, p->n_listed);
    for (struct json_in item = {0}; json_in_next(p->list, NULL, &item);) {
        struct rest_record *r = &p->produce.records[p->produce.n_records++];
        const char *why = record_parse_v2(&call->arena, item, p->format, r);
        if (why != NULL) {
            rest_fail(call, HTTP_UNPROCESSABLE,
                      "Record %d is invalid, so nothing was written. %s",
                      p->produce.n_records, why);
            return;
        }
        r->partition = p->partition >= 0 ? p->partition : r->partition;
    }
}

static void write_result(struct json_out *o, const struct rest_record *r)
{
    json_out_object(o, NULL);
    if (r->error == KAFKA_NONE) {
        json_out_int(o, "partition", r->partition);
        json_out_int64(o, "offset", r->offset);
        json_out_null(o, "error_code");
        json_out_null(o, "error");
    } else {
        json_out_null(o, "partition");
        json_out_null(o, "offset");
        json_out_int(o, "error_code", proxy_code_of(r->error));
        json_out_text(o, "error", r->message);
    }
    json_out_end(o);
}

static void write_results(struct rest_call *call)
{
    const struct producing *p = call->state;
    const struct rest_record *failed = p->produce.failed;
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    if (failed != NULL) {
        json_out_int(o, "error_code",
                     rest_status_of(failed->error) != HTTP_NOT_FOUND
                         ? proxy_code_of(failed->error)
                     : p->produce.topic_failed ? PROXY_NO_TOPIC
                                               : PROXY_NO_PARTITION);
        json_out_text(o, "message", failed->message);
    }
    json_out_array(o, "offsets");
    for (int i = 0; i < p->produce.n_records; i++) {
        write_result(o, &p->produce.records[i]);
    }
    json_out_end(o);
    json_out_null(o, "key_schema_id");
    json_out_null(o, "value_schema_id");
}

static void respond(struct rest_call *call)
{
    const struct producing *p = call->state;
    const struct rest_record *failed = p->produce.failed;
    rest_respond(call,
                 failed == NULL ? HTTP_OK : rest_status_of(failed->error));
}

static void on_produced(struct rest_call *call)
{
    const struct producing *p = call->state;
    rest_work(call, (size_t)p->produce.n_records * RESULT_BYTES, write_results,
              respond);
}

static void on_parsed(struct rest_call *call)
{
    struct producing *p = call->state;
    rest_produce(call, &p->produce, on_produced);
}

static void on_counted(struct rest_call *call)
{
    const struct producing *p = call->state;
    if (rest_admit_records(call, p->n_listed)) {
        rest_work(call, call->body.size, parse_records, on_parsed);
    }
}

/* The record format that Content-Type names, or N_FORMATS if it is unknown. */
static enum record_format format_of(const struct http_request *request)
{
    struct http_text field = http_request_field(request, "content-type");
    struct http_text type = http_text_trim(http_text_take(&field, ';'));
    enum record_format format = FORMAT_BINARY;
    if (http_text_is_word(type, confluent_v2_api.content_type)) {
        return format;
    }
    while (format < N_FORMATS &&
           !http_text_is_word(type, format_names[format].media_type)) {
        format++;
    }
    return format;
}

void v2_produce(struct rest_call *call)
{
    struct producing *p = call->state = REST_NEW(call, struct producing, 1);
    p->produce.topic = rest_path(call, "topic");
    p->produce.auto_create = true;
    p->produce.skips_rejected = true;
    p->format = format_of(&call->request);
    p->partition = proxy_path_number(call, "partition");
    if (p->format == N_FORMATS) {
        rest_fail(
            call, HTTP_UNSUPPORTED_MEDIA_TYPE,
            "The Content-Type must be application/vnd.kafka.FORMAT.v2+json, "
            "where FORMAT is binary, json or text. Schemas are not supported.");
    } else if (p->partition < 0 && rest_path(call, "partition").n >= 0) {
        proxy_fail(call, PROXY_NO_PARTITION,
                   "The partition in the path must be a non-negative integer.");
    } else {
        rest_work(call, call->body.size, count_records, on_counted);
    }
}
