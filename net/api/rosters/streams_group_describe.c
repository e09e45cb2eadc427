/* StreamsGroupDescribe. */
#include "coordinator/streams/streams_group.h"
#include "net/api/rosters/roster_api.h"

struct describe_call {
    struct group_reads reads;
    struct streams_group_describe describe;
    struct streams_group_describe_request in;
    struct streams_group_describe_response out;
};

/* Leaves only the group's id and the error in its result. */
static void fail(struct describe_call *call, int i, enum kafka_error error,
                 struct wire_str message)
{
    call->out.groups[i] = (struct streams_group_describe_response_group){
        .group_id = call->in.group_ids[i],
        .error_code = (int16_t)error,
        .error_message = message,
        .assignor_name = WIRE_NULL_STR,
        .authorized_operations = INT32_MIN};
}

static bool locate(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner)
{
    struct describe_call *call = (struct describe_call *)reads;
    enum kafka_error e = roster_api_locate(reads->step.rq, FEATURE_STREAMS,
                                           call->in.group_ids[i], index, owner);
    if (e != KAFKA_NONE) {
        fail(call, i, e, roster_api_generic_message(e));
    }
    return e == KAFKA_NONE;
}

static void described(struct roster_request *req)
{
    struct describe_call *call = req->arg;
    struct streams_group_describe_response_group *out =
        &call->out.groups[call->reads.at];
    if (req->error == KAFKA_NONE) {
        *out = call->describe.out;
        out->group_id = req->group_id;
        out->error_code = KAFKA_NONE;
        out->error_message = WIRE_NULL_STR;
        out->authorized_operations = INT32_MIN;
    } else {
        fail(call, call->reads.at, req->error, roster_api_message(req));
    }
    group_reads_next(&call->reads);
}

static void describe(struct group_reads *reads, struct coordinator *c)
{
    struct describe_call *call = (struct describe_call *)reads;
    call->describe.request =
        roster_api_read(reads, call->in.group_ids[reads->at], described);
    streams_group_describe(c, &call->describe);
}

static bool may_see(const struct request *rq, struct wire_str topic)
{
    return access_topic_name(rq, ACCESS_DESCRIBE, topic) == KAFKA_NONE;
}

static enum kafka_error check_topics(
    const struct request *rq,
    const struct streams_group_describe_response_group *group)
{
    bool sees = true;
    for (int i = 0; i < group->topology->n_subtopologies; i++) {
        const struct streams_group_describe_response_subtopology *s =
            &group->topology->subtopologies[i];
        for (int k = 0; sees && k < s->n_source_topics; k++) {
            sees = may_see(rq, s->source_topics[k]);
        }
        for (int k = 0; sees && k < s->n_repartition_sink_topics; k++) {
            sees = may_see(rq, s->repartition_sink_topics[k]);
        }
        for (int k = 0; sees && k < s->n_repartition_source_topics; k++) {
            sees = may_see(rq, s->repartition_source_topics[k].name);
        }
        for (int k = 0; sees && k < s->n_state_changelog_topics; k++) {
            sees = may_see(rq, s->state_changelog_topics[k].name);
        }
    }
    return sees ? KAFKA_NONE : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

static void back(struct group_reads *reads, int i)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct request *rq = reads->step.rq;
    struct streams_group_describe_response_group *out = &call->out.groups[i];
    if (out->error_code != KAFKA_NONE) {
        return;
    }
    enum kafka_error e = check_topics(rq, out);
    if (e != KAFKA_NONE) {
        fail(call, i, e, roster_api_generic_message(e));
    } else if (call->in.include_authorized_operations) {
        out->authorized_operations = access_group_operations(rq, out->group_id);
    }
}

static void respond(struct group_reads *reads)
{
    request_respond(reads->step.rq, &streams_group_describe_response_message,
                    &((struct describe_call *)reads)->out);
}

void api_streams_group_describe(struct request *rq)
{
    static const struct group_reads_ops ops = {
        .locate = locate, .read = describe, .back = back, .done = respond};
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &streams_group_describe_request_message,
                        &call->in)) {
        return;
    }
    int n = call->out.n_groups = call->in.n_group_ids;
    call->out.groups = api_alloc(rq, (size_t)n, sizeof *call->out.groups);
    call->describe.include_description = call->in.include_topology_description;
    group_reads_begin(&call->reads, rq, &ops, n);
}
