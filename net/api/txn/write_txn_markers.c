/* WriteTxnMarkers lets an administrator end a hanging transaction at each
 * partition's leader. Brokers use broker/peers/transaction_calls.h instead. */
#include <inttypes.h>

#include "net/api/audit_event.h"
#include "net/route/partition_api.h"
#include "schema/write_txn_markers.h"

/* The version from which producers bump their epoch after each transaction. */
#define BUMPS 2

struct marker_part {
    struct partition_step step;
    struct partition_end end;
    struct wire_str topic;
    struct write_txn_markers_response_partition *out;
};

/* One topic of one marker, in the flattened request. */
struct marker_topic {
    const struct write_txn_markers_request_marker *marker;
    const struct write_txn_markers_request_topic *in;
    struct write_txn_markers_response_topic *out;
};

struct markers_call {
    struct partition_fan fan;
    struct write_txn_markers_request in;
    struct write_txn_markers_response out;
    struct marker_topic *topics;
    struct request_audit audit;
    enum kafka_error refused; /* an error for the whole request, or NONE */
    /* The current topic. */
    const struct image_topic *topic;
    enum kafka_error error;
};

static void ended(struct partition_end *req)
{
    struct marker_part *part = req->arg;
    shard_task_end(&part->step.task);
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct marker_part *part = (struct marker_part *)step;
    if (p == NULL) {
        part->end.error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        shard_task_end(&step->task);
        return;
    }
    partition_end_transaction(p, &part->end);
}

static void part_back(struct partition_step *step)
{
    struct marker_part *part = (struct marker_part *)step;
    part->out->error_code = (int16_t)part->end.error;
    if (part->end.error == KAFKA_NONE) {
        struct markers_call *call = (struct markers_call *)step->fan;
        audit_event_add(call->fan.rq, &call->audit,
                        part->end.control.type == CONTROL_COMMIT ? AUDIT_COMMIT
                                                                 : AUDIT_ABORT,
                        ACL_TOPIC, part->topic, "%d:producer=%" PRId64,
                        (int)step->id.partition, part->end.producer_id);
    }
}

static void respond(struct partition_fan *fan)
{
    struct markers_call *call = (struct markers_call *)fan;
    audit_event_respond(fan->rq, &call->audit,
                        &write_txn_markers_response_message, &call->out);
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct markers_call *call = (struct markers_call *)fan;
    const struct marker_topic *topic = &call->topics[t];
    int n = topic->in->n_partition_indexes;
    call->error = call->refused != KAFKA_NONE
                      ? call->refused
                      : access_topic(fan->rq, ACCESS_GRANTED, topic->in->name,
                                     NULL, &call->topic);
    if (fan->part == 0) {
        topic->out->name = topic->in->name;
        topic->out->partitions =
            api_alloc(fan->rq, (size_t)n, sizeof *topic->out->partitions);
        topic->out->n_partitions = n;
    }
    return n;
}

static void part_next(struct partition_fan *fan, int t, int p)
{
    struct markers_call *call = (struct markers_call *)fan;
    const struct write_txn_markers_request_marker *marker =
        call->topics[t].marker;
    struct write_txn_markers_response_partition *out =
        &call->topics[t].out->partitions[p];
    struct partition_id id;
    out->partition_index = call->topics[t].in->partition_indexes[p];
    enum kafka_error error =
        partition_api_find(call->error, call->topic, out->partition_index, &id);
    if (error == KAFKA_NONE &&
        (marker->producer_id < 0 || marker->producer_epoch < 0)) {
        /* A marker without a valid producer must never reach a log. */
        error = KAFKA_INVALID_REQUEST;
    }
    if (error != KAFKA_NONE) {
        out->error_code = (int16_t)error;
        return;
    }
    struct marker_part *part = api_alloc(fan->rq, 1, sizeof *part);
    part->out = out;
    part->topic = call->topics[t].in->name;
    part->end = (struct partition_end){
        .producer_id = marker->producer_id,
        .producer_epoch = marker->producer_epoch,
        .control = {marker->transaction_result ? CONTROL_COMMIT : CONTROL_ABORT,
                    marker->coordinator_epoch},
        .bumps = marker->transaction_version >= BUMPS,
        .cb = ended,
        .arg = part};
    partition_step_begin(fan, &part->step, &id, part_start, part_back);
}

static const struct partition_list list = {topic_begin, part_next};

/* Flattens the topics of all markers, and returns their number. */
static int fill(struct markers_call *call, struct request *rq)
{
    const struct write_txn_markers_request *in = &call->in;
    struct write_txn_markers_response *out = &call->out;
    size_t n = 0;
    for (int m = 0; m < in->n_markers; m++) {
        n += (size_t)in->markers[m].n_topics;
    }
    struct marker_topic *to = api_alloc(rq, n, sizeof *to);
    call->topics = to;
    out->markers = api_alloc(rq, (size_t)in->n_markers, sizeof *out->markers);
    out->n_markers = in->n_markers;
    for (int m = 0; m < in->n_markers; m++) {
        int n_topics = in->markers[m].n_topics;
        out->markers[m].producer_id = in->markers[m].producer_id;
        out->markers[m].topics =
            api_alloc(rq, (size_t)n_topics, sizeof *out->markers[m].topics);
        out->markers[m].n_topics = n_topics;
        for (int t = 0; t < n_topics; t++) {
            *to++ = (struct marker_topic){&in->markers[m],
                                          &in->markers[m].topics[t],
                                          &out->markers[m].topics[t]};
        }
    }
    return (int)n;
}

void api_write_txn_markers(struct request *rq)
{
    struct markers_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &write_txn_markers_request_message, &call->in)) {
        return;
    }
    write_txn_markers_response_init(&call->out);
    call->refused = access_cluster(rq, ACCESS_CLUSTER_ACTION);
    if (call->refused != KAFKA_NONE) {
        /* Without ClusterAction, the Alter permission is enough. */
        call->refused = access_cluster(rq, ACCESS_ALTER);
    }
    int n = fill(call, rq);
    partition_fan_begin(&call->fan, rq, &list, n, respond);
}
