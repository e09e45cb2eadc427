/* /v1/topics: topics, their partitions and their configuration. */
#include "http/limits.h"
#include "http/records/read.h"
#include "http/records/topic.h"
#include "http/v1/v1.h"
#include "schema/create_partitions.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/describe_configs.h"
#include "schema/incremental_alter_configs.h"
#include "schema/list_offsets.h"

/* Values from Kafka's protocol. */
#define RESOURCE_TOPIC 2
#define OPERATION_SET 0
#define OPERATION_DELETE 1

static bool failed(struct rest_call *call, int16_t code, struct wire_str detail,
                   const char *action)
{
    return rest_failed(call, code, detail, "%s topic %s", action,
                       rest_path(call, "topic").p);
}

/* ---- list and describe --------------------------------------------------- */
struct describing {
    const struct metadata_response_topic *topics;
    int32_t n_topics;
    const struct list_offsets_response *starts, *ends;
};

/* Writes the topic's fields, and leaves the JSON object open. */
static void write_topic(struct json_out *o,
                        const struct metadata_response_topic *t)
{
    json_out_object(o, NULL);
    json_out_str(o, "name", t->name);
    json_out_uuid(o, "id", &t->topic_id);
    json_out_bool(o, "internal", t->is_internal);
    json_out_int(o, "partition_count", t->n_partitions);
    json_out_int(o, "replication_factor",
                 t->n_partitions > 0 ? t->partitions->n_replica_nodes : 0);
}

static void write_list(struct rest_call *call)
{
    const struct describing *d = call->state;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "topics");
    for (int32_t i = 0; i < d->n_topics; i++) {
        write_topic(&call->out, &d->topics[i]);
        json_out_end(&call->out);
    }
}

static void on_list(struct rest_call *call, const void *response)
{
    const struct metadata_response *r = response;
    struct describing *d = call->state = REST_NEW(call, struct describing, 1);
    *d = (struct describing){.topics = r->topics, .n_topics = r->n_topics};
    v1_respond_rows(call, (size_t)r->n_topics, write_list);
}

void v1_topic_list(struct rest_call *call)
{
    rest_kafka(call, API_METADATA, 12,
               &(struct metadata_request){.n_topics = -1}, on_list);
}

static void write_partitions(struct rest_call *call)
{
    const struct describing *d = call->state;
    const struct metadata_response_topic *t = d->topics;
    struct json_out *o = &call->out;
    v1_sort_offsets(d->starts);
    v1_sort_offsets(d->ends);
    write_topic(o, t);
    json_out_array(o, "partitions");
    for (int32_t i = 0; i < t->n_partitions; i++) {
        const struct metadata_response_partition *p = &t->partitions[i];
        json_out_object(o, NULL);
        json_out_int(o, "partition", p->partition_index);
        json_out_int(o, "leader", p->leader_id);
        json_out_ints(o, "replicas", p->replica_nodes, p->n_replica_nodes);
        json_out_ints(o, "isr", p->isr_nodes, p->n_isr_nodes);
        v1_write_offset(o, "start_offset",
                        v1_offset_of(d->starts, t->name, p->partition_index));
        v1_write_offset(o, "end_offset",
                        v1_offset_of(d->ends, t->name, p->partition_index));
        json_out_end(o);
    }
}

static void list_offsets(struct rest_call *call, int64_t which,
                         rest_kafka_done done)
{
    const struct metadata_response_topic *t =
        ((struct describing *)call->state)->topics;
    struct list_offsets_request_topic topic = {
        .name = t->name,
        .partitions = REST_NEW(call, struct list_offsets_request_partition,
                               t->n_partitions),
        .n_partitions = t->n_partitions};
    for (int32_t i = 0; i < t->n_partitions; i++) {
        topic.partitions[i] =
            (struct list_offsets_request_partition){.partition_index = i,
                                                    .current_leader_epoch = -1,
                                                    .timestamp = which};
    }
    v1_list_offsets(call, &topic, 1, done);
}

static void on_ends(struct rest_call *call, const void *response)
{
    struct describing *d = call->state;
    d->ends = response;
    v1_respond_rows(call, (size_t)d->topics->n_partitions, write_partitions);
}

static void on_starts(struct rest_call *call, const void *response)
{
    ((struct describing *)call->state)->starts = response;
    list_offsets(call, REST_LATEST, on_ends);
}

