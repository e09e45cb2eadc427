#include "http/records/record_json.h"

#include "base/digest.h"
#include "base/utf8.h"
#include "http/limits.h"
#include "partition/record/condition.h"

/* A header's fields are also the first four fields of a record. */
#define HEADER_FIELDS "key|key_encoding|value|value_encoding"
#define RECORD_FIELDS                                                    \
    HEADER_FIELDS                                                        \
    "|partition|timestamp|headers|offset|topic|delivery_count|position|" \
    "if_end|if_unchanged"
enum field {
    KEY,
    KEY_ENCODING,
    VALUE,
    VALUE_ENCODING,
    PARTITION,
    TIMESTAMP,
    HEADERS,
    OFFSET,
    TOPIC,
    DELIVERY_COUNT,
    POSITION,
    IF_END,
    IF_UNCHANGED,
    N_FIELDS
};
static const char *const names[] = {
    "key",         "key_encoding", "value",   "value_encoding",
    "partition",   "timestamp",    "headers", [IF_END] = "if_end",
    "if_unchanged"};
#define PAGE_DEPTH 3 /* nesting depth of a value in {"records": [{...}]} */
#define NAME_SHOWN_MAX 64

/* ---- writing ------------------------------------------------------------- */
/* Whether the bytes are JSON that can be embedded unchanged in a one-line
 * response. */
static bool is_plain_json(const uint8_t *p, size_t n, struct json_in *json)
{
    return json_in_parse_with(p, n, LIMIT_JSON_DEPTH - PAGE_DEPTH, true, json,
                              NULL) &&
           json->n == n && memchr(p, '\n', n) == NULL &&
           memchr(p, '\r', n) == NULL;
}

/* Whether the bytes are UTF-8 with no control characters except tab, CR and LF.
 * Other control characters suggest binary data, and take six bytes each in
 * JSON. */
static bool is_text(const uint8_t *p, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (p[i] < ' ' && p[i] != '\n' && p[i] != '\r' && p[i] != '\t') {
            return false;
        }
    }
    return utf8_is_valid(p, n);
}

static void write_data(struct json_out *o, enum field field,
                       struct wire_bytes data, enum record_encoding encoding)
{
    struct json_in json;
    if (data.n < 0) {
        json_out_null(o, names[field]);
    } else if (encoding == RECORD_JSON &&
               is_plain_json(data.p, (size_t)data.n, &json)) {
        json_out_value(o, names[field], json);
        json_out_text(o, names[field + 1], "json");
    } else if (encoding != RECORD_BASE64 && is_text(data.p, (size_t)data.n)) {
        json_out_str(o, names[field],
                     (struct wire_str){(const char *)data.p, data.n});
        if (base64_has_prefix(data.p, (size_t)data.n)) {
            json_out_text(o, names[field + 1], "utf8");
        }
    } else {
        json_out_base64(o, names[field], data);
        json_out_text(o, names[field + 1], "base64");
    }
}

void record_json_write(struct json_out *o, const struct rest_read_record *r,
                       enum record_encoding encoding)
{
    const struct batch_record *record = &r->record;
    struct record_header h;
    json_out_int(o, "partition", r->partition);
    if (r->offset < 0) {
        json_out_null(o, "offset");
        json_out_null(o, "timestamp");
    } else {
        json_out_int64(o, "offset", r->offset);
        json_out_int64(o, "timestamp", record->timestamp);
    }
    if (r->has_position) {
        json_out_int64(o, "position", r->position);
    }
    write_data(o, KEY, (struct wire_bytes){record->key, record->key_size},
               encoding);
    write_data(o, VALUE, (struct wire_bytes){record->value, record->value_size},
               encoding);
    json_out_array(o, "headers");
    for (const uint8_t *at = record->headers;
         batch_record_header(record, &at, &h);) {
        json_out_object(o, NULL);
        write_data(o, KEY, (struct wire_bytes){h.key, h.key_size}, RECORD_UTF8);
        write_data(o, VALUE, (struct wire_bytes){h.value, h.value_size},
                   encoding == RECORD_JSON ? RECORD_UTF8 : encoding);
        json_out_end(o);
    }
    json_out_end(o);
}

/* ---- reading ------------------------------------------------------------- */
static bool reject(struct record_reader *r, const char *why)
{
    r->why = why;
    return false;
}

static bool invalid(struct record_reader *r, enum field field,
                    const char *expected)
{
    return reject(
        r,
        arena_printf(r->arena, "the field %s has an invalid value: expected %s",
                     names[field], expected));
}

/* Checks the field that `consume --decode` adds to a side. */
static bool check_decoded_side(struct record_reader *r, enum record_side side,
                               struct json_in schema)
{
    const char *name = record_side_names[side];
    if (json_in_get(schema, "error").p != NULL) {
        return reject(r,
                      arena_printf(r->arena,
                                   "its %s could not be decoded; to copy it, "
                                   "consume without --decode",
                                   name));
    }
    return r->to_encode[side] ||
           reject(r,
                  arena_printf(
                      r->arena, "its %s is decoded; to encode it, specify %s",
                      name, side == SIDE_KEY ? "--key-subject" : "--subject"));
}

