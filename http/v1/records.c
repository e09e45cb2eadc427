/* /v1/topics/{topic}/records: produce, consume and follow. */
#include <ctype.h>

#include "http/decode/decoding.h"
#include "http/limits.h"
#include "http/records/record_json.h"
#include "http/v1/v1.h"
#include "registry/service/service.h"
#include "schema/offset_fetch.h"

#define RESULT_BYTES 64
#define DEFAULT_LIMIT 500
/* The fetch size per requested record, so that a small page needs only a small
 * fetch. */
#define FETCH_BYTES_PER_RECORD 1024
/* An idle stream sends an empty page this often, so that proxies keep the
 * connection open. */
#define HEARTBEAT_MS 10000

/* ---- produce ------------------------------------------------------------- */
static void write_results(struct rest_call *call)
{
    const struct rest_produce *job = call->state;
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    if (job->failed != NULL) {
        json_out_text(o, "error", kafka_error_name(job->failed->error));
        json_out_text(
            o, "message",
            arena_printf(
                &call->arena,
                "Cannot write records[%td] to partition %d of topic %s: %s",
                job->failed - job->records, job->failed->partition,
                job->topic.p, job->failed->message));
    }
    json_out_array(o, "results");
    for (const struct rest_record *r = job->records;
         r < job->records + job->n_records; r++) {
        json_out_object(o, NULL);
        json_out_int(o, "partition", r->partition);
        if (r->error == KAFKA_NONE) {
            json_out_int64(o, "offset", r->offset);
            json_out_int64(o, "timestamp", r->timestamp);
        } else {
            json_out_text(o, "error", kafka_error_name(r->error));
        }
        if (rest_record_conflicts(r)) {
            json_out_bool(o, "conflict", true);
        }
        json_out_end(o);
    }
}

static bool lacks_schema_id(const struct rest_record *r)
{
    struct wire_bytes header = {NULL, -1};
    struct framed_payload payload;
    struct schema_id id;
    for (const struct record_header *h = r->headers;
         h < r->headers + r->n_headers; h++) {
        if (wire_str_is((struct wire_str){(const char *)h->key, h->key_size},
                        schema_id_headers[SIDE_VALUE])) {
            header = (struct wire_bytes){h->value, h->value_size};
        }
    }
    return r->value.n >= 0 && !framing_read(r->value, header, &id, &payload);
}

/* Only the first record is examined, to keep the event loop free. */
static void warn_of_missing_schema(struct rest_call *call,
                                   const struct rest_produce *job)
{
    const struct registry_state *state =
        registry_is_started(call->shard) ? registry_current(call->shard) : NULL;
    if (state == NULL || job->records[0].error != KAFKA_NONE ||
        !lacks_schema_id(&job->records[0])) {
        return;
    }
    struct wire_str subject =
        side_subject(job->topic, SIDE_VALUE, &call->arena);
    if (registry_find(state, subject, REGISTRY_LATEST, false) != NULL ||
        registry_next_namesake(state, subject, NULL) != NULL) {
        rest_header(call, "Warning",
                    "299 - \"The topic has a schema, but the value has no "
                    "schema id. See POST /v1/topics/{topic}/encode.\"");
    }
}

static void send_results(struct rest_call *call)
{
    const struct rest_produce *job = call->state;
    warn_of_missing_schema(call, job);
    rest_respond(call, job->failed == NULL ? HTTP_OK
                       : rest_record_conflicts(job->failed)
                           ? HTTP_CONFLICT
                           : rest_status_of(job->failed->error));
}

static void produced(struct rest_call *call)
{
    const struct rest_produce *job = call->state;
    if (job->topic_failed) {
        (void)rest_failed(call, job->failed->error, WIRE_NULL_STR,
                          "write to topic %s", job->topic.p);
    } else {
        rest_work(call, (size_t)job->n_records * RESULT_BYTES, write_results,
                  send_results);
    }
}

static void produce(struct rest_call *call)
{
    rest_produce(call, call->state, produced);
}

