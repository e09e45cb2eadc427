/* AlterShareGroupOffsets and DeleteShareGroupOffsets. */
#include "coordinator/limits.h"
#include "coordinator/share/share_group.h"
#include "net/api/audit_event.h"
#include "net/api/rosters/roster_api.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/delete_share_group_offsets.h"

/* Allocates `n` items. Returns false, and fails the request, if `n` is too
 * large. */
static bool reserve_items(struct request *rq, struct share_group_change *change,
                          size_t n)
{
    if (n > LIMIT_SHARE_GROUP_PARTITIONS) {
        change->request.error = KAFKA_INVALID_REQUEST;
        change->request.message =
            "The request names more partitions than a share group can have. "
            "Name only those that it consumes.";
        return false;
    }
    change->items = api_alloc(rq, n, sizeof *change->items);
    return true;
}

static struct share_group_item topic_item(const struct request *rq,
                                          struct wire_str name)
{
    const struct image_topic *topic = NULL;
    struct share_group_item item = {
        .error = access_topic(rq, ACCESS_READ, name, NULL, &topic)};
    if (topic != NULL) {
        item.partition.topic = topic->id;
        item.error = access_write_offsets(rq, topic);
    }
    return item;
}

static struct wire_str item_message(enum kafka_error error)
{
    switch ((int)error) {
        case KAFKA_COORDINATOR_NOT_AVAILABLE:
            return WIRE_STR(
                "A partition's leader did not confirm the change. "
                "Repeat it when the partition is available.");
        case KAFKA_GROUP_MAX_SIZE_REACHED:
            return WIRE_STR(
                "The group has too many partitions, or the "
                "partition has too many share groups. Delete the offsets of "
                "unused topics or share groups.");
        case KAFKA_INVALID_REQUEST:
            return WIRE_STR("The start offset must be at least -1.");
        default:
            return WIRE_NULL_STR;
    }
}

/* ---- AlterShareGroupOffsets ---------------------------------------------- */
struct alter_call {
    struct group_step step;
    struct share_group_change change;
    struct alter_share_group_offsets_request in;
    struct alter_share_group_offsets_response out;
};

static void alter_start(struct group_step *step, struct coordinator *c)
{
    share_group_reset(c, &((struct alter_call *)step)->change);
}

static void alter_respond(struct group_step *step)
{
    struct alter_call *call = (struct alter_call *)step;
    struct alter_share_group_offsets_response *out = &call->out;
    const struct share_group_item *item = call->change.items;
    out->error_code = (int16_t)call->change.request.error;
    out->error_message = roster_api_message(&call->change.request);
    out->n_responses = out->error_code == KAFKA_NONE ? call->in.n_topics : 0;
    for (int i = 0; i < out->n_responses; i++) {
        for (int k = 0; k < out->responses[i].n_partitions; k++, item++) {
            out->responses[i].partitions[k] =
                (struct alter_share_group_offsets_response_partition){
                    .partition_index = item->partition.partition,
                    .error_code = (int16_t)item->error,
                    .error_message = item_message(item->error)};
        }
    }
    request_respond(step->rq, &alter_share_group_offsets_response_message, out);
}

static void alter_add_topic(struct alter_call *call, int index)
{
    const struct alter_share_group_offsets_request_topic *in =
        &call->in.topics[index];
    struct alter_share_group_offsets_response_response *out =
        &call->out.responses[index];
    struct share_group_item topic = topic_item(call->step.rq, in->topic_name);
    out->topic_name = in->topic_name;
    out->topic_id = topic.partition.topic;
    out->n_partitions = in->n_partitions;
    out->partitions = api_alloc(call->step.rq, (size_t)in->n_partitions,
                                sizeof *out->partitions);
    for (int i = 0; i < in->n_partitions; i++) {
        struct share_group_item *item =
            &call->change.items[call->change.n_items++];
        *item = topic;
        item->partition.partition = in->partitions[i].partition_index;
        item->start_offset = in->partitions[i].start_offset;
        if (item->error == KAFKA_NONE &&
            item->start_offset < SHARE_START_UNKNOWN) {
            item->error = KAFKA_INVALID_REQUEST;
        }
    }
}

