/* ConsumerGroupDescribe. */
#include "coordinator/consumer/assign.h"
#include "net/route/group_reads.h"
#include "schema/consumer_group_describe.h"

enum { MEMBER_TYPE_CLASSIC = 0, MEMBER_TYPE_CONSUMER = 1 };

struct describe_call {
    struct group_reads reads;
    struct consumer_group_describe_request in;
    struct consumer_group_describe_response out;
    struct coordinator_consumer_describe describe;
};

typedef struct consumer_group_describe_response_assignment assignment;
typedef struct consumer_group_describe_response_topic_partitions topic;

static assignment keep_shares(struct group_step *step, const struct share *list,
                              int count)
{
    size_t n = (size_t)count;
    assignment out = {.topic_partitions =
                          group_api_alloc(step, n, sizeof(topic))};
    int32_t *numbers = group_api_alloc(step, n, sizeof *numbers);
    for (int i = 0; i < count; i++) {
        numbers[i] = list[i].partition;
        if (i > 0 && uuid_equal(&list[i - 1].topic, &list[i].topic)) {
            out.topic_partitions[out.n_topic_partitions - 1].n_partitions++;
        } else {
            out.topic_partitions[out.n_topic_partitions++] =
                (topic){.topic_id = list[i].topic,
                        .partitions = &numbers[i],
                        .n_partitions = 1};
        }
    }
    return out;
}

static void described(struct coordinator_consumer_describe *d)
{
    struct describe_call *call = d->arg;
    struct group_step *step = &call->reads.step;
    struct consumer_group_describe_response_group *out =
        &call->out.groups[call->reads.at];
    const struct coordinator_consumer_view *v = &d->view;
    out->error_code = (int16_t)d->error;
    out->group_state = out->assignor_name = WIRE_STR("");
    out->group_epoch = out->assignment_epoch = out->n_members = 0;
    if (d->error == KAFKA_NONE) {
        out->group_state = group_api_keep(step, v->state);
        out->group_epoch = v->epoch;
        out->assignment_epoch = v->target_epoch;
        out->assignor_name = group_api_keep(step, v->assignor);
        out->members =
            group_api_alloc(step, (size_t)v->n_members, sizeof *out->members);
        out->n_members = v->n_members;
    }
    for (int i = 0; i < out->n_members; i++) {
        const struct coordinator_consumer_member *m = &v->members[i];
        struct wire_str *names =
            group_api_alloc(step, (size_t)m->n_topics, sizeof *names);
        for (int k = 0; k < m->n_topics; k++) {
            names[k] = group_api_keep(step, m->topics[k]);
        }
        out->members[i] = (struct consumer_group_describe_response_member){
            .member_id = group_api_keep(step, m->member_id),
            .instance_id = group_api_keep(step, m->instance_id),
            .rack_id = group_api_keep(step, m->rack_id),
            .member_epoch = m->epoch,
            .client_id = group_api_keep(step, m->client_id),
            .client_host = group_api_keep(step, m->client_host),
            .subscribed_topic_names = names,
            .n_subscribed_topic_names = m->n_topics,
            .subscribed_topic_regex = group_api_keep(step, m->regex),
            .assignment = keep_shares(step, m->assigned, m->n_assigned),
            .target_assignment = keep_shares(step, m->target, m->n_target),
            .member_type =
                m->classic ? MEMBER_TYPE_CLASSIC : MEMBER_TYPE_CONSUMER,
        };
    }
    group_reads_next(&call->reads);
}

static void describe(struct group_reads *reads, struct coordinator *c)
{
    struct describe_call *call = (struct describe_call *)reads;
    call->describe = (struct coordinator_consumer_describe){
        .index = reads->index,
        .confirmation = reads->confirmation,
        .group_id = call->in.group_ids[reads->at],
        .cb = described,
        .arg = call};
    coordinator_consumer_describe(c, &call->describe);
}

/* Fills in topic names from their ids, and omits deleted topics. False if the
 * client may not describe one of them. */
static bool name_topics(struct request *rq, assignment *a)
{
    int n = 0;
    for (int i = 0; i < a->n_topic_partitions; i++) {
        const struct image_topic *found = NULL;
        topic *t = &a->topic_partitions[i];
        enum kafka_error e = access_topic(rq, ACCESS_DESCRIBE, WIRE_NULL_STR,
                                          &t->topic_id, &found);
        if (e == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
            return false;
        }
        if (e == KAFKA_NONE) {
            t->topic_name = api_copy(rq, found->name);
            a->topic_partitions[n++] = *t;
        }
    }
    a->n_topic_partitions = n;
    return true;
}

/* Clears the group's description, leaving its id and an authorization error. */
static void hide(struct consumer_group_describe_response_group *group)
{
    *group = (struct consumer_group_describe_response_group){
        .group_id = group->group_id,
        .group_state = WIRE_STR(""),
        .assignor_name = WIRE_STR(""),
        .error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED,
        .error_message = WIRE_STR("The group has a member with a topic that "
                                  "the client is not authorized to describe."),
        .authorized_operations = INT32_MIN};
}

static bool locate(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct consumer_group_describe_response_group *out = &call->out.groups[i];
    out->group_id = call->in.group_ids[i];
    out->group_state = out->assignor_name = WIRE_STR("");
    out->error_message = WIRE_NULL_STR;
    out->authorized_operations = INT32_MIN;
    enum kafka_error e = group_api_locate(reads->step.rq, ACCESS_DESCRIBE,
                                          out->group_id, index, owner);
    if (e == KAFKA_NONE && out->group_id.n <= 0) {
        e = KAFKA_INVALID_GROUP_ID;
    }
    out->error_code = (int16_t)e;
    return e == KAFKA_NONE;
}

static void back(struct group_reads *reads, int at)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct request *rq = reads->step.rq;
    struct consumer_group_describe_response_group *out = &call->out.groups[at];
    if (call->in.include_authorized_operations &&
        out->error_code == KAFKA_NONE) {
        out->authorized_operations = access_group_operations(rq, out->group_id);
    }
    for (int i = 0; i < out->n_members; i++) {
        if (!name_topics(rq, &out->members[i].assignment) ||
            !name_topics(rq, &out->members[i].target_assignment)) {
            hide(out);
        }
    }
}

static void respond(struct group_reads *reads)
{
    request_respond(reads->step.rq, &consumer_group_describe_response_message,
                    &((struct describe_call *)reads)->out);
}

void api_consumer_group_describe(struct request *rq)
{
    static const struct group_reads_ops ops = {
        .locate = locate, .read = describe, .back = back, .done = respond};
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &consumer_group_describe_request_message,
                        &call->in)) {
        return;
    }
    consumer_group_describe_response_init(&call->out);
    call->out.n_groups = call->in.n_group_ids;
    call->out.groups =
        api_alloc(rq, (size_t)call->in.n_group_ids, sizeof *call->out.groups);
    group_reads_begin(&call->reads, rq, &ops, call->in.n_group_ids);
}
