/* Writes a message as canonical JSON. */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/json/out.h"
#include "registry/format/json_number.h"
#include "registry/protobuf/json.h"
#include "registry/protobuf/symbols.h"

struct writer {
    struct pb_context *c;
    const struct name_table *symbols;
    /* Used only for strings and bytes, so its own depth stays 0. */
    struct json_out json;
    size_t end; /* the largest size of the text */
    int depth;
};

static void write_message(struct writer *w, const struct pb_message *type,
                          const struct pb_value *message);

static void put(struct writer *w, const char *text)
{
    json_put(&w->json.text, text);
}

static bool has_space(struct writer *w)
{
    return pb_ok(w->c) &&
           (w->json.text.size <= w->end ||
            pb_fail(w->c, 0, "The record is too large to show as JSON."));
}

/* ---- scalars ------------------------------------------------------------- */
static void write_integer(struct writer *w, const struct pb_field *field,
                          uint64_t bits, bool quoted)
{
    const char *quote = quoted ? "\"" : "";
    char text[32];
    if (field->type == PB_TYPE_BOOL) {
        snprintf(text, sizeof text, "%s", bits != 0 ? "true" : "false");
    } else if (pb_class_of(field) == PB_CLASS_UNSIGNED) {
        snprintf(text, sizeof text, "%" PRIu64, bits);
    } else {
        snprintf(text, sizeof text, "%" PRId64, (int64_t)bits);
    }
    put(w, quote);
    put(w, text);
    put(w, quote);
}

static void write_enum(struct writer *w, const struct pb_field *field,
                       uint64_t bits)
{
    const struct pb_decl *named =
        pb_enum_by_number(field->enumeration, (int32_t)bits);
    if (pb_is_null_value(field)) {
        put(w, "null");
    } else if (named != NULL) {
        json_out_text(&w->json, NULL, named->name);
    } else {
        write_integer(w, field, bits, false);
    }
}

/* `value` may be a default, which has no field. */
static void write_element(struct writer *w, const struct pb_field *field,
                          const struct pb_value *value)
{
    switch (pb_class_of(field)) {
        case PB_CLASS_MESSAGE:
            write_message(w, field->message, value);
            break;
        case PB_CLASS_SIGNED:
        case PB_CLASS_UNSIGNED:
        case PB_CLASS_BOOL:
            write_integer(w, field, value->bits,
                          pb_types[field->type].bits == 64);
            break;
        case PB_CLASS_REAL:
            json_put_double(&w->json.text, pb_value_real(value),
                            field->type == PB_TYPE_FLOAT);
            break;
        case PB_CLASS_ENUM:
            write_enum(w, field, value->bits);
            break;
        case PB_CLASS_STRING:
            json_out_str(&w->json, NULL, value->bytes);
            break;
        case PB_CLASS_BYTES:
            json_out_base64(&w->json, NULL,
                            (struct wire_bytes){(const uint8_t *)value->bytes.p,
                                                value->bytes.n});
            break;
    }
}

/* ---- fields -------------------------------------------------------------- */
static void write_entry(struct writer *w, const struct pb_value *entry)
{
    struct pb_fields parts = entry->field->message->fields;
    const struct pb_value *key = pb_value_get(entry, 1);
    if (parts.at[0]->type == PB_TYPE_STRING) {
        json_out_str(&w->json, NULL, key->bytes);
    } else {
        write_integer(w, parts.at[0], key->bits, true);
    }
    put(w, ":");
    write_element(w, parts.at[1], pb_value_get(entry, 2));
}

/* Writes the field whose elements are the members from `first` to `end`. */
static void write_field(struct writer *w, const struct pb_field *field,
                        const struct pb_value *message, int32_t first,
                        int32_t end)
{
    if (field->label != PB_REPEATED) {
        write_element(w, field,
                      first < end ? message->members.at[first]
                                  : pb_value_get(message, field->decl.number));
        return;
    }
    put(w, field->is_map ? "{" : "[");
    for (int32_t i = first; i < end && has_space(w); i++) {
        put(w, i > first ? "," : "");
        if (field->is_map) {
            write_entry(w, message->members.at[i]);
        } else {
            write_element(w, field, message->members.at[i]);
        }
    }
    put(w, field->is_map ? "}" : "]");
}

static void write_members(struct writer *w, const struct pb_value *message,
                          bool comma)
{
    for (int32_t i = 0, end; i < message->members.n && has_space(w); i = end) {
        const struct pb_field *field = message->members.at[i]->field;
        end = pb_value_run_end(message, i);
        put(w, comma || i > 0 ? "," : "");
        if (field->extendee != NULL) {
            put(w, "\"[");
            put(w, field->decl.full_name);
            put(w, "]\"");
        } else {
            json_out_text(
                &w->json, NULL,
                field->shares_json_name ? field->decl.name : field->json_name);
        }
        put(w, ":");
        write_field(w, field, message, i, end);
    }
}

/* ---- well-known types ---------------------------------------------------- */
/* Writes 0, 3, 6 or 9 digits. */
static void write_fraction(struct writer *w, int64_t nanos)
{
    char text[32];
    int digits = 9;
    for (; digits > 0 && nanos % 1000 == 0; digits -= 3) {
        nanos /= 1000;
    }
    snprintf(text, sizeof text, ".%0*d", digits, (int)nanos);
    put(w, digits > 0 ? text : "");
}

