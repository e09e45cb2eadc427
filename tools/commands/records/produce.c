#include "tools/commands/records/produce.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "partition/record/condition.h"
#include "tools/client/properties.h"
#include "tools/client/client.h"
#include "tools/cli/input.h"
#include "tools/cli/interrupt.h"
#include "tools/commands/records/key_filter.h"
#include "tools/commands/records/line_record.h"
#include "tools/commands/records/record_schemas.h"
#include "tools/client/registry/registry_client.h"
#include "tools/commands/records/produce_if.h"
#include "tools/cli/progress.h"
#include "tools/query/configs.h"
#include "tools/query/where.h"

const struct cli_option produce_options[] = {
    CLI_CLIENT_OPTIONS,
    {"file", 'l', "FILE",
     "read lines from FILE instead of standard input (may be repeated)"},
    {"encoding", 0, "NAME",
     "encoding of input without a byte-order mark (default UTF-8), "
     "or " INPUT_BYTES " for no conversion"},
    {"key", 'k', "TEXT", "key for records that have none"},
    {"key-separator", 'K', "TEXT", "separator between key and value"},
    {"key-optional", 0, NULL, "allow lines without a key"},
    {"header", 'H', "NAME=VALUE", "add a header to every record"},
    {"timestamp", 0, "TIME", "timestamp of every record (default: now)"},
    {"partition", 'p', "NUMBER", "partition to write to (default: by key)"},
    {"json", 'j', NULL, "read JSON objects, as printed by consume --json"},
    {"keep-timestamps", 0, NULL, "with --json, use each record's timestamp"},
    {"null", 'Z', NULL, "write empty keys and values as null"},
    {"if-end", 0, "OFFSET", "write only if the partition ends at OFFSET"},
    {"if-unchanged", 0, "OFFSET",
     "write only if the key has no record at or after OFFSET"},
    {"subject", 0, "SUBJECT", "encode JSON values with this subject's schema"},
    {"schema-version", 0, "NUMBER", "its version (default: the latest)"},
    {"message", 0, "NAME", "its Protobuf message (default: the first)"},
    {"key-subject", 0, "SUBJECT", "like --subject, for keys"},
    {"key-schema-version", 0, "NUMBER", "like --schema-version, for keys"},
    {"key-message", 0, "NAME", "like --message, for keys"},
    CLI_REGISTRY_OPTION,
    {"acks", 0, "0|1|all", "acknowledgements required (default all)"},
    {"compression", 'z', "none|gzip|snappy|lz4|zstd",
     "compression codec (default none)"},
    {"verbose", 'v', NULL,
     "print partition and offset of every record (-1 with --acks 0)"},
    CLI_WAIT_OPTION,
    {0}};

const char produce_more[] =
    "Each line is a record. Lines end with LF, CRLF or CR, and a byte-order\n"
    "mark is skipped. A FILE given without --file is written whole as one\n"
    "record; - is standard input. --key-separator accepts \\t, \\r, \\0, "
    "\\xNN\n"
    "and \\\\.\n"
    "With --acks all, the producer is idempotent. Keys are partitioned as by\n"
    "kcat and librdkafka. Add -X partitioner=murmur2_random to match Java\n"
    "clients.\n" WHERE_TIMES
    "With --json, the optional fields are key, value, headers (a list of\n"
    "[name, value]) and partition. null is a null, \"base64:...\" is binary\n"
    "data, and other JSON values are written verbatim. The fields topic,\n"
    "offset and position are ignored, and so is timestamp without\n"
    "--keep-timestamps. A copy of a topic needs as many partitions as the\n"
    "original. Records from the REST API and the console's exports are\n"
    "accepted too.\n"
    "With --subject, values are JSON as consume --decode prints it, and get\n"
    "the prefix with the schema id. A null value stays a tombstone.\n"
    "--if-end and --if-unchanged write exactly one record, to a topic with\n"
    "append.conditions, and exit with 6 if the condition fails. OFFSET is the\n"
    "position that consume --latest prints. Keys are partitioned as by Java,\n"
    "and --key base64:... is binary.\n"
    "Examples:\n"
    "  echo 'k1:hello' | flotilla produce greetings -K :\n"
    "  flotilla produce orders -l monday.tsv -l tuesday.tsv -K '\\t'\n"
    "  flotilla produce pictures cat.jpg -k cat -H type=image/jpeg\n"
    "  echo '{\"key\":\"k1\",\"value\":{\"n\":1}}' | flotilla produce "
    "greetings "
    "--json\n"
    "  echo 90 | flotilla produce accounts -k alice --if-unchanged 17\n"
    "  flotilla consume greetings -e --json | flotilla produce copy --json\n";

