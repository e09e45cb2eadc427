/* ElectLeaders with ELECT_SALVAGE, for `flotilla partition force-recover`. The
 * response waits until unusable files are rebuilt, but not for the verification
 * of usable ones. describe_replicas.c reports the outcome. */
#include "broker/shard/shard_salvage.h"
#include "metadata/placement/force_recover.h"
#include "net/api/audit_event.h"
#include "net/route/partition_api.h"
#include "schema/elect_leaders.h"

#define POLL_MS 10

struct salvage_call {
    struct partition_fan fan;
    const struct elect_leaders_request *in;
    struct elect_leaders_response out;
    struct request_audit audit;
    const struct image_topic *topic; /* the topic being processed */
    enum kafka_error error;
};

struct salvage_part {
    struct partition_step step;
    struct env_timer timer;
    enum salvage_mode mode;
    struct wire_str topic;
    struct elect_leaders_response_partition_result *out;
};

static void respond(struct partition_fan *fan)
{
    struct salvage_call *call = (struct salvage_call *)fan;
    audit_event_respond(fan->rq, &call->audit, &elect_leaders_response_message,
                        &call->out);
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
    const struct elect_leaders_request_topic_partition *in =
        &call->in->topic_partitions[t];
    struct elect_leaders_response_replica_election_result *out =
        &call->out.replica_election_results[t];
    call->topic = NULL;
    call->error =
        access_topic(fan->rq, ACCESS_GRANTED, in->topic, NULL, &call->topic);
    if (fan->part == 0) {
        out->topic = in->topic;
        out->partition_result = api_alloc(fan->rq, (size_t)in->n_partitions,
                                          sizeof *out->partition_result);
        out->n_partition_result = in->n_partitions;
    }
    return in->n_partitions;
}

static void part_next(struct partition_fan *fan, int t, int p)
{
    struct salvage_call *call = (struct salvage_call *)fan;
    struct elect_leaders_response_partition_result *out =
        &call->out.replica_election_results[t].partition_result[p];
    struct partition_id id;
    out->partition_id = call->in->topic_partitions[t].partitions[p];
    out->error_message = WIRE_NULL_STR;
    out->error_code = (int16_t)partition_api_find(call->error, call->topic,
                                                  out->partition_id, &id);
    if (out->error_code == KAFKA_NONE) {
        struct salvage_part *part = api_alloc(fan->rq, 1, sizeof *part);
        part->mode =
            (enum salvage_mode)(call->in->election_type - ELECT_SALVAGE);
        part->topic = call->in->topic_partitions[t].topic;
        part->out = out;
        partition_step_begin(fan, &part->step, &id, part_start, part_back);
    }
}

void api_salvage_replicas(struct request *rq,
                          const struct elect_leaders_request *in)
{
    static const struct partition_list list = {topic_begin, part_next};
    struct salvage_call *call = api_alloc(rq, 1, sizeof *call);
    call->in = in;
    elect_leaders_response_init(&call->out);
    call->out.replica_election_results =
        api_alloc(rq, (size_t)in->n_topic_partitions,
                  sizeof *call->out.replica_election_results);
    call->out.n_replica_election_results = in->n_topic_partitions;
    partition_fan_begin(&call->fan, rq, &list, in->n_topic_partitions, respond);
}
