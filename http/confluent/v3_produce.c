/* v3 produce. The body is a sequence of JSON objects, and each gets one line of
 * the response, in order. A chunked request is served in rounds, each with the
 * records that have arrived; the body is not read during a round. Any other
 * request is one round, whose first failure sets the status. */
#include "http/confluent/record_format.h"
#include "http/confluent/rfc3339.h"
#include "http/confluent/routes.h"
#include "http/confluent/v3_resource.h"
#include "http/limits.h"

#define REPORT_BYTES 256 /* roughly the size of one record's JSON result */
/* Each round waits for a commit, so a fast sender needs large rounds. While
 * pieces of at least PIECE_BYTES arrive, a round collects up to ROUND_BYTES. */
#define PIECE_BYTES 4096
#define ROUND_BYTES (512 << 10)

/* Finds the ends of objects, looking at each byte once however the body is
 * split. It does not validate them. */
struct scanner {
    size_t at;
    size_t dropped;  /* bytes at the start that belong to no record */
    size_t complete; /* bytes up to the end of the last object */
    int32_t n_objects;
    size_t depth;
    bool quoted, escaped;
    bool stuck;    /* the scanner found something other than an object */
    bool skipping; /* inside a record that is too large */
    bool past_bom;
};

struct entry {
    const char *invalid; /* why the entry is not a valid record, or NULL */
    const struct rest_record *record;
    enum record_format types[2];
    bool too_large;
};

struct stream {
    struct wire_str cluster;
    struct scanner scanner;
    size_t record_max;
    bool begun;
    /* The current round. */
    struct arena arena;
    struct rest_produce produce;
    struct entry *entries;
    int32_t n_entries;
    enum http_status status;
    bool last;
};

static void scan_byte(struct scanner *s, uint8_t c)
{
    if (s->quoted) {
        s->quoted = s->escaped || c != '"';
        s->escaped = !s->escaped && c == '\\';
    } else if (c == '{') {
        s->depth++;
    } else if (s->depth == 0) {
        s->stuck = c != ' ' && c != '\n' && c != '\r' && c != '\t';
    } else if (c == '"') {
        s->quoted = true;
    } else if (c == '}' && --s->depth == 0) {
        s->n_objects += !s->skipping;
        s->skipping = false;
    }
}

/* Skips a byte-order mark. Returns false if more bytes are needed to tell
 * whether there is a mark. */
static bool scan_bom(struct scanner *s, const struct rest_call *call)
{
    const struct buffer *body = &call->body;
    s->at = s->dropped = s->complete = json_in_bom_size(body->data, body->size);
    s->past_bom = call->body_ended || body->size >= sizeof JSON_IN_BOM - 1 ||
                  (body->size > 0 && body->data[0] != (uint8_t)JSON_IN_BOM[0]);
    return s->past_bom;
}

static void scan(struct scanner *s, const struct buffer *body,
                 int32_t objects_max)
{
    while (s->at < body->size && !s->stuck &&
           (s->n_objects < objects_max || body->data[s->at] != '{')) {
        bool drops = s->skipping;
        scan_byte(s, body->data[s->at++]);
        s->dropped = drops ? s->at : s->dropped;
        s->complete = drops || s->depth == 0 ? s->at : s->complete;
    }
}

/* Returns the position after the JSON object at `at`, which must be
 * complete. */
static const char *end_of_object(const char *at)
{
    for (struct scanner s = {0}; s.n_objects == 0;) {
        scan_byte(&s, (uint8_t)*at++);
    }
    return at;
}

static void add_fatal_entry(struct stream *s, const char *why)
{
    s->entries[s->n_entries++].invalid = arena_printf(
        &s->arena,
        "The body is not a sequence of JSON objects: %s. The rest was ignored.",
        why);
    s->last = true;
}

