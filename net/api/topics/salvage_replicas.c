/* SalvageReplicas, for `flotilla partition force-recover`. The response waits
 * until unusable files are rebuilt, but not for the verification of usable
 * ones. describe_replicas.c reports the outcome. */
#include "net/api/topics/salvage_replicas.h"

#include "broker/shard/shard_salvage.h"
#include "net/route/partition_api.h"

#define POLL_MS 10

struct salvage_call {
    struct partition_fan fan;
    const struct salvage_replicas_request *in;
    struct salvage_replicas_response out;
    salvage_replicas_done *done;
    struct request_audit audit;
    const struct image_topic *topic; /* the topic being processed */
    enum kafka_error error;
};

struct salvage_part {
    struct partition_step step;
    struct env_timer timer;
    enum salvage_mode mode;
    struct wire_str topic;
    struct salvage_replicas_response_partition *out;
};

static void finish(struct partition_fan *fan)
{
    struct salvage_call *call = (struct salvage_call *)fan;
    call->done(fan->rq, &call->out, &call->audit);
}

static void end_when_rebuilt(struct env_timer *timer)
{
    struct salvage_part *part = timer->arg;
    struct broker_shard *s = part->step.task.to;
    if (part->out->error_code == KAFKA_NONE &&
        shard_is_salvaging(s, &part->step.id)) {
        if (!s->closing) {
            env_timer_start(timer, POLL_MS);
            return;
        }
        part->out->error_code = KAFKA_REQUEST_TIMED_OUT;
    }
    shard_task_end(&part->step.task);
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct salvage_part *part = (struct salvage_part *)step;
    const char *why = NULL;
    (void)p;
    part->out->error_code =
        (int16_t)shard_salvage(step->task.to, &step->id, part->mode, &why);
    part->out->error_message = wire_str_of(why);
    env_timer_init(step->task.to->env, &part->timer, end_when_rebuilt, part);
    end_when_rebuilt(&part->timer);
}

static void part_back(struct partition_step *step)
{
    const struct salvage_part *part = (struct salvage_part *)step;
    struct salvage_call *call = (struct salvage_call *)step->fan;
    if (part->mode == SALVAGE_DROP && part->out->error_code == KAFKA_NONE) {
        audit_event_add(call->fan.rq, &call->audit, AUDIT_ELECT, ACL_TOPIC,
                        part->topic, "%d, dropping corrupt data",
                        (int)step->id.partition);
    }
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct salvage_call *call = (struct salvage_call *)fan;
    const struct salvage_replicas_request_topic *in = &call->in->topics[t];
    struct salvage_replicas_response_topic *out = &call->out.topics[t];
    call->topic = NULL;
    call->error =
        access_topic(fan->rq, ACCESS_GRANTED, in->name, NULL, &call->topic);
    if (fan->part == 0) {
        out->name = in->name;
        out->partitions = api_alloc(fan->rq, (size_t)in->n_partitions,
                                    sizeof *out->partitions);
        out->n_partitions = in->n_partitions;
    }
    return in->n_partitions;
}

static void part_next(struct partition_fan *fan, int t, int p)
{
    struct salvage_call *call = (struct salvage_call *)fan;
    struct salvage_replicas_response_partition *out =
        &call->out.topics[t].partitions[p];
    struct partition_id id;
    out->partition_index = call->in->topics[t].partitions[p];
    out->error_message = WIRE_NULL_STR;
    out->error_code = (int16_t)partition_api_find(call->error, call->topic,
                                                  out->partition_index, &id);
    if (out->error_code == KAFKA_NONE) {
        struct salvage_part *part = api_alloc(fan->rq, 1, sizeof *part);
        part->mode = (enum salvage_mode)call->in->mode;
        part->topic = call->in->topics[t].name;
        part->out = out;
        partition_step_begin(fan, &part->step, &id, part_start, part_back);
    }
}

void salvage_replicas_begin(struct request *rq,
                            const struct salvage_replicas_request *in,
                            salvage_replicas_done *done)
{
    static const struct partition_list list = {topic_begin, part_next};
    struct salvage_call *call = api_alloc(rq, 1, sizeof *call);
    call->in = in;
    call->done = done;
    enum kafka_error e = access_cluster(rq, ACCESS_ALTER);
    if (e == KAFKA_NONE &&
        (in->mode < SALVAGE_EXACT || in->mode > SALVAGE_DROP)) {
        e = KAFKA_INVALID_REQUEST;
    }
    if (e != KAFKA_NONE) {
        call->out.error_code = (int16_t)e;
        done(rq, &call->out, &call->audit);
        return;
    }
    call->out.topics =
        api_alloc(rq, (size_t)in->n_topics, sizeof *call->out.topics);
    call->out.n_topics = in->n_topics;
    partition_fan_begin(&call->fan, rq, &list, in->n_topics, finish);
}

static void send_response(struct request *rq,
                          const struct salvage_replicas_response *out,
                          struct request_audit *audit)
{
    audit_event_respond(rq, audit, &salvage_replicas_response_message, out);
}

void api_salvage_replicas(struct request *rq)
{
    struct salvage_replicas_request *in = api_alloc(rq, 1, sizeof *in);
    if (request_decode(rq, &salvage_replicas_request_message, in)) {
        salvage_replicas_begin(rq, in, send_response);
    }
}
