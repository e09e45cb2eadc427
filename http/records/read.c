/* Fetches and decodes the pages of a read. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/mem.h"
#include "broker/shard/shard.h"
#include "http/call/controller.h"
#include "http/call/kafka.h"
#include "http/limits.h"
#include "http/records/cursor.h"
#include "http/records/read_impl.h"
#include "http/records/topic.h"
#include "partition/limits.h"
#include "schema/fetch.h"
#include "schema/list_offsets.h"

/* What a record and a header add to a page, besides their bytes. */
#define RECORD_COST 64
#define HEADER_COST 16
/* The approximate size of a stored record's length and delta fields. */
#define RECORD_FRAMING 12
/* The longest wait of one Fetch. New partitions are noticed only between
 * fetches. */
#define FETCH_WAIT_MS 5000

void reading_drop_round(struct reading *g)
{
    g->home->fetched_bytes -= g->fetched_bytes;
    g->fetched_bytes = 0;
    arena_free(&g->round);
}

static void reading_free(void *arg)
{
    struct reading *g = arg;
    reading_drop_round(g);
    buffer_free(&g->cursor);
    mem_free(g->lookbacks);
}

static struct reading *reading_of(struct rest_call *call)
{
    struct call *c = call_of(call);
    if (c->reading == NULL) {
        c->reading = REST_NEW(call, struct reading, 1);
        c->reading->home = c->home;
        rest_on_free(call, reading_free, c->reading);
    }
    return c->reading;
}

struct reading *reading_begin(struct rest_call *call, struct rest_read *read,
                              rest_step done)
{
    struct reading *g = reading_of(call);
    g->read = read;
    g->done = done;
    g->begun_ms = env_now_ms(call->shard->env);
    g->attempts = 0;
    return g;
}

bool reading_failed(struct rest_call *call, int16_t code, int32_t partition)
{
    struct wire_str topic = reading_of(call)->read->topic;
    return rest_failed(call, code, WIRE_NULL_STR,
                       "read partition %d of topic %.*s", partition, topic.n,
                       topic.p);
}

struct rest_position *rest_read_position(const struct rest_read *read,
                                         int32_t partition)
{
    if (read->n_positions == 0) {
        return NULL;
    }
    return bsearch(&partition, read->positions, (size_t)read->n_positions,
                   sizeof *read->positions, rest_partition_order);
}

bool rest_read_is_at_end(const struct rest_read *read)
{
    for (int32_t i = 0; i < read->n_positions; i++) {
        const struct rest_position *p = &read->positions[i];
        if (p->error != KAFKA_NONE || p->end < 0 || p->offset < p->end) {
            return false;
        }
    }
    return true;
}

const char *rest_read_cursor(struct rest_call *call,
                             const struct rest_read *read)
{
    struct reading *g = reading_of(call);
    cursor_write(read, &g->cursor);
    return (const char *)g->cursor.data;
}

/* ---- decoding, perhaps on a worker thread -------------------------------- */
bool reading_batch_at(const struct fetch_response_partition *result, size_t at,
                      struct batch_header *h)
{
    size_t size =
        result != NULL && result->records.n > 0 ? (size_t)result->records.n : 0;
    return at < size &&
           batch_header_read(result->records.p + at, size - at, h) == ERR_OK &&
           batch_size(h) <= size - at;
}

/* When a marker ends an aborted transaction, that transaction is removed from
 * result->aborted_transactions. */
bool reading_is_hidden(const struct fetch_response_partition *result,
                       const struct batch_header *h)
{
    bool marker = (h->attributes & BATCH_CONTROL) != 0;
    bool aborted = false;
    if ((h->attributes & BATCH_TRANSACTIONAL) == 0) {
        return marker;
    }
    for (int32_t i = 0; i < result->n_aborted_transactions; i++) {
        struct fetch_response_aborted_transaction *t =
            &result->aborted_transactions[i];
        if (t->producer_id == h->producer_id &&
            t->first_offset <= batch_last_offset(h).v) {
            aborted = true;
            t->first_offset = marker ? INT64_MAX : t->first_offset;
        }
    }
    return marker || aborted;
}

static size_t cost_of(const struct batch_record *r)
{
    return (size_t)(RECORD_COST + r->key_size + r->value_size) +
           r->headers_size + (size_t)r->n_headers * HEADER_COST;
}

/* Charges a record's bytes to the quota. A batch is charged at most its
 * compressed size, of which `*left` is still uncharged. */
static void count_for_quota(struct reading *g, const struct batch_record *r,
                            size_t *left)
{
    size_t bytes = (size_t)(RECORD_FRAMING + r->key_size + r->value_size) +
                   r->headers_size;
    bytes = bytes < *left ? bytes : *left;
    *left -= bytes;
    g->quota_bytes += bytes;
}