static bool parse_objects(struct stream *s, const char *at, const char *end)
{
    for (int i = 0; i < s->scanner.n_objects; i++) {
        struct json_in json;
        struct json_in_error error;
        if (!json_in_parse_first(at, (size_t)(end - at), &json, &error)) {
            if (!error.too_deep) {
                add_fatal_entry(s, error.why);
                return false;
            }
            s->entries[s->n_entries++].invalid =
                arena_printf(&s->arena,
                             "The record is nested more than %d levels deep. "
                             "Send its data with the type STRING.",
                             LIMIT_JSON_DEPTH);
            at = end_of_object(at);
            continue;
        }
        struct entry *e = &s->entries[s->n_entries++];
        struct rest_record *record = &s->produce.records[s->produce.n_records];
        e->record = record;
        e->invalid = record_parse_v3(&s->arena, json, e->types, record);
        s->produce.n_records += e->invalid == NULL;
        at = json.p + json.n;
    }
    return true;
}

/* Reports an oversized, partly received record as failed, and discards its
 * remaining bytes. */
static void skip_large_record(struct stream *s)
{
    s->entries[s->n_entries++] =
        (struct entry){.too_large = true,
                       .invalid = arena_printf(
                           &s->arena,
                           "The record's JSON is larger than %zu bytes. Send a "
                           "smaller one, or raise http.request.max.bytes.",
                           s->record_max)};
    s->scanner.skipping = true;
    s->scanner.complete = s->scanner.at;
}

static void parse_round(struct rest_call *call)
{
    struct stream *s = call->state;
    struct scanner *scanner = &s->scanner;
    const char *text = call->body.size > 0 ? (const char *)call->body.data : "";
    size_t n = (size_t)scanner->n_objects;
    s->entries = arena_array(&s->arena, n + 1, sizeof *s->entries);
    s->produce.records = arena_array(&s->arena, n, sizeof *s->produce.records);
    if (parse_objects(s, text + scanner->dropped, text + scanner->complete) &&
        s->last && (scanner->stuck || scanner->depth > 0)) {
        add_fatal_entry(
            s, scanner->stuck ? "expected {" : "the last object is incomplete");
    }
    if (!s->last && scanner->at - scanner->complete > s->record_max) {
        skip_large_record(s);
    }
    if (scanner->complete > 0) {
        /* Move the unparsed bytes to a new buffer, so that an idle stream does
         * not keep a large allocation. */
        struct buffer rest = {0};
        buffer_append(&rest, text + scanner->complete,
                      call->body.size - scanner->complete);
        buffer_free(&call->body);
        call->body = rest;
    }
    scanner->at -= scanner->complete;
    scanner->complete = scanner->dropped = 0;
    scanner->n_objects = 0;
}

/* ---- reports ------------------------------------------------------------- */
static void write_size(struct json_out *o, const char *name,
                       enum record_format type, int32_t size)
{
    if (size >= 0) {
        json_out_object(o, name);
        json_out_text(o, "type", format_names[type].v3);
        json_out_int(o, "size", size);
        json_out_end(o);
    }
}

static enum http_status write_report(struct stream *s, const struct entry *e,
                                     struct json_out *o)
{
    const struct rest_record *r = e->record;
    enum http_status status = e->too_large         ? HTTP_CONTENT_TOO_LARGE
                              : e->invalid != NULL ? HTTP_BAD_REQUEST
                                                   : rest_status_of(r->error);
    bool has_code = status == HTTP_FORBIDDEN || status == HTTP_UNAVAILABLE;
    json_out_int(o, "error_code",
                 has_code ? (int)proxy_code_of(r->error) : (int)status);
    if (status != HTTP_OK) {
        json_out_text(o, "message",
                      e->invalid != NULL ? e->invalid : r->message);
        return status;
    }
    json_out_str(o, "cluster_id", s->cluster);
    json_out_str(o, "topic_name", s->produce.topic);
    json_out_int(o, "partition_id", r->partition);
    json_out_int64(o, "offset", r->offset);
    json_out_text(o, "timestamp", rfc3339_format(&s->arena, r->timestamp));
    write_size(o, "key", e->types[0], r->key.n);
    write_size(o, "value", e->types[1], r->value.n);
    return status;
}

