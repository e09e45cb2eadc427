/* DescribeShareGroupOffsets. The coordinator knows a group's partitions, and
 * their leaders know the offsets. */
#include "schema/describe_share_group_offsets.h"

#include "broker/limits.h"
#include "broker/share/share_calls.h"
#include "coordinator/limits.h"
#include "coordinator/share/share_fanout.h"
#include "coordinator/share/share_group.h"
#include "net/api/rosters/roster_api.h"

typedef struct describe_share_group_offsets_request_group group_query;
typedef struct describe_share_group_offsets_response_group group_result;
typedef struct describe_share_group_offsets_response_topic topic_result;
typedef struct describe_share_group_offsets_response_partition partition_result;

/* One group's partitions, and the calls to their leaders. */
struct group_calls {
    struct describe_call *call;
    struct wire_str id;
    const struct partition_id *partitions;
    int n_partitions;
    struct share_fanout fanout;
    partition_result **results; /* indexed like the fanout's calls */
};

struct describe_call {
    struct group_reads reads;
    struct share_group_partitions partitions;
    struct describe_share_group_offsets_request in;
    struct describe_share_group_offsets_response out;
    struct group_calls **groups; /* NULL: the group's result is an error */
    int next;                    /* the next group whose leaders are queried */
    int n_in_flight;             /* groups whose leaders have not responded */
};

static size_t n_named(const struct group_reads *reads, int at)
{
    const group_query *in =
        &((const struct describe_call *)reads)->in.groups[at];
    size_t n = 0;
    for (int i = 0; i < in->n_topics; i++) {
        n += (size_t)in->topics[i].n_partitions;
    }
    return n;
}

static bool locate(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner)
{
    struct describe_call *call = (struct describe_call *)reads;
    group_result *out = &call->out.groups[i];
    out->group_id = call->in.groups[i].group_id;
    enum kafka_error e = roster_api_locate(reads->step.rq, FEATURE_SHARE,
                                           out->group_id, index, owner);
    out->error_code = (int16_t)e;
    out->error_message = roster_api_generic_message(e);
    return e == KAFKA_NONE;
}

static void listed(struct roster_request *req)
{
    struct describe_call *call = req->arg;
    int at = call->reads.at;
    struct group_calls *g = NULL;
    if (req->error == KAFKA_NONE) {
        g = group_api_alloc(&call->reads.step, 1, sizeof *g);
        *g = (struct group_calls){.call = call,
                                  .id = req->group_id,
                                  .partitions = call->partitions.list,
                                  .n_partitions = call->partitions.n};
    }
    call->groups[at] = g;
    call->out.groups[at].error_code = (int16_t)req->error;
    call->out.groups[at].error_message = roster_api_message(req);
    group_reads_next(&call->reads);
}

static void list_partitions(struct group_reads *reads, struct coordinator *c)
{
    struct describe_call *call = (struct describe_call *)reads;
    call->partitions.request =
        roster_api_read(reads, call->in.groups[reads->at].group_id, listed);
    share_group_partitions(c, &call->partitions);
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

static void add_call(struct group_calls *g, const topic_result *topic,
                     partition_result *p)
{
    g->results[g->fanout.n_calls] = p;
    g->fanout.calls[g->fanout.n_calls++] =
        (struct share_call){.kind = SHARE_CALL_DESCRIBE,
                            .group = g->id,
                            .partition = {topic->topic_id, p->partition_index}};
}

/* Lists all of the group's partitions in `out`, except for topics that the
 * client may not describe. */
static void plan_all(struct group_calls *g, group_result *out)
{
    struct request *rq = g->call->reads.step.rq;
    const struct partition_id *list = g->partitions;
    int n = g->n_partitions;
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
            add_call(g, t, add_partition(t, list[i].partition));
        }
    }
}

