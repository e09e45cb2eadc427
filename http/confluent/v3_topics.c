/* v3: creates, extends, configures and deletes topics. */
#include "http/confluent/routes.h"
#include "http/confluent/v3_resource.h"
#include "http/limits.h"
#include "schema/create_partitions.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/incremental_alter_configs.h"

#define CREATE_TOPICS_VERSION 7
#define CREATE_PARTITIONS_VERSION 3
#define DELETE_TOPICS_VERSION 5
#define ALTER_CONFIGS_VERSION 1
/* The most configuration changes in a request. A topic has fewer keys than
 * this. */
#define CHANGES_MAX 200

enum { OPERATION_SET, OPERATION_DELETE }; /* Kafka's protocol values */

/* A configuration value may also be written as a number or a boolean. */
static bool read_value(struct rest_call *call, struct json_in object,
                       struct wire_str *out)
{
    struct json_in value = json_in_get(object, "value");
    if (json_in_type(value) == JSON_IN_NUMBER ||
        json_in_type(value) == JSON_IN_BOOL) {
        *out = (struct wire_str){value.p, (int32_t)value.n};
        return true;
    }
    return rest_field_str(call, object, "value", REST_REQUIRED, out);
}

/* Reads validate_only from the body or the query string. */
static bool read_validate_only(struct rest_call *call, bool *out)
{
    int in_query = 0;
    bool valid = rest_field_bool(call, call->json, "validate_only", out) &&
                 rest_query_choice(call, "validate_only",
                                   "false|true|False|True", &in_query);
    *out |= in_query % 2 == 1;
    return valid;
}

/* ---- create -------------------------------------------------------------- */
static bool read_configs(struct rest_call *call,
                         struct create_topics_request_topic *topic)
{
    struct json_in list = {0}, item = {0};
    bool valid = rest_field(call, call->json, "configs", REST_OPTIONAL,
                            JSON_IN_ARRAY, &list);
    topic->configs = REST_NEW(call, struct create_topics_request_config,
                              json_in_count(list));
    while (valid && json_in_next(list, NULL, &item)) {
        struct create_topics_request_config *c =
            &topic->configs[topic->n_configs++];
        rest_warn_of_fields(call, item, "name|value");
        valid = rest_field_str(call, item, "name", REST_REQUIRED, &c->name) &&
                read_value(call, item, &c->value);
    }
    return valid;
}

static bool read_assignment(struct rest_call *call, struct json_in partition,
                            struct json_in brokers,
                            struct create_topics_request_assignment *out)
{
    int64_t number = 0;
    bool valid = json_in_int(partition, 0, INT32_MAX, &number) &&
                 json_in_type(brokers) == JSON_IN_ARRAY;
    out->partition_index = (int32_t)number;
    out->broker_ids = REST_NEW(call, int32_t, json_in_count(brokers));
    for (struct json_in item = {0};
         valid && json_in_next(brokers, NULL, &item);) {
        valid = json_in_int(item, 0, INT32_MAX, &number);
        out->broker_ids[out->n_broker_ids++] = (int32_t)number;
    }
    if (!valid) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `replicas_assignments` must map partitions to "
                  "broker ids, like {\"0\": [1, 2, 3]}.");
    }
    return valid;
}

static bool read_assignments(struct rest_call *call,
                             struct create_topics_request_topic *topic)
{
    struct json_in map = {0}, partition, brokers = {0};
    bool valid = rest_field(call, call->json, "replicas_assignments",
                            REST_OPTIONAL, JSON_IN_OBJECT, &map);
    topic->assignments = REST_NEW(call, struct create_topics_request_assignment,
                                  json_in_count(map));
    while (valid && json_in_next(map, &partition, &brokers)) {
        valid = read_assignment(call, partition, brokers,
                                &topic->assignments[topic->n_assignments++]);
    }
    return valid;
}