/* Passes the batch's records to the read's `each`. Returns true if the whole
 * batch was consumed. */
static bool decode_batch(struct rest_call *call, struct rest_position *p,
                         const uint8_t *batch, const struct batch_header *h)
{
    struct reading *g = reading_of(call);
    struct rest_read_record r = {.partition = p->partition, .batch = h};
    struct batch_records records;
    size_t uncounted = batch_size(h);
    enum err e =
        batch_records_open(&records, batch, batch_size(h), LIMIT_BATCH_PLAIN);
    while (e == ERR_OK && !g->full) {
        if (!batch_records_next(&records, &r.record)) {
            e = records.status;
            break;
        }
        r.offset = h->base_offset.v + r.record.offset_delta;
        if (r.offset >= p->offset) {
            p->offset = r.offset + 1;
            g->read->n_records++;
            g->page_bytes += cost_of(&r.record);
            count_for_quota(g, &r.record, &uncounted);
            g->full = !g->read->each(call, &r) ||
                      g->page_bytes >= LIMIT_REST_PAGE ||
                      g->quota_bytes >= g->quota_bytes_max;
        }
    }
    batch_records_close(&records);
    if (e != ERR_OK && g->read->n_records == 0) {
        rest_fail(call, HTTP_UNPROCESSABLE,
                  "Cannot decode the batch at offset %" PRId64
                  " of partition %d: %s. Use a Kafka client, or continue at "
                  "offset %" PRId64 ".",
                  h->base_offset.v, p->partition, err_text(e),
                  batch_last_offset(h).v + 1);
    }
    g->full |= e != ERR_OK;
    return !g->full;
}

static void decode_partition(struct rest_call *call, struct rest_position *p,
                             const struct fetch_response_partition *result)
{
    struct batch_header h;
    for (size_t at = 0; reading_batch_at(result, at, &h);
         at += batch_size(&h)) {
        if (!reading_is_hidden(result, &h) && h.record_count > 0 &&
            !decode_batch(call, p, result->records.p + at, &h)) {
            return;
        }
        if (p->offset <= batch_last_offset(&h).v) {
            p->offset = batch_last_offset(&h).v + 1;
            reading_of(call)->moved = true;
        }
    }
}

/* Decodes the fetched batches into a page. So that no partition starves, the
 * next page starts after the first partition that had records in this page. */
static void decode(struct rest_call *call)
{
    struct reading *g = reading_of(call);
    struct rest_read *read = g->read;
    int32_t first = read->first;
    if (call_of(call)->work.congested) {
        /* Decode nothing, because earlier pages in the worker queue have used
         * up the memory. */
        return;
    }
    for (int32_t n = 0; n < read->n_positions && !g->full; n++) {
        int32_t i = (first + n) % read->n_positions;
        bool empty = read->n_records == 0;
        decode_partition(call, &read->positions[i], g->results[i]);
        if (empty && read->n_records > 0) {
            read->first = (i + 1) % read->n_positions;
        }
    }
}

/* ---- fetching ------------------------------------------------------------ */
static void fetch(struct rest_call *call);

static void end_page(struct rest_call *call)
{
    struct reading *g = reading_of(call);
    reading_drop_round(g);
    g->done(call);
}

/* Called when the page has been charged to the quota. Delays the page by
 * `throttle_ms`, because HTTP clients do not throttle themselves. */
static void on_counted(void *arg, uint32_t throttle_ms)
{
    struct rest_call *call = arg;
    struct reading *g = reading_of(call);
    if (!rest_release(call)) {
        return;
    }
    if (throttle_ms == 0 || g->home->closing) {
        end_page(call);
        return;
    }
    g->fetched_bytes = g->page_bytes;
    g->home->fetched_bytes += g->fetched_bytes;
    rest_after(call, throttle_ms, end_page);
}

/* Ends the page, or fetches again. An empty page before the end of the
 * partitions suggests a leader change, so fetching then continues for up to
 * LIMIT_REST_PARTIAL_MS, even beyond the client's wait time. */
static void after_round(struct rest_call *call)
{
    struct reading *g = reading_of(call);
    uint64_t spent = env_now_ms(call->shard->env) - g->begun_ms;
    bool at_end = rest_read_is_at_end(g->read);
    reading_drop_round(g);
    if (g->read->n_records > 0 || g->full || g->home->closing ||
        (spent >= g->wait_ms &&
         (at_end || g->read->impatient || spent >= LIMIT_REST_PARTIAL_MS))) {
        rest_hold(call);
        throttle_page(&g->quota, g->quota_bytes);
    } else {
        rest_after(call,
                   at_end || g->moved ? 0 : rest_backoff_ms(g->attempts++),
                   fetch);
    }
}

