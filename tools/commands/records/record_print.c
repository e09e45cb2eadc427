#include "tools/commands/records/record_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tools/cli/output.h"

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

static void print_json(FILE *to, const struct printed_record *m)
{
    json_t *record = json_pack(
        "{s:s, s:i, s:I, s:I, s:o, s:o, s:o}", "topic", m->topic, "partition",
        (int)m->partition, "offset", (json_int_t)m->offset, "timestamp",
        (json_int_t)m->timestamp, "key", output_bytes(m->key, m->key_len),
        "value", output_bytes(m->payload, m->len), "headers", headers_json(m));
    if (m->delivery_count > 0) {
        json_object_set_new(record, "delivery_count",
                            json_integer(m->delivery_count));
    }
    json_dumpf(record, to, JSON_COMPACT);
    putc('\n', to);
    json_decref(record);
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

static void print_bytes(FILE *to, const void *data, size_t size)
{
    if (data != NULL) {
        fwrite(data, 1, size, to);
    }
}

static void print_specifier(FILE *to, const struct printed_record *m, char verb)
{
    switch (verb) {
        case 'k':
            print_bytes(to, m->key, m->key_len);
            return;
        case 'v':
        case 's':
            print_bytes(to, m->payload, m->len);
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

void record_print_fields(FILE *to, const char *format,
                         const struct printed_record *m)
{
    if (format == NULL) {
        print_json(to, m);
        return;
    }
    for (const char *f = format; *f != '\0'; f++) {
        if (*f == '%' && f[1] != '\0') {
            print_specifier(to, m, *++f);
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

void record_print(FILE *to, const char *format, const rd_kafka_message_t *m)
{
    struct printed_record r = {.topic = rd_kafka_topic_name(m->rkt),
                               .partition = m->partition,
                               .offset = m->offset,
                               .timestamp = rd_kafka_message_timestamp(m, NULL),
                               .key = m->key,
                               .key_len = m->key_len,
                               .payload = m->payload,
                               .len = m->len};
    if (format == NULL || strstr(format, "%h") != NULL) {
        /* This call parses the headers, so it is made only if they are
         * printed. */
        (void)rd_kafka_message_headers(m, &r.headers);
    }
    record_print_fields(to, format, &r);
}

void record_print_check(const struct cli *cli, const char *format)
{
    for (const char *f = format; *f != '\0'; f++) {
        if (*f == '%' &&
            (f[1] == '\0' || strchr("kvstpoThKSV%", f[1]) == NULL)) {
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