#define FILES_MAX 256
#define FLUSH_MS 100
/* The topic's bound is lower; a larger request the broker does not read. */
#define RECORD_BYTES_MAX "100000000"
/* Of a line, beyond its record: key separator, byte-order mark, field names. */
#define LINE_EXTRA 1024

struct producing {
    const struct cli *cli;
    rd_kafka_t *rk; /* NULL with a condition */
    rd_kafka_topic_t *topic;
    rd_kafka_headers_t *headers; /* NULL: none */
    int32_t partition;
    const char *key; /* of records that have none; NULL: null */
    size_t key_size;
    int64_t timestamp; /* 0: now */
    struct line_form form;
    struct direct_producer direct;
    struct produce_if condition;
    struct record_schemas *schemas; /* NULL: nothing is encoded */
    char separator[256];
    bool verbose, json, keeps_timestamps;
    bool noted_quotes; /* of a spreadsheet */
    bool checked_subject;
    bool has_condition_header; /* of any record so far */
    bool whole;                /* an input is a record */
    bool stalled;              /* nothing was answered for longer than --wait */
    int n_inputs;
    struct input *inputs;
    struct progress progress;
    int64_t read; /* bytes of the inputs before this one */
    int64_t delivered, failed;
    struct client_pace pace;   /* of the records that are under way */
    rd_kafka_resp_err_t error; /* the first */
    intptr_t line, error_line; /* of one input of lines, else 0 */
    char why[1024];            /* a line is no record */
};

static void note_failure(struct producing *p, rd_kafka_resp_err_t error,
                         intptr_t line)
{
    if (p->failed++ == 0 || line < p->error_line) {
        p->error = error;
        p->error_line = line;
    }
}

static void on_delivered(rd_kafka_t *rk, const rd_kafka_message_t *m, void *arg)
{
    struct producing *p = arg;
    (void)rk;
    client_came(&p->pace);
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        note_failure(p, m->err, (intptr_t)m->_private);
        return;
    }
    p->delivered++;
    if (p->verbose) {
        printf("%d %lld\n", (int)m->partition,
               m->offset < 0 ? -1LL : (long long)m->offset);
    }
}

static rd_kafka_headers_t *read_headers(const struct cli *cli)
{
    rd_kafka_headers_t *headers = NULL;
    const char *text;
    for (int i = 0; (text = cli_value_at(cli, "header", i)) != NULL; i++) {
        char name[256];
        const char *value =
            cli_key_value(cli, "header", text, name, sizeof name);
        if (headers == NULL) {
            headers = rd_kafka_headers_new(8);
        }
        rd_kafka_header_add(headers, name, -1, value, -1);
    }
    return headers;
}

/* Takes answers. False: nothing more shall be read. */
static bool attend(void *arg)
{
    struct producing *p = arg;
    if (p->rk != NULL) {
        rd_kafka_poll(p->rk, 0);
        p->stalled = client_stalled(p->cli, &p->pace);
    }
    return !interrupt_came() && !p->stalled;
}

static bool has_header(const struct line_record *r, const char *name)
{
    const void *value;
    size_t size;
    return r->headers != NULL &&
           rd_kafka_header_get_last(r->headers, name, &value, &size) ==
               RD_KAFKA_RESP_ERR_NO_ERROR;
}

static void hold_record(struct producing *p, const struct line_record *r,
                        int64_t timestamp)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (timestamp == 0) {
        timestamp = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    }
    produce_if_hold(&p->condition, r, r->zero_timestamp ? 0 : timestamp);
    if (r->headers != NULL) {
        rd_kafka_headers_destroy(r->headers);
    }
}

