/* RestoreRecords: copies a backup's batches into partitions that are being
 * restored from it. */
#include "schema/restore_records.h"

#include "net/api/backup/backup_api.h"
#include "net/route/partition_api.h"
#include "partition/mirror/mirror.h"
#include "partition/tier/tier.h"

struct records_call {
    struct partition_fan fan;
    struct restore_records_request in;
    struct restore_records_response out;
    const struct image_topic *topic; /* the topic being processed */
    enum kafka_error error;
    bool attach_checked; /* `attach_error` is set */
    enum kafka_error attach_error;
};

struct records_part {
    struct partition_step step;
    struct partition_copy copy;
    struct restore_records_response_partition result, *out;
};

static enum kafka_error error_of(enum copy_result result)
{
    switch (result) {
        case COPY_OK:
            return KAFKA_NONE;
        case COPY_NOT_LEADER:
            return KAFKA_NOT_LEADER_OR_FOLLOWER;
        case COPY_NOT_MIRROR:
            return KAFKA_LEADER_NOT_AVAILABLE;
        case COPY_STALE:
            return KAFKA_OFFSET_NOT_AVAILABLE;
        case COPY_BUSY:
            return KAFKA_KAFKA_STORAGE_ERROR;
        case COPY_CORRUPT:
            return KAFKA_CORRUPT_MESSAGE;
        case COPY_TOO_LARGE:
            return KAFKA_MESSAGE_TOO_LARGE;
        case COPY_INVALID:
        case COPY_GAP:
        case COPY_GAP_IN_TRANSACTION:
        case COPY_DIVERGED:
            break;
    }
    return KAFKA_INVALID_RECORD;
}

static void describe(const struct partition *p,
                     struct restore_records_response_partition *out)
{
    /* A copy may have been interrupted before its log start was committed. */
    int64_t skipped_to = partition_mirror_position(p).skipped_to.v;
    int64_t start = partition_log_start(p).v;
    out->high_watermark = partition_high_watermark(p).v;
    out->start_offset = skipped_to > start ? skipped_to : start;
    out->attached = partition_tier_list(p)->attach_end.v > start;
}

static void copied(struct partition_copy *copy)
{
    struct records_part *part = copy->arg;
    const struct partition *p =
        shard_find_partition(part->step.task.to, &part->step.id);
    part->result.error_code =
        (int16_t)error_of(p == NULL ? COPY_NOT_LEADER : copy->result);
    part->result.error_message = wire_str_of(copy->message);
    if (p != NULL) {
        describe(p, &part->result);
    }
    shard_task_end(&part->step.task);
}

static void part_start(struct partition_step *step, struct partition *p)
{
    struct records_part *part = (struct records_part *)step;
    if (p == NULL) {
        part->result.error_code =
            (int16_t)shard_absent_error(step->task.to, &step->id);
    } else if (partition_mirror_position(p).phase == MIRROR_PHASE_ENDED) {
        part->result.writable = true;
        part->result.high_watermark = partition_high_watermark(p).v;
    } else {
        partition_copy(p, &part->copy);
        return;
    }
    shard_task_end(&step->task);
}

static void part_back(struct partition_step *step)
{
    struct records_part *part = (struct records_part *)step;
    *part->out = part->result;
}

