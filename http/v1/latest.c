/* /v1/topics/{topic}/latest: the current value of each key. A request is one
 * pass of client/latest_values.h. */
#include <stdlib.h>

#include "base/digest.h"
#include "broker/shard/shard.h"
#include "client/latest_values.h"
#include "http/call/call_impl.h"
#include "http/decode/decoding.h"
#include "http/limits.h"
#include "http/records/topic.h"
#include "http/v1/v1.h"
#include "partition/record/key_hash.h"

struct latest {
    struct rest_read read; /* has only the partitions that are not complete */
    struct latest_values values;
    struct latest_scan *scans; /* sorted by partition */
    int32_t n_scans;
    int32_t key_partition; /* of `values.only`, by murmur2 */
    struct rest_shard *home;
    size_t counted_bytes; /* in home->fetched_bytes */
    uint64_t moved_ms;
    int64_t limit;
    int encoding, decodes, key_in_base64;
};

static void count_memory(struct latest *l)
{
    l->home->fetched_bytes -= l->counted_bytes;
    l->counted_bytes = l->values.bytes;
    l->home->fetched_bytes += l->counted_bytes;
}

static void latest_free(void *arg)
{
    struct latest *l = arg;
    latest_values_free(&l->values);
    count_memory(l);
}

static struct latest_scan *scan_of(const struct latest *l, int32_t partition)
{
    return bsearch(&partition, l->scans, (size_t)l->n_scans, sizeof *l->scans,
                   rest_partition_order);
}

static void fail_busy(struct rest_call *call)
{
    rest_fail(call, HTTP_UNAVAILABLE,
              "The broker is stopping, or busy with other large responses. Try "
              "again.");
}

/* ---- the response -------------------------------------------------------- */
/* A cursor is PARTITION.KEY, with the key in base64url. */
static void write_cursor(struct rest_call *call, const struct latest_key *key)
{
    char *text = arena_alloc(&call->arena, BASE64_SIZE((size_t)key->bytes.n));
    int n = (int)base64url_write(key->bytes.p, (size_t)key->bytes.n, text);
    json_out_text(
        &call->out, "cursor",
        arena_printf(&call->arena, "%d.%.*s", key->partition, n, text));
}

static void send_page(struct rest_call *call)
{
    const struct latest *l = call->state;
    size_t n = (size_t)l->read.n_records;
    const struct latest_value *next =
        n < l->values.n ? l->values.items[n] : l->values.cut;
    json_out_end(&call->out);
    json_out_bool(&call->out, "at_end", next == NULL);
    if (next != NULL && (size_t)next->key.bytes.n > LIMIT_REST_CURSOR_KEY) {
        rest_fail(call, HTTP_UNPROCESSABLE,
                  "A key of topic %s is too long for a cursor. Use `flotilla "
                  "consume --latest`.",
                  l->read.topic.p);
    } else if (next != NULL) {
        write_cursor(call, &next->key);
    }
    rest_respond(call, HTTP_OK);
}

static void write_record(struct rest_call *call, struct rest_read_record r)
{
    struct latest *l = call->state;
    r.has_position = true;
    r.position = scan_of(l, r.partition)->position;
    l->read.n_records++;
    if (l->decodes) {
        rest_decoding_add(call, &r);
    } else {
        json_out_object(&call->out, NULL);
        record_json_write(&call->out, &r, (enum record_encoding)l->encoding);
        json_out_end(&call->out);
    }
}

static void write_records(struct rest_call *call)
{
    struct latest *l = call->state;
    struct latest_values *v = &l->values;
    latest_values_trim(v);
    l->read.n_records = 0;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "records");
    for (size_t i = 0; i < v->n && i < (size_t)l->limit; i++) {
        write_record(call, (struct rest_read_record){
                               .partition = v->items[i]->key.partition,
                               .offset = v->items[i]->offset,
                               .record = v->items[i]->record});
    }
    if (v->only.n >= 0 && v->n == 0 && v->cut == NULL &&
        v->from.bytes.p == NULL && scan_of(l, l->key_partition) != NULL) {
        write_record(call,
                     (struct rest_read_record){.partition = l->key_partition,
                                               .offset = -1,
                                               .record = {.timestamp = -1,
                                                          .key = v->only.p,
                                                          .key_size = v->only.n,
                                                          .value_size = -1}});
    }
}

