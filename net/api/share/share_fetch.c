/* ShareFetch: translates between its messages and share_request.h. */
#include "schema/share_fetch.h"

#include <stdlib.h>

#include "net/api/share/share_request.h"
#include "net/limits.h"
#include "net/quota/throttle.h"
#include "net/usage/request_usage.h"

#define MODE_RECORD_LIMIT 1

static void add_records(struct request *rq, const struct share_grant *g,
                        struct share_fetch_response_partition *entry)
{
    const struct share_acquired *ranges = (const void *)g->ranges.data;
    size_t n = g->ranges.size / sizeof *ranges;
    entry->records = (struct wire_records){
        .n = g->bytes,
        .iov = (const void *)g->pieces.data,
        .n_iov = (int)(g->pieces.size / sizeof(struct iovec))};
    entry->acquired_records = api_alloc(rq, n, sizeof *entry->acquired_records);
    entry->n_acquired_records = (int32_t)n;
    for (size_t i = 0; i < n; i++) {
        entry->acquired_records[i] =
            (struct share_fetch_response_acquired_record){
                ranges[i].first, ranges[i].last, ranges[i].count};
    }
    rq->acquired_bytes += g->bytes;
    request_count_traffic(rq,
                          (struct usage_traffic){.bytes_out = g->bytes,
                                                 .records_out = g->n_records});
}

static void add_endpoint(const struct share_request *r,
                         const struct api_leader *to,
                         struct share_fetch_response *out)
{
    for (int32_t i = 0; i < out->n_node_endpoints; i++) {
        if (out->node_endpoints[i].node_id == to->node) {
            return;
        }
    }
    if (out->node_endpoints == NULL) {
        out->node_endpoints =
            api_alloc(r->rq, r->n_parts, sizeof *out->node_endpoints);
    }
    struct api_address address = api_address_of(r->rq, to->broker);
    out->node_endpoints[out->n_node_endpoints++] =
        (struct share_fetch_response_node_endpoint){
            to->node, address.host, address.port,
            api_copy(r->rq, to->broker->rack)};
}

/* Adds `entry` to the response. Successive entries must be adjacent in
 * memory. */
static void add_partition(const struct share_request *r,
                          const struct share_part *part,
                          struct share_fetch_response_partition *entry,
                          struct share_fetch_response *out)
{
    struct api_leader to;
    int32_t n = out->n_responses;
    if (n == 0 ||
        !uuid_equal(&out->responses[n - 1].topic_id, &part->id.topic)) {
        out->responses[out->n_responses++] =
            (struct share_fetch_response_topic){.topic_id = part->id.topic,
                                                .partitions = entry};
    }
    out->responses[out->n_responses - 1].n_partitions++;
    if (share_part_redirect(r, part, &to)) {
        add_endpoint(r, &to, out);
    }
    entry->partition_index = part->id.partition;
    entry->current_leader.leader_id = to.node;
    entry->current_leader.leader_epoch = to.epoch;
    entry->error_code = (int16_t)part->fetch_error;
    entry->error_message = WIRE_NULL_STR;
    entry->acknowledge_error_code = (int16_t)part->ack_error;
    entry->acknowledge_error_message = share_ack_message(part->ack_error);
    if (part->records != NULL) {
        add_records(r->rq, &part->records->grant, entry);
        topic_clients_add(
            request_topic_clients(r->rq), &part->id.topic, ROLE_READS,
            (struct client_use){.bytes = part->records->grant.bytes,
                                .records = part->records->grant.n_records});
    }
}

static void respond(struct share_request *r)
{
    struct request *rq = r->rq;
    struct share_fetch_response *out = api_alloc(rq, 1, sizeof *out);
    struct share_fetch_response_partition *entry =
        api_alloc(rq, r->n_parts, sizeof *entry);
    out->error_code = (int16_t)r->error;
    out->error_message = wire_str_of(r->message);
    out->acquisition_lock_timeout_ms = r->lock_ms;
    out->responses = api_alloc(rq, r->n_parts, sizeof *out->responses);
    for (uint32_t i = 0; i < r->n_parts; i++) {
        const struct share_part *part = &r->parts[i];
        if (part->named || part->records != NULL ||
            part->fetch_error != KAFKA_NONE) {
            add_partition(r, part, entry++, out);
        }
    }
    request_respond(rq, &share_fetch_response_message, out);
}

