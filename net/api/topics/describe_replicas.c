/* Describes this broker's replicas, even of leaderless partitions, so that an
 * operator can see what a forced recovery would lose
 * (metadata/placement/force_recover.h). */
#include "net/api/topics/describe_replicas.h"

#include "broker/shard/shard_salvage.h"
#include "metadata/placement/replace_disk.h"
#include "net/route/partition_api.h"
#include "partition/load/survey.h"

struct replica_part {
    struct partition_step step;
    struct partition_timestamp lookup;
    struct partition_survey survey;
    int n_waits; /* for those two, and for part_start */
    char problem[128];
    struct describe_replicas_response_partition *out;
};

struct replicas_call {
    struct partition_fan fan;
    const struct describe_replicas_request *in;
    struct describe_replicas_response out;
    describe_replicas_done *done;
    /* the topic being processed */
    const struct image_topic *topic;
    enum kafka_error error;
};

static void finish(struct partition_fan *fan)
{
    struct replicas_call *call = (struct replicas_call *)fan;
    call->done(fan->rq, &call->out);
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
    part->out->last_timestamp_ms = lookup->timestamp_ms;
    wait_ended(part);
}

static void survey_done(struct partition_survey *survey)
{
    struct replica_part *part = survey->arg;
    part->out->stored_bytes = survey->stored_bytes;
    part->out->stranded_end_offset = survey->stranded_end.v;
    wait_ended(part);
}

static void describe_condition(struct replica_part *part, struct partition *p)
{
    if (p != NULL) {
        part->out->condition =
            (int8_t)partition_condition(p, part->problem, sizeof part->problem);
        part->out->problem = wire_str_of(part->problem);
        part->survey =
            (struct partition_survey){.cb = survey_done, .arg = part};
        part->n_waits++;
        if (partition_survey(p, &part->survey)) {
            survey_done(&part->survey);
        }
    } else if (shard_is_corrupt(part->step.task.to, &part->step.id)) {
        part->out->condition = REPLICA_UNUSABLE;
        part->out->problem = WIRE_STR(REPLICA_UNUSABLE_TEXT);
        part->out->stranded_end_offset =
            shard_stranded_end(part->step.task.to, &part->step.id);
    }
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
    part->out->last_term = (int32_t)group_last_term(partition_group(p)).v;
    part->out->high_watermark = committed.v;
    part->out->log_end_offset = partition_end(p).v;
    part->lookup = (struct partition_timestamp){
        .offset = {committed.v - 1}, .cb = lookup_done, .arg = part};
    /* After a restart without a leader, only records flushed to segments are
     * known to be committed, so prefer the last uncommitted record. */
    part->out->last_timestamp_ms = partition_uncommitted_timestamp(p);
    if (part->out->last_timestamp_ms >= 0 ||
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
    const struct describe_replicas_request_topic *in = &call->in->topics[t];
    struct describe_replicas_response_topic *out = &call->out.topics[t];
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
    struct replicas_call *call = (struct replicas_call *)fan;
    struct describe_replicas_response_partition *out =
        &call->out.topics[t].partitions[p];
    struct partition_id id;
    *out = (struct describe_replicas_response_partition){
        .partition_index = call->in->topics[t].partitions[p],
        .leader_id = -1,
        .last_term = -1,
        .high_watermark = -1,
        .log_end_offset = -1,
        .last_timestamp_ms = -1,
        .condition = -1,
        .problem = WIRE_STR("")};
    out->error_code = (int16_t)partition_api_find(call->error, call->topic,
                                                  out->partition_index, &id);
    if (out->error_code == KAFKA_NONE) {
        struct replica_part *part = api_alloc(fan->rq, 1, sizeof *part);
        part->out = out;
        out->is_lost = image_has_lost(fan->rq->shard->image, &id,
                                      broker_node(fan->rq->shard->broker));
        partition_step_begin(fan, &part->step, &id, part_start, part_back);
    }
}

void describe_replicas_begin(struct request *rq,
                             const struct describe_replicas_request *in,
                             describe_replicas_done *done)
{
    static const struct partition_list list = {topic_begin, part_next};
    struct replicas_call *call = api_alloc(rq, 1, sizeof *call);
    call->in = in;
    call->done = done;
    call->out.error_code = (int16_t)access_cluster(rq, ACCESS_DESCRIBE);
    if (call->out.error_code != KAFKA_NONE) {
        done(rq, &call->out);
        return;
    }
    call->out.topics =
        api_alloc(rq, (size_t)in->n_topics, sizeof *call->out.topics);
    call->out.n_topics = in->n_topics;
    partition_fan_begin(&call->fan, rq, &list, in->n_topics, finish);
}

static void send_response(struct request *rq,
                          const struct describe_replicas_response *out)
{
    request_respond(rq, &describe_replicas_response_message, out);
}

void api_describe_replicas(struct request *rq)
{
    struct describe_replicas_request *in = api_alloc(rq, 1, sizeof *in);
    if (request_decode(rq, &describe_replicas_request_message, in)) {
        describe_replicas_begin(rq, in, send_response);
    }
}