/* Waits while the queue is full, but no longer than --wait. */
static void send_record(struct producing *p, const struct line_record *r)
{
    rd_kafka_resp_err_t err;
    /* librdkafka's macro drops the const itself */
    void *key = (void *)(uintptr_t)r->key;
    /* The timestamp -1 is kept, unless --timestamp supplies a real one. */
    int64_t timestamp =
        r->timestamp > 0 || p->timestamp == 0 ? r->timestamp : p->timestamp;
    if (p->condition.option != NULL) {
        hold_record(p, r, timestamp);
        return;
    }
    p->has_condition_header |= has_header(r, CONDITION_IF_END) ||
                               has_header(r, CONDITION_IF_UNCHANGED);
    do {
        err = rd_kafka_producev(
            p->rk, RD_KAFKA_V_RKT(p->topic), RD_KAFKA_V_PARTITION(r->partition),
            RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
            RD_KAFKA_V_KEY(key, r->key_n), RD_KAFKA_V_TIMESTAMP(timestamp),
            RD_KAFKA_V_VALUE((void *)(uintptr_t)r->value, r->value_n),
            RD_KAFKA_V_HEADERS(r->headers), RD_KAFKA_V_OPAQUE((void *)p->line),
            RD_KAFKA_V_END);
        if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
            client_due(&p->pace);
        }
        rd_kafka_poll(p->rk, err == RD_KAFKA_RESP_ERR__QUEUE_FULL ? 100 : 0);
        p->stalled = client_stalled(p->cli, &p->pace);
    } while (err == RD_KAFKA_RESP_ERR__QUEUE_FULL && !p->stalled);
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        if (r->headers != NULL) {
            rd_kafka_headers_destroy(r->headers);
        }
        note_failure(p, err, p->line);
    }
}

/* Such a line has neither a key nor an object; many files end in one. */
static bool is_blank(const char *line, size_t n)
{
    while (n > 0 && strchr(" \t\r", line[n - 1]) != NULL && line[n - 1] != 0) {
        n--;
    }
    return n == 0;
}

static bool encode_side(struct producing *p, enum record_side side,
                        const void **data, size_t *size)
{
    const char *why = *data != NULL && record_schemas_encodes(p->schemas, side)
                          ? record_schemas_encode(p->schemas, side, data, size)
                          : NULL;
    if (why != NULL) {
        snprintf(p->why, sizeof p->why, "%s", why);
    }
    return why == NULL;
}

/* Only for a person at a terminal, because it takes further requests. */
static void check_subject(struct producing *p, const struct line_record *r)
{
    struct framed_payload payload;
    struct schema_id id;
    if (p->checked_subject || r->value == NULL) {
        return;
    }
    p->checked_subject = true;
    if (!p->json && !record_schemas_encodes(p->schemas, SIDE_VALUE) &&
        isatty(STDERR_FILENO) &&
        !framing_read((struct wire_bytes){r->value, (int32_t)r->value_n},
                      (struct wire_bytes){NULL, -1}, &id, &payload)) {
        record_schemas_warn_of_subject(p->cli, cli_argument(p->cli, 0));
    }
}

/* Applies --key, and the schemas. False: `why` has the reason. */
static bool complete_record(struct producing *p, struct line_record *r)
{
    check_subject(p, r);
    if (r->key == NULL && p->key != NULL) {
        r->key = p->key;
        r->key_n = p->key_size;
    }
    return encode_side(p, SIDE_KEY, &r->key, &r->key_n) &&
           encode_side(p, SIDE_VALUE, &r->value, &r->value_n);
}

static bool send_text(struct producing *p, char *line, size_t n)
{
    struct line_record r = {.partition = p->partition};
    if (p->form.separator != NULL && is_blank(line, n) &&
        memmem(line, n, p->form.separator, p->form.separator_n) == NULL) {
        return true;
    }
    if (p->form.separator == NULL && !p->form.null && is_blank(line, n) &&
        record_schemas_encodes(p->schemas, SIDE_VALUE)) {
        return true;
    }
    if (!line_record_from_text(line, n, &p->form, &r, p->why, sizeof p->why) ||
        !complete_record(p, &r)) {
        return false;
    }
    r.headers = p->headers != NULL ? rd_kafka_headers_copy(p->headers) : NULL;
    send_record(p, &r);
    return true;
}

static void flush(struct producing *p)
{
    while (!p->stalled &&
           rd_kafka_flush(p->rk, FLUSH_MS) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        p->stalled = client_stalled(p->cli, &p->pace);
    }
}

