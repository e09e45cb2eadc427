/* v2: brokers, topics, partitions and their offsets. */
#include "http/confluent/routes.h"
#include "http/records/read.h"
#include "schema/list_offsets.h"

#define LIST_OFFSETS_VERSION 7

static void write_brokers(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "brokers");
    for (int i = 0; i < found->cluster->n_brokers; i++) {
        json_out_int(&call->out, NULL, found->cluster->brokers[i].node_id);
    }
}

void v2_brokers(struct rest_call *call)
{
    proxy_look_up(call, PROXY_THEN_RESPOND, write_brokers);
}

static void write_topic_names(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    json_out_array(&call->out, NULL);
    for (int i = 0; i < found->cluster->n_topics; i++) {
        if (!found->cluster->topics[i].is_internal) {
            json_out_str(&call->out, NULL, found->cluster->topics[i].name);
        }
    }
}

void v2_topics(struct rest_call *call)
{
    proxy_look_up(call, PROXY_ALL_TOPICS | PROXY_THEN_RESPOND,
                  write_topic_names);
}

static void write_partition(struct json_out *o,
                            const struct metadata_response_partition *p)
{
    json_out_object(o, NULL);
    json_out_int(o, "partition", p->partition_index);
    json_out_int(o, "leader", p->leader_id);
    json_out_array(o, "replicas");
    for (int i = 0; i < p->n_replica_nodes; i++) {
        json_out_object(o, NULL);
        json_out_int(o, "broker", p->replica_nodes[i]);
        json_out_bool(o, "leader", p->replica_nodes[i] == p->leader_id);
        json_out_bool(o, "in_sync", proxy_is_in_sync(p, p->replica_nodes[i]));
        json_out_end(o);
    }
    json_out_end(o);
    json_out_end(o);
}

static void write_partitions(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    if (found->partition != NULL) {
        write_partition(&call->out, found->partition);
        return;
    }
    json_out_array(&call->out, NULL);
    for (int i = 0; i < found->topic->n_partitions; i++) {
        write_partition(&call->out, &found->topic->partitions[i]);
    }
}

void v2_partitions(struct rest_call *call)
{
    proxy_look_up(call, PROXY_THEN_RESPOND, write_partitions);
}

static void write_topic(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    json_out_str(o, "name", found->topic->name);
    json_out_object(o, "configs");
    for (int i = 0; i < found->configs->n_configs; i++) {
        json_out_name(o, found->configs->configs[i].name);
        json_out_str(o, NULL, found->configs->configs[i].value);
    }
    json_out_end(o);
    json_out_name(o, WIRE_STR("partitions"));
    write_partitions(call);
}

void v2_topic(struct rest_call *call)
{
    proxy_look_up(call, PROXY_CONFIGS | PROXY_THEN_RESPOND, write_topic);
}

static void list_offset(struct rest_call *call, int64_t which,
                        rest_kafka_done done)
{
    const struct proxy_lookup *found = call->state;
    struct list_offsets_request_partition partition = {
        .partition_index = found->partition->partition_index,
        .current_leader_epoch = -1,
        .timestamp = which};
    struct list_offsets_request_topic topic = {.name = found->topic->name,
                                               .partitions = &partition,
                                               .n_partitions = 1};
    const struct list_offsets_request request = {
        .replica_id = -1, .topics = &topic, .n_topics = 1};
    rest_kafka(call, API_LIST_OFFSETS, LIST_OFFSETS_VERSION, &request, done);
}

static bool write_offset(struct rest_call *call, const char *name,
                         const struct list_offsets_response *response)
{
    if (!rest_has_one(call, response->n_topics) ||
        !rest_has_one(call, response->topics->n_partitions)) {
        return false;
    }
    const struct list_offsets_response_partition *p =
        response->topics->partitions;
    json_out_int64(&call->out, name, p->offset);
    return !rest_failed(call, p->error_code, WIRE_NULL_STR,
                        "list the offsets of %s/%d", rest_path(call, "topic").p,
                        p->partition_index);
}

static void on_end_offset(struct rest_call *call, const void *response)
{
    if (write_offset(call, "end_offset", response)) {
        rest_respond(call, HTTP_OK);
    }
}

static void on_first_offset(struct rest_call *call, const void *response)
{
    json_out_object(&call->out, NULL);
    if (write_offset(call, "beginning_offset", response)) {
        list_offset(call, REST_LATEST, on_end_offset);
    }
}

static void list_both_offsets(struct rest_call *call)
{
    list_offset(call, REST_EARLIEST, on_first_offset);
}

void v2_partition_offsets(struct rest_call *call)
{
    proxy_look_up(call, 0, list_both_offsets);
}
