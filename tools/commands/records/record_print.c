#include "tools/commands/records/record_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tools/cli/output.h"
#include "tools/commands/records/record_schemas.h"

static struct wire_bytes side_of(const struct printed_record *m,
                                 enum record_side side)
{
    const void *data = side == SIDE_KEY ? m->key : m->payload;
    size_t size = side == SIDE_KEY ? m->key_len : m->len;
    return (struct wire_bytes){data, data != NULL ? (int32_t)size : -1};
}

/* Returns false if the side is not in a schema's encoding. */
static bool decode(struct record_schemas *schemas,
                   const struct printed_record *m, enum record_side side,
                   struct decoded_side *out)
{
    const void *header = NULL;
    size_t size = 0;
    if (schemas == NULL) {
        return false;
    }
    if (m->headers != NULL) {
        (void)rd_kafka_header_get_last(m->headers, schema_id_headers[side],
                                       &header, &size);
    }
    return record_schemas_decode(
        schemas, m->topic, side, side_of(m, side),
        (struct wire_bytes){header, header != NULL ? (int32_t)size : -1}, out);
}

static json_t *headers_json(const struct printed_record *m)
{
    json_t *list = json_array();
    if (m->headers == NULL) {
        return list;
    }
    const char *name;
    const void *value;
    size_t size;
    for (size_t i = 0;
         rd_kafka_header_get_all(m->headers, i, &name, &value, &size) ==
         RD_KAFKA_RESP_ERR_NO_ERROR;
         i++) {
        json_array_append_new(list, json_pack("[o, o]", output_text(name),
                                              output_bytes(value, size)));
    }
    return list;
}

/* Prints a scalar, or an object's members without the braces, and frees it. */
static void print_value(FILE *to, json_t *value)
{
    json_dump_callback(value, output_escaped, to,
                       JSON_COMPACT | JSON_ENCODE_ANY | JSON_EMBED);
    json_decref(value);
}

/* Decoded JSON bypasses jansson, which would round its numbers. */
static void print_json_side(FILE *to, struct record_schemas *schemas,
                            const struct printed_record *m,
                            enum record_side side)
{
    struct decoded_side decoded;
    struct wire_bytes raw = side_of(m, side);
    bool has_schema = decode(schemas, m, side, &decoded);
    fprintf(to, ",\"%s\":", record_side_names[side]);
    if (has_schema && decoded.error == NULL) {
        output_escaped((const char *)decoded.json.p, decoded.json.n, to);
    } else {
        print_value(to, output_bytes(raw.p, raw.n > 0 ? (size_t)raw.n : 0));
    }
    if (has_schema) {
        struct json_out member = {0};
        schema_id_write(&member, side, &decoded.id, decoded.type, decoded.error,
                        decoded.notes);
        putc(',', to);
        output_escaped((const char *)member.text.data, member.text.size, to);
        json_out_reset(&member);
    }
}

static void print_json(FILE *to, struct record_schemas *schemas,
                       const struct printed_record *m)
{
    putc('{', to);
    print_value(
        to,
        json_pack("{s:s, s:i, s:o, s:o}", "topic", m->topic, "partition",
                  (int)m->partition, "offset",
                  m->offset < 0 ? json_null() : json_integer(m->offset),
                  "timestamp",
                  m->offset < 0 ? json_null() : json_integer(m->timestamp)));
    print_json_side(to, schemas, m, SIDE_KEY);
    print_json_side(to, schemas, m, SIDE_VALUE);
    putc(',', to);
    print_value(to, json_pack("{s:o}", "headers", headers_json(m)));
    if (m->delivery_count > 0) {
        fprintf(to, ",\"delivery_count\":%d", m->delivery_count);
    }
    if (m->has_position) {
        fprintf(to, ",\"position\":%" PRId64, m->position);
    }
    fputs("}\n", to);
}

static void print_headers(FILE *to, const struct printed_record *m)
{
    const char *name;
    const void *value;
    size_t size;
    if (m->headers == NULL) {
        return;
    }
    for (size_t i = 0;
         rd_kafka_header_get_all(m->headers, i, &name, &value, &size) ==
         RD_KAFKA_RESP_ERR_NO_ERROR;
         i++) {
        fprintf(to, "%s%s=%.*s", i > 0 ? "," : "", name, (int)size,
                value != NULL ? (const char *)value : "");
    }
}

static void print_side(FILE *to, struct record_schemas *schemas,
                       const struct printed_record *m, enum record_side side)
{
    struct decoded_side decoded;
    struct wire_bytes raw = side_of(m, side);
    bool has_schema = decode(schemas, m, side, &decoded);
    if (has_schema && decoded.notes.warning != NULL) {
        record_schemas_warn(schemas,
                            "The %s at offset %" PRId64
                            " of %s partition %d may be misread. %s",
                            record_side_names[side], m->offset, m->topic,
                            (int)m->partition, decoded.notes.warning);
    }
    if (has_schema && decoded.error == NULL) {
        output_escaped((const char *)decoded.json.p, decoded.json.n, to);
        return;
    }
    if (!has_schema && raw.n >= 0 &&
        record_schemas_expected(schemas, m->topic, side)) {
        record_schemas_warn(schemas,
                            "The %s at offset %" PRId64
                            " of %s partition %d has no schema id, unlike "
                            "earlier ones, and is printed as it is.",
                            record_side_names[side], m->offset, m->topic,
                            (int)m->partition);
    }
    if (has_schema) {
        char id[SCHEMA_ID_TEXT_SIZE];
        schema_id_format(&decoded.id, id);
        record_schemas_warn(schemas,
                            "The %s at offset %" PRId64
                            " of %s partition %d "
                            "has schema %s, and is printed undecoded. %s",
                            record_side_names[side], m->offset, m->topic,
                            (int)m->partition, id, decoded.error);
    }
    if (raw.n > 0) {
        fwrite(raw.p, 1, (size_t)raw.n, to);
    }
}