static void count_records(struct rest_call *call)
{
    struct rest_produce *job = call->state;
    struct json_in list;
    /* The fields besides "records" are allowed so that a consumed page can be
     * posted unchanged. */
    if (!rest_fields_are(call, call->json, "records|cursor|at_end|warnings") ||
        !rest_field(call, call->json, "records", REST_REQUIRED, JSON_IN_ARRAY,
                    &list)) {
        return;
    }
    job->n_records = json_in_count(list);
    if (job->n_records == 0) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `records` must have at least one record.");
    }
}

static void read_records(struct rest_call *call)
{
    struct rest_produce *job = call->state;
    struct json_in list = json_in_get(call->json, "records");
    struct record_reader reader = {.arena = &call->arena};
    job->records = REST_NEW(call, struct rest_record, job->n_records);
    call->item.list = "records";
    for (struct json_in item = {0}; json_in_next(list, NULL, &item);
         call->item.index++) {
        if (!record_json_read(&reader, item, &job->records[call->item.index])) {
            rest_fail(call, HTTP_BAD_REQUEST, "%c%s.", toupper(reader.why[0]),
                      reader.why + 1);
            return;
        }
    }
    call->item.list = NULL;
}

static void admit_records(struct rest_call *call)
{
    const struct rest_produce *job = call->state;
    if (rest_admit_records(call, job->n_records)) {
        rest_work(call, call->body.size, read_records, produce);
    }
}

void v1_produce(struct rest_call *call)
{
    struct rest_produce *job = call->state =
        REST_NEW(call, struct rest_produce, 1);
    int codec = CODEC_NONE;
    int64_t timeout_ms = 0;
    if (rest_query_is(call, "compression|timeout_ms|int64") &&
        rest_query_choice(call, "compression", "none|gzip|snappy|lz4|zstd",
                          &codec) &&
        rest_query_int(call, "timeout_ms", 1000, LIMIT_REST_WAIT_MS,
                       &timeout_ms)) {
        job->topic = rest_path(call, "topic");
        job->codec = (enum batch_codec)codec;
        job->timeout_ms = (int32_t)timeout_ms;
        rest_work(call, call->body.size, count_records, admit_records);
    }
}

/* ---- consume ------------------------------------------------------------- */
struct consuming {
    struct rest_read read;
    struct wire_str group;
    int64_t limit, wait_ms;
    int encoding, decodes;
    bool follows, streaming;
};

static bool write_record(struct rest_call *call,
                         const struct rest_read_record *record)
{
    const struct consuming *c = call->state;
    if (c->decodes) {
        rest_decoding_add(call, record);
    } else {
        json_out_object(&call->out, NULL);
        record_json_write(&call->out, record,
                          (enum record_encoding)c->encoding);
        json_out_end(&call->out);
    }
    return c->read.n_records < c->limit;
}

/* Writes the page's `warnings` array. Returns the number of unavailable
 * partitions. */
static int32_t write_warnings(struct json_out *o, const struct rest_read *read)
{
    int32_t n_unavailable = 0;
    json_out_array(o, "warnings");
    for (const struct rest_position *p = read->positions;
         p < read->positions + read->n_positions; p++) {
        if (p->error == KAFKA_NONE && p->deleted == 0) {
            continue;
        }
        json_out_object(o, NULL);
        json_out_int(o, "partition", p->partition);
        if (p->deleted > 0) {
            json_out_text(o, "error",
                          kafka_error_name(KAFKA_OFFSET_OUT_OF_RANGE));
            json_out_int64(o, "skipped", p->deleted);
        } else {
            json_out_text(o, "error", kafka_error_name(p->error));
            n_unavailable++;
        }
        json_out_end(o);
    }
    json_out_end(o);
    return n_unavailable;
}

static void read_page(struct rest_call *call);

/* Sends a page as an event. The stream begins only after the first page was
 * read, so that a missing ACL can still give status 403. */
static void send_event(struct rest_call *call, const char *cursor)
{
    struct consuming *c = call->state;
    if (!c->streaming) {
        c->streaming = true;
        c->wait_ms = HEARTBEAT_MS;
        rest_stream_begin(call, REST_EVENT_STREAM);
    }
    rest_stream_event(call, "records", cursor, read_page);
}