/* Waits for the earlier records first, to keep the order of the input. */
static void send_zero_timestamp(struct producing *p, struct line_record r)
{
    rd_kafka_message_t m = {.partition = r.partition,
                            ._private = (void *)p->line};
    flush(p);
    client_due(&p->pace);
    if (!p->stalled) {
        struct arena arena = {0};
        struct rest_record record = direct_record(&r, 0, &arena);
        direct_producer_send(&p->direct, &record);
        arena_free(&arena);
        m.err = record.error;
        m.offset = record.offset;
        p->stalled = m.err == RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT;
    }
    if (!p->stalled) {
        on_delivered(p->rk, &m, p);
    }
    rd_kafka_headers_destroy(r.headers);
}

static bool send_json(struct producing *p, char *line, size_t n)
{
    if (is_blank(line, n)) {
        return true;
    }
    struct line_record r = {.partition = p->partition,
                            .keeps_timestamp = p->keeps_timestamps,
                            .headers = p->headers != NULL
                                           ? rd_kafka_headers_copy(p->headers)
                                           : rd_kafka_headers_new(4)};
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        r.to_encode[side] = record_schemas_encodes(p->schemas, side);
    }
    bool ok = line_record_from_json(line, n, &r, p->why, sizeof p->why) &&
              complete_record(p, &r);
    if (ok && r.zero_timestamp && p->condition.option == NULL) {
        send_zero_timestamp(p, r);
    } else if (ok) {
        send_record(p, &r);
    } else {
        rd_kafka_headers_destroy(r.headers);
    }
    line_record_free(&r);
    return ok;
}

/* Who names a file of lines may have meant them. */
static void tell_lines(const struct producing *p, const struct input *in,
                       const char *data, size_t n)
{
    int64_t lines = 0;
    const char *end = data + n;
    while ((data = memchr(data, '\n', (size_t)(end - data))) != NULL) {
        lines++;
        data++;
    }
    if (lines > 1 && isatty(STDERR_FILENO) && utf8_is_valid(end - n, n)) {
        cli_fail(p->cli, EXIT_DONE,
                 "%s is written as one record of %lld lines. Use -l %s to "
                 "write one record per line.",
                 in->name, (long long)lines, in->name);
    }
}

/* Counts as a record that was too large; the input goes on behind it. */
static void reject_too_long(struct producing *p, const char *name, size_t max)
{
    cli_fail(p->cli, EXIT_FAILED,
             "%s has more than %zu bytes, which is too large for a record. It "
             "was not written.",
             name, max);
    note_failure(p, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, p->line);
}

static bool send_whole(struct producing *p, struct input *in)
{
    struct line_record r = {.partition = p->partition};
    char *data;
    size_t n;
    if (!input_rest(in, &data, &n)) {
        cli_fail(p->cli, EXIT_FAILED,
                 "Cannot read %s: %s. This file and the remaining files were "
                 "not written.",
                 in->name, in->why);
        return false;
    }
    if (in->too_long) {
        reject_too_long(p, in->name, in->line_max);
        return true;
    }
    if (!record_schemas_encodes(p->schemas, SIDE_VALUE)) {
        tell_lines(p, in, data, n);
    }
    r.value = p->form.null && n == 0 ? NULL : data;
    r.value_n = n;
    if (!complete_record(p, &r)) {
        cli_fail(p->cli, EXIT_FAILED,
                 "%s is not a valid record (%s). This file and the remaining "
                 "files were not written.",
                 in->name, p->why);
        return false;
    }
    r.headers = p->headers != NULL ? rd_kafka_headers_copy(p->headers) : NULL;
    send_record(p, &r);
    return true;
}

/* How far the input has been read, when it is of files. */
static void begin_progress(struct producing *p)
{
    int64_t size = 0;
    bool typed = p->verbose && isatty(STDOUT_FILENO);
    for (int i = 0; i < p->n_inputs; i++) {
        int64_t one = p->inputs[i].size;
        size = size < 0 || one < 0 ? -1 : size + one;
        typed = typed || isatty(p->inputs[i].fd);
    }
    progress_begin(&p->progress, size, !typed, false);
}

/* "Line 7", "Line 7 of orders.txt" */
static const char *line_name(const struct producing *p, const struct input *in,
                             char *out, size_t size)
{
    bool several = p->n_inputs > 1;
    snprintf(out, size, "Line %lld%s%s", (long long)in->line,
             several ? " of " : "", several ? in->name : "");
    return out;
}

