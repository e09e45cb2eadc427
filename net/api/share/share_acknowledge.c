/* ShareAcknowledge: translates between its messages and share_request.h. */
#include "schema/share_acknowledge.h"

#include "net/api/share/share_request.h"

static void add_endpoint(const struct share_request *r,
                         const struct api_leader *to,
                         struct share_acknowledge_response *out)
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
        (struct share_acknowledge_response_node_endpoint){
            to->node, address.host, address.port,
            api_copy(r->rq, to->broker->rack)};
}

/* Adds `entry` to the response. Successive entries must be adjacent in
 * memory. */
static void add_partition(const struct share_request *r,
                          const struct share_part *part,
                          struct share_acknowledge_response_partition *entry,
                          struct share_acknowledge_response *out)
{
    struct api_leader to;
    int32_t n = out->n_responses;
    if (n == 0 ||
        !uuid_equal(&out->responses[n - 1].topic_id, &part->id.topic)) {
        out->responses[out->n_responses++] =
            (struct share_acknowledge_response_topic){
                .topic_id = part->id.topic, .partitions = entry};
    }
    out->responses[out->n_responses - 1].n_partitions++;
    if (share_part_redirect(r, part, &to)) {
        add_endpoint(r, &to, out);
    }
    entry->partition_index = part->id.partition;
    entry->current_leader.leader_id = to.node;
    entry->current_leader.leader_epoch = to.epoch;
    entry->error_code = (int16_t)part->ack_error;
    entry->error_message = share_ack_message(part->ack_error);
}

static void respond(struct share_request *r)
{
    struct request *rq = r->rq;
    struct share_acknowledge_response *out = api_alloc(rq, 1, sizeof *out);
    struct share_acknowledge_response_partition *entry =
        api_alloc(rq, r->n_parts, sizeof *entry);
    out->error_code = (int16_t)r->error;
    out->error_message = wire_str_of(r->message);
    out->acquisition_lock_timeout_ms = r->lock_ms;
    out->responses = api_alloc(rq, r->n_parts, sizeof *out->responses);
    for (uint32_t i = 0; i < r->n_parts; i++) {
        const struct share_part *part = &r->parts[i];
        if (part->named) {
            add_partition(r, part, entry++, out);
        }
    }
    request_respond(rq, &share_acknowledge_response_message, out);
}

static void read_topic(struct share_request *r,
                       const struct share_acknowledge_request_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct share_acknowledge_request_partition *p =
            &topic->partitions[i];
        share_request_add_part(r, topic->topic_id, p->partition_index);
        for (int32_t k = 0; k < p->n_acknowledgement_batches; k++) {
            const struct share_acknowledge_request_acknowledgement_batch *b =
                &p->acknowledgement_batches[k];
            share_request_add_acks(
                r, (struct share_span){b->first_offset, b->last_offset},
                b->acknowledge_types, b->n_acknowledge_types);
        }
    }
}

void api_share_acknowledge(struct request *rq)
{
    struct share_acknowledge_request in;
    int64_t n_parts = 0;
    if (!request_decode(rq, &share_acknowledge_request_message, &in)) {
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
    share_request_run(r);
}
