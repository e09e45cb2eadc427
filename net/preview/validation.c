/* The stage of validation: sends each change whose API has `validate_only`, and
 * reports a rejection as the change's obstacle. */
#include "net/preview/preview_impl.h"
#include "schema/create_partitions.h"
#include "schema/incremental_alter_configs.h"
#include "schema/undelete_topic.h"

enum { CONFIG_OPERATION_SET, CONFIG_OPERATION_DELETE };

static void set_obstacle(struct preview *p, int16_t error,
                         struct wire_str message)
{
    struct preview_changes_response_result *out = p->changes[p->at - 1].out;
    if (error == KAFKA_REQUEST_TIMED_OUT) {
        preview_add_gap(p, "The change could not be validated",
                        KAFKA_REQUEST_TIMED_OUT);
    } else if (error != KAFKA_NONE) {
        out->error_code = error;
        out->error_message =
            message.n > 0 ? wire_str_of(preview_text(p->results, message))
                          : WIRE_NULL_STR;
    }
}

static void read_verdict(struct preview *p)
{
    const struct incremental_alter_configs_response *configs = p->response;
    const struct create_partitions_response *partitions = p->response;
    const struct undelete_topic_response *undeleted = p->response;
    p->next = preview_validate;
    if (p->response == NULL) {
        set_obstacle(p, KAFKA_REQUEST_TIMED_OUT, WIRE_NULL_STR);
    } else if (p->query.api == API_UNDELETE_TOPIC) {
        set_obstacle(p, undeleted->error_code, undeleted->error_message);
    } else if (p->query.api == API_CREATE_PARTITIONS) {
        for (int i = 0; i < partitions->n_results; i++) {
            set_obstacle(p, partitions->results[i].error_code,
                         partitions->results[i].error_message);
        }
    } else {
        for (int i = 0; i < configs->n_responses; i++) {
            set_obstacle(p, configs->responses[i].error_code,
                         configs->responses[i].error_message);
        }
    }
}

static void validate(struct preview *p, int16_t api, const void *request)
{
    preview_ask(p, (struct preview_query){.api = api, .request = request},
                read_verdict);
}

static void validate_configs(struct preview *p, const struct preview_change *c,
                             int8_t type)
{
    struct incremental_alter_configs_request_resource *r =
        arena_zalloc(&p->query_arena, sizeof *r);
    r->resource_type = type;
    r->resource_name = c->in->name;
    r->n_configs = c->in->n_configs;
    r->configs =
        arena_array(&p->query_arena, (size_t)r->n_configs, sizeof *r->configs);
    for (int i = 0; i < r->n_configs; i++) {
        r->configs[i].name = c->in->configs[i].name;
        r->configs[i].value = c->in->configs[i].value;
        r->configs[i].config_operation =
            (int8_t)(r->configs[i].value.n < 0 ? CONFIG_OPERATION_DELETE
                                               : CONFIG_OPERATION_SET);
    }
    validate(p, API_INCREMENTAL_ALTER_CONFIGS,
             &(struct incremental_alter_configs_request){
                 .resources = r, .n_resources = 1, .validate_only = true});
}

static void validate_partitions(struct preview *p,
                                const struct preview_change *c)
{
    const struct create_partitions_request_topic topic = {
        .name = c->in->name, .count = c->in->count, .n_assignments = -1};
    validate(p, API_CREATE_PARTITIONS,
             &(struct create_partitions_request){
                 .topics = arena_copy(&p->query_arena, &topic, sizeof topic),
                 .n_topics = 1,
                 .timeout_ms = p->in->timeout_ms,
                 .validate_only = true});
}

void preview_validate(struct preview *p)
{
    if (!p->in->check_obstacles || p->at == p->in->n_changes) {
        preview_end_stage(p);
        return;
    }
    const struct preview_change *c = &p->changes[p->at++];
    if (c->out->error_code != KAFKA_NONE) {
        return;
    }
    if (c->operation == PREVIEW_ALTER_TOPIC_CONFIG) {
        validate_configs(p, c, PREVIEW_TOPIC);
    } else if (c->operation == PREVIEW_ALTER_GROUP_CONFIG) {
        validate_configs(p, c, PREVIEW_GROUP);
    } else if (c->operation == PREVIEW_ALTER_BROKER_CONFIG) {
        validate_configs(p, c, PREVIEW_BROKER);
    } else if (c->operation == PREVIEW_ADD_PARTITIONS) {
        validate_partitions(p, c);
    } else if (c->operation == PREVIEW_UNDELETE_TOPIC &&
               !uuid_is_zero(&c->in->topic_id)) {
        validate(p, API_UNDELETE_TOPIC,
                 &(struct undelete_topic_request){
                     .topic_id = c->in->topic_id,
                     .new_name =
                         c->in->new_name.n > 0 ? c->in->new_name : c->in->name,
                     .validate_only = true,
                     .timeout_ms = p->in->timeout_ms});
    }
}
