/* ExplainGroup, a Flotilla API, reports a consumer group's progress. The
 * coordinator supplies the times of heartbeats and commits. The partition
 * leaders then supply the end offsets, and the age of the first unread
 * record. */
#include "net/api/groups/explain_group.h"

#include <stdlib.h>

#include "broker/peers/end_offsets.h"
#include "net/route/group_api.h"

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
    struct shard_task task; /* runs on shard 0, which queries the leaders */
    struct end_offsets_query asked;
};

/* ---- responses ----------------------------------------------------------- */
static int row_order(const void *a, const void *b)
{
    const offset *x = a, *y = b;
    int32_t n = x->topic.n < y->topic.n ? x->topic.n : y->topic.n;
    int order = n > 0 ? memcmp(x->topic.p, y->topic.p, (size_t)n) : 0;
    order = order != 0 ? order : x->topic.n - y->topic.n;
    return order != 0
               ? order
               : (x->partition > y->partition) - (x->partition < y->partition);
}

static void conclude(offset *o, int64_t stuck_ms, struct arena *text)
{
    const struct lag_facts facts = {
        o->offset, o->committed_ms, o->moved_ms, o->silent_ms, o->start,
        o->stable, o->end,          o->unread,   o->unread_ms};
    struct lag lag = lag_of_consumer(&facts, stuck_ms, text);
    o->lag = lag.records;
    o->state = wire_str_of(lag_state_names[lag.state]);
    o->why = wire_str_of(lag.why);
    if (lag.records <= 0) {
        o->unread_ms = -1;
    }
}

struct group_lag explain_group_complete(struct explain_group_response *r,
                                        int64_t stuck_ms, struct arena *text)
{
    struct group_lag total = {0};
    for (int i = 0; i < r->n_offsets; i++) {
        offset *o = &r->offsets[i];
        if (o->state.n <= 0) {
            o->silent_ms = r->n_members > 0 ? o->silent_ms : -1;
            conclude(o, stuck_ms, text);
        }
        total.records += o->lag > 0 ? o->lag : 0;
        total.n_unknown += wire_str_is(o->state, "unknown");
    }
    if (r->n_offsets > 1) {
        qsort(r->offsets, (size_t)r->n_offsets, sizeof(offset), row_order);
    }
    return total;
}

const offset *explain_group_find(const struct explain_group_response *r,
                                 struct wire_str topic, int32_t partition)
{
    static const offset unknown = {.end = -1,
                                   .unread_ms = -1,
                                   .committed_ms = -1,
                                   .moved_ms = -1,
                                   .state = {"unknown", 7},
                                   .why = {"", 0}};
    const offset key = {.topic = topic, .partition = partition}, *o = NULL;
    if (r->n_offsets > 0) {
        o = bsearch(&key, r->offsets, (size_t)r->n_offsets, sizeof key,
                    row_order);
    }
    return o != NULL ? o : &unknown;
}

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

static void add_offset(void *arg, const struct coordinator_position *e)
{
    struct explain_call *call = arg;
    struct explain_group_response *out = &call->out;
    out->offsets = grow_array(call, out->offsets, out->n_offsets,
                              &call->offsets_room, sizeof *out->offsets);
    out->offsets[out->n_offsets++] =
        (offset){.topic = group_api_keep(&call->step, e->topic),
                 .partition = e->partition,
                 .offset = e->offset.v,
                 .silent_ms = e->silent_ms,
                 .committed_ms = e->committed_ms,
                 .moved_ms = e->moved_ms,
                 .in_transaction = e->in_transaction};
}

static void start(struct group_step *step, struct coordinator *c)
{
    static const struct group_stats_visitor explainer = {
        .member = add_member, .offset = add_offset, .uncommitted = true};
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
        o->start = end->start;
        o->stable = end->stable;
        o->unread = end->unread;
        o->unread_ms = lag_age_ms(end->timestamp_ms, now_ms);
        conclude(o, call->in.stuck_ms, &rq->arena);
    }
    request_respond(rq, &explain_group_response_message, &call->out);
}

/* Prepares the query for end offsets, without the partitions that are deleted
 * or that the client may not describe. */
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
                         .offset = {o->offset}};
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