static bool ends_in_quotes(const char *text, size_t n)
{
    bool quoted = false;
    for (size_t i = 0; i < n; i++) {
        quoted = quoted != (text[i] == '"');
    }
    return quoted;
}

/* A row of a spreadsheet is a line as long as no cell has several, and its
 * first cell a key as long as that needs no quotes. */
static const char *row_doubt(struct producing *p, const struct input *in,
                             const char *line, size_t n)
{
    size_t name_n = strlen(in->name);
    if (p->noted_quotes || name_n < 4 ||
        strcasecmp(in->name + name_n - 4, ".csv") != 0) {
        return NULL;
    }
    const char *separator =
        p->form.separator != NULL
            ? memmem(line, n, p->form.separator, p->form.separator_n)
            : NULL;
    if (in->line == 1 && n == 5 && memcmp(line, "sep=", 4) == 0) {
        return "is a spreadsheet's sep= directive, and is written as a record "
               "like any other line";
    }
    p->noted_quotes = true;
    if (separator != NULL && ends_in_quotes(line, (size_t)(separator - line))) {
        return "has the key separator inside quotes. CSV quoting is not "
               "interpreted, so the key ends there";
    }
    if (ends_in_quotes(line, n)) {
        return "ends inside quotes. CSV quoting is not interpreted, so a "
               "multi-line cell becomes several records";
    }
    if (separator != NULL && separator != line && line[0] == '"') {
        return "has a quoted key. CSV quoting is not interpreted, so the "
               "quotes become part of the key";
    }
    p->noted_quotes = false;
    return NULL;
}

static bool send_line(struct producing *p, struct input *in, char *line,
                      size_t n)
{
    char name[300];
    const char *doubt = p->json ? NULL : input_doubt(in, line, n);
    doubt = doubt == NULL && !p->json ? row_doubt(p, in, line, n) : doubt;
    if (doubt != NULL) {
        cli_fail(p->cli, EXIT_DONE, "%s %s.",
                 line_name(p, in, name, sizeof name), doubt);
    }
    p->line = p->n_inputs == 1 ? (intptr_t)in->line : 0;
    if (in->too_long) {
        reject_too_long(p, line_name(p, in, name, sizeof name), in->line_max);
        return true;
    }
    if (p->json ? send_json(p, line, n) : send_text(p, line, n)) {
        progress_step(&p->progress, p->read + in->read, p->delivered);
        return true;
    }
    cli_fail(
        p->cli, EXIT_FAILED,
        "%s is not a valid record (%s). This line and the following lines were "
        "not written.",
        line_name(p, in, name, sizeof name), p->why);
    return false;
}

static bool next_line(struct input *in, char **line, size_t *n)
{
    if (interrupt_came()) {
        input_cut(in);
    }
    return input_line(in, line, n);
}

/* False: a line cannot be read, is no record, or is left unread; a sentence was
 * printed. */
static bool send_lines(struct producing *p, struct input *in)
{
    char *line;
    size_t n;
    in->zeros = p->form.separator != NULL &&
                memchr(p->separator, '\0', p->form.separator_n) != NULL;
    while (!p->stalled && next_line(in, &line, &n)) {
        if (!send_line(p, in, line, n)) {
            return false;
        }
    }
    if (in->why[0] != '\0') {
        char where[40] = "";
        if (in->line > 0) {
            snprintf(where, sizeof where, " after line %lld",
                     (long long)in->line);
        }
        cli_fail(p->cli, EXIT_FAILED,
                 "Cannot read %s%s: %s. The remaining input was not written.",
                 in->name, where, in->why);
        return false;
    }
    if (interrupt_came() && input_has_more(in)) {
        cli_fail(
            p->cli, EXIT_FAILED,
            "Interrupted: the input after line %lld of %s was not written.",
            (long long)in->line, in->name);
        return in->size < 0; /* that is how one ends a stream */
    }
    p->read += in->read;
    return true;
}

/* An uncompressed record has to fit into one of the broker's batches; whoever
 * sets message.max.bytes knows better. JSON takes room for base64 and escapes.
 */
