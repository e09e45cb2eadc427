/* ShareGroupDescribe. */
#include "coordinator/share/share_group.h"
#include "net/api/rosters/roster_api.h"

struct describe_call {
    struct roster_reader reader;
    struct share_group_describe describe;
    struct share_group_describe_request in;
    struct share_group_describe_response out;
};

static void start(struct group_step *step, struct coordinator *c)
{
    share_group_describe(c, &((struct describe_call *)step)->describe);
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

static void back(struct group_step *step)
{
    struct describe_call *call = (struct describe_call *)step;
    struct roster_request *req = &call->describe.request;
    struct share_group_describe_response_group *out =
        &call->out.groups[call->reader.at];
    if (req->error == KAFKA_NONE) {
        req->error = check_topics(step->rq, &call->describe.out);
    }
    if (req->error == KAFKA_NONE) {
        *out = call->describe.out;
    }
    out->group_id = req->group_id;
    out->error_code = (int16_t)req->error;
    out->error_message = roster_api_message(req);
    out->authorized_operations =
        req->error == KAFKA_NONE && call->in.include_authorized_operations
            ? access_group_operations(step->rq, req->group_id)
            : INT32_MIN;
    roster_reader_next(&call->reader);
}

void api_share_group_describe(struct request *rq)
{
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &share_group_describe_request_message, &call->in)) {
        return;
    }
    int n = call->out.n_groups = call->in.n_group_ids;
    call->out.groups = api_alloc(rq, (size_t)n, sizeof *call->out.groups);
    call->reader = (struct roster_reader){
        .step = {.rq = rq, .start = start, .back = back},
        .request = &call->describe.request,
        .feature = FEATURE_SHARE,
        .groups = call->in.group_ids,
        .n_groups = n,
        .message = &share_group_describe_response_message,
        .response = &call->out,
    };
    roster_reader_begin(&call->reader);
}