void api_alter_share_group_offsets(struct request *rq)
{
    struct alter_call *call = api_alloc(rq, 1, sizeof *call);
    struct alter_share_group_offsets_request *in = &call->in;
    if (!request_decode(rq, &alter_share_group_offsets_request_message, in)) {
        return;
    }
    size_t n = 0;
    for (int i = 0; i < in->n_topics; i++) {
        n += in->topics[i].n_partitions > 0 ? (size_t)in->topics[i].n_partitions
                                            : 1;
    }
    call->step = (struct group_step){
        .rq = rq, .start = alter_start, .back = alter_respond};
    if (roster_api_prepare(&call->step, &call->change.request, FEATURE_SHARE,
                           ACCESS_READ, in->group_id) &&
        reserve_items(rq, &call->change, n)) {
        call->out.responses =
            api_alloc(rq, (size_t)in->n_topics, sizeof *call->out.responses);
        for (int i = 0; i < in->n_topics; i++) {
            alter_add_topic(call, i);
        }
    }
    roster_api_write(&call->step, &call->change.request);
}

/* ---- DeleteShareGroupOffsets --------------------------------------------- */
struct delete_call {
    struct group_step step;
    struct share_group_change change;
    struct delete_share_group_offsets_request in;
    struct delete_share_group_offsets_response out;
    struct request_audit audit;
};

static void delete_start(struct group_step *step, struct coordinator *c)
{
    share_group_delete_topics(c, &((struct delete_call *)step)->change);
}

static void delete_add_result(struct delete_call *call, int index)
{
    const struct share_group_item *item = &call->change.items[index];
    struct delete_share_group_offsets_response_response *out =
        &call->out.responses[index];
    out->topic_name = call->in.topics[index].topic_name;
    out->error_code = (int16_t)item->error;
    out->error_message =
        item->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
            ? WIRE_STR("The group has no offsets for this topic.")
            : item_message(item->error);
    if (item->error == KAFKA_NONE) {
        out->topic_id = item->partition.topic;
        audit_event_add(call->step.rq, &call->audit, AUDIT_DELETE_OFFSETS,
                        ACL_GROUP, call->in.group_id, "%.*s",
                        (int)out->topic_name.n, out->topic_name.p);
    }
}

static void delete_respond(struct group_step *step)
{
    struct delete_call *call = (struct delete_call *)step;
    struct delete_share_group_offsets_response *out = &call->out;
    out->error_code = (int16_t)call->change.request.error;
    out->error_message = roster_api_message(&call->change.request);
    out->n_responses = out->error_code == KAFKA_NONE ? call->in.n_topics : 0;
    out->responses =
        api_alloc(step->rq, (size_t)out->n_responses, sizeof *out->responses);
    for (int i = 0; i < out->n_responses; i++) {
        delete_add_result(call, i);
    }
    audit_event_respond(step->rq, &call->audit,
                        &delete_share_group_offsets_response_message, out);
}

void api_delete_share_group_offsets(struct request *rq)
{
    struct delete_call *call = api_alloc(rq, 1, sizeof *call);
    struct delete_share_group_offsets_request *in = &call->in;
    if (!request_decode(rq, &delete_share_group_offsets_request_message, in)) {
        return;
    }
    call->step = (struct group_step){
        .rq = rq, .start = delete_start, .back = delete_respond};
    if (roster_api_prepare(&call->step, &call->change.request, FEATURE_SHARE,
                           ACCESS_DELETE, in->group_id) &&
        reserve_items(rq, &call->change, (size_t)in->n_topics)) {
        call->change.n_items = in->n_topics;
        for (int i = 0; i < in->n_topics; i++) {
            call->change.items[i] = topic_item(rq, in->topics[i].topic_name);
        }
    }
    roster_api_write(&call->step, &call->change.request);
}
