#include "tools/commands/group/redrive_batch.h"

#include <stdlib.h>

#include "base/kafka_error.h"
#include "schema/redrive_share_group.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/group/redrive_verify.h"

#define DIGITS_MAX 18 /* this many digits cannot overflow an int64_t */
/* No retry starts with less time left than this. The retry would time out, and
 * hide the reason for the failure. */
#define LAST_RETRY_MS 1000

/* ---- reading letters ----------------------------------------------------- */
static struct wire_str header(const rd_kafka_message_t *m, const char *name)
{
    rd_kafka_headers_t *headers;
    const void *value;
    size_t size;
    if (rd_kafka_message_headers(m, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        rd_kafka_header_get_last(headers, name, &value, &size) !=
            RD_KAFKA_RESP_ERR_NO_ERROR ||
        value == NULL) {
        return WIRE_STR("");
    }
    return (struct wire_str){value, (int32_t)size};
}

/* Parses a decimal number. Returns -1 for any other text. */
static int64_t decimal(struct wire_str text)
{
    int64_t n = text.n == 0 || text.n > DIGITS_MAX ? -1 : 0;
    for (int i = 0; n >= 0 && i < text.n; i++) {
        int digit = text.p[i] - '0';
        n = digit < 0 || digit > 9 ? -1 : n * 10 + digit;
    }
    return n;
}

/* Returns false if the topic id header is malformed. Earlier releases wrote no
 * such header; *id is then zero. */
static bool read_topic_id(const rd_kafka_message_t *m, struct uuid *id)
{
    struct wire_str value = header(m, "__dlq.errors.topic.id");
    char text[UUID_TEXT_SIZE + 1];
    *id = (struct uuid){0};
    snprintf(text, sizeof text, "%.*s", (int)value.n, value.p);
    return value.n == 0 || uuid_parse(text, id);
}

void redrive_batch_add(struct redrive_batch *b, const rd_kafka_message_t *m)
{
    static const char legal[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    struct wire_str group = header(m, "__dlq.errors.group");
    struct wire_str topic = header(m, "__dlq.errors.topic");
    struct redrive_record *r = &b->records[b->n];
    if (group.n > 0 && !wire_str_is(group, cli_argument(b->cli, 0))) {
        return;
    }
    snprintf(r->topic, sizeof r->topic, "%.*s", (int)topic.n, topic.p);
    r->partition = decimal(header(m, "__dlq.errors.partition"));
    r->offset = decimal(header(m, "__dlq.errors.offset"));
    if (group.n > 0 && topic.n > 0 &&
        strspn(r->topic, legal) == (size_t)topic.n && r->partition >= 0 &&
        r->partition <= INT32_MAX && r->offset >= 0 &&
        read_topic_id(m, &r->topic_id)) {
        r->evidence =
            redrive_evidence_of(m, decimal(header(m, "__dlq.errors.checksum")));
        b->n++;
    } else {
        b->n_malformed++;
    }
}

/* ---- sending ------------------------------------------------------------- */
static int compare_partitions(const struct redrive_record *x,
                              const struct redrive_record *y)
{
    int order = strcmp(x->topic, y->topic);
    if (order == 0) {
        order = memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
    }
    return order != 0
               ? order
               : (x->partition > y->partition) - (x->partition < y->partition);
}

static int compare_records(const void *a, const void *b)
{
    const struct redrive_record *x = a, *y = b;
    int order = compare_partitions(x, y);
    return order != 0 ? order
                      : (x->offset > y->offset) - (x->offset < y->offset);
}

static void increase(json_t *row, const char *key, int64_t by)
{
    json_int_t before = row_integer(row, key);
    json_object_set_new(row, key, json_integer(before + by));
}

/* Whether the error means that the partition, or the group's offsets in the
 * partition, were deleted. */
static bool has_no_state(int16_t error)
{
    return error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KAFKA_INCONSISTENT_TOPIC_ID ||
           error == KAFKA_GROUP_ID_NOT_FOUND;
}

/* Adds a response to the totals. `n` records were sent. Another `n_other` were
 * left out because they do not match their dead letters. */
static void count(struct redrive_batch *b, const struct redrive_record *records,
                  int n, int n_other,
                  const struct redrive_share_group_response *out)
{
    char key[300]; /* sorts by topic, then by partition */
    snprintf(key, sizeof key, "%s %010d", records->topic,
             (int)records->partition);
    json_t *row = json_object_get(b->rows, key);
    if (row == NULL) {
        row = json_pack("{s:s, s:i}", "topic", records->topic, "partition",
                        (int)records->partition);
        json_object_set_new(b->rows, key, row);
    }
    int gone = has_no_state(out->error_code) ? n : 0;
    while (gone < n && records[gone].offset < out->log_start_offset) {
        gone++;
    }
    increase(row, "letters", n + n_other);
    increase(row, "redriven", out->redriven);
    increase(row, "skipped", n - gone - out->redriven);
    increase(row, "gone", gone + n_other);
    b->n_gone += gone + n_other;
    b->n_other_topic += n_other;
}

/* Sends the request, with retries. Only the numeric fields of `out` are valid
 * afterwards, because the response's memory is freed. */
static int request(const struct cli *cli,
                   const struct redrive_share_group_request *in,
                   struct redrive_share_group_response *out)
{
    char failed[320];
    snprintf(failed, sizeof failed, "The redrive of %.*s/%d was not completed",
             (int)in->topic.n, in->topic.p, (int)in->partition_index);
    int status = EXIT_DONE;
    client_restart_timeout();
    for (bool done = false; !done && status == EXIT_DONE;) {
        struct arena answer;
        if (admin_call(cli, API_REDRIVE_SHARE_GROUP, 0, failed, in, &answer,
                       out, &status)) {
            int16_t error = out->error_code;
            bool retriable = error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
                             error == KAFKA_THROTTLING_QUOTA_EXCEEDED;
            done = error == KAFKA_NONE || has_no_state(error);
            if (client_lost_response() && !in->dry_run) {
                cli_fail(cli, EXIT_DONE,
                         "Warning: A connection broke, so the request was sent "
                         "again. Records that the first attempt redrove count "
                         "as skipped, or run twice.");
            }
            if (!done &&
                !(retriable && client_timeout_ms(cli) > LAST_RETRY_MS &&
                  client_pause(cli))) {
                status = admin_rejected(cli, failed, error, out->error_message);
            }
        }
        arena_free(&answer);
    }
    return status;
}

/* Requests redelivery of the records, which are sorted and may repeat. */
static int reopen(const struct redrive_batch *b,
                  const struct redrive_record *records, int n,
                  struct uuid topic_id,
                  struct redrive_share_group_response *out)
{
    struct redrive_share_group_request_range ranges[REDRIVE_BATCH_MAX];
    struct redrive_share_group_request in = {
        .group_id = wire_str_of(cli_argument(b->cli, 0)),
        .topic = wire_str_of(records->topic),
        .topic_id = topic_id,
        .partition_index = (int32_t)records->partition,
        .dry_run = cli_has(b->cli, "dry-run"),
        .ranges = ranges};
    for (int i = 0; i < n; i++) {
        if (i == 0 || records[i].offset > records[i - 1].offset + 1) {
            ranges[in.n_ranges++].first_offset = records[i].offset;
        }
        ranges[in.n_ranges - 1].last_offset = records[i].offset;
    }
    return request(b->cli, &in, out);
}

static int send_partition(struct redrive_batch *b,
                          struct redrive_record *records, int n)
{
    const struct uuid any = {0};
    struct redrive_share_group_response out = {0};
    bool verifies = !cli_has(b->cli, "no-verify");
    bool lacks_id = verifies && uuid_is_zero(&records->topic_id);
    int kept = n;
    /* Without a topic id, send no records yet. The empty request shows whether
     * the group has state for the partition. */
    int status = reopen(b, records, lacks_id ? 0 : n,
                        verifies ? records->topic_id : any, &out);
    if (status == EXIT_DONE &&
        out.error_code ==
            (lacks_id ? KAFKA_NONE : KAFKA_INCONSISTENT_TOPIC_ID)) {
        status = redrive_verify(b, records, &kept);
        if (status == EXIT_DONE) {
            status = reopen(b, records, kept, any, &out);
        }
    }
    if (status == EXIT_DONE) {
        count(b, records, kept, n - kept, &out);
    }
    return status;
}

int redrive_batch_send(struct redrive_batch *b)
{
    int status = EXIT_DONE;
    qsort(b->records, (size_t)b->n, sizeof *b->records, compare_records);
    for (int first = 0, end = 1; status == EXIT_DONE && end <= b->n; end++) {
        if (end == b->n ||
            compare_partitions(&b->records[first], &b->records[end]) != 0) {
            status = send_partition(b, &b->records[first], end - first);
            first = end;
        }
    }
    b->n = 0;
    return status;
}