static void write_timestamp(struct writer *w, int64_t seconds, int64_t nanos)
{
    struct tm utc;
    char text[80];
    if (seconds < PB_TIMESTAMP_MIN || seconds > PB_TIMESTAMP_MAX || nanos < 0 ||
        nanos > PB_NANOS_MAX || gmtime_r(&(time_t){seconds}, &utc) == NULL) {
        pb_fail(w->c, 0, "A Timestamp is outside the years 1 to 9999.");
        return;
    }
    snprintf(text, sizeof text, "\"%04d-%02d-%02dT%02d:%02d:%02d",
             utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday, utc.tm_hour,
             utc.tm_min, utc.tm_sec);
    put(w, text);
    write_fraction(w, nanos);
    put(w, "Z\"");
}

static void write_duration(struct writer *w, int64_t seconds, int64_t nanos)
{
    int64_t sign = seconds < 0 || nanos < 0 ? -1 : 1;
    char text[32];
    if (seconds < -PB_DURATION_MAX || seconds > PB_DURATION_MAX ||
        sign * seconds < 0 || sign * nanos < 0 || sign * nanos > PB_NANOS_MAX) {
        pb_fail(w->c, 0, "A Duration is out of range, or has mixed signs.");
        return;
    }
    snprintf(text, sizeof text, "\"%s%" PRId64, sign < 0 ? "-" : "",
             sign * seconds);
    put(w, text);
    write_fraction(w, sign * nanos);
    put(w, "s\"");
}

static void write_field_mask(struct writer *w, const struct pb_value *mask)
{
    struct buffer paths = {0};
    for (int32_t i = 0; i < mask->members.n; i++) {
        json_put(&paths, i > 0 ? "," : "");
        json_put(&paths, pb_json_name(w->c->scratch,
                                      pb_strdup(w->c->scratch,
                                                mask->members.at[i]->bytes)));
    }
    json_out_str(
        &w->json, NULL,
        (struct wire_str){(const char *)paths.data, (int32_t)paths.size});
    buffer_free(&paths);
}

/* The content of a type that the schema does not know is written as base64. */
static void write_any(struct writer *w, const struct pb_message *any_type,
                      const struct pb_value *any)
{
    struct wire_str url = pb_value_get(any, 1)->bytes;
    const struct pb_message *type = pb_find_url(w->symbols, url);
    struct pb_value content = {0};
    if (any->members.n == 0) {
        put(w, "{}");
        return;
    }
    put(w, "{\"@type\":");
    json_out_str(&w->json, NULL, url);
    if (type == NULL) {
        put(w, ",\"@value\":");
        write_element(w, pb_field_by_number(any_type, 2), pb_value_get(any, 2));
        put(w, "}");
        return;
    }
    pb_value_read(w->c, w->symbols, type, pb_value_get(any, 2)->bytes, &content,
                  w->depth);
    pb_value_merge(w->c, type, &content, false, 0);
    if (type->well_known != PB_ORDINARY) {
        put(w, ",\"value\":");
        write_message(w, type, &content);
    } else {
        write_members(w, &content, true);
    }
    put(w, "}");
}

static void write_times(struct writer *w, const struct pb_message *type,
                        const struct pb_value *message)
{
    int64_t seconds = (int64_t)pb_value_get(message, 1)->bits;
    int64_t nanos = (int64_t)pb_value_get(message, 2)->bits;
    if (type->well_known == PB_TIMESTAMP) {
        write_timestamp(w, seconds, nanos);
    } else {
        write_duration(w, seconds, nanos);
    }
}

static void write_message(struct writer *w, const struct pb_message *type,
                          const struct pb_value *message)
{
    int32_t n = message->members.n;
    if (!pb_ok(w->c) || !pb_check_depth(w->c, w->depth)) {
        return;
    }
    w->depth++;
    switch (type->well_known) {
        case PB_ORDINARY:
            put(w, "{");
            write_members(w, message, false);
            put(w, "}");
            break;
        case PB_ANY:
            write_any(w, type, message);
            break;
        case PB_TIMESTAMP:
        case PB_DURATION:
            write_times(w, type, message);
            break;
        case PB_FIELD_MASK:
            write_field_mask(w, message);
            break;
        case PB_VALUE:
            if (n > 0) {
                write_field(w, message->members.at[0]->field, message, 0, 1);
            } else {
                put(w, "null");
            }
            break;
        case PB_WRAPPER:
            write_field(w, type->fields.at[0], message, 0, n);
            break;
    }
    w->depth--;
}

void pb_json_write(struct pb_context *c, const struct name_table *symbols,
                   const struct pb_message *type,
                   const struct pb_value *message, size_t max_size,
                   struct buffer *out)
{
    struct writer w = {.c = c, .symbols = symbols, .json.text = *out};
    w.end = max_size < SIZE_MAX - out->size ? out->size + max_size : SIZE_MAX;
    write_message(&w, type, message);
    (void)has_space(&w);
    *out = w.json.text;
}
