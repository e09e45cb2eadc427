#include "tools/commands/records/direct_producer.h"

#include "base/mem.h"
#include "partition/record/key_hash.h"
#include "schema/init_producer_id.h"
#include "schema/produce.h"

static int16_t init_producer(struct direct_producer *d, struct rest_record *r,
                             struct arena *a)
{
    const struct client_request call = {
        .cli = d->routes.cli,
        .timeout_ms = client_attempt_ms(d->routes.cli),
        .api = API_INIT_PRODUCER_ID,
        .version = 1};
    const struct init_producer_id_request in = {
        .transactional_id = WIRE_NULL_STR,
        .producer_id = -1,
        .producer_epoch = -1};
    struct init_producer_id_response out;
    if (!routes_refresh(&d->routes, call.timeout_ms) ||
        d->routes.metadata.n_topics != 1 ||
        !client_request(&call, &in, a, &out)) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    const struct metadata_response_topic *topic = d->routes.metadata.topics;
    if (out.error_code != KAFKA_NONE || topic->error_code != KAFKA_NONE) {
        return out.error_code != KAFKA_NONE ? out.error_code
                                            : topic->error_code;
    }
    if (r->partition < 0 && r->key.n >= 0) {
        r->partition =
            key_partition(r->key.p, (size_t)r->key.n, topic->n_partitions);
    } else if (r->partition < 0 && topic->n_partitions == 1) {
        r->partition = 0;
    }
    if (r->partition < 0 || r->partition >= topic->n_partitions) {
        return RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION;
    }
    d->id = out.producer_id;
    d->epoch = out.producer_epoch;
    d->n_sequences = topic->n_partitions;
    mem_free(d->sequences);
    d->sequences = mem_zalloc((size_t)d->n_sequences * sizeof *d->sequences);
    return KAFKA_NONE;
}

static struct wire_bytes copy(struct arena *a, const void *data, size_t size)
{
    return data == NULL
               ? (struct wire_bytes){NULL, -1}
               : (struct wire_bytes){arena_copy(a, data, size), (int32_t)size};
}

struct rest_record direct_record(const struct line_record *r, int64_t timestamp,
                                 struct arena *arena)
{
    size_t n = r->headers != NULL ? rd_kafka_header_cnt(r->headers) : 0;
    struct record_header *headers = arena_array(arena, n + 1, sizeof *headers);
    size_t n_options = n - r->n_json_headers; /* from --header */
    for (size_t i = 0; i < n; i++) {
        const char *name;
        const void *data;
        size_t size;
        (void)rd_kafka_header_get_all(r->headers, i, &name, &data, &size);
        struct wire_bytes value = copy(arena, data, size);
        struct wire_bytes key = copy(
            arena, name,
            i < n_options ? strlen(name)
                          : (size_t)r->json_headers[i - n_options].key_size);
        headers[i] = (struct record_header){key.p, key.n, value.p, value.n};
    }
    return (struct rest_record){.key = copy(arena, r->key, r->key_n),
                                .value = copy(arena, r->value, r->value_n),
                                .headers = headers,
                                .n_headers = (int32_t)n,
                                .partition = r->partition,
                                .timestamp = timestamp};
}

static bool encode(const struct direct_producer *d, const struct rest_record *r,
                   struct arena *a, struct wire_records *out)
{
    size_t size;
    struct batch_builder b = {.codec = d->codec,
                              .producer_id = d->id,
                              .producer_epoch = d->epoch,
                              .base_sequence = d->sequences[r->partition]};
    const uint8_t *batch;
    batch_builder_add(&b, r->timestamp, r->key.p, r->key.n, r->value.p,
                      r->value.n, r->headers, r->n_headers);
    bool ok = batch_builder_finish(&b, &batch, &size) == ERR_OK;
    if (ok) {
        *out = (struct wire_records){.p = arena_copy(a, batch, size),
                                     .n = (int32_t)size};
    }
    batch_builder_free(&b);
    return ok;
}

static int16_t send_once(struct direct_producer *d, struct rest_record *r,
                         struct arena *a)
{
    const struct metadata_response *m = &d->routes.metadata;
    node_id leader = routes_leader(
        &d->routes, m->n_topics == 1 ? m->topics : NULL, r->partition);
    const struct client_request call = {
        .cli = d->routes.cli,
        .address = routes_address(&d->routes, leader),
        .timeout_ms = client_attempt_ms(d->routes.cli),
        .api = API_PRODUCE,
        .version = 8,
        .or_older = true};
    struct produce_request_partition partition = {.index = r->partition};
    struct produce_request_topic topic = {.name = *d->routes.topics,
                                          .partition_data = &partition,
                                          .n_partition_data = 1};
    const struct produce_request in = {.transactional_id = WIRE_NULL_STR,
                                       .acks = -1,
                                       .timeout_ms = call.timeout_ms,
                                       .topic_data = &topic,
                                       .n_topic_data = 1};
    struct produce_response out;
    if (!encode(d, r, a, &partition.records)) {
        return RD_KAFKA_RESP_ERR__BAD_COMPRESSION;
    }
    if (!client_request(&call, &in, a, &out) || out.n_responses != 1 ||
        out.responses->n_partition_responses != 1) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    const struct produce_response_partition *result =
        out.responses->partition_responses;
    if (result->error_message.n > 0) {
        snprintf(d->message, sizeof d->message, "%.*s", result->error_message.n,
                 result->error_message.p);
    }
    r->offset = result->base_offset;
    return result->error_code;
}

void direct_producer_send(struct direct_producer *d, struct rest_record *r)
{
    bool uncertain = false; /* an attempt may have written the record */
    r->message = d->message;
    client_restart_timeout();
    do {
        struct arena a = {0};
        r->error = KAFKA_NONE;
        d->message[0] = '\0';
        if (r->partition < 0 || r->partition >= d->n_sequences) {
            r->error = init_producer(d, r, &a);
        }
        if (r->error == KAFKA_NONE) {
            r->error = send_once(d, r, &a);
            uncertain |= error_is_retriable(r->error) ||
                         r->error == KAFKA_UNKNOWN_SERVER_ERROR;
        }
        arena_free(&a);
    } while (partition_error_is_retriable(r->error) &&
             routes_retry(&d->routes, KAFKA_ANY_BROKER));
    /* After a failure or the last sequence number, use a new id. */
    if (r->error != KAFKA_NONE || ++d->sequences[r->partition] == INT32_MAX) {
        d->n_sequences = 0;
    }
    if (partition_error_is_retriable(r->error) ||
        (uncertain && r->conditional && r->error != KAFKA_NONE &&
         !rest_record_conflicts(r))) {
        r->error = KAFKA_REQUEST_TIMED_OUT;
    }
}

void direct_producer_free(struct direct_producer *d)
{
    arena_free(&d->routes.arena);
    mem_free(d->sequences);
    *d = (struct direct_producer){0};
}
