/* Looks up the topic, partition and configuration that a path names. */
#include "http/confluent/proxy.h"
#include "http/records/topic.h"

#define DESCRIBE_CONFIGS_VERSION 4
#define ITEM_BYTES 500 /* roughly the JSON size of a topic or partition */

bool proxy_is_in_sync(const struct metadata_response_partition *p, int32_t node)
{
    for (int i = 0; i < p->n_isr_nodes; i++) {
        if (p->isr_nodes[i] == node) {
            return true;
        }
    }
    return false;
}

static void finish(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    int32_t items = found->topic != NULL ? found->topic->n_partitions
                                         : found->cluster->n_topics;
    if ((found->wanted & PROXY_THEN_RESPOND) != 0) {
        rest_work(call, (size_t)items * ITEM_BYTES, found->next,
                  rest_respond_ok);
    } else {
        found->next(call);
    }
}

static void on_configs(struct rest_call *call, const void *response)
{
    const struct describe_configs_response *r = response;
    struct proxy_lookup *found = call->state;
    found->configs = r->results;
    if (rest_has_one(call, r->n_results) &&
        !rest_failed(call, r->results->error_code, r->results->error_message,
                     "read the configuration of topic %s",
                     rest_path(call, "topic").p)) {
        finish(call);
    }
}

static void request_configs(struct rest_call *call, struct wire_str topic)
{
    struct describe_configs_request_resource resource = {
        .resource_type = PROXY_RESOURCE_TOPIC,
        .resource_name = topic,
        .n_configuration_keys = -1};
    const struct describe_configs_request request = {
        .resources = &resource, .n_resources = 1, .include_synonyms = true};
    rest_kafka(call, API_DESCRIBE_CONFIGS, DESCRIBE_CONFIGS_VERSION, &request,
               on_configs);
}

static void on_topic(struct rest_call *call,
                     const struct metadata_response_topic *topic)
{
    struct proxy_lookup *found = call->state;
    struct wire_str name = rest_path(call, "topic");
    struct wire_str partition = rest_path(call, "partition");
    int32_t index = proxy_path_number(call, "partition");
    if (rest_failed(call, topic->error_code, WIRE_NULL_STR, "describe topic %s",
                    name.p)) {
        return;
    }
    found->topic = topic;
    for (int i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].partition_index == index) {
            found->partition = &topic->partitions[i];
        }
    }
    if (partition.n >= 0 && found->partition == NULL) {
        proxy_fail(call, PROXY_NO_PARTITION,
                   "Topic %s has no partition %s. Use a number below its "
                   "partition count.",
                   name.p, partition.p);
    } else if ((found->wanted & PROXY_CONFIGS) != 0) {
        request_configs(call, name);
    } else {
        finish(call);
    }
}

static void on_cluster(struct rest_call *call, const void *response)
{
    struct proxy_lookup *found = call->state;
    found->cluster = response;
    finish(call);
}

void proxy_look_up(struct rest_call *call, unsigned wanted, rest_step next)
{
    struct proxy_lookup *found = REST_NEW(call, struct proxy_lookup, 1);
    const struct rest_topic_lookup topic = {.name = rest_path(call, "topic"),
                                            .done = on_topic};
    const struct metadata_request request = {
        .n_topics = (wanted & PROXY_ALL_TOPICS) != 0 ? -1 : 0};
    found->wanted = wanted;
    found->next = next;
    call->state = found;
    if (topic.name.n >= 0) {
        rest_topic_find(call, &topic);
    } else {
        rest_kafka(call, API_METADATA, PROXY_METADATA_VERSION, &request,
                   on_cluster);
    }
}
