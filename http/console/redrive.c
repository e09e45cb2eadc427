/* POST /v1/groups/{group}/redrive: redrives one batch of a share group's dead
 * letters, by the rules of client/redrive.h. The client repeats the
 * request with the response's `cursor` and `until`, until it has `at_end`. */
#include "http/call/call_impl.h"
#include "http/call/kafka.h"
#include "http/console/console_impl.h"
#include "http/console/redrive_impl.h"
#include "net/api/api.h"
#include "schema/describe_configs.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"
#include "schema/share_group_describe.h"

/* 0 for a partition that is newer than the read. */
static int64_t offset_in(const struct rest_read *read, int32_t partition)
{
    const struct rest_position *p = rest_read_position(read, partition);
    return p != NULL ? p->offset : 0;
}

/* The first partition with dead letters left, or NULL. */
static struct rest_position *next_position(const struct redrive_call *c)
{
    for (int32_t i = 0; i < c->positions.n_positions; i++) {
        struct rest_position *p = &c->positions.positions[i];
        if (p->offset < offset_in(&c->until, p->partition)) {
            return p;
        }
    }
    return NULL;
}

/* ---- storing the progress ------------------------------------------------ */
static bool progress_failed(struct rest_call *call, int16_t code)
{
    const struct redrive_call *c = call->state;
    return rest_failed(call, code, WIRE_NULL_STR,
                       "keep the redrive's progress in consumer group %s",
                       c->progress_group);
}

static void on_committed(struct rest_call *call, const void *response)
{
    const struct offset_commit_response *r = response;
    const struct redrive_call *c = call->state;
    if (!rest_has_one(call, r->n_topics)) {
        return;
    }
    for (int32_t i = 0; i < r->topics->n_partitions; i++) {
        if (progress_failed(call, r->topics->partitions[i].error_code)) {
            return;
        }
    }
    c->after_commit(call);
}

static void store_progress(struct rest_call *call, rest_step next)
{
    struct redrive_call *c = call->state;
    if (c->batch.dry_run) {
        next(call);
        return;
    }
    struct offset_commit_request in;
    struct offset_commit_request_topic topic = {
        .name = c->positions.topic,
        .partitions = REST_NEW(call, struct offset_commit_request_partition,
                               c->positions.n_positions),
        .n_partitions = c->positions.n_positions};
    for (int32_t i = 0; i < topic.n_partitions; i++) {
        topic.partitions[i] = (struct offset_commit_request_partition){
            .partition_index = c->positions.positions[i].partition,
            .committed_offset = c->positions.positions[i].offset,
            .committed_leader_epoch = -1,
            .committed_metadata = WIRE_STR("")};
    }
    offset_commit_request_init(&in);
    in.group_id = wire_str_of(c->progress_group);
    in.topics = &topic;
    in.n_topics = 1;
    c->after_commit = next;
    rest_kafka(call, API_OFFSET_COMMIT, 8, &in, on_committed);
}

/* ---- the batch ----------------------------------------------------------- */
static void respond(struct rest_call *call)
{
    const struct redrive_call *c = call->state;
    struct json_out *o = &call->out;
    struct risks risks = {.arena = &call->arena};
    json_out_end(o);
    json_out_int(o, "malformed", c->batch.n_malformed);
    json_out_text(o, "cursor", rest_read_cursor(call, &c->positions));
    json_out_text(o, "until", rest_read_cursor(call, &c->until));
    json_out_bool(o, "at_end", next_position(c) == NULL);
    if (c->ordered) {
        risk_of_redrive(&risks, c->batch.group.p);
    }
    console_write_risks(o, &risks);
    rest_respond_ok(call);
}

static void on_batch(struct rest_call *call)
{
    store_progress(call, respond);
}

static void redrive_batch(struct rest_call *call)
{
    const struct redrive_call *c = call->state;
    struct rest_position *p = next_position(c);
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "partitions");
    if (p == NULL) {
        respond(call);
    } else {
        console_redrive_batch(call, p, offset_in(&c->until, p->partition),
                              on_batch);
    }
}

/* ---- where to start and end ---------------------------------------------- */
static void on_progress(struct rest_call *call, const void *response)
{
    const struct offset_fetch_response *r = response;
    const struct redrive_call *c = call->state;
    if (progress_failed(call, r->error_code) ||
        !rest_has_one(call, r->n_topics)) {
        return;
    }
    for (int32_t i = 0; i < r->topics->n_partitions; i++) {
        const struct offset_fetch_response_partition *stored =
            &r->topics->partitions[i];
        struct rest_position *p =
            rest_read_position(&c->positions, stored->partition_index);
        if (progress_failed(call, stored->error_code)) {
            return;
        }
        if (p != NULL) {
            p->offset =
                redrive_resume_offset(p->offset, stored->committed_offset,
                                      offset_in(&c->ends, p->partition));
        }
    }
    store_progress(call, redrive_batch);
}

static void fetch_progress(struct rest_call *call)
{
    const struct redrive_call *c = call->state;
    struct offset_fetch_request_topic topic = {
        .name = c->positions.topic,
        .partition_indexes = REST_NEW(call, int32_t, c->positions.n_positions),
        .n_partition_indexes = c->positions.n_positions};
    const struct offset_fetch_request in = {
        .group_id = wire_str_of(c->progress_group),
        .topics = &topic,
        .n_topics = 1};
    for (int32_t i = 0; i < topic.n_partition_indexes; i++) {
        topic.partition_indexes[i] = c->positions.positions[i].partition;
    }
    rest_kafka(call, API_OFFSET_FETCH, 7, &in, on_progress);
}

/* Checks that the read is of the current dead-letter topic, and has an offset
 * for each partition. It lacks one for a partition that is unavailable. */