/* Rejects fields that are not in `known`, because a misspelled field would be
 * silently lost. */
static bool read_fields(struct record_reader *r, struct json_in object,
                        const char *known, struct json_in *fields)
{
    for (struct json_in name, item = {0}; json_in_next(object, &name, &item);) {
        int i = json_in_choice(name, known);
        int side = i < 0 && r->command_line
                       ? json_in_choice(name, "key_schema|value_schema")
                       : -1;
        if (side >= 0) {
            if (!check_decoded_side(r, (enum record_side)side, item)) {
                return false;
            }
            continue;
        }
        if (i < 0 || fields[i].p != NULL) {
            int n = name.n > NAME_SHOWN_MAX ? NAME_SHOWN_MAX : (int)name.n - 2;
            const char *fault = i < 0 ? "unknown" : "duplicate",
                       *p = name.p + 1;
            const char *what =
                r->command_line
                    ? arena_printf(r->arena, "%s field %.*s", fault, n, p)
                    : arena_printf(r->arena, "the field \"%.*s\" is %s", n, p,
                                   fault);
            return reject(
                r, arena_printf(r->arena, "%s; expected %s", what, known));
        }
        fields[i] = item;
    }
    return true;
}

/* Reads a key or value. If `prefixed` is set and no encoding is named, the
 * prefix "base64:" marks binary data. */
static bool read_data(struct record_reader *r, const struct json_in *fields,
                      enum field field, bool prefixed, struct wire_bytes *out)
{
    struct json_in value = fields[field];
    struct wire_str text;
    bool named = json_in_is_set(fields[field + 1]);
    int encoding =
        named ? json_in_choice(fields[field + 1], RECORD_ENCODINGS)
        : json_in_is_set(value) && json_in_type(value) != JSON_IN_STRING
            ? RECORD_JSON
            : RECORD_UTF8;
    if (encoding < 0) {
        return invalid(r, field + 1, RECORD_ENCODINGS);
    }
    if (encoding == RECORD_JSON && value.p != NULL) {
        value = r->command_line && !named ? json_in_compact(value, r->arena)
                                          : value;
        *out = (struct wire_bytes){(const uint8_t *)value.p, (int32_t)value.n};
    } else if (!json_in_is_set(value)) {
        *out = (struct wire_bytes){NULL, -1};
    } else if (encoding == RECORD_BASE64) {
        return json_in_base64(value, r->arena, out) ||
               invalid(r, field, "a string of padded base64");
    } else if (!json_in_string(value, r->arena, &text)) {
        return invalid(r, field, "a string");
    } else if (r->command_line &&
               !json_in_parse_with(value.p, value.n, 1, true, &value, NULL)) {
        /* Reject the text, because UTF-8 cannot encode an unpaired surrogate.
         * The JSON encoding above accepts it, and stores the escape. */
        return invalid(r, field, "text without an unpaired UTF-16 surrogate");
    } else if (prefixed && !named &&
               base64_has_prefix(text.p, (size_t)text.n)) {
        size_t n = (size_t)text.n;
        void *bytes = arena_copy(r->arena, text.p, n);
        if (!base64_read_prefixed(bytes, &n)) {
            return invalid(r, field, "padded base64 after \"base64:\"");
        }
        *out = (struct wire_bytes){bytes, (int32_t)n};
    } else {
        *out = (struct wire_bytes){(const uint8_t *)text.p, text.n};
    }
    return true;
}

static bool read_side(struct record_reader *r, const struct json_in *fields,
                      enum record_side side, bool prefixed,
                      struct wire_bytes *out)
{
    enum field field = side == SIDE_KEY ? KEY : VALUE;
    if (!r->to_encode[side] || !json_in_is_set(fields[field]) ||
        json_in_is_set(fields[field + 1])) {
        return read_data(r, fields, field, prefixed, out);
    }
    *out = (struct wire_bytes){(const uint8_t *)fields[field].p,
                               (int32_t)fields[field].n};
    return true;
}

static bool is_outdated_header(const struct record_reader *r,
                               const struct record_header *h)
{
    struct wire_str name = {(const char *)h->key, h->key_size};
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        if (r->to_encode[side] && wire_str_is(name, schema_id_headers[side])) {
            return true;
        }
    }
    return false;
}

/* Parses a header in one of three forms: {"key": ..., "value": ...}, [name,
 * value], or an object member called `name`. */
static bool read_header(struct record_reader *r, struct json_in name,
                        struct json_in item, struct record_header *out)
{
    struct json_in fields[N_FIELDS] = {[KEY] = name};
    struct wire_bytes key, value;
    bool object = name.p == NULL && json_in_type(item) == JSON_IN_OBJECT;
    if (name.p != NULL) {
        fields[VALUE] = item;
    } else if (!object && json_in_count(item) == 2) {
        (void)json_in_next(item, NULL, &fields[KEY]);
        fields[VALUE] = fields[KEY];
        (void)json_in_next(item, NULL, &fields[VALUE]);
    }
    if ((object && !read_fields(r, item, HEADER_FIELDS, fields)) ||
        !read_data(r, fields, KEY, !object, &key) ||
        !read_data(r, fields, VALUE, !object, &value)) {
        return false;
    }
    *out = (struct record_header){key.p, key.n, value.p, value.n};
    return (object ? key.n >= 0
                   : json_in_type(fields[KEY]) == JSON_IN_STRING) ||
           reject(r,
                  "a header must be [name, value] or an object with a `key`");
}

