#include "net/api/audit_event.h"
#include "net/route/group_api.h"
#include "schema/offset_delete.h"

struct delete_call {
    struct group_step step;
    struct offset_delete_request in;
    struct offset_delete_response out;
    struct coordinator_deleted_offset *offsets;
    struct group_pieces pieces;
    struct coordinator_offset_delete delete; /* of one piece */
    struct request_audit audit;
};

/* Also of a request that a later piece makes fail. */
static void note_piece(struct delete_call *call)
{
    for (int i = 0; i < call->delete.n_offsets; i++) {
        const struct coordinator_deleted_offset *o = &call->delete.offsets[i];
        if (o->error == KAFKA_NONE) {
            audit_event_add(call->step.rq, &call->audit, AUDIT_DELETE_OFFSETS,
                            ACL_GROUP, call->in.group_id, "%.*s/%d",
                            (int)o->topic.n, o->topic.p, (int)o->partition);
        }
    }
}

static void respond(struct group_step *step)
{
    struct delete_call *call = (struct delete_call *)step;
    struct request *rq = step->rq;
    const struct offset_delete_request *in = &call->in;
    struct offset_delete_response out;
    if (call->delete.error == KAFKA_NONE) {
        note_piece(call);
    }
    if (group_pieces_next(&call->pieces, call->delete.error != KAFKA_NONE)) {
        return;
    }
    offset_delete_response_init(&out);
    out.error_code = (int16_t)call->delete.error;
    if (call->delete.error == KAFKA_NONE) {
        out.topics = api_alloc(rq, (size_t)in->n_topics, sizeof *out.topics);
        out.n_topics = in->n_topics;
    }
    int k = 0;
    for (int t = 0; t < out.n_topics; t++) {
        const struct offset_delete_request_topic *ti = &in->topics[t];
        struct offset_delete_response_topic *to = &out.topics[t];
        to->name = ti->name;
        to->partitions =
            api_alloc(rq, (size_t)ti->n_partitions, sizeof *to->partitions);
        to->n_partitions = ti->n_partitions;
        for (int p = 0; p < ti->n_partitions; p++, k++) {
            to->partitions[p].partition_index =
                ti->partitions[p].partition_index;
            to->partitions[p].error_code = (int16_t)call->offsets[k].error;
        }
    }
    call->out = out;
    audit_event_respond(rq, &call->audit, &offset_delete_response_message,
                        &call->out);
}

static void deleted(struct coordinator_offset_delete *delete)
{
    struct delete_call *call = delete->arg;
    shard_task_end(&call->step.task);
}

static void delete_start(struct group_step *step, struct coordinator *c)
{
    struct delete_call *call = (struct delete_call *)step;
    coordinator_offset_delete(c, &call->delete);
}

static void delete_piece(struct group_pieces *pieces)
{
    struct delete_call *call = pieces->rq->handler_data;
    call->delete.offsets = call->offsets + pieces->first;
    call->delete.n_offsets = pieces->n;
    group_api_run(pieces->rq, &call->step, ACCESS_DELETE, call->in.group_id,
                  &call->delete.index, &call->delete.error);
}

/* How many they are. */
static int fill_offsets(struct delete_call *call, struct request *rq)
{
    const struct offset_delete_request *in = &call->in;
    size_t n = 0;
    for (int t = 0; t < in->n_topics; t++) {
        n += (size_t)in->topics[t].n_partitions;
    }
    struct coordinator_deleted_offset *o = api_alloc(rq, n, sizeof *o);
    call->offsets = o;
    for (int t = 0; t < in->n_topics; t++) {
        for (int p = 0; p < in->topics[t].n_partitions; p++, o++) {
            o->topic = api_text(in->topics[t].name);
            o->partition = in->topics[t].partitions[p].partition_index;
            const struct image_topic *topic = NULL;
            o->error = access_partition(rq, ACCESS_READ, in->topics[t].name,
                                        NULL, o->partition, &topic);
        }
    }
    return (int)n;
}

void api_offset_delete(struct request *rq)
{
    struct delete_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &offset_delete_request_message, &call->in)) {
        return;
    }
    call->delete = (struct coordinator_offset_delete){
        .group_id = api_text(call->in.group_id), .cb = deleted, .arg = call};
    rq->handler_data = call;
    call->step.start = delete_start;
    call->step.back = respond;
    group_pieces_begin(&call->pieces, rq, fill_offsets(call, rq), delete_piece);
}
