/* DescribeShareGroupOffsets. The coordinator knows a group's partitions, and
 * their leaders know the offsets. */
#include "schema/describe_share_group_offsets.h"

#include "broker/share/share_calls.h"
#include "coordinator/limits.h"
#include "coordinator/share/share_fanout.h"
#include "coordinator/share/share_group.h"
#include "net/api/rosters/roster_api.h"

typedef struct describe_share_group_offsets_request_group group_query;
typedef struct describe_share_group_offsets_response_group group_result;
typedef struct describe_share_group_offsets_response_topic topic_result;
typedef struct describe_share_group_offsets_response_partition partition_result;

struct describe_call {
    struct roster_reader reader;
    struct share_group_partitions partitions;
    struct describe_share_group_offsets_request in;
    struct describe_share_group_offsets_response out;
    /* For the current group. */
    struct share_fanout fanout;
    partition_result **results; /* indexed like the fanout's calls */
};

static void start(struct group_step *step, struct coordinator *c)
{
    share_group_partitions(c, &((struct describe_call *)step)->partitions);
}

static partition_result *add_partition(topic_result *topic, int32_t index)
{
    partition_result *p = &topic->partitions[topic->n_partitions++];
    *p = (partition_result){.partition_index = index,
                            .start_offset = -1,
                            .lag = -1,
                            .error_message = WIRE_NULL_STR};
    return p;
}

static void add_call(struct describe_call *call, const topic_result *topic,
                     partition_result *p)
{
    call->results[call->fanout.n_calls] = p;
    call->fanout.calls[call->fanout.n_calls++] =
        (struct share_call){.kind = SHARE_CALL_DESCRIBE,
                            .group = call->partitions.request.group_id,
                            .partition = {topic->topic_id, p->partition_index}};
}

/* Lists all of the group's partitions in `out`, except for topics that the
 * client may not describe. */
static void plan_all(struct describe_call *call, group_result *out)
{
    struct request *rq = call->reader.step.rq;
    const struct partition_id *list = call->partitions.list;
    int n = call->partitions.n;
    out->topics = api_alloc(rq, (size_t)n, sizeof *out->topics);
    for (int begin = 0, end = 0; begin < n; begin = end) {
        const struct image_topic *found = NULL;
        while (end < n && uuid_equal(&list[end].topic, &list[begin].topic)) {
            end++;
        }
        if (access_topic(rq, ACCESS_DESCRIBE, WIRE_NULL_STR, &list[begin].topic,
                         &found) != KAFKA_NONE) {
            continue;
        }
        topic_result *t = &out->topics[out->n_topics++];
        t->topic_name = api_copy(rq, found->name);
        t->topic_id = found->id;
        t->partitions =
            api_alloc(rq, (size_t)(end - begin), sizeof *t->partitions);
        for (int i = begin; i < end; i++) {
            add_call(call, t, add_partition(t, list[i].partition));
        }
    }
}

/* A partition that does not exist has no offset, which is not an error. */
static void plan_topic(
    struct describe_call *call,
    const struct describe_share_group_offsets_request_topic *in,
    topic_result *t)
{
    struct request *rq = call->reader.step.rq;
    const struct image_topic *found = NULL;
    enum kafka_error e =
        access_topic(rq, ACCESS_DESCRIBE, in->topic_name, NULL, &found);
    t->topic_name = in->topic_name;
    t->partitions =
        api_alloc(rq, (size_t)in->n_partitions, sizeof *t->partitions);
    if (found != NULL) {
        t->topic_id = found->id;
    }
    for (int i = 0; i < in->n_partitions; i++) {
        partition_result *p = add_partition(t, in->partitions[i]);
        if (e == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
            p->error_code = (int16_t)e;
        } else if (found != NULL && p->partition_index >= 0 &&
                   p->partition_index < found->n_partitions) {
            add_call(call, t, p);
        }
    }
}

static void described(void *arg)
{
    struct describe_call *call = arg;
    for (int i = 0; i < call->fanout.n_calls; i++) {
        const struct share_call *from = &call->fanout.calls[i];
        partition_result *p = call->results[i];
        p->error_code = (int16_t)from->error;
        if (from->error == KAFKA_NONE && from->stats.start_offset >= 0) {
            p->start_offset = from->stats.start_offset;
            p->leader_epoch = from->stats.leader_epoch;
            p->lag = from->stats.lag;
        }
    }
    roster_reader_next(&call->reader);
}

static void query_leaders(struct describe_call *call, const group_query *in,
                          group_result *out, size_t n)
{
    struct request *rq = call->reader.step.rq;
    call->results = api_alloc(rq, n, sizeof *call->results);
    call->fanout = (struct share_fanout){
        .send = share_call_start,
        .send_arg = rq->shard,
        .calls = api_alloc(rq, n, sizeof(struct share_call)),
        .done = described,
        .arg = call};
    if (in->n_topics < 0) {
        plan_all(call, out);
    } else {
        out->n_topics = in->n_topics;
        out->topics = api_alloc(rq, (size_t)in->n_topics, sizeof *out->topics);
        for (int i = 0; i < in->n_topics; i++) {
            plan_topic(call, &in->topics[i], &out->topics[i]);
        }
    }
    if (call->fanout.n_calls == 0) {
        described(call);
    } else {
        share_fanout_start(&call->fanout, rq->shard->env);
    }
}

static void back(struct group_step *step)
{
    struct describe_call *call = (struct describe_call *)step;
    struct roster_request *req = &call->partitions.request;
    const group_query *in = &call->in.groups[call->reader.at];
    group_result *out = &call->out.groups[call->reader.at];
    size_t named = 0;
    for (int i = 0; i < in->n_topics; i++) {
        named += (size_t)in->topics[i].n_partitions;
    }
    if (req->error == KAFKA_NONE &&
        (named > LIMIT_SHARE_GROUP_PARTITIONS ||
         in->n_topics > LIMIT_SHARE_GROUP_PARTITIONS)) {
        req->error = KAFKA_INVALID_REQUEST;
        req->message =
            "The request names more partitions than a share group can have. "
            "Name only those that it consumes.";
    }
    out->group_id = req->group_id;
    out->error_code = (int16_t)req->error;
    out->error_message = roster_api_message(req);
    if (req->error != KAFKA_NONE) {
        roster_reader_next(&call->reader);
        return;
    }
    query_leaders(call, in, out,
                  in->n_topics < 0 ? (size_t)call->partitions.n : named);
}

void api_describe_share_group_offsets(struct request *rq)
{
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &describe_share_group_offsets_request_message,
                        &call->in)) {
        return;
    }
    int n = call->out.n_groups = call->in.n_groups;
    struct wire_str *groups = api_alloc(rq, (size_t)n, sizeof *groups);
    for (int i = 0; i < n; i++) {
        groups[i] = call->in.groups[i].group_id;
    }
    call->out.groups = api_alloc(rq, (size_t)n, sizeof *call->out.groups);
    call->reader = (struct roster_reader){
        .step = {.rq = rq, .start = start, .back = back},
        .request = &call->partitions.request,
        .feature = FEATURE_SHARE,
        .groups = groups,
        .n_groups = n,
        .message = &describe_share_group_offsets_response_message,
        .response = &call->out,
    };
    roster_reader_begin(&call->reader);
}