static size_t line_max(const struct producing *p)
{
    char codec[16] = "", bytes[16] = RECORD_BYTES_MAX;
    size_t codec_size = sizeof codec, bytes_size = sizeof bytes;
    if (p->rk != NULL) {
        const rd_kafka_conf_t *conf = rd_kafka_conf(p->rk);
        (void)rd_kafka_conf_get(conf, "compression.codec", codec, &codec_size);
        (void)rd_kafka_conf_get(conf, "message.max.bytes", bytes, &bytes_size);
    }
    size_t max = strtoul(bytes, NULL, 10);
    if (max < LIMIT_ENTRY_BYTES ||
        (strcmp(codec, "none") == 0 &&
         client_property(p->cli, "message.max.bytes", NULL) == NULL)) {
        max = LIMIT_ENTRY_BYTES;
    }
    max = (p->json ? 2 * max : max) + LINE_EXTRA;
    return max < INPUT_LINE_MAX ? max : INPUT_LINE_MAX;
}

static bool send_inputs(struct producing *p)
{
    bool ok = true;
    begin_progress(p);
    interrupt_catch(true); /* it ends the input; what was read is written */
    for (int i = 0; ok && i < p->n_inputs && !p->stalled; i++) {
        p->inputs[i].attend = attend;
        p->inputs[i].arg = p;
        p->inputs[i].line_max = line_max(p);
        if (interrupt_came()) {
            input_cut(&p->inputs[i]);
        }
        ok = (p->whole ? send_whole : send_lines)(p, &p->inputs[i]);
        input_release(&p->inputs[i]);
    }
    return ok;
}

static bool topic_key_is(const struct producing *p, const char *key,
                         const char *value)
{
    return configs_key_is(p->cli, RESOURCE_TOPIC, cli_argument(p->cli, 0), key,
                          value);
}

/* librdkafka drops the broker's reason. The topic's settings suggest it, if the
 * user may read them. */
static const char *invalid_record_detail(const struct producing *p)
{
    static const char *const sides[] = {"confluent.key.schema.validation",
                                        "confluent.value.schema.validation"};
    if (p->has_condition_header &&
        !topic_key_is(p, "append.conditions", "off")) {
        return "the broker rejected them as invalid, perhaps because the "
               "condition in a header failed. Use --if-end or --if-unchanged. "
               "To "
               "copy a topic, set append.conditions after the copy";
    }
    if (topic_key_is(p, sides[0], "false") &&
        topic_key_is(p, sides[1], "false")) {
        return "the broker rejected them as invalid; a compacted topic "
               "requires a key in every record (-k, -K)";
    }
    if (topic_key_is(p, "cleanup.policy", "delete")) {
        return "the topic validates schemas, so each record needs the id of a "
               "schema of its subject (--subject, --key-subject)";
    }
    return "the broker rejected them as invalid; a topic that validates "
           "schemas requires a registered schema id (--subject, "
           "--key-subject), and a compacted topic requires a key in every "
           "record (-k, -K)";
}

/* What mostly lies behind the first error; NULL: its own text says it. */
static const char *error_detail(const struct producing *p)
{
    if (p->error == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION) {
        return p->json && p->partition == RD_KAFKA_PARTITION_UA
                   ? "their partition field names a partition that the topic "
                     "does not have. Add partitions with `flotilla topic "
                     "add-partitions`, or remove the field with `jq -c "
                     "'del(.partition)'` to partition by key"
                   : "the topic has no such partition; check --partition";
    }
    if (p->error == RD_KAFKA_RESP_ERR_INVALID_RECORD) {
        return invalid_record_detail(p);
    }
    if (p->error == RD_KAFKA_RESP_ERR_INVALID_REQUEST &&
        !topic_key_is(p, "append.conditions", "off")) {
        return "a condition is missing or not valid. A topic with "
               "append.conditions=required accepts only records with a "
               "condition: write each with --if-end or --if-unchanged";
    }
    if (client_cause(p->rk, p->error) ==
        RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED) {
        return "this user is not authorized to write to any topic. Grant the "
               "permission with `flotilla acl allow USER write topic:NAME`";
    }
    if (p->error == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP) {
        return "their timestamps differ from the broker's clock by more than "
               "the topic's message.timestamp.after.max.ms or "
               "message.timestamp.before.max.ms";
    }
    return NULL;
}

/* Once stalled, input was left unread: answers that come now do not mend that.
 */
