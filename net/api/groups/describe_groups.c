#include "net/route/group_reads.h"
#include "schema/describe_groups.h"

struct describe_call {
    struct group_reads reads;
    struct describe_groups_request in;
    struct describe_groups_response out;
    struct coordinator_describe describe;
};

static void group_error(struct request *rq, enum kafka_error error,
                        struct describe_groups_response_group *out)
{
    out->group_state = WIRE_STR("");
    out->protocol_type = WIRE_STR("");
    out->protocol_data = WIRE_STR("");
    out->error_message = WIRE_NULL_STR;
    out->error_code = (int16_t)error;
    if (error == KAFKA_GROUP_ID_NOT_FOUND) { /* before 6: a dead group */
        out->group_state = WIRE_STR("Dead");
        out->error_code = rq->api_version >= 6 ? (int16_t)error : 0;
        out->error_message = WIRE_STR("The group does not exist.");
    }
}

static void described(struct coordinator_describe *d)
{
    struct describe_call *call = d->arg;
    struct group_step *step = &call->reads.step;
    struct describe_groups_response_group *out =
        &call->out.groups[call->reads.at];
    const struct coordinator_group_view *v = &d->view;
    out->n_members = 0;
    if (v->error != KAFKA_NONE) {
        group_error(step->rq, v->error, out);
        group_reads_next(&call->reads);
        return;
    }
    out->error_code = KAFKA_NONE;
    out->error_message = WIRE_NULL_STR;
    out->group_state = group_api_keep(step, v->state);
    out->protocol_type = group_api_keep(step, v->protocol_type);
    out->protocol_data = group_api_keep(step, v->protocol);
    out->members =
        group_api_alloc(step, (size_t)v->n_members, sizeof *out->members);
    out->n_members = v->n_members;
    for (int i = 0; i < v->n_members; i++) {
        const struct coordinator_member *m = &v->members[i];
        out->members[i] = (struct describe_groups_response_member){
            .member_id = group_api_keep(step, m->member_id),
            .group_instance_id = group_api_keep(step, m->instance_id),
            .client_id = group_api_keep(step, m->client_id),
            .client_host = group_api_keep(step, m->client_host),
            .member_metadata = group_api_keep_bytes(step, m->metadata),
            .member_assignment = group_api_keep_bytes(step, m->assignment),
        };
    }
    group_reads_next(&call->reads);
}

static void describe(struct group_reads *reads, struct coordinator *c)
{
    struct describe_call *call = (struct describe_call *)reads;
    call->describe = (struct coordinator_describe){
        .index = reads->index,
        .confirmation = reads->confirmation,
        .api_version = reads->step.rq->api_version,
        .group_id = call->in.groups[reads->at],
        .cb = described,
        .arg = call};
    coordinator_describe(c, &call->describe);
}

static bool locate(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct describe_groups_response_group *out = &call->out.groups[i];
    out->group_id = call->in.groups[i];
    out->authorized_operations = INT32_MIN;
    enum kafka_error e = group_api_locate(reads->step.rq, ACCESS_DESCRIBE,
                                          out->group_id, index, owner);
    if (e != KAFKA_NONE) {
        group_error(reads->step.rq, e, out);
    }
    return e == KAFKA_NONE;
}

static void back(struct group_reads *reads, int i)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct describe_groups_response_group *out = &call->out.groups[i];
    if (call->in.include_authorized_operations &&
        out->error_code == KAFKA_NONE) {
        out->authorized_operations =
            access_group_operations(reads->step.rq, out->group_id);
    }
}

static void respond(struct group_reads *reads)
{
    request_respond(reads->step.rq, &describe_groups_response_message,
                    &((struct describe_call *)reads)->out);
}

void api_describe_groups(struct request *rq)
{
    static const struct group_reads_ops ops = {
        .locate = locate, .read = describe, .back = back, .done = respond};
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &describe_groups_request_message, &call->in)) {
        return;
    }
    int n = call->in.n_groups;
    describe_groups_response_init(&call->out);
    call->out.groups = api_alloc(rq, (size_t)n, sizeof *call->out.groups);
    call->out.n_groups = n;
    group_reads_begin(&call->reads, rq, &ops, n);
}