static void read_new_topic(struct rest_call *call)
{
    struct create_topics_request *request = call->state;
    struct create_topics_request_topic *topic = request->topics;
    int64_t partitions = -1, replicas = -1;
    rest_warn_of_fields(call, call->json,
                        "topic_name|partitions_count|replication_factor|"
                        "replicas_assignments|configs|validate_only");
    if (rest_field_str(call, call->json, "topic_name", REST_REQUIRED,
                       &topic->name) &&
        rest_field_int(call, call->json, "partitions_count", REST_OPTIONAL, -1,
                       INT32_MAX, &partitions) &&
        rest_field_int(call, call->json, "replication_factor", REST_OPTIONAL,
                       -1, INT16_MAX, &replicas) &&
        read_validate_only(call, &request->validate_only) &&
        read_configs(call, topic) && read_assignments(call, topic)) {
        topic->num_partitions = (int32_t)partitions;
        topic->replication_factor = (int16_t)replicas;
    }
}

static void on_created(struct rest_call *call, const void *response)
{
    const struct create_topics_request *request = call->state;
    const struct create_topics_response *r = response;
    const struct create_topics_response_topic *t = r->topics;
    struct v3_resource cluster = v3_cluster(call, rest_path(call, "cluster"));
    if (!rest_has_one(call, r->n_topics) ||
        rest_failed(call, t->error_code, t->error_message, "create topic %s",
                    request->topics->name.p)) {
        return;
    }
    v3_write_topic(
        call, cluster,
        (struct v3_topic){.name = t->name,
                          .partitions = t->num_partitions,
                          .replication_factor = t->replication_factor});
    if (!request->validate_only) {
        rest_header(call, "Location",
                    v3_child(call, cluster, "topic", t->name).url);
    }
    rest_respond(call, request->validate_only ? HTTP_OK : HTTP_CREATED);
}

static void send_new_topic(struct rest_call *call)
{
    rest_kafka(call, API_CREATE_TOPICS, CREATE_TOPICS_VERSION, call->state,
               on_created);
}

void v3_create_topic(struct rest_call *call)
{
    struct create_topics_request *request =
        REST_NEW(call, struct create_topics_request, 1);
    request->topics = REST_NEW(call, struct create_topics_request_topic, 1);
    request->n_topics = 1;
    request->timeout_ms = LIMIT_REST_TIMEOUT_MS;
    call->state = request;
    if (v3_check_cluster(call)) {
        rest_work(call, call->body.size, read_new_topic, send_new_topic);
    }
}

/* ---- extend and delete --------------------------------------------------- */
static void on_extended(struct rest_call *call, const void *response)
{
    const struct create_partitions_response *r = response;
    if (rest_has_one(call, r->n_results) &&
        !rest_failed(call, r->results->error_code, r->results->error_message,
                     "add partitions to topic %s",
                     rest_path(call, "topic").p)) {
        v3_topics(call);
    }
}

void v3_add_partitions(struct rest_call *call)
{
    int64_t count = 0;
    bool validate_only = false;
    rest_warn_of_fields(call, call->json, "partitions_count|validate_only");
    if (!read_validate_only(call, &validate_only) || !v3_check_cluster(call) ||
        !rest_field_int(call, call->json, "partitions_count", REST_REQUIRED, 1,
                        INT32_MAX, &count)) {
        return;
    }
    struct create_partitions_request_topic topic = {
        .name = rest_path(call, "topic"),
        .count = (int32_t)count,
        .n_assignments = -1};
    const struct create_partitions_request request = {
        .topics = &topic,
        .n_topics = 1,
        .timeout_ms = LIMIT_REST_TIMEOUT_MS,
        .validate_only = validate_only};
    rest_kafka(call, API_CREATE_PARTITIONS, CREATE_PARTITIONS_VERSION, &request,
               on_extended);
}

static void on_deleted(struct rest_call *call, const void *response)
{
    const struct delete_topics_response *r = response;
    if (rest_has_one(call, r->n_responses) &&
        !rest_failed(call, r->responses->error_code,
                     r->responses->error_message, "delete topic %s",
                     rest_path(call, "topic").p)) {
        rest_respond(call, HTTP_NO_CONTENT);
    }
}