static int finish(struct producing *p)
{
    flush(p);
    if (p->stalled) {
        char what[128];
        snprintf(what, sizeof what,
                 "%lld records were written, but %lld were not acknowledged",
                 (long long)p->delivered, (long long)p->pace.pending);
        return client_no_answer(p->cli, what);
    }
    if (p->failed == 0) {
        return EXIT_DONE;
    }
    char what[128];
    snprintf(what, sizeof what, "%lld of %lld records were not %s",
             (long long)p->failed, (long long)(p->failed + p->delivered),
             client_is_timeout(p->error) ? "acknowledged" : "written");
    int status = client_fail(p->cli, client_cause(p->rk, p->error), what,
                             error_detail(p));
    if (p->error_line > 0 && p->delivered > 0) {
        cli_fail(p->cli, status, "The first failed record is on line %lld.",
                 (long long)p->error_line);
    }
    if (p->error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE) {
        cli_fail(
            p->cli, status,
            "The record size is limited by the topic's max.message.bytes (see "
            "`flotilla config get --topic %s max.message.bytes`), by its "
            "segment.bytes, and by half of the brokers' wal.file.bytes. For "
            "records "
            "over " RECORD_BYTES_MAX
            " bytes, also raise the client's limit with -X message.max.bytes.",
            cli_argument(p->cli, 0));
    }
    return p->delivered > 0 ? EXIT_PARTLY : status;
}

static const char *compression(const struct cli *cli, enum batch_codec *codec)
{
    static const char *const known[] = {"none", "gzip", "snappy", "lz4",
                                        "zstd"};
    const char *given = cli_value(cli, "compression", "none");
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strcmp(given, known[i]) == 0) {
            *codec = (enum batch_codec)i;
            return given;
        }
    }
    cli_usage(cli,
              "--compression %s: expected none, gzip, snappy, lz4 or zstd.",
              given);
}

static rd_kafka_t *make_producer(struct producing *p)
{
    const struct cli *cli = p->cli;
    rd_kafka_conf_t *conf = client_conf(cli);
    client_set_acks(cli, conf);
    client_set(cli, conf, "compression.codec",
               compression(cli, &p->direct.codec));
    client_set(cli, conf, "queue.buffering.max.ms", "5");
    client_set(cli, conf, "message.max.bytes", RECORD_BYTES_MAX);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivered);
    rd_kafka_conf_set_opaque(conf, p);
    return client_new(cli, RD_KAFKA_PRODUCER, conf);
}

/* -K with what its escapes stand for; another backslash is one. */
static void read_separator(struct producing *p)
{
    const char *text = cli_value(p->cli, "key-separator", NULL);
    size_t n = 0;
    if (text == NULL) {
        return;
    }
    while (*text != '\0' && n < sizeof p->separator) {
        char c = *text;
        size_t escape = cli_escape(text, &c);
        p->separator[n++] = c;
        text += escape > 0 ? escape : 1;
    }
    if (n == 0 || *text != '\0' || memchr(p->separator, '\n', n) != NULL) {
        cli_usage(
            p->cli,
            "--key-separator: expected 1 to %zu characters, without a newline.",
            sizeof p->separator);
    }
    p->form.separator = p->separator;
    p->form.separator_n = n;
}

static void check_options(struct producing *p)
{
    const struct cli *cli = p->cli;
    cli_once(cli, "partition");
    cli_once(cli, "key-separator");
    cli_once(cli, "encoding");
    cli_once(cli, "key");
    cli_once(cli, "timestamp");
    if (cli_has(cli, "timestamp") && p->timestamp == 0) {
        cli_usage(cli, "--timestamp 0 is not supported. Specify a later time.");
    }
    read_separator(p);
    p->form.key_optional = p->form.key_optional || p->key != NULL;
    if (p->whole && (p->json || p->form.separator != NULL ||
                     cli_has(cli, "file") || cli_has(cli, "encoding"))) {
        cli_usage(
            cli,
            "A FILE argument is written unchanged as one record, so it cannot "
            "be used with --file, --json, --encoding or --key-separator.");
    }
    if (p->json && (p->form.separator != NULL || p->form.null)) {
        cli_usage(cli,
                  "--json cannot be used with --key-separator or --null: each "
                  "JSON object specifies its own key and nulls.");
    }
    if (p->keeps_timestamps && !p->json) {
        cli_usage(cli, "--keep-timestamps requires --json.");
    }
    if (cli_has(cli, "key-optional") && p->form.separator == NULL) {
        cli_usage(cli, "--key-optional requires --key-separator.");
    }
}

