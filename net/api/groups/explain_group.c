/* ExplainGroup, a Flotilla API, reports a consumer group's progress. The
 * coordinator supplies the times of heartbeats and commits. The partition
 * leaders then supply the end offsets, and the age of the first unread
 * record. */
#include "broker/peers/end_offsets.h"
#include "net/route/group_api.h"
#include "schema/explain_group.h"

#define ENDS_MS 2000
#define FIRST_ROOM 64

typedef struct explain_group_response_member member;
typedef struct explain_group_response_offset offset;

struct explain_call {
    struct group_step step;
    struct explain_group_request in;
    struct explain_group_response out;
    int32_t index;
    enum kafka_error error;
    int members_room, offsets_room;
    struct shard_task task; /* to shard 0, which queries the leaders */
    struct end_offsets_query asked;
};

/* ---- at the coordinator's shard ------------------------------------------ */
/* Grows an array in the step's memory, to hold one more element. */
static void *grow_array(struct explain_call *call, void *have, int n, int *room,
                        size_t size)
{
    if (n < *room) {
        return have;
    }
    *room = *room == 0 ? FIRST_ROOM : *room * 2;
    void *out = group_api_alloc(&call->step, (size_t)*room, size);
    if (n > 0) {
        memcpy(out, have, (size_t)n * size);
    }
    return out;
}

static void add_member(void *arg, struct wire_str id, int64_t silent_ms)
{
    struct explain_call *call = arg;
    struct explain_group_response *out = &call->out;
    out->members = grow_array(call, out->members, out->n_members,
                              &call->members_room, sizeof *out->members);
    out->members[out->n_members++] = (member){
        .member_id = group_api_keep(&call->step, id), .silent_ms = silent_ms};
}

static void add_offset(void *arg, const struct coordinator_explained *e)
{
    struct explain_call *call = arg;
    struct explain_group_response *out = &call->out;
    out->offsets = grow_array(call, out->offsets, out->n_offsets,
                              &call->offsets_room, sizeof *out->offsets);
    out->offsets[out->n_offsets++] =
        (offset){.topic = group_api_keep(&call->step, e->topic),
                 .partition = e->partition,
                 .offset = e->offset.v,
                 .end = -1,
                 .unread_ms = -1,
                 .committed_ms = e->committed_ms,
                 .moved_ms = e->moved_ms,
                 .in_transaction = e->in_transaction};
}

static void start(struct group_step *step, struct coordinator *c)
{
    static const struct coordinator_explainer explainer = {add_member,
                                                           add_offset};
    struct explain_call *call = (struct explain_call *)step;
    call->out.n_members = call->members_room = 0;
    call->out.n_offsets = call->offsets_room = 0;
    call->error = coordinator_explain(
        c, call->index, api_text(call->in.group_id), &explainer, call);
    group_api_read_done(step);
}

/* ---- end offsets --------------------------------------------------------- */
static void ends_done(struct end_offsets_query *asked)
{
    struct explain_call *call = asked->arg;
    shard_task_end(&call->task);
}

static void ends_start(struct shard_task *task)
{
    struct explain_call *call = task->arg;
    end_offsets_request(task->to->broker, &call->asked);
}

static void ends_back(struct shard_task *task)
{
    struct explain_call *call = task->arg;
    struct request *rq = call->step.rq;
    int64_t now_ms = env_wall_ms(rq->shard->env);
    for (int i = 0; i < call->out.n_offsets; i++) {
        const struct end *end = &call->asked.ends[i];
        offset *o = &call->out.offsets[i];
        o->end = end->high_watermark.v;
        if (end->high_watermark.v > o->offset && end->timestamp_ms >= 0) {
            o->unread_ms =
                now_ms > end->timestamp_ms ? now_ms - end->timestamp_ms : 0;
        }
    }
    request_respond(rq, &explain_group_response_message, &call->out);
}

/* Leaves out what the client may not see, and what is deleted. */
static void fill_ends(struct explain_call *call, struct request *rq)
{
    int n = 0;
    struct explain_group_response *out = &call->out;
    struct end *ends = api_alloc(rq, (size_t)out->n_offsets + 1, sizeof *ends);
    for (int i = 0; i < out->n_offsets; i++) {
        const struct image_topic *topic = NULL;
        offset *o = &out->offsets[i];
        int32_t epoch;
        if (access_partition(rq, ACCESS_DESCRIBE, o->topic, NULL, o->partition,
                             &topic) != KAFKA_NONE) {
            continue;
        }
        ends[n] =
            (struct end){.id = {.topic = topic->id, .partition = o->partition},
                         .offset = {o->offset},
                         .high_watermark = {-1},
                         .timestamp_ms = -1};
        shard_leader_of(rq->shard, topic, o->partition, &ends[n].leader,
                        &epoch);
        out->offsets[n++] = *o;
    }
    out->n_offsets = n;
    call->asked = (struct end_offsets_query){.ends = ends,
                                             .n = (size_t)n,
                                             .timeout_ms = ENDS_MS,
                                             .cb = ends_done,
                                             .arg = call};
}

static void back(struct group_step *step)
{
    struct explain_call *call = (struct explain_call *)step;
    struct request *rq = step->rq;
    call->out.error_code = (int16_t)call->error;
    if (call->error != KAFKA_NONE) {
        request_respond(rq, &explain_group_response_message, &call->out);
        return;
    }
    fill_ends(call, rq);
    call->task = (struct shard_task){
        .start = ends_start, .finish = ends_back, .arg = call};
    request_task_begin(rq, &call->task, broker_shard(rq->shard->broker, 0));
}

void api_explain_group(struct request *rq)
{
    struct explain_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &explain_group_request_message, &call->in)) {
        return;
    }
    explain_group_response_init(&call->out);
    call->step.start = start;
    call->step.back = back;
    call->step.rq = rq;
    struct broker_shard *owner = NULL;
    call->error = group_api_locate(rq, ACCESS_DESCRIBE, call->in.group_id,
                                   &call->index, &owner);
    if (call->error != KAFKA_NONE) {
        back(&call->step);
        return;
    }
    group_api_read(rq, &call->step, owner);
}
