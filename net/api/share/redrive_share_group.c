/* RedriveShareGroup, Flotilla's own API. It needs the same permissions as
 * AlterShareGroupOffsets, but the group may have members.
 *
 * A client gives up on dead letters whose topic is missing or has another id.
 * So the broker first catches up with the metadata, and without a controller
 * reports neither. */
#include "schema/redrive_share_group.h"

#include "broker/share/share_calls.h"
#include "client/redrive.h"
#include "net/api/api.h"
#include "partition/limits.h"

#define TIMEOUT_MS 10000
#define SYNC_WAIT_MS 2000

struct redrive_call {
    struct redrive_share_group_request in;
    struct api_metadata_step sync;
    struct share_call call;
};

static const char *explain(enum kafka_error error)
{
    if (error == KAFKA_INVALID_REQUEST) {
        return "A redrive takes at most 1000 ascending, disjoint ranges.";
    }
    if (error == KAFKA_GROUP_ID_NOT_FOUND) {
        return "The group has not consumed from this partition. Check the "
               "group and topic names.";
    }
    if (error == KAFKA_THROTTLING_QUOTA_EXCEEDED) {
        return "The group has too many unfinished records in this partition, "
               "or these dead letters are still being written. Retry later.";
    }
    if (error == KAFKA_INCONSISTENT_TOPIC_ID) {
        return "The records belong to another topic of the same name.";
    }
    return NULL;
}

static void respond(struct share_call *call)
{
    struct request *rq = call->arg;
    struct redrive_share_group_response *out = api_alloc(rq, 1, sizeof *out);
    const struct redrive_call *r = rq->handler_data;
    if (r->sync.call.error != KAFKA_NONE && call->error != KAFKA_NONE &&
        redrive_accepts((int16_t)call->error)) {
        call->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    out->error_code = (int16_t)call->error;
    out->error_message = wire_str_of(explain(call->error));
    out->redriven = call->error == KAFKA_NONE ? call->n_redriven : 0;
    out->log_start_offset = call->error == KAFKA_NONE ? call->log_start : -1;
    request_respond(rq, &redrive_share_group_response_message, out);
}

static enum kafka_error prepare(struct request *rq,
                                const struct redrive_share_group_request *in,
                                struct share_call *call)
{
    const struct image_topic *topic = NULL;
    enum kafka_error error = access_group(rq, ACCESS_READ, in->group_id);
    if (error == KAFKA_NONE) {
        error = access_partition(rq, ACCESS_READ, in->topic, NULL,
                                 in->partition_index, &topic);
    }
    if (error != KAFKA_NONE) {
        return error;
    }
    if (!uuid_is_zero(&in->topic_id) &&
        !uuid_equal(&in->topic_id, &topic->id)) {
        return KAFKA_INCONSISTENT_TOPIC_ID;
    }
    if (in->n_ranges > LIMIT_SHARE_STEP_RANGES) {
        return KAFKA_INVALID_REQUEST;
    }
    struct share_span *spans =
        api_alloc(rq, (size_t)in->n_ranges, sizeof *spans);
    for (int32_t i = 0; i < in->n_ranges; i++) {
        spans[i].first = in->ranges[i].first_offset;
        spans[i].last = in->ranges[i].last_offset;
    }
    call->partition = (struct partition_id){topic->id, in->partition_index};
    call->spans = spans;
    call->n_spans = (uint32_t)in->n_ranges;
    return KAFKA_NONE;
}

static void synced(struct api_metadata_step *step)
{
    struct request *rq = step->rq;
    struct redrive_call *r = rq->handler_data;
    r->call = (struct share_call){.kind = SHARE_CALL_REDRIVE,
                                  .group = r->in.group_id,
                                  .dry_run = r->in.dry_run,
                                  .timeout_ms = TIMEOUT_MS,
                                  .cb = respond,
                                  .arg = rq};
    r->call.error = prepare(rq, &r->in, &r->call);
    if (r->call.error == KAFKA_NONE) {
        share_call_start(rq->shard, &r->call);
    } else {
        respond(&r->call);
    }
}

static void sync_start(struct api_metadata_step *step, struct metadata *m)
{
    metadata_sync(m, SYNC_WAIT_MS, &step->call);
}

void api_redrive_share_group(struct request *rq)
{
    struct redrive_call *r = api_alloc(rq, 1, sizeof *r);
    rq->handler_data = r;
    if (request_decode(rq, &redrive_share_group_request_message, &r->in)) {
        r->sync =
            (struct api_metadata_step){.then = sync_start, .back = synced};
        api_metadata_begin(rq, &r->sync);
    }
}