static void on_first_offsets(struct rest_call *call, const void *response)
{
    const struct list_offsets_response *r = response;
    struct reading *g = reading_of(call);
    for (int32_t i = 0; r->n_topics > 0 && i < r->topics->n_partitions; i++) {
        const struct list_offsets_response_partition *first =
            &r->topics->partitions[i];
        struct rest_position *p =
            rest_read_position(g->read, first->partition_index);
        if (p == NULL) {
            continue;
        }
        p->error = first->error_code;
        p->end = -1;
        if (p->error == KAFKA_NONE && p->offset >= first->offset) {
            if (!g->read->lenient) {
                (void)reading_failed(call, KAFKA_OFFSET_OUT_OF_RANGE,
                                     p->partition);
                return;
            }
            p->error = KAFKA_OFFSET_OUT_OF_RANGE;
            g->full = true;
        }
        if (p->error == KAFKA_NONE) {
            p->deleted += first->offset - p->offset;
            p->offset = first->offset;
            g->moved = true;
        }
    }
    after_round(call);
}

/* Looks up the log start offset of each partition with OFFSET_OUT_OF_RANGE.
 * That error does not say whether the offset was deleted or is beyond the
 * end. */
static void skip_deleted(struct rest_call *call)
{
    struct reading *g = reading_of(call);
    const struct rest_read *read = g->read;
    struct list_offsets_request_topic topic = {
        .name = read->topic,
        .partitions = arena_array(&g->round, (size_t)read->n_positions,
                                  sizeof *topic.partitions)};
    for (int32_t i = 0; i < read->n_positions; i++) {
        if (read->positions[i].error == KAFKA_OFFSET_OUT_OF_RANGE) {
            topic.partitions[topic.n_partitions++] =
                (struct list_offsets_request_partition){
                    .partition_index = read->positions[i].partition,
                    .current_leader_epoch = -1,
                    .timestamp = REST_EARLIEST};
        }
    }
    if (topic.n_partitions == 0) {
        after_round(call);
    } else {
        reading_list_offsets(call, &topic, on_first_offsets);
    }
}

/* Handles one partition's Fetch result. Returns false if the call has ended. */
static bool take_result(struct rest_call *call,
                        const struct fetch_response_partition *result)
{
    struct reading *g = reading_of(call);
    struct rest_position *p =
        rest_read_position(g->read, result->partition_index);
    int16_t code = result->error_code;
    if (p == NULL) {
        return true;
    }
    p->error = KAFKA_NONE;
    if (code == KAFKA_NONE) {
        p->end = g->read->uncommitted ? result->high_watermark
                                      : result->last_stable_offset;
        g->results[p - g->read->positions] = result;
        g->fetched_bytes +=
            result->records.n > 0 ? (size_t)result->records.n : 0;
    } else if (code == KAFKA_OFFSET_OUT_OF_RANGE) {
        p->error = code;
    } else if (rest_topic_may_recover(call, &g->read->topic_id, code)) {
        p->error = rest_as_retriable(code);
    } else if (g->read->lenient && rest_status_of(code) == HTTP_NOT_FOUND) {
        p->error = code;
        g->full = true;
    } else {
        return !reading_failed(call, code, p->partition);
    }
    return true;
}

/* Estimates the bytes to decode. Any compressed batch counts as SIZE_MAX,
 * because a small batch can expand enormously. */
static size_t decoding_cost(const struct reading *g)
{
    struct batch_header h;
    for (int32_t i = 0;
         i < g->read->n_positions && g->fetched_bytes <= LIMIT_REST_INLINE;
         i++) {
        for (size_t at = 0; reading_batch_at(g->results[i], at, &h);
             at += batch_size(&h)) {
            if (batch_codec(&h) != CODEC_NONE) {
                return SIZE_MAX;
            }
        }
    }
    return g->fetched_bytes;
}

static void skip_round(struct rest_call *call)
{
    const struct rest_read *read = reading_of(call)->read;
    for (int32_t i = 0; i < read->n_positions; i++) {
        read->positions[i].error = KAFKA_BROKER_NOT_AVAILABLE;
    }
    after_round(call);
}

static void on_fetched(struct rest_call *call, const void *response)
{
    const struct fetch_response *r = response;
    struct reading *g = reading_of(call);
    bool alive = true;
    if (r == NULL || r->error_code != KAFKA_NONE ||
        rest_shard_is_short_of_memory(g->home)) {
        skip_round(call);
        return;
    }
    g->results =
        arena_array(&g->round, (size_t)g->read->n_positions, sizeof(void *));
    for (int32_t t = 0; t < r->n_responses; t++) {
        for (int32_t i = 0; alive && i < r->responses[t].n_partitions; i++) {
            alive = take_result(call, &r->responses[t].partitions[i]);
        }
    }
    g->home->fetched_bytes += g->fetched_bytes;
    rest_work(call, decoding_cost(g), decode, skip_deleted);
}

