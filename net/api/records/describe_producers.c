/* DescribeProducers: who writes to a partition with a producer id, as the
 * replica here knows it: clients ask the leader, or the broker that they are
 * told to ask. */
#include "base/hash.h"
#include "net/route/partition_api.h"
#include "schema/describe_producers.h"

#define FIRST_ROOM 16

struct producers_part {
    struct partition_step step;
    struct describe_producers_response_partition *out;
    struct describe_producers_response_active_producer *found;
    int n, room;
    enum kafka_error error;
    struct partition_id id;
    UT_hash_handle hh;
};

/* A partition that was named before is not asked again. */
struct repeat {
    struct describe_producers_response_partition *out;
    const struct producers_part *first;
    struct repeat *next;
};

struct producers_call {
    struct partition_fan fan;
    struct describe_producers_request in;
    struct describe_producers_response out;
    struct producers_part *parts; /* by partition: each may have much to tell */
    struct repeat *repeats;
    /* the topic gone through */
    const struct image_topic *topic;
    enum kafka_error error;
};

static void add_producer(void *arg, const struct producer_view *view)
{
    const struct producer_batch *last = view->last;
    struct producers_part *part = arg;
    if (part->n == part->room) {
        part->room = part->room == 0 ? FIRST_ROOM : part->room * 2;
        struct describe_producers_response_active_producer *more =
            arena_array(&part->step.arena, (size_t)part->room, sizeof *more);
        if (part->n > 0) {
            memcpy(more, part->found, (size_t)part->n * sizeof *more);
        }
        part->found = more;
    }
    part->found[part->n++] =
        (struct describe_producers_response_active_producer){
            .producer_id = view->id,
            .producer_epoch = view->epoch,
            .last_sequence = last == NULL ? -1 : last->last_sequence,
            .last_timestamp = last == NULL ? -1 : last->timestamp,
            .coordinator_epoch = view->coordinator_epoch,
            .current_txn_start_offset = view->transaction.v,
        };
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct producers_part *part = (struct producers_part *)step;
    part->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (p != NULL &&
        (partition_role(p).ready || !partition_role(p).is_leader)) {
        part->error = KAFKA_NONE;
        partition_each_producer(p, add_producer, part);
    }
    shard_task_end(&step->task);
}

static void part_back(struct partition_step *step)
{
    struct producers_part *part = (struct producers_part *)step;
    part->out->error_code = (int16_t)part->error;
    part->out->active_producers = part->found;
    part->out->n_active_producers = part->n;
}

static void answer_repeats(void *arg)
{
    struct producers_call *call = arg;
    struct partition_fan *fan = &call->fan;
    for (; call->repeats != NULL; call->repeats = call->repeats->next) {
        if (!request_may_gather(fan->rq, 0, answer_repeats, call)) {
            return;
        }
        const struct repeat *r = call->repeats;
        const struct producers_part *first = r->first;
        *r->out = *first->out;
        /* a copy, so that it counts as it does in the answer */
        r->out->active_producers =
            arena_copy(&fan->rq->arena, first->found,
                       (size_t)first->n * sizeof *first->found);
        if (api_ends_outgrown(fan->rq)) {
            return;
        }
    }
    request_respond(fan->rq, &describe_producers_response_message, &call->out);
}

static void respond(struct partition_fan *fan)
{
    struct producers_call *call = (struct producers_call *)fan;
    HASH_CLEAR(hh, call->parts);
    answer_repeats(call);
}

static void part_begin(struct producers_call *call,
                       const struct image_topic *topic, enum kafka_error error,
                       int32_t index,
                       struct describe_producers_response_partition *out)
{
    struct partition_id id;
    out->partition_index = index;
    out->error_message = WIRE_NULL_STR;
    error = partition_api_find(error, topic, index, &id);
    if (error != KAFKA_NONE) {
        out->error_code = (int16_t)error;
        return;
    }
    struct producers_part *part = NULL;
    HASH_FIND(hh, call->parts, &id, sizeof id, part);
    if (part != NULL) {
        struct repeat *r = api_alloc(call->fan.rq, 1, sizeof *r);
        *r = (struct repeat){.out = out, .first = part, .next = call->repeats};
        call->repeats = r;
        return;
    }
    part = api_alloc(call->fan.rq, 1, sizeof *part);
    part->out = out;
    part->id = id;
    HASH_ADD(hh, call->parts, id, sizeof id, part);
    partition_step_begin(&call->fan, &part->step, &id, part_start, part_back);
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct producers_call *call = (struct producers_call *)fan;
    const struct describe_producers_request_topic *in = &call->in.topics[t];
    struct describe_producers_response_topic *out = &call->out.topics[t];
    call->error =
        access_topic(fan->rq, ACCESS_READ, in->name, NULL, &call->topic);
    if (!api_topic_name_valid(in->name)) {
        call->error = KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    if (fan->part == 0) {
        out->name = in->name;
        out->partitions = api_alloc(fan->rq, (size_t)in->n_partition_indexes,
                                    sizeof *out->partitions);
        out->n_partitions = in->n_partition_indexes;
    }
    return in->n_partition_indexes;
}

static void part_next(struct partition_fan *fan, int t, int p)
{
    struct producers_call *call = (struct producers_call *)fan;
    part_begin(call, call->topic, call->error,
               call->in.topics[t].partition_indexes[p],
               &call->out.topics[t].partitions[p]);
}

static const struct partition_list list = {topic_begin, part_next};

void api_describe_producers(struct request *rq)
{
    struct producers_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &describe_producers_request_message, &call->in)) {
        return;
    }
    size_t n = (size_t)call->in.n_topics;
    describe_producers_response_init(&call->out);
    call->out.topics = api_alloc(rq, n, sizeof *call->out.topics);
    call->out.n_topics = call->in.n_topics;
    partition_fan_begin(&call->fan, rq, &list, call->in.n_topics, respond);
}
