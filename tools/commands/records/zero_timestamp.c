#include "tools/commands/records/zero_timestamp.h"

#include "base/mem.h"
#include "schema/init_producer_id.h"
#include "schema/produce.h"

static int16_t init_producer(struct zero_producer *z, int32_t partition,
                             struct arena *a)
{
    const struct client_request call = {
        .cli = z->routes.cli,
        .timeout_ms = client_attempt_ms(z->routes.cli),
        .api = API_INIT_PRODUCER_ID,
        .version = 1};
    const struct init_producer_id_request in = {
        .transactional_id = WIRE_NULL_STR,
        .producer_id = -1,
        .producer_epoch = -1};
    struct init_producer_id_response out;
    if (!routes_refresh(&z->routes, call.timeout_ms) ||
        z->routes.metadata.n_topics != 1 ||
        !client_request(&call, &in, a, &out)) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    const struct metadata_response_topic *topic = z->routes.metadata.topics;
    if (out.error_code != KAFKA_NONE || topic->error_code != KAFKA_NONE) {
        return out.error_code != KAFKA_NONE ? out.error_code
                                            : topic->error_code;
    }
    if (partition >= topic->n_partitions) {
        return RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION;
    }
    z->id = out.producer_id;
    z->epoch = out.producer_epoch;
    z->n_sequences = topic->n_partitions;
    mem_free(z->sequences);
    z->sequences = mem_zalloc((size_t)z->n_sequences * sizeof *z->sequences);
    return KAFKA_NONE;
}

static bool encode(const struct zero_producer *z, const struct line_record *r,
                   struct arena *a, struct wire_records *out)
{
    size_t n = rd_kafka_header_cnt(r->headers), size;
    struct record_header *headers = arena_array(a, n, sizeof *headers);
    size_t n_options = n - r->n_json_headers; /* from --header */
    for (size_t i = n_options; i < n; i++) {
        headers[i] = r->json_headers[i - n_options];
    }
    for (size_t i = 0; i < n_options; i++) {
        const char *name;
        const void *value;
        (void)rd_kafka_header_get_all(r->headers, i, &name, &value, &size);
        headers[i] =
            (struct record_header){(const uint8_t *)name, (int32_t)strlen(name),
                                   value, value != NULL ? (int32_t)size : -1};
    }
    struct batch_builder b = {.codec = z->codec,
                              .producer_id = z->id,
                              .producer_epoch = z->epoch,
                              .base_sequence = z->sequences[r->partition]};
    const uint8_t *batch;
    batch_builder_add(&b, 0, r->key, r->key != NULL ? (int32_t)r->key_n : -1,
                      r->value, r->value != NULL ? (int32_t)r->value_n : -1,
                      headers, (int32_t)n);
    bool ok = batch_builder_finish(&b, &batch, &size) == ERR_OK;
    if (ok) {
        *out = (struct wire_records){.p = arena_copy(a, batch, size),
                                     .n = (int32_t)size};
    }
    batch_builder_free(&b);
    return ok;
}

static int16_t send_once(struct zero_producer *z, const struct line_record *r,
                         struct arena *a, int64_t *offset)
{
    const struct metadata_response *m = &z->routes.metadata;
    node_id leader = routes_leader(
        &z->routes, m->n_topics == 1 ? m->topics : NULL, r->partition);
    const struct client_request call = {
        .cli = z->routes.cli,
        .address = routes_address(&z->routes, leader),
        .timeout_ms = client_attempt_ms(z->routes.cli),
        .api = API_PRODUCE,
        .version = 8,
        .or_older = true};
    struct produce_request_partition partition = {.index = r->partition};
    struct produce_request_topic topic = {.name = *z->routes.topics,
                                          .partition_data = &partition,
                                          .n_partition_data = 1};
    const struct produce_request in = {.transactional_id = WIRE_NULL_STR,
                                       .acks = -1,
                                       .timeout_ms = call.timeout_ms,
                                       .topic_data = &topic,
                                       .n_topic_data = 1};
    struct produce_response out;
    if (!encode(z, r, a, &partition.records)) {
        return RD_KAFKA_RESP_ERR__BAD_COMPRESSION;
    }
    if (!client_request(&call, &in, a, &out) || out.n_responses != 1 ||
        out.responses->n_partition_responses != 1) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    *offset = out.responses->partition_responses->base_offset;
    return out.responses->partition_responses->error_code;
}

int16_t zero_producer_send(struct zero_producer *z, const struct line_record *r,
                           int64_t *offset)
{
    client_restart_timeout();
    do {
        struct arena a = {0};
        int16_t error = KAFKA_NONE;
        if (r->partition >= z->n_sequences) {
            error = init_producer(z, r->partition, &a);
        }
        if (error == KAFKA_NONE) {
            error = send_once(z, r, &a, offset);
        }
        arena_free(&a);
        if (!partition_error_is_retriable(error)) {
            /* After a failure or the last sequence number, use a new id. */
            if (error != KAFKA_NONE ||
                ++z->sequences[r->partition] == INT32_MAX) {
                z->n_sequences = 0;
            }
            return error;
        }
    } while (routes_retry(&z->routes, KAFKA_ANY_BROKER));
    z->n_sequences = 0;
    return KAFKA_REQUEST_TIMED_OUT;
}

void zero_producer_free(struct zero_producer *z)
{
    arena_free(&z->routes.arena);
    mem_free(z->sequences);
    *z = (struct zero_producer){0};
}
