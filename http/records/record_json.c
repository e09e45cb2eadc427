#include "http/records/record_json.h"

#include "http/limits.h"

/* The first four are those of a header. */
#define HEADER_FIELDS "key|key_encoding|value|value_encoding"
#define RECORD_FIELDS HEADER_FIELDS "|partition|timestamp|headers|offset"
enum field {
    KEY,
    KEY_ENCODING,
    VALUE,
    VALUE_ENCODING,
    PARTITION,
    TIMESTAMP,
    HEADERS,
    OFFSET,
    N_FIELDS
};
static const char *const names[] = {"key", "key_encoding", "value",
                                    "value_encoding"};

/* ---- writing ------------------------------------------------------------- */
/* JSON that can be embedded byte for byte in one line. */
static bool is_plain_json(const uint8_t *p, size_t n, struct json_in *json)
{
    return json_in_parse(p, n, json, NULL) && json->n == n &&
           memchr(p, '\n', n) == NULL && memchr(p, '\r', n) == NULL;
}

/* Other control characters suggest binary data, and take six bytes each. */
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
    json_out_int64(o, "offset", r->offset);
    json_out_int64(o, "timestamp", record->timestamp);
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
static bool read_data(struct rest_call *call, const struct json_in *fields,
                      enum field field, struct wire_bytes *out)
{
    struct json_in value = fields[field];
    struct wire_str text;
    int encoding =
        json_in_is_set(value) && json_in_type(value) != JSON_IN_STRING
            ? RECORD_JSON
            : RECORD_UTF8;
    if (json_in_is_set(fields[field + 1])) {
        encoding = json_in_choice(fields[field + 1], RECORD_ENCODINGS);
    }
    if (encoding < 0) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `%s` must be one of " RECORD_ENCODINGS ".",
                  names[field + 1]);
        return false;
    }
    if (encoding == RECORD_JSON && value.p != NULL) {
        *out = (struct wire_bytes){(const uint8_t *)value.p, (int32_t)value.n};
    } else if (!json_in_is_set(value)) {
        *out = (struct wire_bytes){NULL, -1};
    } else if (encoding == RECORD_UTF8 &&
               json_in_string(value, &call->arena, &text)) {
        *out = (struct wire_bytes){(const uint8_t *)text.p, text.n};
    } else if (encoding == RECORD_UTF8 ||
               !json_in_base64(value, &call->arena, out)) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `%s` must be a string%s, as `%s` says.",
                  names[field],
                  encoding == RECORD_UTF8 ? "" : " of padded base64",
                  names[field + 1]);
        return false;
    }
    return true;
}

static bool reject(struct rest_call *call, const char *why)
{
    rest_fail(call, HTTP_BAD_REQUEST, "%s", why);
    return false;
}

static bool read_header(struct rest_call *call, struct json_in json,
                        struct record_header *out)
{
    struct json_in fields[N_FIELDS] = {{0}};
    struct wire_bytes key, value;
    if (!rest_fields(call, json, HEADER_FIELDS, fields) ||
        !read_data(call, fields, KEY, &key) ||
        !read_data(call, fields, VALUE, &value)) {
        return false;
    }
    *out = (struct record_header){key.p, key.n, value.p, value.n};
    return key.n >= 0 || reject(call, "A header needs a `key`.");
}

static bool read_headers(struct rest_call *call, struct json_in list,
                         struct rest_record *out)
{
    int32_t n = json_in_count(list);
    if (json_in_is_set(list) && json_in_type(list) != JSON_IN_ARRAY) {
        return reject(call,
                      "The field `headers` must be an array of objects with "
                      "`key` and `value`.");
    }
    if (n > LIMIT_REST_RECORD_HEADERS) {
        return reject(call,
                      "A record has too many headers. Send fewer, or use a "
                      "Kafka client.");
    }
    out->headers = REST_NEW(call, struct record_header, n);
    for (struct json_in item = {0}; json_in_next(list, NULL, &item);) {
        if (!read_header(call, item, &out->headers[out->n_headers++])) {
            return false;
        }
    }
    return true;
}

bool record_json_read(struct rest_call *call, struct json_in json,
                      struct rest_record *out)
{
    struct json_in fields[N_FIELDS] = {{0}};
    int64_t partition = -1;
    *out = (struct rest_record){.timestamp = -1};
    if (!rest_fields(call, json, RECORD_FIELDS, fields)) {
        return false;
    }
    if (fields[VALUE].p == NULL) {
        return reject(
            call, "A record needs a `value`. For a tombstone, set it to null.");
    }
    if (json_in_is_set(fields[PARTITION]) &&
        !json_in_int(fields[PARTITION], 0, INT32_MAX, &partition)) {
        return reject(
            call, "The field `partition` must be the number of a partition.");
    }
    if (json_in_is_set(fields[TIMESTAMP]) &&
        !json_in_int(fields[TIMESTAMP], -1, INT64_MAX, &out->timestamp)) {
        return reject(call,
                      "The field `timestamp` must be an integer: milliseconds "
                      "since 1970.");
    }
    out->partition = (int32_t)partition;
    return read_data(call, fields, KEY, &out->key) &&
           read_data(call, fields, VALUE, &out->value) &&
           read_headers(call, fields[HEADERS], out);
}