static bool read_headers(struct record_reader *r, struct json_in list,
                         bool conditional, struct rest_record *out)
{
    int32_t n = json_in_count(list);
    bool by_name = r->command_line && json_in_type(list) == JSON_IN_OBJECT;
    if (json_in_is_set(list) && json_in_type(list) != JSON_IN_ARRAY &&
        !by_name) {
        return invalid(r, HEADERS, "an array");
    }
    if (n > LIMIT_REST_RECORD_HEADERS) {
        return reject(r, "the record has too many headers; use a Kafka client");
    }
    out->headers =
        arena_array(r->arena, (size_t)n + conditional, sizeof *out->headers);
    for (struct json_in name, item = {0}; json_in_next(list, &name, &item);) {
        struct record_header *h = &out->headers[out->n_headers];
        if (!read_header(r, name, item, h)) {
            return reject(
                r, arena_printf(r->arena,
                                "the field headers has an invalid value: %s",
                                r->why));
        }
        out->n_headers += !is_outdated_header(r, h);
    }
    return true;
}

void record_set_condition(struct rest_record *r, const char *header,
                          int64_t offset, struct arena *arena)
{
    const char *text = arena_printf(arena, "%lld", (long long)offset);
    int32_t n = 0;
    for (int32_t i = 0; i < r->n_headers; i++) {
        r->headers[n] = r->headers[i];
        n += !condition_is_header(&r->headers[n]);
    }
    r->headers[n] =
        (struct record_header){(const uint8_t *)header, (int32_t)strlen(header),
                               (const uint8_t *)text, (int32_t)strlen(text)};
    r->n_headers = n + 1;
    r->conditional = true;
}

/* Null is rejected, because a script that has lost its position must not write
 * unconditionally. */
static bool read_condition(struct record_reader *r,
                           const struct json_in *fields,
                           struct rest_record *out)
{
    enum field field = fields[IF_END].p != NULL ? IF_END : IF_UNCHANGED;
    int64_t offset;
    if (r->command_line) {
        return reject(
            r,
            "a condition is not a field here; use --if-end or --if-unchanged");
    }
    if (field == IF_END && fields[IF_UNCHANGED].p != NULL) {
        return reject(r,
                      "a record cannot have both `if_end` and `if_unchanged`");
    }
    if (!json_in_int(fields[field], 0, INT64_MAX, &offset)) {
        return invalid(r, field, "an offset");
    }
    record_set_condition(
        out, field == IF_END ? CONDITION_IF_END : CONDITION_IF_UNCHANGED,
        offset, r->arena);
    return field == IF_END || out->key.n >= 0 ||
           reject(r, "a record with `if_unchanged` needs a `key`");
}

bool record_json_read(struct record_reader *r, struct json_in json,
                      struct rest_record *out)
{
    struct json_in fields[N_FIELDS] = {{0}};
    int64_t partition = -1;
    *out = (struct rest_record){.timestamp = -1};
    if (json_in_type(json) != JSON_IN_OBJECT) {
        return reject(r, "it is not a JSON object");
    }
    if (!read_fields(r, json, RECORD_FIELDS, fields)) {
        return false;
    }
    if (fields[VALUE].p == NULL && !r->command_line) {
        return reject(
            r, "a record needs a `value`; for a tombstone, set it to null");
    }
    if ((r->command_line &&
         json_in_type(fields[PARTITION]) == JSON_IN_STRING) ||
        (json_in_is_set(fields[PARTITION]) &&
         !json_in_int(fields[PARTITION], 0, INT32_MAX, &partition))) {
        return invalid(r, PARTITION, "the number of a partition");
    }
    r->has_timestamp =
        !r->ignores_timestamp && json_in_is_set(fields[TIMESTAMP]);
    if (r->has_timestamp &&
        !json_in_int(fields[TIMESTAMP], -1, INT64_MAX, &out->timestamp)) {
        return invalid(r, TIMESTAMP, "milliseconds since 1970");
    }
    out->partition = (int32_t)partition;
    /* Detect the format of `consume --json`, which marks binary data with
     * "base64:". Only that format has a `topic` field, and its offsets are
     * never quoted. */
    bool prefixed =
        fields[TOPIC].p != NULL ||
        (r->command_line && json_in_type(fields[OFFSET]) != JSON_IN_STRING);
    bool conditional =
        fields[IF_END].p != NULL || fields[IF_UNCHANGED].p != NULL;
    return read_side(r, fields, SIDE_KEY, prefixed, &out->key) &&
           read_side(r, fields, SIDE_VALUE, prefixed, &out->value) &&
           read_headers(r, fields[HEADERS], conditional, out) &&
           (!conditional || read_condition(r, fields, out));
}
