/* DescribeMirrors: each partition's log and fetcher, as its leader sees them.
 */
#include "link/fetch/status.h"
#include "net/links/plan.h"
#include "net/route/partition_api.h"
#include "partition/mirror/mirror.h"

/* The most partitions in a request. Requests from brokers stay below this
 * limit. */
#define PARTITIONS_MAX 20000

struct mirror_part {
    struct partition_step step;
    /* Include the detail text, which may name the source's brokers. */
    bool with_detail;
    partition_report *out;
};

struct mirrors_call {
    struct partition_fan fan;
    struct describe_mirrors_request in;
    struct describe_mirrors_response out;
    const struct image_topic *topic; /* the topic being processed */
    enum kafka_error error;
};

static void describe_log(const struct partition *p, partition_report *out)
{
    struct mirror_position position = partition_mirror_position(p);
    out->writable = out->writable && (position.phase == MIRROR_PHASE_NONE ||
                                      position.phase == MIRROR_PHASE_ENDED);
    out->log_start_offset = partition_log_start(p).v;
    out->last_stable_offset = partition_last_stable(p).v;
    out->end_offset = partition_high_watermark(p).v;
    if (out->end_offset > out->log_start_offset) {
        out->end_epoch =
            partition_epoch_at(p, (kafka_offset){out->end_offset - 1});
    }
    out->open_transactions = (int32_t)position.open_transactions;
    out->skipped_offsets = position.skipped;
    out->fork_offset = position.fork.v;
    struct mirror_health health = partition_mirror_health(p);
    out->ended_faulted = position.phase == MIRROR_PHASE_ENDED &&
                         (health.fault != MIRROR_FAULT_NONE ||
                          health.uncompared || health.keeps_deleted_keys);
    out->compacted = partition_is_compacted(p) ? 1 : 0;
}

static void describe_fetcher(struct mirror_part *part)
{
    struct fetcher_status status;
    partition_report *out = part->out;
    if (!fetcher_status(part->step.task.to, &part->step.id, &status)) {
        return;
    }
    out->faulted = status.state == FETCHER_FAULTED;
    out->fetching = status.state == FETCHER_MIRRORING && status.verified;
    out->lacks_start = status.lacks_start;
    out->uncompared = status.uncompared;
    out->source_end_offset = status.source_end;
    out->source_age_ms = status.source_age_ms;
    out->lag_ms = status.lag_ms;
    if (part->with_detail && status.reason[0] != '\0') {
        out->detail =
            wire_str_of(arena_strdup(&part->step.arena, status.reason));
    }
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct mirror_part *part = (struct mirror_part *)step;
    const struct group *group = p != NULL ? partition_group(p) : NULL;
    /* Treat a leader that is not ready as a non-leader, because its high
     * watermark may be old. */
    if (group != NULL && group_role(group).ready) {
        part->out->leader_id = broker_node(step->task.to->broker);
        describe_log(p, part->out);
        describe_fetcher(part);
    } else {
        part->out->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    shard_task_end(&step->task);
}

static void part_back(struct partition_step *step)
{
    (void)step;
}

static void next_partition(struct partition_fan *fan, int t, int p)
{
    struct mirrors_call *call = (struct mirrors_call *)fan;
    partition_report *out = &call->out.topics[t].partitions[p];
    struct partition_id id;
    *out = unknown_partition;
    out->partition_index = call->in.topics[t].partitions[p];
    out->error_code = (int16_t)partition_api_find(call->error, call->topic,
                                                  out->partition_index, &id);
    if (out->error_code != KAFKA_NONE) {
        return;
    }
    out->topic_id = call->topic->id;
    out->source_topic_id = call->topic->mirror.source_topic;
    out->writable = !mirror_is_read_only(call->topic->mirror.state);
    struct mirror_part *part = api_alloc(fan->rq, 1, sizeof *part);
    part->out = out;
    part->with_detail = fan->rq->client->internal;
    partition_step_begin(fan, &part->step, &id, part_start, part_back);
}

static int next_topic(struct partition_fan *fan, int t)
{
    struct mirrors_call *call = (struct mirrors_call *)fan;
    const struct describe_mirrors_request_topic *in = &call->in.topics[t];
    struct describe_mirrors_response_topic *out = &call->out.topics[t];
    call->error =
        access_topic(fan->rq, ACCESS_DESCRIBE, in->name, NULL, &call->topic);
    if (fan->part == 0) {
        out->name = in->name;
        out->n_partitions = in->n_partitions;
        out->partitions = api_alloc(fan->rq, (size_t)in->n_partitions,
                                    sizeof *out->partitions);
    }
    return in->n_partitions;
}

static void respond(struct partition_fan *fan)
{
    request_respond(fan->rq, &describe_mirrors_response_message,
                    &((struct mirrors_call *)fan)->out);
}

void api_describe_mirrors(struct request *rq)
{
    static const struct partition_list list = {next_topic, next_partition};
    struct mirrors_call *call = api_alloc(rq, 1, sizeof *call);
    int64_t n = 0;
    if (!request_decode(rq, &describe_mirrors_request_message, &call->in)) {
        return;
    }
    for (int t = 0; t < call->in.n_topics; t++) {
        n += call->in.topics[t].n_partitions;
    }
    if (n > PARTITIONS_MAX || call->in.n_topics > PARTITIONS_MAX) {
        request_close(rq, "a DescribeMirrors request has too many partitions");
        return;
    }
    call->out.n_topics = call->in.n_topics;
    call->out.topics =
        api_alloc(rq, (size_t)call->in.n_topics, sizeof *call->out.topics);
    partition_fan_begin(&call->fan, rq, &list, call->in.n_topics, respond);
}