static void write_reports(struct rest_call *call)
{
    struct stream *s = call->state;
    for (int i = 0; i < s->n_entries; i++) {
        struct json_out line = {.text = call->out.text,
                                .quote_int64 = call->out.quote_int64};
        json_out_object(&line, NULL);
        enum http_status status = write_report(s, &s->entries[i], &line);
        json_out_end(&line);
        buffer_append(&line.text, "\r\n", 2);
        call->out.text = line.text;
        s->status = s->status == HTTP_OK ? status : s->status;
    }
}

/* ---- rounds -------------------------------------------------------------- */
static void next_round(struct rest_call *call);

static void send_reports(struct rest_call *call)
{
    struct stream *s = call->state;
    if (!call->request.chunked) {
        rest_respond(call, s->status);
        return;
    }
    if (!s->begun) {
        s->begun = true;
        rest_stream_begin(call, call->content_type);
    }
    if (s->last) {
        rest_stream_end(call);
    } else {
        rest_stream_send(call, next_round);
    }
}

static void on_produced(struct rest_call *call)
{
    const struct stream *s = call->state;
    rest_work(call, (size_t)s->n_entries * REPORT_BYTES, write_reports,
              send_reports);
}

static void on_parsed(struct rest_call *call)
{
    struct stream *s = call->state;
    if (s->produce.n_records > 0) {
        rest_produce(call, &s->produce, on_produced);
    } else if (s->n_entries == 0 && !call->request.chunked) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The request body has no record. Send one JSON object for "
                  "each record.");
    } else {
        on_produced(call);
    }
}

static void on_scanned(struct rest_call *call)
{
    struct stream *s = call->state;
    s->last = s->scanner.stuck ||
              (call->body_ended && s->scanner.at == call->body.size);
    if (rest_admit_records(call, s->scanner.n_objects)) {
        rest_work(call, s->scanner.complete, parse_round, on_parsed);
    }
}

static void scan_body(struct rest_call *call)
{
    struct stream *s = call->state;
    scan(&s->scanner, &call->body,
         call->request.chunked ? LIMIT_REST_RECORDS : INT32_MAX);
}

static void scan_new_bytes(struct rest_call *call)
{
    const struct stream *s = call->state;
    rest_work(call, call->body.size - s->scanner.at, scan_body, on_scanned);
}

static void collect(struct rest_call *call)
{
    if (call->body.size < ROUND_BYTES && rest_body_poll(call) >= PIECE_BYTES) {
        rest_after(call, 0, collect);
    } else {
        scan_new_bytes(call);
    }
}

static void next_round(struct rest_call *call)
{
    struct stream *s = call->state;
    if (!s->scanner.past_bom && !scan_bom(&s->scanner, call)) {
        rest_body_more(call, next_round);
        return;
    }
    size_t unscanned = call->body.size - s->scanner.at;
    rest_produce_clear(call);
    arena_free(&s->arena);
    s->n_entries = 0;
    s->produce = (struct rest_produce){
        .topic = s->produce.topic, .auto_create = true, .skips_rejected = true};
    if (call->body_ended) {
        scan_new_bytes(call);
    } else if (call->request.chunked && unscanned > 0) {
        rest_after(call, 0, collect);
    } else {
        rest_body_more(call, next_round);
    }
}

static void free_round(void *arena)
{
    arena_free(arena);
}

void v3_produce(struct rest_call *call)
{
    struct stream *s = call->state = REST_NEW(call, struct stream, 1);
    s->cluster = rest_path(call, "cluster");
    s->produce.topic = rest_path(call, "topic");
    s->record_max = rest_body_max(call);
    s->status = HTTP_OK;
    rest_on_free(call, free_round, &s->arena);
    if (v3_check_cluster(call)) {
        next_round(call);
    }
}