/* Authorizes and decodes the objects to attach. */
static enum kafka_error take_objects(
    struct records_call *call,
    const struct restore_records_request_partition *in,
    struct records_part *part)
{
    struct request *rq = call->fan.rq;
    struct tier_entry entries[TIER_LIST_MAX];
    struct reader r = codec_reader(in->attach.p, (size_t)in->attach.n);
    if (!call->attach_checked) {
        call->attach_checked = true;
        call->attach_error = restore_admit_attach(rq);
    }
    if (call->attach_error != KAFKA_NONE) {
        return call->attach_error;
    }
    uint32_t n = tier_entries_get(&r, entries, TIER_LIST_MAX);
    if (!codec_done(&r) || n == 0 || in->records.n > 0 ||
        in->to_offset != in->log_start_offset) {
        return KAFKA_INVALID_REQUEST;
    }
    if (!call->topic->tiered) {
        part->out->error_message =
            WIRE_STR("--attach needs remote.storage.enable=true on the topic");
        return KAFKA_POLICY_VIOLATION;
    }
    for (uint32_t i = 0; i < n; i++) {
        if (!restore_can_attach(rq, &entries[i].origin.generation)) {
            part->out->error_message =
                WIRE_STR("a cluster cannot attach its own objects");
            return KAFKA_POLICY_VIOLATION;
        }
        if (entries[i].end.v > in->log_start_offset &&
            !tier_sources_contain(&call->topic->tier_sources,
                                  &entries[i].origin.topic)) {
            part->out->error_message = WIRE_STR(
                "the topic was not created for these objects; delete it, and "
                "restore it again");
            return KAFKA_POLICY_VIOLATION;
        }
    }
    part->copy.attach = arena_copy(&rq->arena, entries, n * sizeof *entries);
    part->copy.n_attach = n;
    return KAFKA_NONE;
}

static void part_begin(struct partition_fan *fan, int t, int p)
{
    struct records_call *call = (struct records_call *)fan;
    const struct restore_records_request_partition *in =
        &call->in.topics[t].partitions[p];
    struct restore_records_response_partition *out =
        &call->out.topics[t].partitions[p];
    struct partition_id id;
    out->partition_index = in->partition_index;
    out->error_message = WIRE_NULL_STR;
    out->error_code = (int16_t)partition_api_find(call->error, call->topic,
                                                  in->partition_index, &id);
    if (out->error_code != KAFKA_NONE) {
        return;
    }
    if (in->log_start_offset < 0 || in->from_offset < in->log_start_offset ||
        in->to_offset < in->from_offset) {
        out->error_code = KAFKA_INVALID_REQUEST;
        return;
    }
    struct records_part *part = api_alloc(fan->rq, 1, sizeof *part);
    part->out = out;
    part->result = *out;
    part->copy = (struct partition_copy){
        .records = in->records.p,
        .size = in->records.n > 0 ? (size_t)in->records.n : 0,
        .from = {in->from_offset},
        .log_start = {in->log_start_offset},
        .fill_to = {in->to_offset},
        .until_committed = true,
        .cb = copied,
        .arg = part};
    if (in->attach.n > 0) {
        out->error_code = (int16_t)take_objects(call, in, part);
    }
    if (out->error_code == KAFKA_NONE) {
        partition_step_begin(fan, &part->step, &id, part_start, part_back);
    }
}

static enum kafka_error find_topic(struct records_call *call,
                                   const struct uuid *id)
{
    enum kafka_error error = backup_api_admit(call->fan.rq, ACCESS_ALTER);
    if (error == KAFKA_NONE) {
        error = access_topic(call->fan.rq, ACCESS_WRITE, WIRE_NULL_STR, id,
                             &call->topic);
    }
    if (error == KAFKA_NONE &&
        !topic_is_from_snapshot(call->topic, &call->in.snapshot_id)) {
        error = KAFKA_POLICY_VIOLATION;
    }
    return error;
}

static int topic_begin(struct partition_fan *fan, int t)
{
    struct records_call *call = (struct records_call *)fan;
    const struct restore_records_request_topic *in = &call->in.topics[t];
    struct restore_records_response_topic *out = &call->out.topics[t];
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
    struct records_call *call = (struct records_call *)fan;
    request_respond(fan->rq, &restore_records_response_message, &call->out);
}

void api_restore_records(struct request *rq)
{
    static const struct partition_list list = {topic_begin, part_begin};
    struct records_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &restore_records_request_message, &call->in)) {
        return;
    }
    call->out.n_topics = call->in.n_topics;
    call->out.topics =
        api_alloc(rq, (size_t)call->in.n_topics, sizeof *call->out.topics);
    partition_fan_begin(&call->fan, rq, &list, call->in.n_topics, respond);
}