/* The Fetch's maximum wait: 0 unless the read is at the end of all
 * partitions. */
static int32_t fetch_wait_ms(struct rest_call *call, const struct reading *g)
{
    uint64_t spent = env_now_ms(call->shard->env) - g->begun_ms;
    if (spent >= g->wait_ms || !rest_read_is_at_end(g->read)) {
        return 0;
    }
    return g->wait_ms - spent < FETCH_WAIT_MS ? (int32_t)(g->wait_ms - spent)
                                              : FETCH_WAIT_MS;
}

void reading_fetch(struct rest_call *call, const int64_t *offsets,
                   int32_t max_bytes, int32_t wait_ms, rest_kafka_done done)
{
    struct reading *g = reading_of(call);
    const struct rest_read *read = g->read;
    struct fetch_request in;
    struct fetch_request_topic topic = {
        .topic_id = read->topic_id,
        .partitions = arena_array(&g->round, (size_t)read->n_positions,
                                  sizeof *topic.partitions)};
    fetch_request_init(&in);
    in.max_wait_ms = wait_ms;
    in.min_bytes = 1;
    in.max_bytes = max_bytes;
    in.isolation_level = (int8_t)!read->uncommitted;
    in.topics = &topic;
    in.n_topics = 1;
    for (int32_t n = 0; n < read->n_positions; n++) {
        int32_t i = (read->first + n) % read->n_positions;
        if (offsets[i] < 0) {
            continue;
        }
        topic.partitions[topic.n_partitions++] =
            (struct fetch_request_partition){
                .partition = read->positions[i].partition,
                .current_leader_epoch = -1,
                .fetch_offset = offsets[i],
                .last_fetched_epoch = -1,
                .log_start_offset = -1,
                .partition_max_bytes = in.max_bytes};
    }
    rest_kafka_with(call,
                    &(struct rest_kafka_options){.api_key = API_FETCH,
                                                 .version = 13,
                                                 .request = &in,
                                                 .done = done,
                                                 .paged = true,
                                                 .retry_ms = REST_NO_RETRY,
                                                 .arena = &g->round,
                                                 .optional = true});
}

static void send_fetch(struct rest_call *call)
{
    struct reading *g = reading_of(call);
    const struct rest_read *read = g->read;
    int32_t most = (int32_t)LIMIT_REST_PAGE;
    arena_free(&g->round);
    int64_t *offsets =
        arena_array(&g->round, (size_t)read->n_positions, sizeof *offsets);
    for (int32_t i = 0; i < read->n_positions; i++) {
        offsets[i] = read->positions[i].offset;
    }
    if (read->fetch_bytes > 0 && read->fetch_bytes < most) {
        most = read->fetch_bytes;
    }
    reading_fetch(call, offsets, most, fetch_wait_ms(call, g), on_fetched);
}

static void fetch(struct rest_call *call)
{
    struct reading *g = reading_of(call);
    const struct image_topic *topic =
        image_topic_by_id(call->shard->image, &g->read->topic_id);
    g->moved = false;
    if (g->read->all_partitions && topic != NULL &&
        !reading_add_partitions(call, topic->n_partitions, 0)) {
        return;
    }
    if (topic == NULL && !call_of(call)->synced) {
        rest_metadata_sync(call, fetch);
    } else if (rest_shard_is_short_of_memory(g->home)) {
        rest_after(call, 0, skip_round);
    } else if (g->read->n_positions == 0) {
        rest_after(call, g->wait_ms, g->done);
    } else {
        reading_resolve(call, send_fetch);
    }
}

void rest_read_page(struct rest_call *call, struct rest_read *read,
                    int32_t wait_ms, rest_step done)
{
    struct reading *g = reading_begin(call, read, done);
    g->wait_ms = wait_ms > 0 ? (uint64_t)wait_ms : 0;
    struct route_identity id = rest_identity_of(call);
    g->quota = (struct page_quota){
        .shard = call->shard,
        .client = {wire_str_of(id.principal), wire_str_of(id.client_id),
                   wire_str_of(id.host)},
        .done = on_counted,
        .arg = call};
    g->quota_bytes_max = throttle_page_max(&g->quota, LIMIT_REST_PAGE);
    g->page_bytes = g->quota_bytes = 0;
    g->full = false;
    read->n_records = 0;
    for (int32_t i = 0; i < read->n_positions; i++) {
        read->positions[i].deleted = 0;
        read->positions[i].end = -1;
    }
    fetch(call);
}