static void on_decoded(struct rest_call *call)
{
    const struct latest *l = call->state;
    (l->read.n_records == 0 ? fail_busy : send_page)(call);
}

static void on_written(struct rest_call *call)
{
    struct latest *l = call->state;
    count_memory(l);
    if (l->decodes && l->read.n_records > 0) {
        rest_decoding_write(call, on_decoded);
    } else {
        send_page(call);
    }
}

/* ---- the scan ------------------------------------------------------------ */
static bool add_record(struct rest_call *call, const struct rest_read_record *r)
{
    struct latest *l = call->state;
    scan_of(l, r->partition)->n_records++;
    latest_values_add(&l->values, r->partition, r->offset, &r->record);
    return true;
}

static void trim(struct rest_call *call)
{
    latest_values_trim(&((struct latest *)call->state)->values);
}

/* Takes the page's positions, and removes the complete partitions from the
 * read. Returns false if the call has ended. */
static bool advance(struct rest_call *call, struct latest *l)
{
    struct rest_read *read = &l->read;
    uint64_t now = env_now_ms(call->shard->env);
    int32_t n = read->n_positions;
    read->n_positions = 0;
    for (const struct rest_position *p = read->positions;
         p < read->positions + n; p++) {
        struct latest_scan *scan = scan_of(l, p->partition);
        if (p->deleted > 0) {
            rest_fail(call, HTTP_UNAVAILABLE,
                      "Records of partition %d were deleted while it was being "
                      "read. Try again.",
                      p->partition);
            return false;
        }
        if (p->offset > scan->position) {
            latest_scan_advance(scan, p->offset, p->end);
            l->moved_ms = now;
        }
        if (scan->position < scan->end) {
            read->positions[read->n_positions++] = *p;
        }
    }
    if (read->n_positions == 0 || now - l->moved_ms < LIMIT_REST_TIMEOUT_MS) {
        return true;
    }
    const struct rest_position *p = read->positions;
    return !rest_failed(
        call, p->error != KAFKA_NONE ? p->error : KAFKA_LEADER_NOT_AVAILABLE,
        WIRE_NULL_STR, "read partition %d of topic %s", p->partition,
        read->topic.p);
}

static void on_page(struct rest_call *call);

static void read_page(struct rest_call *call)
{
    struct latest *l = call->state;
    count_memory(l);
    /* Waiting for memory while holding some could block all reads. */
    if (l->home->closing || (l->counted_bytes > LIMIT_REST_INLINE &&
                             rest_shard_is_short_of_memory(l->home))) {
        fail_busy(call);
    } else {
        /* The wait keeps a leader that lags behind `end` from being polled. */
        rest_read_page(call, &l->read, 100, on_page);
    }
}

static void on_page(struct rest_call *call)
{
    struct latest *l = call->state;
    count_memory(l);
    if (!advance(call, l)) {
        return;
    }
    if (l->read.n_positions == 0 && l->values.only.n >= 0 &&
        !l->key_in_base64 && latest_values_saw_only_binary_keys(&l->values)) {
        rest_fail(
            call, HTTP_BAD_REQUEST,
            "The keys of topic %s are binary, such as keys with a schema. "
            "Give the key's bytes with key_encoding=base64, or omit `key`.",
            l->read.topic.p);
    } else if (l->read.n_positions == 0) {
        rest_work(call, l->values.bytes, write_records, on_written);
    } else if (latest_values_need_trim(&l->values)) {
        rest_work(call, l->values.bytes, trim, read_page);
    } else {
        read_page(call);
    }
}

