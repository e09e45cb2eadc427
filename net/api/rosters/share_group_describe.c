/* ShareGroupDescribe. */
#include "coordinator/share/share_group.h"
#include "net/api/rosters/roster_api.h"

struct describe_call {
    struct group_reads reads;
    struct share_group_describe describe;
    struct share_group_describe_request in;
    struct share_group_describe_response out;
};

/* Leaves only the group's id and the error in its result. */
static void fail(struct describe_call *call, int i, enum kafka_error error,
                 struct wire_str message)
{
    call->out.groups[i] = (struct share_group_describe_response_group){
        .group_id = call->in.group_ids[i],
        .error_code = (int16_t)error,
        .error_message = message,
        .authorized_operations = INT32_MIN};
}

static bool locate(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner)
{
    struct describe_call *call = (struct describe_call *)reads;
    enum kafka_error e = roster_api_locate(reads->step.rq, FEATURE_SHARE,
                                           call->in.group_ids[i], index, owner);
    if (e != KAFKA_NONE) {
        fail(call, i, e, roster_api_generic_message(e));
    }
    return e == KAFKA_NONE;
}

static void described(struct roster_request *req)
{
    struct describe_call *call = req->arg;
    struct share_group_describe_response_group *out =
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
    share_group_describe(c, &call->describe);
}

static enum kafka_error check_topics(
    const struct request *rq,
    const struct share_group_describe_response_group *group)
{
    enum kafka_error e = KAFKA_NONE;
    for (int i = 0; i < group->n_members; i++) {
        const struct share_group_describe_response_assignment *a =
            &group->members[i].assignment;
        for (int k = 0; k < a->n_topic_partitions && e == KAFKA_NONE; k++) {
            e = access_topic_name(rq, ACCESS_DESCRIBE,
                                  a->topic_partitions[k].topic_name);
        }
    }
    return e;
}

static void back(struct group_reads *reads, int i)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct request *rq = reads->step.rq;
    struct share_group_describe_response_group *out = &call->out.groups[i];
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
    request_respond(reads->step.rq, &share_group_describe_response_message,
                    &((struct describe_call *)reads)->out);
}

void api_share_group_describe(struct request *rq)
{
    static const struct group_reads_ops ops = {
        .locate = locate, .read = describe, .back = back, .done = respond};
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &share_group_describe_request_message, &call->in)) {
        return;
    }
    int n = call->out.n_groups = call->in.n_group_ids;
    call->out.groups = api_alloc(rq, (size_t)n, sizeof *call->out.groups);
    group_reads_begin(&call->reads, rq, &ops, n);
}
