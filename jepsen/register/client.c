#include "jepsen/register/client.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "jepsen/support/random.h"
#include "partition/record/batch.h"
#include "partition/record/key_hash.h"
#include "schema/apis.h"

#define IF_END "flotilla-if-end"
#define IF_UNCHANGED "flotilla-if-unchanged"
#define VALUE_HEADER "value" /* a tombstone has one too */
#define VALUES_EACH 1000000000
#define HOT_KEYS 3
#define EPOCH_MAX 1000
#define TIMEOUT_MS 3000
#define THINK_MS 60
#define BACKOFF_MS 100

/* Key 0 is alone in its partition, so both forms of condition work for it. */
static int32_t partition_of(int key)
{
    return key == 0 ? 0 : 1;
}

static struct register_partition *op_partition(struct register_client *c)
{
    return &c->partitions[partition_of(c->op.key)];
}

void register_client_init(struct register_client *c)
{
    for (int key = 0, n = 0; key < REGISTER_KEYS; key++) {
        char *name = c->keys[key];
        do {
            snprintf(name, sizeof c->keys[key], "k%d", (uint8_t)n++);
        } while (key_partition(name, strlen(name), REGISTER_PARTITIONS) !=
                 partition_of(key));
        c->seen[key] = c->held[key] = (struct register_view){.offset = -1};
    }
    for (int i = 0; i < REGISTER_PARTITIONS; i++) {
        c->partitions[i].leader = -1;
    }
    c->producer_id = -1;
}

/* ---- operations ---------------------------------------------------------- */
static void record_op(struct register_client *c, const char *outcome,
                      int64_t now_ns)
{
    static const char *const names[] = {"", "read", "write", "cas", "create"};
    const struct register_op *op = &c->op;
    fprintf(c->history,
            "{\"client\":%" PRId64 ",\"key\":%d,\"f\":\"%s\",\"from\":%" PRId64
            ",\"to\":%" PRId64 ",\"header\":\"%s\",\"offset\":%" PRId64
            ",\"lost\":%d,\"outcome\":\"%s\",\"call\":%" PRId64
            ",\"return\":%" PRId64 "}\n",
            c->number, op->key, names[op->kind], op->from, op->to,
            op->header != NULL ? op->header : "", op->offset, op->lost, outcome,
            op->call_ns, now_ns);
    fflush(c->history);
}

/* Compares with the value of the key's last read, which may be long ago. */
static void begin_cas(struct register_client *c, int key)
{
    const struct register_view *view = &c->held[key];
    bool by_end = key == 0 && prng_chance(&c->prng, 3, 4);
    int64_t offset = prng_chance(&c->prng, 1, 2) ? view->end : view->offset + 1;
    c->op = (struct register_op){
        .kind = offset == 0 && !by_end ? OP_CREATE : OP_CAS,
        .key = key,
        .from = view->value,
        .offset = offset,
        .header = by_end ? IF_END : IF_UNCHANGED};
}

static void begin_after_read(struct register_client *c, int key)
{
    uint64_t draw = prng_below(&c->prng, 16);
    if (draw == 0) {
        c->op = (struct register_op){.kind = OP_WRITE, .key = key};
    } else if (draw == 1) {
        c->op = (struct register_op){
            .kind = OP_CREATE, .key = key, .header = IF_UNCHANGED};
    } else {
        begin_cas(c, key);
    }
}

/* Cold keys are seldom read and so seldom change. Their conditions reach back
 * across leader changes and compactions. */
static void begin_op(struct register_client *c)
{
    int key = (int)prng_below(
        &c->prng, prng_chance(&c->prng, 1, 3) ? REGISTER_KEYS : HOT_KEYS);
    if (prng_chance(&c->prng, key < HOT_KEYS ? 36 : 1, 48)) {
        c->op = (struct register_op){.kind = OP_READ, .key = key, .offset = -1};
    } else {
        begin_cas(c, key);
    }
}

static unsigned end_op(struct register_client *c)
{
    c->op.kind = OP_NONE;
    return (unsigned)prng_below(&c->prng, THINK_MS);
}

/* The operation continues once the leader has been looked up again. */
static unsigned retry(struct register_client *c)
{
    op_partition(c)->leader = -1;
    return (unsigned)prng_below(&c->prng, BACKOFF_MS);
}