void v3_delete_topic(struct rest_call *call)
{
    struct wire_str name = rest_path(call, "topic");
    const struct delete_topics_request request = {
        .topic_names = &name,
        .n_topic_names = 1,
        .timeout_ms = LIMIT_REST_TIMEOUT_MS};
    bool validate_only = false;
    rest_warn_of_fields(call, call->json, "validate_only");
    if (!v3_check_cluster(call) || !read_validate_only(call, &validate_only)) {
        return;
    }
    if (validate_only) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "Deleting a topic does not support `validate_only`. Nothing "
                  "was deleted.");
    } else {
        rest_kafka(call, API_DELETE_TOPICS, DELETE_TOPICS_VERSION, &request,
                   on_deleted);
    }
}

/* ---- configure ----------------------------------------------------------- */
static void on_altered(struct rest_call *call, const void *response)
{
    const struct incremental_alter_configs_response *r = response;
    if (rest_has_one(call, r->n_responses) &&
        !rest_failed(call, r->responses->error_code,
                     r->responses->error_message, "configure topic %s",
                     rest_path(call, "topic").p)) {
        rest_respond(call, HTTP_NO_CONTENT);
    }
}

static void alter(struct rest_call *call,
                  struct incremental_alter_configs_request_config *configs,
                  int32_t n)
{
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = PROXY_RESOURCE_TOPIC,
        .resource_name = rest_path(call, "topic"),
        .configs = configs,
        .n_configs = n};
    struct incremental_alter_configs_request request = {.resources = &resource,
                                                        .n_resources = 1};
    if (v3_check_cluster(call) &&
        read_validate_only(call, &request.validate_only)) {
        rest_kafka(call, API_INCREMENTAL_ALTER_CONFIGS, ALTER_CONFIGS_VERSION,
                   &request, on_altered);
    }
}

void v3_set_config(struct rest_call *call)
{
    struct incremental_alter_configs_request_config config = {
        .name = rest_path(call, "config"), .config_operation = OPERATION_SET};
    rest_warn_of_fields(call, call->json, "value|validate_only");
    if (read_value(call, call->json, &config.value)) {
        alter(call, &config, 1);
    }
}

void v3_reset_config(struct rest_call *call)
{
    struct incremental_alter_configs_request_config config = {
        .name = rest_path(call, "config"),
        .config_operation = OPERATION_DELETE};
    rest_warn_of_fields(call, call->json, "validate_only");
    alter(call, &config, 1);
}

static bool read_change(struct rest_call *call, struct json_in item,
                        struct incremental_alter_configs_request_config *out)
{
    struct json_in given = json_in_get(item, "operation");
    int operation = json_in_is_set(given) ? json_in_choice(given, "SET|DELETE")
                                          : OPERATION_SET;
    rest_warn_of_fields(call, item, "name|value|operation");
    if (operation < 0) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `operation` must be SET or DELETE.");
        return false;
    }
    out->config_operation = (int8_t)operation;
    return rest_field_str(call, item, "name", REST_REQUIRED, &out->name) &&
           (operation == OPERATION_DELETE ||
            read_value(call, item, &out->value));
}

void v3_alter_configs(struct rest_call *call)
{
    struct json_in list = {0}, item = {0};
    bool valid =
        proxy_field_list(call, "data", REST_REQUIRED, CHANGES_MAX, &list);
    struct incremental_alter_configs_request_config *configs = REST_NEW(
        call, struct incremental_alter_configs_request_config, CHANGES_MAX);
    int32_t n = 0;
    rest_warn_of_fields(call, call->json, "data|validate_only");
    while (valid && json_in_next(list, NULL, &item)) {
        valid = read_change(call, item, &configs[n++]);
    }
    if (valid) {
        alter(call, configs, n);
    }
}