static bool check_offsets(struct rest_call *call, const struct rest_read *read)
{
    const struct redrive_call *c = call->state;
    int16_t code = uuid_equal(&read->topic_id, &c->ends.topic_id)
                       ? KAFKA_NONE
                       : KAFKA_INCONSISTENT_TOPIC_ID;
    for (int32_t i = 0; code == KAFKA_NONE && i < read->n_positions; i++) {
        code =
            read->positions[i].offset < 0 ? KAFKA_LEADER_NOT_AVAILABLE : code;
    }
    return !rest_failed(call, code, WIRE_NULL_STR, "read topic %.*s",
                        c->ends.topic.n, c->ends.topic.p);
}

static void on_ends(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    if (uuid_is_zero(&c->until.topic_id)) {
        c->until = c->ends;
    }
    if (!check_offsets(call, &c->ends) || !check_offsets(call, &c->until) ||
        !check_offsets(call, &c->positions)) {
        return;
    }
    /* A redrive never waits for dead letters. */
    for (int32_t i = 0; i < c->until.n_positions; i++) {
        struct rest_position *p = &c->until.positions[i];
        int64_t end = offset_in(&c->ends, p->partition);
        p->offset = p->offset < end ? p->offset : end;
    }
    if (c->resumes) {
        fetch_progress(call);
    } else {
        store_progress(call, redrive_batch);
    }
}

static void on_starts(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    c->ends = (struct rest_read){.topic = c->positions.topic,
                                 .all_partitions = true,
                                 .start = REST_LATEST};
    rest_read_open(call, &c->ends, on_ends);
}

/* ---- the group ----------------------------------------------------------- */
static void on_configs(struct rest_call *call, const void *response)
{
    const struct describe_configs_response *r = response;
    struct redrive_call *c = call->state;
    if (!rest_has_one(call, r->n_results) ||
        rest_failed(call, r->results->error_code, r->results->error_message,
                    "read the configuration of group %s", c->batch.group.p)) {
        return;
    }
    for (int32_t i = 0; i < r->results->n_configs; i++) {
        const struct describe_configs_response_config *config =
            &r->results->configs[i];
        if (wire_str_is(config->name, REDRIVE_TOPIC_KEY)) {
            c->positions.topic = config->value;
        }
        c->ordered |= wire_str_is(config->name, REDRIVE_ORDERING_KEY) &&
                      wire_str_is(config->value, "key");
    }
    if (c->positions.topic.n > 0) {
        rest_read_open(call, &c->positions, on_starts);
    } else {
        rest_fail(call, HTTP_NOT_FOUND,
                  "Group %s has no dead-letter topic: %s is not set.",
                  c->batch.group.p, REDRIVE_TOPIC_KEY);
    }
}

/* Without a share group, every record would count as gone. */
static void on_group(struct rest_call *call, const void *response)
{
    const struct share_group_describe_response *r = response;
    const struct redrive_call *c = call->state;
    struct describe_configs_request_resource resource = {
        .resource_type = API_RESOURCE_GROUP,
        .resource_name = c->batch.group,
        .n_configuration_keys = -1};
    const struct describe_configs_request in = {.resources = &resource,
                                                .n_resources = 1};
    if (rest_has_one(call, r->n_groups) &&
        (r->groups->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
         !rest_failed(call, r->groups->error_code, WIRE_NULL_STR,
                      "describe share group %s", c->batch.group.p))) {
        rest_kafka(call, API_DESCRIBE_CONFIGS, 4, &in, on_configs);
    }
}

/* ---- the request --------------------------------------------------------- */
static bool read_cursor(struct rest_call *call, const char *name,
                        struct rest_read *read)
{
    struct wire_str text = WIRE_NULL_STR;
    return rest_field_str(call, call->json, name, REST_OPTIONAL, &text) &&
           (text.n < 0 || rest_read_from_cursor(call, read, text));
}

static bool read_body(struct rest_call *call, struct redrive_call *c)
{
    int64_t time_ms = -1;
    if (!rest_fields_are(call, call->json, "dry_run|timestamp|cursor|until") ||
        !rest_field_bool(call, call->json, "dry_run", &c->batch.dry_run) ||
        !rest_field_int(call, call->json, "timestamp", REST_OPTIONAL, 0,
                        INT64_MAX, &time_ms)) {
        return false;
    }
    c->positions =
        (struct rest_read){.all_partitions = true,
                           .start = time_ms < 0 ? REST_EARLIEST : REST_AT_TIME,
                           .time_ms = time_ms < 0 ? 0 : time_ms};
    if (!read_cursor(call, "cursor", &c->positions) ||
        !read_cursor(call, "until", &c->until)) {
        return false;
    }
    c->resumes = time_ms < 0 && uuid_is_zero(&c->positions.topic_id);
    return true;
}

void console_post_redrive(struct rest_call *call)
{
    struct rest_shard *home = call_of(call)->home;
    if (rest_shard_is_short_of_memory(home)) {
        rest_fail(
            call, HTTP_UNAVAILABLE,
            "The broker is short of memory for HTTP requests. Try again.");
        return;
    }
    struct redrive_call *c = call->state =
        REST_NEW(call, struct redrive_call, 1);
    call_of(call)->fetched_bytes += sizeof *c;
    home->fetched_bytes += sizeof *c;
    c->batch.group = rest_path(call, "group");
    c->progress_group =
        arena_printf(&call->arena, REDRIVE_PROGRESS_GROUP, c->batch.group.p);
    const struct share_group_describe_request in = {
        .group_ids = &c->batch.group, .n_group_ids = 1};
    if (read_body(call, c)) {
        rest_kafka(call, API_SHARE_GROUP_DESCRIBE, 1, &in, on_group);
    }
}