/* A partition that does not exist has no offset, which is not an error. */
static void plan_topic(
    struct group_calls *g,
    const struct describe_share_group_offsets_request_topic *in,
    topic_result *t)
{
    struct request *rq = g->call->reads.step.rq;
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
            add_call(g, t, p);
        }
    }
}

static void query_leaders(void *arg);

static void described(void *arg)
{
    struct group_calls *g = arg;
    for (int i = 0; i < g->fanout.n_calls; i++) {
        const struct share_call *from = &g->fanout.calls[i];
        partition_result *p = g->results[i];
        p->error_code = (int16_t)from->error;
        if (from->error == KAFKA_NONE && from->stats.start_offset >= 0) {
            p->start_offset = from->stats.start_offset;
            p->leader_epoch = from->stats.leader_epoch;
            p->lag = from->stats.lag;
        }
    }
    if (--g->call->n_in_flight == 0) {
        query_leaders(g->call);
    }
}

/* Queries the leaders of as many groups as the shard has calls for, so that no
 * call times out behind those of other groups. Responds after the last. */
static void query_leaders(void *arg)
{
    struct describe_call *call = arg;
    struct request *rq = call->reads.step.rq;
    if (!request_may_gather(rq, 0, query_leaders, call) ||
        api_ends_outgrown(rq)) {
        return;
    }
    for (int n = 0; call->next < call->in.n_groups && n < LIMIT_SHARE_CALLS;
         call->next++) {
        struct group_calls *g = call->groups[call->next];
        if (g != NULL && g->fanout.n_calls > 0) {
            n += g->fanout.n_calls;
            call->n_in_flight++;
            share_fanout_start(&g->fanout, rq->shard->env);
        }
    }
    if (call->n_in_flight == 0) {
        request_respond(rq, &describe_share_group_offsets_response_message,
                        &call->out);
    }
}

static void all_planned(struct group_reads *reads)
{
    query_leaders(reads);
}

static void plan(struct group_reads *reads, int at)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct request *rq = reads->step.rq;
    struct group_calls *g = call->groups[at];
    const group_query *in = &call->in.groups[at];
    group_result *out = &call->out.groups[at];
    if (g == NULL) {
        return;
    }
    size_t n = in->n_topics < 0 ? (size_t)g->n_partitions : n_named(reads, at);
    if (in->n_topics > LIMIT_SHARE_GROUP_PARTITIONS ||
        (in->n_topics >= 0 && n > LIMIT_SHARE_GROUP_PARTITIONS)) {
        out->error_code = KAFKA_INVALID_REQUEST;
        out->error_message = WIRE_STR(
            "The request names more partitions than a share group can have. "
            "Name only those that it consumes.");
        return;
    }
    g->results = api_alloc(rq, n, sizeof *g->results);
    g->fanout = (struct share_fanout){
        .send = share_call_start,
        .send_arg = rq->shard,
        .calls = api_alloc(rq, n, sizeof(struct share_call)),
        .done = described,
        .arg = g};
    if (in->n_topics < 0) {
        plan_all(g, out);
        return;
    }
    out->n_topics = in->n_topics;
    out->topics = api_alloc(rq, (size_t)in->n_topics, sizeof *out->topics);
    for (int i = 0; i < in->n_topics; i++) {
        plan_topic(g, &in->topics[i], &out->topics[i]);
    }
}

void api_describe_share_group_offsets(struct request *rq)
{
    static const struct group_reads_ops ops = {.n_named = n_named,
                                               .locate = locate,
                                               .read = list_partitions,
                                               .back = plan,
                                               .done = all_planned};
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &describe_share_group_offsets_request_message,
                        &call->in)) {
        return;
    }
    int n = call->out.n_groups = call->in.n_groups;
    call->out.groups = api_alloc(rq, (size_t)n, sizeof *call->out.groups);
    call->groups = api_alloc(rq, (size_t)n, sizeof *call->groups);
    group_reads_begin(&call->reads, rq, &ops, n);
}