static void on_ends(struct rest_call *call)
{
    struct latest *l = call->state;
    struct rest_read *read = &l->read;
    const struct image_topic *topic =
        image_topic_by_id(call->shard->image, &read->topic_id);
    if (l->values.only.n >= 0) {
        l->key_partition = key_partition(
            l->values.only.p, (size_t)l->values.only.n,
            topic != NULL ? topic->n_partitions : read->n_positions);
    }
    l->n_scans = read->n_positions;
    l->scans = REST_NEW(call, struct latest_scan, l->n_scans);
    for (int32_t i = 0; i < l->n_scans; i++) {
        struct rest_position *p = &read->positions[i];
        l->scans[i] =
            (struct latest_scan){.partition = p->partition, .end = p->offset};
        p->offset = REST_EARLIEST;
    }
    read->all_partitions = false;
    l->moved_ms = env_now_ms(call->shard->env);
    /* Also empty partitions get a Fetch, which checks the Read permission. */
    rest_read_page(call, read, 0, on_page);
}

/* ---- the query ----------------------------------------------------------- */
static bool read_keys(struct rest_call *call, struct latest *l)
{
    struct latest_values *v = &l->values;
    struct wire_str key = rest_query(call, "key");
    struct wire_str cursor = rest_query(call, "cursor");
    size_t room = call->request.query.n, n = 0;
    if (!rest_query_choice(call, "key_encoding", "utf8|base64",
                           &l->key_in_base64)) {
        return false;
    }
    v->only = (struct wire_bytes){(const uint8_t *)key.p, key.n};
    if (key.n >= 0 && l->key_in_base64) {
        uint8_t *bytes = arena_alloc(&call->arena, room);
        if (!base64_read(key.p, (size_t)key.n, bytes, room, &n)) {
            rest_fail(call, HTTP_BAD_REQUEST,
                      "The parameter `key` is not padded base64. Write + as "
                      "%%2B.");
            return false;
        }
        v->only = (struct wire_bytes){bytes, (int32_t)n};
    }
    if (cursor.n > 0) {
        struct http_text text = {cursor.p, (size_t)cursor.n};
        struct http_text number = http_text_take(&text, '.');
        uint8_t *bytes = arena_alloc(&call->arena, room);
        int64_t partition;
        if (!decimal_read(number.p, number.n, 0, INT32_MAX, &partition) ||
            !base64url_read(text.p, text.n, bytes, room, &n)) {
            rest_fail(call, HTTP_BAD_REQUEST,
                      "The cursor is not valid. Pass the cursor of an earlier "
                      "page of this route unchanged.");
            return false;
        }
        v->from = (struct latest_key){{bytes, (int32_t)n}, (int32_t)partition};
    }
    return true;
}

void v1_latest(struct rest_call *call)
{
    struct latest *l = call->state = REST_NEW(call, struct latest, 1);
    *l = (struct latest){.read = {.topic = rest_path(call, "topic"),
                                  .start = REST_LATEST,
                                  .needs_all = true,
                                  .each = add_record},
                         .values = {.budget = LIMIT_REST_PAGE},
                         .home = call_of(call)->home,
                         .limit = LIMIT_REST_RECORDS,
                         .encoding = RECORD_UTF8};
    if (!rest_query_is(call,
                       "key|key_encoding|cursor|partitions|limit|isolation|"
                       "encoding|decode|int64") ||
        !rest_query_int(call, "limit", 1, LIMIT_REST_RECORDS, &l->limit) ||
        !rest_query_choice(call, "encoding", RECORD_ENCODINGS, &l->encoding) ||
        !rest_query_choice(call, "decode", "false|true", &l->decodes) ||
        !read_keys(call, l) || !rest_read_select(call, &l->read)) {
        return;
    }
    for (int32_t i = 0; i < l->read.n_positions; i++) {
        if (l->read.positions[i].offset != REST_LATEST) {
            rest_fail(call, HTTP_BAD_REQUEST,
                      "This route reads whole partitions. Remove the offsets "
                      "from the parameter `partitions`.");
            return;
        }
    }
    if (l->decodes) {
        rest_decoding_begin(call, &l->read, (enum record_encoding)l->encoding);
    }
    rest_on_free(call, latest_free, l);
    rest_read_open(call, &l->read, on_ends);
}
