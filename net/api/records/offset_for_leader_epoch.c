#include "net/route/partition_api.h"
#include "schema/offset_for_leader_epoch.h"

struct epoch_part {
    struct partition_step step;
    int32_t current_leader_epoch, epoch;
    struct offset_for_leader_epoch_response_partition *out;
};

struct epoch_call {
    struct partition_fan fan;
    struct offset_for_leader_epoch_request in;
    struct offset_for_leader_epoch_response out;
    /* the topic gone through */
    const struct image_topic *topic;
    enum kafka_error error;
};

static void respond(struct partition_fan *fan)
{
    struct epoch_call *call = (struct epoch_call *)fan;
    request_respond(fan->rq, &offset_for_leader_epoch_response_message,
                    &call->out);
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct epoch_part *part = (struct epoch_part *)step;
    kafka_offset end = {-1};
    int32_t found = -1;
    enum kafka_error e = KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (p != NULL) {
        e = partition_offset_for_epoch(p, part->current_leader_epoch,
                                       part->epoch, &found, &end);
    }
    part->out->error_code = (int16_t)e;
    part->out->leader_epoch = e == KAFKA_NONE ? found : -1;
    part->out->end_offset = e == KAFKA_NONE ? end.v : -1;
    shard_task_end(&step->task);
}

static void part_back(struct partition_step *step)
{
    (void)step; /* all is in its place */
}

static void part_begin(
    struct epoch_call *call, const struct image_topic *topic,
    enum kafka_error error,
    const struct offset_for_leader_epoch_request_partition *in,
    struct offset_for_leader_epoch_response_partition *out)
{
    struct partition_id id;
    out->partition = in->partition;
    out->leader_epoch = -1;
    out->end_offset = -1;
    error = partition_api_find(error, topic, in->partition, &id);
    if (error != KAFKA_NONE) {
        out->error_code = (int16_t)error;
        return;
    }
    struct epoch_part *part = api_alloc(call->fan.rq, 1, sizeof *part);
    part->out = out;
    part->current_leader_epoch = in->current_leader_epoch;
    part->epoch = in->leader_epoch;
    partition_step_begin(&call->fan, &part->step, &id, part_start, part_back);
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct epoch_call *call = (struct epoch_call *)fan;
    const struct offset_for_leader_epoch_request_topic *in =
        &call->in.topics[t];
    struct offset_for_leader_epoch_response_topic *out = &call->out.topics[t];
    bool broker = access_cluster(fan->rq, ACCESS_CLUSTER_ACTION) == KAFKA_NONE;
    call->error =
        access_topic(fan->rq, broker ? ACCESS_GRANTED : ACCESS_DESCRIBE,
                     in->topic, NULL, &call->topic);
    if (fan->part == 0) {
        out->topic = in->topic;
        out->partitions = api_alloc(fan->rq, (size_t)in->n_partitions,
                                    sizeof *out->partitions);
        out->n_partitions = in->n_partitions;
    }
    return in->n_partitions;
}

static void part_next(struct partition_fan *fan, int t, int p)
{
    struct epoch_call *call = (struct epoch_call *)fan;
    part_begin(call, call->topic, call->error,
               &call->in.topics[t].partitions[p],
               &call->out.topics[t].partitions[p]);
}

static const struct partition_list list = {topic_begin, part_next};

void api_offset_for_leader_epoch(struct request *rq)
{
    struct epoch_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &offset_for_leader_epoch_request_message,
                        &call->in)) {
        return;
    }
    size_t n = (size_t)call->in.n_topics;
    offset_for_leader_epoch_response_init(&call->out);
    call->out.topics = api_alloc(rq, n, sizeof *call->out.topics);
    call->out.n_topics = call->in.n_topics;
    partition_fan_begin(&call->fan, rq, &list, call->in.n_topics, respond);
}