static void read_topic(struct share_request *r,
                       const struct share_fetch_request_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct share_fetch_request_partition *p = &topic->partitions[i];
        share_request_add_part(r, topic->topic_id, p->partition_index);
        for (int32_t k = 0; k < p->n_acknowledgement_batches; k++) {
            const struct share_fetch_request_acknowledgement_batch *b =
                &p->acknowledgement_batches[k];
            share_request_add_acks(
                r, (struct share_span){b->first_offset, b->last_offset},
                b->acknowledge_types, b->n_acknowledge_types);
        }
    }
}

static void read_forgotten(struct share_request *r,
                           const struct share_fetch_request *in)
{
    struct share_partitions *list = &r->session.forgotten;
    size_t n = 0;
    for (int32_t i = 0; i < in->n_forgotten_topics_data; i++) {
        n += (size_t)in->forgotten_topics_data[i].n_partitions;
    }
    if (n > LIMIT_SHARE_SESSION_PARTITIONS) {
        share_request_fail(r, KAFKA_INVALID_REQUEST,
                           "The request forgets more partitions than a share "
                           "session can have. Open a new session.");
        return;
    }
    list->ids = api_alloc(r->rq, n, sizeof *list->ids);
    for (int32_t i = 0; i < in->n_forgotten_topics_data; i++) {
        const struct share_fetch_request_forgotten_topic *t =
            &in->forgotten_topics_data[i];
        for (int32_t k = 0; k < t->n_partitions; k++) {
            list->ids[list->n++] =
                (struct partition_id){t->topic_id, t->partitions[k]};
        }
    }
    qsort(list->ids, n, sizeof *list->ids, share_partition_compare);
}

static void read_demand(struct share_request *r,
                        const struct share_fetch_request *in)
{
    struct request *rq = r->rq;
    int64_t most = broker_config_int(broker_static_config(rq->shard->broker),
                                     "fetch.max.bytes");
    most = share_max(1, throttle_fetch_max(rq, (int32_t)most));
    most = share_min(most, in->max_bytes);
    r->acquire = (struct share_acquire){
        .demand = {.max_records = in->max_records,
                   .max_bytes = (int32_t)most,
                   .batch_size = in->batch_size,
                   .exact = in->share_acquire_mode == MODE_RECORD_LIMIT},
        .min_bytes = (int32_t)share_min(in->min_bytes, most),
        .deadline_ms =
            env_now_ms(rq->env) + (uint64_t)share_max(in->max_wait_ms, 0),
        .waits = in->max_wait_ms > 0,
    };
    if ((uint8_t)in->share_acquire_mode > MODE_RECORD_LIMIT) {
        share_request_fail(r, KAFKA_INVALID_REQUEST,
                           "share_acquire_mode must be 0 (batch_optimized) or "
                           "1 (record_limit).");
    }
    if (in->is_renew_ack && (in->max_wait_ms != 0 || in->min_bytes != 0 ||
                             in->max_bytes != 0 || in->max_records != 0)) {
        share_request_fail(
            r, KAFKA_INVALID_REQUEST,
            "A ShareFetch that renews locks must have zero "
            "max_wait_ms, min_bytes, max_bytes and max_records.");
    }
}

void api_share_fetch(struct request *rq)
{
    struct share_fetch_request in;
    int64_t n_parts = 0;
    if (!request_decode(rq, &share_fetch_request_message, &in)) {
        return;
    }
    for (int32_t i = 0; i < in.n_topics; i++) {
        n_parts += in.topics[i].n_partitions;
    }
    struct share_request *r = share_request_new(rq, n_parts);
    r->session.group = in.group_id;
    r->session.member_id = in.member_id;
    r->session.epoch = in.share_session_epoch;
    r->is_renew = in.is_renew_ack;
    r->respond = respond;
    for (int32_t i = 0; i < in.n_topics && r->error == KAFKA_NONE; i++) {
        read_topic(r, &in.topics[i]);
    }
    r->is_fetch = true;
    if (in.share_session_epoch != SHARE_EPOCH_OPEN) {
        read_forgotten(r, &in);
    }
    read_demand(r, &in);
    rq->release = share_acquire_release;
    share_request_run(r);
}
