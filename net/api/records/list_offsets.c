/* ListOffsets: each partition answers on its shard; "latest" is linearizable.
 */
#include "net/route/partition_api.h"
#include "schema/list_offsets.h"

struct list_part {
    struct partition_step step;
    struct partition_list_offset list;
    struct list_offsets_response_partition *out;
};

struct list_call {
    struct partition_fan fan;
    struct list_offsets_request in;
    struct list_offsets_response out;
    /* the topic gone through */
    const struct image_topic *topic;
    enum kafka_error error;
    uint8_t *named; /* how often each of its partitions is named, up to twice */
    int32_t n_named; /* room there, which all topics of the request share */
};

static void respond(struct partition_fan *fan)
{
    struct list_call *call = (struct list_call *)fan;
    request_respond(fan->rq, &list_offsets_response_message, &call->out);
}

static void part_back(struct partition_step *step)
{
    struct list_part *part = (struct list_part *)step;
    const struct partition_list_offset *list = &part->list;
    part->out->error_code = (int16_t)list->error;
    if (list->error == KAFKA_NONE) {
        part->out->offset = list->offset.v;
        part->out->timestamp = list->found_timestamp;
        part->out->leader_epoch = list->leader_epoch;
    }
}

static void part_found(struct partition_list_offset *list)
{
    struct list_part *part = list->arg;
    shard_task_end(&part->step.task);
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct list_part *part = (struct list_part *)step;
    if (p == NULL) {
        part->list.error = shard_absent_error(step->task.to, &step->id);
        shard_task_end(&step->task);
        return;
    }
    partition_list_offset(p, &part->list);
}

static void part_begin(struct list_call *call, const struct image_topic *topic,
                       enum kafka_error error,
                       const struct list_offsets_request_partition *in,
                       struct list_offsets_response_partition *out)
{
    struct request *rq = call->fan.rq;
    struct partition_id id;
    out->partition_index = in->partition_index;
    out->timestamp = -1;
    out->offset = -1;
    out->leader_epoch = -1;
    error = partition_api_find(error, topic, in->partition_index, &id);
    if (error != KAFKA_NONE) {
        out->error_code = (int16_t)error;
        return;
    }
    struct list_part *part = api_alloc(rq, 1, sizeof *part);
    part->out = out;
    part->list = (struct partition_list_offset){
        .timestamp = in->timestamp,
        .isolation = call->in.isolation_level,
        .current_leader_epoch = in->current_leader_epoch,
        .api_version = rq->api_version,
        .cb = part_found,
        .arg = part,
        .offset = {-1},
        .found_timestamp = -1,
        .leader_epoch = -1,
    };
    partition_step_begin(&call->fan, &part->step, &id, part_start, part_back);
}

static void count_named(struct list_call *call,
                        const struct list_offsets_request_topic *in)
{
    if (call->topic != NULL && call->topic->n_partitions > call->n_named) {
        call->n_named = call->topic->n_partitions;
        call->named = api_alloc(call->fan.rq, (size_t)call->n_named, 1);
    }
    for (int i = 0; i < in->n_partitions; i++) {
        int32_t index = in->partitions[i].partition_index;
        if (index >= 0 && index < call->n_named) {
            call->named[index] = 0;
        }
    }
    for (int i = 0; i < in->n_partitions; i++) {
        int32_t index = in->partitions[i].partition_index;
        if (index >= 0 && index < call->n_named && call->named[index] < 2) {
            call->named[index]++;
        }
    }
}

/* That is refused. */
static bool is_named_twice(const struct list_call *call, int32_t index)
{
    return call->topic != NULL && index >= 0 && index < call->n_named &&
           index < call->topic->n_partitions && call->named[index] > 1;
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct list_call *call = (struct list_call *)fan;
    const struct list_offsets_request_topic *in = &call->in.topics[t];
    struct list_offsets_response_topic *out = &call->out.topics[t];
    call->error =
        access_topic(fan->rq, ACCESS_DESCRIBE, in->name, NULL, &call->topic);
    if (fan->part == 0) {
        out->name = in->name;
        out->partitions = api_alloc(fan->rq, (size_t)in->n_partitions,
                                    sizeof *out->partitions);
        out->n_partitions = in->n_partitions;
        count_named(call, in);
    }
    return in->n_partitions;
}

static void part_next(struct partition_fan *fan, int t, int p)
{
    struct list_call *call = (struct list_call *)fan;
    const struct list_offsets_request_partition *in =
        &call->in.topics[t].partitions[p];
    part_begin(call, call->topic,
               is_named_twice(call, in->partition_index) ? KAFKA_INVALID_REQUEST
                                                         : call->error,
               in, &call->out.topics[t].partitions[p]);
}

static const struct partition_list list = {topic_begin, part_next};

void api_list_offsets(struct request *rq)
{
    struct list_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &list_offsets_request_message, &call->in)) {
        return;
    }
    size_t n = (size_t)call->in.n_topics;
    list_offsets_response_init(&call->out);
    call->out.topics = api_alloc(rq, n, sizeof *call->out.topics);
    call->out.n_topics = call->in.n_topics;
    partition_fan_begin(&call->fan, rq, &list, call->in.n_topics, respond);
}
