#include "http/confluent/record_format.h"

#include "base/utf8.h"
#include "http/confluent/rfc3339.h"
#include "http/confluent/stored_json.h"
#include "http/limits.h"

#define HEADER_BYTES_MIN 10 /* the size of the shortest header, {"key":""} */

const struct format_names format_names[N_FORMATS] = {
    {"binary", "BINARY", "application/vnd.kafka.binary.v2+json"},
    {"json", "JSON", "application/vnd.kafka.json.v2+json"},
    {"text", "STRING", "application/vnd.kafka.text.v2+json"}};

static const char bad_partition[] =
    "The partition must be a non-negative integer.";

static const char *parse_bytes(struct arena *arena, struct json_in json,
                               enum record_format format, bool is_key,
                               struct wire_bytes *out)
{
    struct wire_str text;
    if (!json_in_is_set(json)) {
        *out = (struct wire_bytes){NULL, -1};
    } else if (format == FORMAT_JSON) {
        *out = stored_json(json, is_key, arena);
    } else if (format == FORMAT_BINARY) {
        return json_in_base64(json, arena, out)
                   ? NULL
                   : "Binary data must be a base64 string.";
    } else if (json_in_string(json, arena, &text)) {
        *out = (struct wire_bytes){(const uint8_t *)text.p, text.n};
    } else {
        return "Text data must be a string.";
    }
    return NULL;
}

static const char *parse_headers(struct arena *arena, struct json_in list,
                                 const char *name_field,
                                 struct rest_record *out)
{
    static const char invalid[] =
        "`headers` must be an array of objects, each with `key` (v2) or `name` "
        "(v3) and a base64 `value`.";
    if (json_in_type(list) != JSON_IN_ARRAY) {
        return json_in_is_set(list) ? invalid : NULL;
    }
    int32_t n = json_in_count(list);
    if ((size_t)n > list.n / HEADER_BYTES_MIN) {
        return invalid;
    }
    if (n > LIMIT_REST_RECORD_HEADERS) {
        return "The record has too many headers. Use a Kafka client.";
    }
    out->headers = arena_array(arena, (size_t)n, sizeof *out->headers);
    for (struct json_in item = {0}; json_in_next(list, NULL, &item);) {
        struct wire_str name;
        struct wire_bytes value;
        if (!json_in_string(json_in_get(item, name_field), arena, &name) ||
            parse_bytes(arena, json_in_get(item, "value"), FORMAT_BINARY, false,
                        &value) != NULL) {
            return invalid;
        }
        out->headers[out->n_headers++] = (struct record_header){
            (const uint8_t *)name.p, name.n, value.p, value.n};
    }
    return NULL;
}

/* Sets fields[i] to the member with the i-th name. Rejects unknown members,
 * because a misspelt `value` would otherwise write a tombstone. */
static bool split(struct json_in object, const char *names,
                  struct json_in *fields)
{
    struct json_in name, item = {0};
    bool valid = json_in_type(object) == JSON_IN_OBJECT;
    while (valid && json_in_next(object, &name, &item)) {
        int i = json_in_choice(name, names);
        valid = i >= 0 && fields[i].p == NULL;
        if (valid) {
            fields[i] = item;
        }
    }
    return valid;
}

static bool parse_partition(struct json_in json, struct rest_record *out)
{
    int64_t partition = -1;
    bool valid =
        !json_in_is_set(json) || json_in_int(json, 0, INT32_MAX, &partition);
    out->partition = (int32_t)partition;
    return valid;
}

enum { KEY, VALUE, HEADERS, TIMESTAMP, PARTITION, N_FIELDS };

const char *record_parse_v2(struct arena *arena, struct json_in json,
                            enum record_format format, struct rest_record *out)
{
    struct json_in fields[N_FIELDS] = {0};
    *out = (struct rest_record){.timestamp = -1};
    if (!split(json, "key|value|headers|timestamp|partition", fields)) {
        return "A record must be an object with no fields but key, value, "
               "headers, timestamp and partition.";
    }
    if (!parse_partition(fields[PARTITION], out)) {
        return bad_partition;
    }
    if (json_in_is_set(fields[TIMESTAMP]) &&
        !json_in_int(fields[TIMESTAMP], 0, INT64_MAX, &out->timestamp)) {
        return "`timestamp` must be milliseconds since 1970.";
    }
    const char *why = parse_bytes(arena, fields[KEY], format, true, &out->key);
    if (why == NULL) {
        why = parse_bytes(arena, fields[VALUE], format, false, &out->value);
    }
    return why != NULL ? why
                       : parse_headers(arena, fields[HEADERS], "key", out);
}

/* Other members are allowed if they are null, because clients generated from
 * Confluent's OpenAPI file may send null schema fields. */