/* ---- the topic, its leaders and the producer id -------------------------- */
static struct register_request create_topic(struct register_client *c)
{
    static const char *const settings[REGISTER_CONFIGS][2] = {
        {"append.conditions", "optional"},
        {"cleanup.policy", "compact"},
        {"segment.bytes", "4096"},
        {"min.cleanable.dirty.ratio", "0.01"},
        {"delete.retention.ms", "0"},
        {"message.timestamp.after.max.ms", "9223372036854775807"}};
    for (int i = 0; i < REGISTER_CONFIGS; i++) {
        c->body.create.configs[i] = (struct create_topics_request_config){
            wire_str_of(settings[i][0]), wire_str_of(settings[i][1])};
    }
    c->body.create.t = (struct create_topics_request_topic){
        .name = WIRE_STR(REGISTER_TOPIC),
        .num_partitions = REGISTER_PARTITIONS,
        .replication_factor = c->replication,
        .configs = c->body.create.configs,
        .n_configs = REGISTER_CONFIGS};
    c->body.create.q = (struct create_topics_request){
        .topics = &c->body.create.t, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    return (struct register_request){API_CREATE_TOPICS, 7, -1,
                                     &c->body.create.q};
}

static unsigned take_topic(struct register_client *c,
                           const struct create_topics_response *in)
{
    c->has_topic = in->topics[0].error_code == KAFKA_NONE ||
                   in->topics[0].error_code == KAFKA_TOPIC_ALREADY_EXISTS;
    return retry(c);
}

static struct register_request find_leaders(struct register_client *c)
{
    c->body.metadata.t =
        (struct metadata_request_topic){.name = WIRE_STR(REGISTER_TOPIC)};
    c->body.metadata.q =
        (struct metadata_request){.topics = &c->body.metadata.t, .n_topics = 1};
    return (struct register_request){API_METADATA, 9, -1, &c->body.metadata.q};
}

static unsigned take_leaders(struct register_client *c,
                             const struct metadata_response *in)
{
    for (int i = 0; i < in->topics[0].n_partitions; i++) {
        const struct metadata_response_partition *p =
            &in->topics[0].partitions[i];
        ASSERT(p->partition_index < REGISTER_PARTITIONS);
        c->partitions[p->partition_index].leader = p->leader_id;
    }
    return op_partition(c)->leader < 0 ? retry(c) : 0;
}

static struct register_request init_producer(struct register_client *c)
{
    init_producer_id_request_init(&c->body.init);
    c->body.init.transactional_id = WIRE_NULL_STR;
    return (struct register_request){API_INIT_PRODUCER_ID, 4, -1,
                                     &c->body.init};
}

static unsigned take_producer(struct register_client *c,
                              const struct init_producer_id_response *in)
{
    if (in->error_code != KAFKA_NONE) {
        return retry(c);
    }
    c->producer_id = in->producer_id;
    c->epoch = in->producer_epoch;
    return 0;
}

/* Like Java's producer after a failed batch. */
static void bump_epoch(struct register_client *c)
{
    if (++c->epoch > EPOCH_MAX) {
        c->producer_id = -1;
    }
    for (int i = 0; i < REGISTER_PARTITIONS; i++) {
        c->partitions[i].sequence = 0;
    }
}

/* ---- reads --------------------------------------------------------------- */
static struct register_request list_end(struct register_client *c)
{
    c->body.list.p = (struct list_offsets_request_partition){
        .partition_index = partition_of(c->op.key),
        .current_leader_epoch = -1,
        .timestamp = -1};
    c->body.list.t = (struct list_offsets_request_topic){
        WIRE_STR(REGISTER_TOPIC), &c->body.list.p, 1};
    c->body.list.q = (struct list_offsets_request){
        .replica_id = -1, .topics = &c->body.list.t, .n_topics = 1};
    return (struct register_request){API_LIST_OFFSETS, 7,
                                     op_partition(c)->leader, &c->body.list.q};
}

static struct register_request fetch(struct register_client *c)
{
    c->body.fetch.p = (struct fetch_request_partition){
        .partition = partition_of(c->op.key),
        .current_leader_epoch = -1,
        .fetch_offset = op_partition(c)->position,
        .last_fetched_epoch = -1,
        .partition_max_bytes = 1 << 20};
    c->body.fetch.t =
        (struct fetch_request_topic){.topic = WIRE_STR(REGISTER_TOPIC),
                                     .partitions = &c->body.fetch.p,
                                     .n_partitions = 1};
    fetch_request_init(&c->body.fetch.q);
    c->body.fetch.q.topics = &c->body.fetch.t;
    c->body.fetch.q.n_topics = 1;
    return (struct register_request){API_FETCH, 12, op_partition(c)->leader,
                                     &c->body.fetch.q};
}

/* A view does not extend across a gap, where compaction may have removed a
 * tombstone. Such a key cannot be read until its next record. */
static void see_record(struct register_client *c, int64_t offset,
                       const struct batch_record *record)
{
    struct wire_str name = {(const char *)record->key, record->key_size};
    const uint8_t *at = record->headers;
    struct record_header header;
    char text[24];
    bool has_value = batch_record_header(record, &at, &header);
    ASSERT(has_value);
    snprintf(text, sizeof text, "%.*s", header.value_size, header.value);
    for (int key = 0; key < REGISTER_KEYS; key++) {
        struct register_view *view = &c->seen[key];
        if (wire_str_is(name, c->keys[key])) {
            *view = (struct register_view){strtoll(text, NULL, 10), offset,
                                           offset + 1};
        } else if (partition_of(key) == partition_of(c->op.key) &&
                   view->end == offset) {
            view->end++;
        }
    }
}

static void see_batches(struct register_client *c, struct wire_records in)
{
    int64_t *position = &op_partition(c)->position;
    size_t left = in.n > 0 ? (size_t)in.n : 0;
    struct batch_header h;
    while (batch_header_read(in.p, left, &h) == ERR_OK &&
           batch_size(&h) <= left) {
        struct batch_records records;
        struct batch_record record;
        enum err status =
            batch_records_open(&records, in.p, batch_size(&h), 1 << 20);
        ASSERT(status == ERR_OK && batch_last_offset(&h).v >= *position);
        while (batch_records_next(&records, &record)) {
            see_record(c, h.base_offset.v + record.offset_delta, &record);
        }
        batch_records_close(&records);
        *position = batch_last_offset(&h).v + 1;
        in.p += batch_size(&h);
        left -= batch_size(&h);
    }
}

static unsigned continue_read(struct register_client *c, int64_t now_ns)
{
    int key = c->op.key;
    if (op_partition(c)->position < c->op.offset) {
        return 0;
    }
    c->held[key] = c->seen[key];
    if (c->held[key].end >= c->op.offset) {
        c->op.from = c->op.to = c->held[key].value;
        record_op(c, "ok", now_ns);
    }
    begin_after_read(c, key);
    return (unsigned)prng_below(&c->prng, THINK_MS / 4);
}

static unsigned take_end(struct register_client *c,
                         const struct list_offsets_response *in, int64_t now_ns)
{
    if (in->topics[0].partitions[0].error_code != KAFKA_NONE) {
        return retry(c);
    }
    c->op.offset = in->topics[0].partitions[0].offset;
    return continue_read(c, now_ns);
}

static unsigned take_records(struct register_client *c,
                             const struct fetch_response *in, int64_t now_ns)
{
    int64_t before = op_partition(c)->position;
    if (in->n_responses > 0) {
        see_batches(c, in->responses[0].partitions[0].records);
    }
    return op_partition(c)->position > before ? continue_read(c, now_ns)
                                              : retry(c);
}

/* ---- writes -------------------------------------------------------------- */
static struct record_header number_header(const char *name, int64_t number,
                                          char text[24])
{
    int size = snprintf(text, 24, "%" PRId64, number);
    return (struct record_header){(const uint8_t *)name, (int32_t)strlen(name),
                                  (const uint8_t *)text, size};
}

static void build_batch(struct register_client *c, int64_t wall_ms)
{
    struct register_op *op = &c->op;
    bool deletes =
        c->deletes && prng_chance(&c->prng, 1, op->key < HOT_KEYS ? 8 : 2);
    char value[24], offset[24];
    struct batch_builder b;
    const uint8_t *batch = NULL;
    op->to = (c->number * VALUES_EACH + ++c->n_values) * (deletes ? -1 : 1);
    struct record_header headers[2] = {
        number_header(VALUE_HEADER, op->to, value)};
    if (op->header != NULL) {
        headers[1] = number_header(op->header, op->offset, offset);
    }
    batch_builder_init(&b, CODEC_NONE);
    b.producer_id = c->producer_id;
    b.producer_epoch = c->epoch;
    b.base_sequence = op_partition(c)->sequence;
    batch_builder_add(&b, wall_ms, c->keys[op->key],
                      (int32_t)strlen(c->keys[op->key]), deletes ? NULL : value,
                      deletes ? -1 : headers[0].value_size, headers,
                      op->header != NULL ? 2 : 1);
    enum err status = batch_builder_finish(&b, &batch, &op->size);
    ASSERT(status == ERR_OK && op->size <= sizeof op->batch);
    memcpy(op->batch, batch, op->size);
    batch_builder_free(&b);
}

static struct register_request produce(struct register_client *c,
                                       int64_t wall_ms)
{
    if (c->op.size == 0) {
        build_batch(c, wall_ms);
    }
    c->body.produce.p = (struct produce_request_partition){
        .index = partition_of(c->op.key),
        .records = {.p = c->op.batch, .n = (int32_t)c->op.size}};
    c->body.produce.t =
        (struct produce_request_topic){.name = WIRE_STR(REGISTER_TOPIC),
                                       .partition_data = &c->body.produce.p,
                                       .n_partition_data = 1};
    c->body.produce.q =
        (struct produce_request){.transactional_id = WIRE_NULL_STR,
                                 .acks = -1,
                                 .timeout_ms = TIMEOUT_MS,
                                 .topic_data = &c->body.produce.t,
                                 .n_topic_data = 1};
    return (struct register_request){API_PRODUCE, 9, op_partition(c)->leader,
                                     &c->body.produce.q};
}

static unsigned fail_write(struct register_client *c, const char *outcome,
                           int64_t now_ns)
{
    record_op(c, outcome, now_ns);
    bump_epoch(c);
    return end_op(c);
}

/* Sends the same batch again, or sometimes times out. Only a cas does, because
 * other writes can apply at any later time, which slows the checker down. */
static unsigned lose_response(struct register_client *c, int64_t now_ns)
{
    c->op.lost++;
    if (c->op.kind == OP_CAS && prng_chance(&c->prng, 1, 16)) {
        return fail_write(c, "unknown", now_ns);
    }
    return retry(c);
}

static unsigned take_conflict(struct register_client *c, bool too_old,
                              int64_t now_ns)
{
    /* An earlier attempt may still be in flight. It fails too, unless the
     * reason is one that can pass: a key can be deleted and compacted away. */
    if (c->op.lost > 0 && (too_old || c->op.kind == OP_CREATE)) {
        return fail_write(c, "unknown", now_ns);
    }
    return fail_write(c, too_old ? "too-old" : "conflict", now_ns);
}

static bool is_retriable(int16_t error)
{
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
           error == KAFKA_REQUEST_TIMED_OUT ||
           error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KAFKA_LEADER_NOT_AVAILABLE ||
           error == KAFKA_NOT_ENOUGH_REPLICAS ||
           error == KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND ||
           error == KAFKA_KAFKA_STORAGE_ERROR;
}

static unsigned take_produced(struct register_client *c,
                              const struct produce_response *response,
                              int64_t now_ns)
{
    const struct produce_response_partition *in =
        &response->responses[0].partition_responses[0];
    char message[160] = "";
    if (in->error_message.n > 0) {
        snprintf(message, sizeof message, "%.*s", in->error_message.n,
                 in->error_message.p);
    }
    bool conflicts = in->error_code == KAFKA_INVALID_RECORD &&
                     strstr(message, "Condition failed") == message;
    if (in->error_code != KAFKA_NONE && !conflicts &&
        !is_retriable(in->error_code)) {
        snprintf(c->problem, sizeof c->problem, "a write failed with %s: %s",
                 kafka_error_name(in->error_code), message);
        return fail_write(c, "unknown", now_ns);
    }
    /* Faults alone lose too few responses. */
    if (is_retriable(in->error_code) || prng_chance(&c->prng, 1, 16)) {
        return lose_response(c, now_ns);
    }
    if (conflicts) {
        return take_conflict(c, strstr(message, "too old to check") != NULL,
                             now_ns);
    }
    c->swaps += c->op.kind != OP_WRITE;
    op_partition(c)->sequence++;
    record_op(c, "ok", now_ns);
    return end_op(c);
}

/* ---- for the owner ------------------------------------------------------- */
static struct register_request next_request(struct register_client *c,
                                            int64_t now_ns, int64_t wall_ms)
{
    if (!c->has_topic) {
        return create_topic(c);
    }
    if (c->producer_id < 0) {
        return init_producer(c);
    }
    if (c->op.kind == OP_NONE) {
        begin_op(c);
    }
    if (op_partition(c)->leader < 0) {
        return find_leaders(c);
    }
    if (c->op.call_ns == 0) {
        c->op.call_ns = now_ns;
    }
    if (c->op.kind != OP_READ) {
        return produce(c, wall_ms);
    }
    return c->op.offset < 0 ? list_end(c) : fetch(c);
}

struct register_request register_client_next(struct register_client *c,
                                             int64_t now_ns, int64_t wall_ms)
{
    struct register_request request = next_request(c, now_ns, wall_ms);
    c->api_key = request.api_key;
    return request;
}

unsigned register_client_take(struct register_client *c, const void *response,
                              int64_t now_ns)
{
    if (response == NULL) {
        return c->api_key == API_PRODUCE ? lose_response(c, now_ns) : retry(c);
    }
    switch (c->api_key) {
        case API_CREATE_TOPICS:
            return take_topic(c, response);
        case API_INIT_PRODUCER_ID:
            return take_producer(c, response);
        case API_METADATA:
            return take_leaders(c, response);
        case API_LIST_OFFSETS:
            return take_end(c, response, now_ns);
        case API_FETCH:
            return take_records(c, response, now_ns);
        default:
            return take_produced(c, response, now_ns);
    }
}

void register_client_stop(struct register_client *c, int64_t now_ns)
{
    if (c->op.kind != OP_NONE && c->op.size > 0) {
        (void)fail_write(c, "unknown", now_ns);
    }
}
