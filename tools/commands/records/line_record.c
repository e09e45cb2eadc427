#include "tools/commands/records/line_record.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "tools/cli/json_text.h"
#include "tools/cli/output.h"

/* ---- text ---------------------------------------------------------------- */
#define EXCERPT 40 /* bytes of a line, in a message */

/* The start of a line, for a message: only whole characters, and no binary
 * data. */
static void excerpt(const char *line, size_t n, char out[EXCERPT + 1])
{
    size_t size = n < EXCERPT ? n : EXCERPT;
    while (size > 0 && !output_is_text(line, size)) {
        size--;
    }
    for (size_t i = 0; i < size; i++) {
        out[i] = line[i];
        if ((unsigned char)line[i] < ' ') {
            out[i] = ' ';
        }
    }
    out[size] = '\0';
}

bool line_record_from_text(char *line, size_t n, const struct line_form *form,
                           struct line_record *r, char *why, size_t why_size)
{
    /* bytes, not text: there may be zeros */
    char *separator = form->separator != NULL
                          ? memmem(line, n, form->separator, form->separator_n)
                          : NULL;
    if (separator != NULL) {
        r->key = line;
        r->key_n = (size_t)(separator - line);
        line = separator + form->separator_n;
        n -= r->key_n + form->separator_n;
    } else if (form->separator != NULL && !form->key_optional) {
        char text[EXCERPT + 1];
        excerpt(line, n, text);
        snprintf(why, why_size,
                 "\"%s\" has no key separator; use --key-optional to write "
                 "such lines without a key",
                 text);
        return false;
    }
    r->value = line;
    r->value_n = n;
    if (form->null && r->key_n == 0) {
        r->key = NULL;
    }
    if (form->null && n == 0) {
        r->value = NULL;
    }
    return true;
}

/* ---- JSON ---------------------------------------------------------------- */
/* The fields that `consume --json` prints. Those after HEADERS are ignored,
 * except a timestamp that is to be kept. */
enum field { KEY, VALUE, PARTITION, HEADERS, TOPIC, OFFSET, TIMESTAMP, FIELDS };
static const char *const names[FIELDS] = {
    "key", "value", "partition", "headers", "topic", "offset", "timestamp"};

static bool add_header(struct json_text name, struct json_text value,
                       rd_kafka_headers_t *out)
{
    void *text = NULL;
    void *data = NULL;
    size_t text_n = 0;
    size_t n = 0;
    bool ok = *name.p == '"' && json_text_bytes(name, &text, &text_n) &&
              json_text_bytes(value, &data, &n);
    if (ok) {
        rd_kafka_header_add(out, text, (ssize_t)text_n, data,
                            data == NULL ? 0 : (ssize_t)n);
    }
    free(text);
    free(data);
    return ok;
}

/* [name, value] */
static bool add_pair(struct json_text pair, rd_kafka_headers_t *out)
{
    struct json_text rest, none, name, value, more;
    return json_text_begin(pair, &rest) &&
           json_text_next(&rest, &none, &name) && none.p == NULL &&
           json_text_next(&rest, &none, &value) &&
           !json_text_next(&rest, &none, &more) && add_header(name, value, out);
}

/* A list of [name, value], or an object; false: it is something else. */
static bool add_headers(struct json_text headers, rd_kafka_headers_t *out)
{
    struct json_text rest, name, value;
    if (!json_text_begin(headers, &rest)) {
        return false;
    }
    while (json_text_next(&rest, &name, &value)) {
        if (name.p == NULL ? !add_pair(value, out)
                           : !add_header(name, value, out)) {
            return false;
        }
    }
    return true;
}

static bool read_partition(struct json_text value, int32_t *out)
{
    char digits[12];
    char *end;
    if (value.n >= sizeof digits) {
        return false;
    }
    memcpy(digits, value.p, value.n);
    digits[value.n] = '\0';
    long n = strtol(digits, &end, 10);
    if (*end != '\0' || n < 0 || n > INT32_MAX) {
        return false;
    }
    *out = *out == RD_KAFKA_PARTITION_UA ? (int32_t)n : *out;
    return true;
}

/* null and -1 mean that there is none. 0 is rejected, because librdkafka would
 * replace it with the current time. */
static bool read_timestamp(struct json_text value, int64_t *out)
{
    json_t *json = json_loadb(value.p, value.n, JSON_DECODE_ANY, NULL);
    int64_t ms = json_is_null(json) ? -1 : json_integer_value(json);
    json_decref(json);
    *out = ms > 0 ? ms : 0;
    return ms > 0 || ms == -1;
}

static bool take_field(struct line_record *r, enum field field,
                       struct json_text value)
{
    switch (field) {
        case KEY:
            return json_text_bytes(value, &r->key, &r->key_n);
        case VALUE:
            return json_text_bytes(value, &r->value, &r->value_n);
        case PARTITION:
            return read_partition(value, &r->partition);
        case HEADERS:
            return add_headers(value, r->headers);
        case TIMESTAMP:
            return !r->keeps_timestamp || read_timestamp(value, &r->timestamp);
        case TOPIC:
        case OFFSET:
        case FIELDS:
            break;
    }
    return true;
}

/* FIELDS: there is no such field. */
static enum field find_field(struct json_text name, char *text, size_t size)
{
    json_t *string =
        json_loadb(name.p, name.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    snprintf(text, size, "%s", json_string_value(string));
    json_decref(string);
    enum field f = 0;
    while (f < FIELDS && strcmp(text, names[f]) != 0) {
        f++;
    }
    return f;
}

bool line_record_from_json(const char *line, size_t n, struct line_record *r,
                           char *why, size_t why_size)
{
    struct json_text rest, name, value;
    bool seen[FIELDS] = {false};
    r->owned = true;
    if (!json_text_check(line, n, why, why_size)) {
        return false;
    }
    if (!json_text_begin((struct json_text){line, n}, &rest) ||
        rest.p[-1] != '{') {
        snprintf(
            why, why_size, "%s",
            rest.p[-1] == '[' ? JSON_TEXT_NO_LIST : "it is not a JSON object");
        return false;
    }
    while (json_text_next(&rest, &name, &value)) {
        char text[64];
        enum field f = find_field(name, text, sizeof text);
        /* a misspelled field would otherwise be silently lost */
        if (f == FIELDS) {
            snprintf(why, why_size,
                     "unknown field %s; the fields are key, value, headers and "
                     "partition. To write each line as a value, omit --json",
                     text);
        } else if (seen[f]) {
            snprintf(why, why_size, "duplicate field %s", text);
        } else if (!take_field(r, f, value)) {
            snprintf(why, why_size, "the field %s has an invalid value", text);
        } else {
            seen[f] = true;
            continue;
        }
        return false;
    }
    return true;
}

void line_record_free(struct line_record *r)
{
    if (r->owned) {
        free(r->key);
        free(r->value);
    }
    r->key = r->value = NULL;
}