static bool has_only_type_and_data(struct json_in object)
{
    struct json_in name, item = {0};
    while (json_in_next(object, &name, &item)) {
        if (json_in_is_set(item) && json_in_choice(name, "type|data") < 0) {
            return false;
        }
    }
    return true;
}

static const char *parse_typed(struct arena *arena, struct json_in json,
                               enum record_format *format, bool is_key,
                               struct wire_bytes *out)
{
    struct json_in data = json_in_get(json, "data");
    int type = json_in_choice(json_in_get(json, "type"), "BINARY|JSON|STRING");
    if (json_in_is_set(json) &&
        (json_in_type(json) != JSON_IN_OBJECT ||
         !has_only_type_and_data(json) || (type < 0 && json_in_is_set(data)))) {
        return "A key or value must have only `data` and `type`, which is "
               "BINARY, JSON or STRING. Schemas are not supported.";
    }
    *format = type < 0 ? FORMAT_BINARY : (enum record_format)type;
    return parse_bytes(arena, data, *format, is_key, out);
}

const char *record_parse_v3(struct arena *arena, struct json_in json,
                            enum record_format types[2],
                            struct rest_record *out)
{
    struct json_in fields[N_FIELDS] = {0};
    struct wire_str time;
    *out = (struct rest_record){.timestamp = -1};
    if (!split(json, "key|value|headers|timestamp|partition_id", fields)) {
        return "A record must be an object with no fields but key, value, "
               "headers, timestamp and partition_id.";
    }
    if (!parse_partition(fields[PARTITION], out)) {
        return bad_partition;
    }
    if (json_in_is_set(fields[TIMESTAMP]) &&
        !(json_in_string(fields[TIMESTAMP], arena, &time) &&
          rfc3339_parse(time.p, &out->timestamp))) {
        return "`timestamp` must be like 2026-11-21T13:30:00Z, and not before "
               "1970.";
    }
    const char *why =
        parse_typed(arena, fields[KEY], &types[0], true, &out->key);
    if (why == NULL) {
        why = parse_typed(arena, fields[VALUE], &types[1], false, &out->value);
    }
    return why != NULL ? why
                       : parse_headers(arena, fields[HEADERS], "name", out);
}

/* ---- writing ------------------------------------------------------------- */
struct datum {
    struct wire_bytes bytes;
    struct json_in json; /* absent if the bytes are empty */
};

static bool is_in_format(struct datum *d, enum record_format format)
{
    if (d->bytes.n <= 0 || format == FORMAT_BINARY) {
        return true;
    }
    size_t bom = json_in_bom_size(d->bytes.p, (size_t)d->bytes.n);
    return format == FORMAT_TEXT
               ? utf8_is_valid(d->bytes.p, (size_t)d->bytes.n)
               : json_in_parse(d->bytes.p + bom, (size_t)d->bytes.n - bom,
                               &d->json, NULL);
}

static void write_datum(struct json_out *o, const char *name,
                        const struct datum *d, enum record_format format)
{
    if (format == FORMAT_BINARY) {
        json_out_base64(o, name, d->bytes);
    } else if (format == FORMAT_TEXT) {
        json_out_str(o, name,
                     (struct wire_str){(const char *)d->bytes.p, d->bytes.n});
    } else if (d->json.p != NULL) {
        json_out_value(o, name, d->json);
    } else {
        json_out_null(o, name);
    }
}

static void write_headers(struct json_out *o, const struct batch_record *record)
{
    const uint8_t *at = record->headers;
    struct record_header h;
    json_out_array(o, "headers");
    while (batch_record_header(record, &at, &h)) {
        json_out_object(o, NULL);
        json_out_str(o, "key",
                     (struct wire_str){(const char *)h.key, h.key_size});
        json_out_base64(o, "value", (struct wire_bytes){h.value, h.value_size});
        json_out_end(o);
    }
    json_out_end(o);
}

bool record_write_v2(struct json_out *o, struct wire_str topic,
                     const struct rest_read_record *r,
                     enum record_format format, bool details)
{
    struct datum key = {.bytes = {r->record.key, r->record.key_size}};
    struct datum value = {.bytes = {r->record.value, r->record.value_size}};
    if (!is_in_format(&key, format) || !is_in_format(&value, format)) {
        return false;
    }
    json_out_object(o, NULL);
    json_out_str(o, "topic", topic);
    write_datum(o, "key", &key, format);
    write_datum(o, "value", &value, format);
    json_out_int(o, "partition", r->partition);
    json_out_int64(o, "offset", r->offset);
    if (details) {
        json_out_int64(o, "timestamp", r->record.timestamp);
        write_headers(o, &r->record);
    }
    json_out_end(o);
    return true;
}