static void on_topic(struct rest_call *call,
                     const struct metadata_response_topic *topic)
{
    struct describing *d = call->state = REST_NEW(call, struct describing, 1);
    d->topics = topic;
    if (!failed(call, topic->error_code, WIRE_NULL_STR, "describe")) {
        list_offsets(call, REST_EARLIEST, on_starts);
    }
}

void v1_topic_describe(struct rest_call *call)
{
    rest_topic_find(
        call, &(struct rest_topic_lookup){.name = rest_path(call, "topic"),
                                          .done = on_topic});
}

/* ---- configuration ------------------------------------------------------- */
static const char *source_name(int8_t source)
{
    static const char *const names[] = {"topic", "broker", "cluster", "file"};
    return source >= 1 && source <= 4 ? names[source - 1] : "default";
}

static void on_configs(struct rest_call *call, const void *response)
{
    const struct describe_configs_response *r = response;
    struct json_out *o = &call->out;
    if (!rest_has_one(call, r->n_results) ||
        failed(call, r->results->error_code, r->results->error_message,
               "read the configuration of")) {
        return;
    }
    json_out_object(o, NULL);
    json_out_array(o, "configs");
    for (int32_t i = 0; i < r->results->n_configs; i++) {
        const struct describe_configs_response_config *c =
            &r->results->configs[i];
        json_out_object(o, NULL);
        json_out_str(o, "name", c->name);
        json_out_str(o, "value", c->value);
        json_out_text(o, "source", source_name(c->config_source));
        json_out_bool(o, "read_only", c->read_only);
        json_out_str(o, "documentation", c->documentation);
        json_out_end(o);
    }
    rest_respond(call, HTTP_OK);
}

void v1_config_describe(struct rest_call *call)
{
    struct describe_configs_request_resource resource = {
        .resource_type = RESOURCE_TOPIC,
        .resource_name = rest_path(call, "topic"),
        .n_configuration_keys = -1};
    struct describe_configs_request in = {.resources = &resource,
                                          .n_resources = 1,
                                          .include_documentation = true};
    rest_kafka(call, API_DESCRIBE_CONFIGS, 4, &in, on_configs);
}

/* Parses one setting. A JSON number or boolean is used as text, and null
 * deletes the setting. */
static bool read_config(struct rest_call *call, struct json_in name,
                        struct json_in value,
                        struct incremental_alter_configs_request_config *out)
{
    (void)json_in_string(name, &call->arena, &out->name);
    out->config_operation =
        json_in_is_set(value) ? OPERATION_SET : OPERATION_DELETE;
    out->value = json_in_is_set(value)
                     ? (struct wire_str){value.p, (int32_t)value.n}
                     : WIRE_NULL_STR;
    (void)json_in_string(value, &call->arena, &out->value);
    if (json_in_type(value) == JSON_IN_ARRAY ||
        json_in_type(value) == JSON_IN_OBJECT) {
        rest_fail(
            call, HTTP_BAD_REQUEST,
            "The value of `%s` must be a string, a number, a boolean or null.",
            out->name.p);
        return false;
    }
    return rest_check_str(call, "configs", out->name) &&
           rest_check_str(call, "configs", out->value);
}

static bool read_configs(struct rest_call *call, enum rest_need need,
                         struct incremental_alter_configs_request_resource *out)
{
    struct json_in configs = {0}, name, value = {0};
    if (!rest_field(call, call->json, "configs", need, JSON_IN_OBJECT,
                    &configs)) {
        return false;
    }
    int32_t n = json_in_count(configs);
    if (n > LIMIT_REST_CONFIGS) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `configs` has more than %d keys.",
                  LIMIT_REST_CONFIGS);
        return false;
    }
    out->configs =
        REST_NEW(call, struct incremental_alter_configs_request_config, n);
    while (json_in_next(configs, &name, &value)) {
        if (!read_config(call, name, value, &out->configs[out->n_configs++])) {
            return false;
        }
    }
    return true;
}

static void on_altered(struct rest_call *call, const void *response)
{
    const struct incremental_alter_configs_response *r = response;
    if (rest_has_one(call, r->n_responses) &&
        !failed(call, r->responses->error_code, r->responses->error_message,
                "configure")) {
        rest_respond(call, HTTP_NO_CONTENT);
    }
}

void v1_config_alter(struct rest_call *call)
{
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_TOPIC,
        .resource_name = rest_path(call, "topic")};
    struct incremental_alter_configs_request in = {.resources = &resource,
                                                   .n_resources = 1};
    if (rest_fields_are(call, call->json, "configs|validate_only") &&
        read_configs(call, REST_REQUIRED, &resource) &&
        rest_field_bool(call, call->json, "validate_only", &in.validate_only)) {
        rest_kafka(call, API_INCREMENTAL_ALTER_CONFIGS, 1, &in, on_altered);
    }
}

