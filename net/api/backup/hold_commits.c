/* HoldCommits: begins, polls or releases a hold on transaction coordinators. */
#include "schema/hold_commits.h"

#include "coordinator/txn/limits.h"
#include "coordinator/txn/transactions.h"
#include "net/api/audit_event.h"
#include "net/api/backup/backup_api.h"
#include "net/route/partition_api.h"

struct hold_call {
    struct partition_fan fan;
    struct hold_commits_request in;
    struct hold_commits_response out;
    const struct image_topic *topic; /* the topic being processed */
    enum kafka_error error;
    int n_began; /* coordinators on which this request began the hold */
    struct request_audit audit;
};

struct hold_part {
    struct partition_step step;
    struct commit_hold hold;
    struct hold_commits_response_partition *out;
};

static void held(struct commit_hold *hold)
{
    shard_task_end(hold->arg);
}

static void part_start(struct partition_step *step, struct partition *p)
{
    (void)p;
    transactions_hold(step->task.to->transactions,
                      &((struct hold_part *)step)->hold);
}

static void part_back(struct partition_step *step)
{
    struct hold_part *part = (struct hold_part *)step;
    part->out->error_code = (int16_t)part->hold.error;
    part->out->coordinator_epoch = part->hold.coordinator_epoch;
    part->out->committing = part->hold.committing;
    ((struct hold_call *)step->fan)->n_began += part->hold.began;
}

static void part_begin(struct partition_fan *fan, int t, int p)
{
    struct hold_call *call = (struct hold_call *)fan;
    struct hold_commits_response_partition *out =
        &call->out.topics[t].partitions[p];
    struct partition_id id;
    out->partition_index = call->in.topics[t].partitions[p];
    out->error_code = (int16_t)partition_api_find(call->error, call->topic,
                                                  out->partition_index, &id);
    if (out->error_code != KAFKA_NONE) {
        return;
    }
    struct hold_part *part = api_alloc(fan->rq, 1, sizeof *part);
    part->out = out;
    part->hold =
        (struct commit_hold){.index = id.partition,
                             .id = call->in.hold_id,
                             .duration_ms = (uint32_t)call->in.duration_ms,
                             .cb = held,
                             .arg = &part->step.task};
    partition_step_begin(fan, &part->step, &id, part_start, part_back);
}

static enum kafka_error find_topic(struct hold_call *call,
                                   const struct uuid *id)
{
    enum kafka_error error =
        backup_api_admit(call->fan.rq, ACCESS_CLUSTER_ACTION);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (call->in.duration_ms < 0 ||
        call->in.duration_ms > LIMIT_COMMIT_HOLD_MS ||
        uuid_is_zero(&call->in.hold_id)) {
        return KAFKA_INVALID_REQUEST;
    }
    error = access_topic(call->fan.rq, ACCESS_DESCRIBE, WIRE_NULL_STR, id,
                         &call->topic);
    if (error == KAFKA_NONE &&
        call->topic != access_transactions_topic(call->fan.rq)) {
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    return error;
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct hold_call *call = (struct hold_call *)fan;
    const struct hold_commits_request_topic *in = &call->in.topics[t];
    struct hold_commits_response_topic *out = &call->out.topics[t];
    call->error = find_topic(call, &in->topic_id);
    if (fan->part == 0) {
        out->topic_id = in->topic_id;
        out->n_partitions = in->n_partitions;
        out->partitions = api_alloc(fan->rq, (size_t)in->n_partitions,
                                    sizeof *out->partitions);
    }
    return in->n_partitions;
}

static void respond(struct partition_fan *fan)
{
    struct hold_call *call = (struct hold_call *)fan;
    if (call->n_began > 0) {
        char id[UUID_TEXT_SIZE];
        uuid_format(&call->in.hold_id, id);
        audit_event_add(fan->rq, &call->audit, AUDIT_HOLD_COMMITS, ACL_CLUSTER,
                        WIRE_STR("kafka-cluster"),
                        "hold=%s max_ms=%d partitions=%d", id,
                        (int)call->in.duration_ms, call->n_began);
    }
    audit_event_respond(fan->rq, &call->audit, &hold_commits_response_message,
                        &call->out);
}

void api_hold_commits(struct request *rq)
{
    static const struct partition_list list = {topic_begin, part_begin};
    struct hold_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &hold_commits_request_message, &call->in)) {
        return;
    }
    call->out.n_topics = call->in.n_topics;
    call->out.topics =
        api_alloc(rq, (size_t)call->in.n_topics, sizeof *call->out.topics);
    partition_fan_begin(&call->fan, rq, &list, call->in.n_topics, respond);
}