static void close_inputs(struct producing *p)
{
    for (int i = 0; i < p->n_inputs; i++) {
        input_close(&p->inputs[i]);
    }
    mem_free(p->inputs);
}

static const char *input_path(const struct producing *p, int i)
{
    return p->whole ? cli_argument(p->cli, i + 1)
                    : cli_value_at(p->cli, "file", i);
}

/* All are opened before the first record is written. */
static int open_inputs(struct producing *p)
{
    const char *encoding = cli_value(p->cli, "encoding", NULL);
    int status = EXIT_DONE;
    p->inputs = mem_zalloc(FILES_MAX * sizeof *p->inputs);
    do {
        if (p->n_inputs == FILES_MAX) {
            cli_usage(p->cli, "Too many files: the limit is %d.", FILES_MAX);
        }
        struct input *in = &p->inputs[p->n_inputs];
        if (!input_open(in, input_path(p, p->n_inputs++), encoding)) {
            status = cli_fail(p->cli, EXIT_FAILED, "Cannot read %s: %s.",
                              in->name, in->why);
        }
    } while (input_path(p, p->n_inputs) != NULL);
    return status;
}

static int produce(struct producing *p)
{
    int status = EXIT_FAILED;
    p->rk = make_producer(p);
    if (p->rk == NULL) {
        return status;
    }
    /* a broker and the topic must be there before lines are swallowed */
    p->topic =
        client_reach_topic(p->cli, p->rk, cli_argument(p->cli, 0), &status);
    if (p->topic != NULL) {
        bool read = send_inputs(p);
        status = finish(p);
        progress_end(&p->progress);
        if (!read) {
            status = p->delivered > 0 ? EXIT_PARTLY : EXIT_FAILED;
        }
    }
    if (p->topic != NULL) {
        rd_kafka_topic_destroy(p->topic);
    }
    client_free(p->rk);
    return status;
}

static int produce_conditionally(struct producing *p)
{
    (void)compression(p->cli, &p->direct.codec);
    client_check_properties(p->cli);
    /* The same key as for `consume --latest`, which may be in base64. */
    struct key_filter key = key_filter_read(p->cli);
    p->key = key.key;
    p->key_size = key.size;
    bool read = send_inputs(p);
    key_filter_free(&key);
    progress_end(&p->progress);
    if (!read || p->failed > 0 || interrupt_came()) {
        return cli_fail(p->cli, EXIT_FAILED, "Nothing was written.");
    }
    return produce_if_send(&p->condition, &p->direct);
}

int produce_run(struct cli *cli)
{
    const struct wire_str name = wire_str_of(cli_argument(cli, 0));
    struct producing p = {
        .cli = cli,
        .direct.routes = {.cli = cli, .topics = &name, .n_topics = 1},
        .condition = produce_if_read(cli),
        .partition = (int32_t)cli_number(cli, "partition",
                                         RD_KAFKA_PARTITION_UA, 0, INT32_MAX),
        .form = {.null = cli_has(cli, "null"),
                 .key_optional = cli_has(cli, "key-optional")},
        .key = cli_value(cli, "key", NULL),
        .key_size = strlen(cli_value(cli, "key", "")),
        .timestamp = where_time(cli, "timestamp", 0),
        .whole = cli_n_arguments(cli) > 1,
        .verbose = cli_has(cli, "verbose"),
        .keeps_timestamps = cli_has(cli, "keep-timestamps"),
        .json = cli_has(cli, "json")};
    check_options(&p);
    p.headers = read_headers(cli);
    int status = open_inputs(&p);
    if (status == EXIT_DONE) {
        p.schemas = record_schemas_for_produce(cli, &status);
    }
    if (status == EXIT_DONE) {
        status = p.condition.option != NULL ? produce_conditionally(&p)
                                            : produce(&p);
    }
    direct_producer_free(&p.direct);
    arena_free(&p.condition.arena);
    record_schemas_close(p.schemas);
    close_inputs(&p);
    if (p.headers != NULL) {
        rd_kafka_headers_destroy(p.headers);
    }
    return status;
}