/* ---- create, grow and delete --------------------------------------------- */
static void on_created(struct rest_call *call, const void *response)
{
    const struct create_topics_response *r = response;
    const struct create_topics_response_topic *t = r->topics;
    const bool *validate_only = call->state;
    if (!rest_has_one(call, r->n_topics) ||
        rest_failed(call, t->error_code, t->error_message, "create topic %.*s",
                    t->name.n, t->name.p)) {
        return;
    }
    struct metadata_response_partition first = {.n_replica_nodes =
                                                    t->replication_factor};
    write_topic(&call->out, &(struct metadata_response_topic){
                                .name = t->name,
                                .topic_id = t->topic_id,
                                .partitions = &first,
                                .n_partitions = t->num_partitions});
    rest_respond(call, *validate_only ? HTTP_NO_CONTENT : HTTP_CREATED);
}

void v1_topic_create(struct rest_call *call)
{
    struct create_topics_request_topic topic = {0};
    struct create_topics_request in = {
        .topics = &topic, .n_topics = 1, .timeout_ms = LIMIT_REST_TIMEOUT_MS};
    struct incremental_alter_configs_request_resource given = {0};
    int64_t partitions = -1, replicas = -1;
    if (!rest_fields_are(
            call, call->json,
            "name|partition_count|replication_factor|configs|validate_only") ||
        !rest_field_str(call, call->json, "name", REST_REQUIRED, &topic.name) ||
        !rest_field_int(call, call->json, "partition_count", REST_OPTIONAL, 1,
                        INT32_MAX, &partitions) ||
        !rest_field_int(call, call->json, "replication_factor", REST_OPTIONAL,
                        1, INT16_MAX, &replicas) ||
        !rest_field_bool(call, call->json, "validate_only",
                         &in.validate_only) ||
        !read_configs(call, REST_OPTIONAL, &given)) {
        return;
    }
    topic.num_partitions = (int32_t)partitions;
    topic.replication_factor = (int16_t)replicas;
    topic.configs =
        REST_NEW(call, struct create_topics_request_config, given.n_configs);
    for (int32_t i = 0; i < given.n_configs; i++) {
        if (given.configs[i].config_operation == OPERATION_SET) {
            topic.configs[topic.n_configs++] =
                (struct create_topics_request_config){given.configs[i].name,
                                                      given.configs[i].value};
        }
    }
    call->state = arena_copy(&call->arena, &in.validate_only, sizeof(bool));
    rest_kafka(call, API_CREATE_TOPICS, 7, &in, on_created);
}

static void on_grown(struct rest_call *call, const void *response)
{
    const struct create_partitions_response *r = response;
    if (rest_has_one(call, r->n_results) &&
        !failed(call, r->results->error_code, r->results->error_message,
                "add partitions to")) {
        rest_respond(call, HTTP_NO_CONTENT);
    }
}

void v1_topic_grow(struct rest_call *call)
{
    struct create_partitions_request_topic topic = {
        .name = rest_path(call, "topic"), .n_assignments = -1};
    struct create_partitions_request in = {
        .topics = &topic, .n_topics = 1, .timeout_ms = LIMIT_REST_TIMEOUT_MS};
    int64_t count;
    if (rest_fields_are(call, call->json, "partition_count|validate_only") &&
        rest_field_int(call, call->json, "partition_count", REST_REQUIRED, 1,
                       INT32_MAX, &count) &&
        rest_field_bool(call, call->json, "validate_only", &in.validate_only)) {
        topic.count = (int32_t)count;
        rest_kafka(call, API_CREATE_PARTITIONS, 3, &in, on_grown);
    }
}

static void on_deleted(struct rest_call *call, const void *response)
{
    const struct delete_topics_response *r = response;
    if (rest_has_one(call, r->n_responses) &&
        !failed(call, r->responses->error_code, r->responses->error_message,
                "delete")) {
        rest_respond(call, HTTP_NO_CONTENT);
    }
}

void v1_topic_delete(struct rest_call *call)
{
    struct wire_str name = rest_path(call, "topic");
    struct delete_topics_request in = {.topic_names = &name,
                                       .n_topic_names = 1,
                                       .timeout_ms = LIMIT_REST_TIMEOUT_MS};
    rest_kafka(call, API_DELETE_TOPICS, 5, &in, on_deleted);
}