static void send_page(struct rest_call *call)
{
    const struct consuming *c = call->state;
    const char *cursor = rest_read_cursor(call, &c->read);
    json_out_end(&call->out);
    json_out_text(&call->out, "cursor", cursor);
    json_out_bool(&call->out, "at_end", rest_read_is_at_end(&c->read));
    int32_t n_unavailable = write_warnings(&call->out, &c->read);
    bool unavailable = n_unavailable == c->read.n_positions;
    /* If all partitions are unavailable, this broker may be cut off, so end the
     * stream and let the client try another broker. Always send the first
     * event, because browsers reconnect only after status 200. */
    if (c->follows && !(unavailable && c->streaming)) {
        send_event(call, cursor);
    } else if (unavailable) {
        (void)rest_failed(call, c->read.positions->error, WIRE_NULL_STR,
                          "read topic %s", c->read.topic.p);
    } else {
        rest_respond(call, HTTP_OK);
    }
}

static void decode_page(struct rest_call *call)
{
    rest_decoding_write(call, send_page);
}

static void read_page(struct rest_call *call)
{
    struct consuming *c = call->state;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "records");
    rest_read_page(call, &c->read, (int32_t)c->wait_ms,
                   c->decodes ? decode_page : send_page);
}

static void on_committed(struct rest_call *call, const void *response)
{
    const struct offset_fetch_response *r = response;
    const struct consuming *c = call->state;
    int16_t code = r->error_code;
    for (int32_t i = 0;
         code == KAFKA_NONE && r->n_topics > 0 && i < r->topics->n_partitions;
         i++) {
        const struct offset_fetch_response_partition *result =
            &r->topics->partitions[i];
        struct rest_position *p =
            rest_read_position(&c->read, result->partition_index);
        code = result->error_code;
        if (p != NULL && result->committed_offset >= 0) {
            p->offset = result->committed_offset;
        }
    }
    if (!rest_failed(call, code, WIRE_NULL_STR, "read the offsets of group %s",
                     c->group.p)) {
        read_page(call);
    }
}

static void fetch_committed(struct rest_call *call)
{
    const struct consuming *c = call->state;
    struct offset_fetch_request_topic topic = {
        .name = c->read.topic,
        .partition_indexes = REST_NEW(call, int32_t, c->read.n_positions),
        .n_partition_indexes = c->read.n_positions};
    struct offset_fetch_request in = {
        .group_id = c->group, .topics = &topic, .n_topics = 1};
    for (int32_t i = 0; i < c->read.n_positions; i++) {
        topic.partition_indexes[i] = c->read.positions[i].partition;
    }
    rest_kafka(call, API_OFFSET_FETCH, 7, &in, on_committed);
}

void v1_consume(struct rest_call *call)
{
    struct consuming *c = call->state = REST_NEW(call, struct consuming, 1);
    *c = (struct consuming){
        .read = {.topic = rest_path(call, "topic"), .each = write_record},
        .group = rest_query(call, "group"),
        .limit = DEFAULT_LIMIT,
        .encoding = RECORD_UTF8,
        .follows = rest_accepts(call, REST_EVENT_STREAM)};
    if (!rest_query_is(call,
                       "cursor|group|timestamp|last|from|partitions|limit|wait_"
                       "ms|isolation|encoding|decode|int64") ||
        !rest_query_int(call, "limit", 1, LIMIT_REST_RECORDS, &c->limit) ||
        !rest_query_int(call, "wait_ms", 0, LIMIT_REST_WAIT_MS, &c->wait_ms) ||
        !rest_query_choice(call, "encoding", RECORD_ENCODINGS, &c->encoding) ||
        !rest_query_choice(call, "decode", "false|true", &c->decodes) ||
        !rest_read_from_query(call, &c->read)) {
        return;
    }
    if (c->decodes) {
        rest_decoding_begin(call, &c->read, (enum record_encoding)c->encoding);
    }
    bool has_cursor = !uuid_is_zero(&c->read.topic_id);
    c->wait_ms = c->follows ? 0 : c->wait_ms;
    c->read.fetch_bytes = (int32_t)c->limit * FETCH_BYTES_PER_RECORD;
    rest_read_open(call, &c->read,
                   c->group.n > 0 && !has_cursor ? fetch_committed : read_page);
}
