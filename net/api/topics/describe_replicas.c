/* Describes this broker's replicas, even of leaderless partitions, so that an
 * operator can see what a forced recovery would lose
 * (metadata/placement/force_recover.h). */
#include "broker/shard/shard_salvage.h"
#include "metadata/placement/force_recover.h"
#include "net/route/partition_api.h"
#include "partition/load/survey.h"
#include "schema/describe_quorum.h"

struct replica_part {
    struct partition_step step;
    struct partition_timestamp lookup;
    struct partition_survey survey;
    int n_waits; /* for those two, and for part_start */
    struct describe_quorum_response_replica_state self, condition;
    char problem[128];
    struct describe_quorum_response_partition *out;
};

struct replicas_call {
    struct partition_fan fan;
    const struct describe_quorum_request *in;
    struct describe_quorum_response out;
    /* the topic being processed */
    const struct image_topic *topic;
    enum kafka_error error;
};

static void respond(struct partition_fan *fan)
{
    struct replicas_call *call = (struct replicas_call *)fan;
    request_respond(fan->rq, &describe_quorum_response_message, &call->out);
}

static void wait_ended(struct replica_part *part)
{
    if (--part->n_waits == 0) {
        shard_task_end(&part->step.task);
    }
}

static void lookup_done(struct partition_timestamp *lookup)
{
    struct replica_part *part = lookup->arg;
    part->self.last_caught_up_timestamp = lookup->timestamp_ms;
    wait_ended(part);
}

static void survey_done(struct partition_survey *survey)
{
    struct replica_part *part = survey->arg;
    part->condition.log_end_offset = survey->stored_bytes;
    part->condition.last_fetch_timestamp = survey->stranded_end.v;
    wait_ended(part);
}

static void describe_condition(struct replica_part *part, struct partition *p)
{
    if (p != NULL) {
        part->condition.replica_id = (int32_t)partition_condition(
            p, part->problem, sizeof part->problem);
        part->out->error_message = wire_str_of(part->problem);
        part->survey =
            (struct partition_survey){.cb = survey_done, .arg = part};
        part->n_waits++;
        if (partition_survey(p, &part->survey)) {
            survey_done(&part->survey);
        }
    } else if (shard_is_corrupt(part->step.task.to, &part->step.id)) {
        part->condition.replica_id = REPLICA_UNUSABLE;
        part->out->error_message = WIRE_STR(REPLICA_UNUSABLE_TEXT);
        part->condition.last_fetch_timestamp =
            shard_stranded_end(part->step.task.to, &part->step.id);
    } else {
        return;
    }
    part->out->observers = &part->condition;
    part->out->n_observers = 1;
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct replica_part *part = (struct replica_part *)step;
    part->n_waits = 1;
    describe_condition(part, p);
    if (p == NULL || partition_group(p) == NULL) {
        part->out->error_code = KAFKA_REPLICA_NOT_AVAILABLE;
        wait_ended(part);
        return;
    }
    kafka_offset committed = partition_high_watermark(p);
    part->out->leader_id = partition_role(p).leader;
    part->out->leader_epoch = (int32_t)group_last_term(partition_group(p)).v;
    part->out->high_watermark = committed.v;
    part->self.log_end_offset = partition_end(p).v;
    part->out->current_voters = &part->self;
    part->out->n_current_voters = 1;
    part->lookup = (struct partition_timestamp){
        .offset = {committed.v - 1}, .cb = lookup_done, .arg = part};
    /* After a restart without a leader, only records flushed to segments are
     * known to be committed, so prefer the last uncommitted record. */
    part->self.last_caught_up_timestamp = partition_uncommitted_timestamp(p);
    if (part->self.last_caught_up_timestamp >= 0 ||
        committed.v <= partition_log_start(p).v) {
        wait_ended(part);
    } else if (partition_timestamp_at(p, &part->lookup)) {
        lookup_done(&part->lookup);
    }
}

static void part_back(struct partition_step *step)
{
    (void)step; /* part_start has filled in the response */
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct replicas_call *call = (struct replicas_call *)fan;
    const struct describe_quorum_request_topic *in = &call->in->topics[t];
    struct describe_quorum_response_topic *out = &call->out.topics[t];
    bool named = in->topic_name.n > 0 && in->topic_name.p[0] == RECOVER_ASKS;
    struct wire_str name = {.p = in->topic_name.p + named,
                            .n = in->topic_name.n - named};
    call->topic = NULL;
    call->error =
        named ? access_topic(fan->rq, ACCESS_GRANTED, name, NULL, &call->topic)
              : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (fan->part == 0) {
        out->topic_name = in->topic_name;
        out->partitions = api_alloc(fan->rq, (size_t)in->n_partitions,
                                    sizeof *out->partitions);
        out->n_partitions = in->n_partitions;
    }
    return in->n_partitions;
}

static void part_next(struct partition_fan *fan, int t, int p)
{
    struct replicas_call *call = (struct replicas_call *)fan;
    struct describe_quorum_response_partition *out =
        &call->out.topics[t].partitions[p];
    struct partition_id id;
    out->partition_index = call->in->topics[t].partitions[p].partition_index;
    out->error_message = WIRE_STR("");
    out->leader_id = out->leader_epoch = -1;
    out->high_watermark = -1;
    enum kafka_error e =
        partition_api_find(call->error, call->topic, out->partition_index, &id);
    if (e != KAFKA_NONE) {
        out->error_code = (int16_t)e;
        return;
    }
    struct replica_part *part = api_alloc(fan->rq, 1, sizeof *part);
    part->out = out;
    part->self.replica_id = broker_node(fan->rq->shard->broker);
    part->self.last_fetch_timestamp = part->self.last_caught_up_timestamp = -1;
    partition_step_begin(fan, &part->step, &id, part_start, part_back);
}

static const struct partition_list list = {topic_begin, part_next};

void api_describe_replicas(struct request *rq,
                           const struct describe_quorum_request *in)
{
    struct replicas_call *call = api_alloc(rq, 1, sizeof *call);
    call->in = in;
    describe_quorum_response_init(&call->out);
    call->out.error_message = WIRE_STR("");
    call->out.topics =
        api_alloc(rq, (size_t)in->n_topics, sizeof *call->out.topics);
    call->out.n_topics = in->n_topics;
    partition_fan_begin(&call->fan, rq, &list, in->n_topics, respond);
}