static void print_specifier(FILE *to, struct record_schemas *schemas,
                            const struct printed_record *m, char verb)
{
    switch (verb) {
        case 'k':
            print_side(to, schemas, m, SIDE_KEY);
            return;
        case 'v':
        case 's':
            print_side(to, schemas, m, SIDE_VALUE);
            return;
        case 't':
            fputs(m->topic, to);
            return;
        case 'p':
            fprintf(to, "%d", (int)m->partition);
            return;
        case 'o':
            fprintf(to, "%" PRId64, m->offset);
            return;
        case 'P':
            fprintf(to, "%" PRId64, m->position);
            return;
        case 'T':
            fprintf(to, "%" PRId64, m->timestamp);
            return;
        case 'h':
            print_headers(to, m);
            return;
        case 'K':
            fprintf(to, "%lld", m->key != NULL ? (long long)m->key_len : -1LL);
            return;
        case 'S':
        case 'V':
            fprintf(to, "%lld", m->payload != NULL ? (long long)m->len : -1LL);
            return;
        default:
            putc(verb, to);
            return;
    }
}

static void print_fields(FILE *to, const struct record_style *style,
                         const struct printed_record *m)
{
    if (style->format == NULL) {
        print_json(to, style->schemas, m);
        return;
    }
    for (const char *f = style->format; *f != '\0'; f++) {
        if (*f == '%' && f[1] != '\0') {
            print_specifier(to, style->schemas, m, *++f);
        } else if (*f == '\\' && f[1] != '\0') {
            char meant = f[1];
            size_t n = cli_escape(f, &meant);
            putc(meant, to);
            f += n > 0 ? n - 1 : 1;
        } else {
            putc(*f, to);
        }
    }
}

void record_print(FILE *to, const struct record_style *style,
                  const rd_kafka_message_t *m)
{
    struct printed_record r = {.topic = rd_kafka_topic_name(m->rkt),
                               .partition = m->partition,
                               .offset = m->offset,
                               .timestamp = rd_kafka_message_timestamp(m, NULL),
                               .key = m->key,
                               .key_len = m->key_len,
                               .payload = m->payload,
                               .len = m->len};
    if (style->format == NULL || style->schemas != NULL ||
        strstr(style->format, "%h") != NULL) {
        /* This call parses the headers, so it is made only if they are
         * needed. */
        (void)rd_kafka_message_headers(m, &r.headers);
    }
    print_fields(to, style, &r);
}

static rd_kafka_headers_t *copy_headers(const struct batch_record *r)
{
    rd_kafka_headers_t *headers = rd_kafka_headers_new((size_t)r->n_headers);
    struct record_header h;
    for (const uint8_t *at = r->headers; batch_record_header(r, &at, &h);) {
        rd_kafka_header_add(headers, (const char *)h.key, h.key_size,
                            h.value_size < 0 ? NULL : h.value,
                            h.value_size < 0 ? 0 : h.value_size);
    }
    return headers;
}

void record_print_fetched(FILE *to, const struct record_style *style,
                          struct printed_record m, const struct batch_record *r)
{
    m.timestamp = r->timestamp;
    m.key = r->key;
    m.key_len = r->key_size < 0 ? 0 : (size_t)r->key_size;
    m.payload = r->value;
    m.len = r->value_size < 0 ? 0 : (size_t)r->value_size;
    m.headers = r->n_headers > 0 ? copy_headers(r) : NULL;
    print_fields(to, style, &m);
    if (m.headers != NULL) {
        rd_kafka_headers_destroy(m.headers);
    }
}

bool record_style_has_position(const struct record_style *style)
{
    const char *f = style->format;
    while (f != NULL && (f = strchr(f, '%')) != NULL && f[1] != 'P') {
        f += 2;
    }
    return style->format == NULL || f != NULL;
}

void record_print_check(const struct cli *cli, const char *format)
{
    for (const char *f = format; *f != '\0'; f++) {
        if (*f == '%' && f[1] == 'P' && !cli_has(cli, "latest")) {
            cli_usage(cli, "--format %s: %%P requires --latest.", format);
        }
        if (*f == '%' &&
            (f[1] == '\0' || strchr("kvstpoPThKSV%", f[1]) == NULL)) {
            if (f[1] == '\0') {
                cli_usage(cli,
                          "--format %s: the format ends with a single %%. "
                          "Write %%%% for a percent sign.",
                          format);
            }
            cli_usage(cli, "--format %s: unknown placeholder %%%c.", format,
                      f[1]);
        }
        f += *f == '%';
    }
}
