/* v3: the read-only resources. Each resource has the same links as in
 * Confluent's proxy, even to unsupported routes, because generated clients
 * require the fields. */
#include "http/confluent/routes.h"
#include "http/confluent/v3_resource.h"

#define SOURCE_DEFAULT 5

/* The items to write: all of a list, or the one that the path names. */
struct selection {
    const char *noun;
    struct wire_str named; /* the item named in the URL path; null: all items */
    bool found;
};

static struct selection select_items(struct rest_call *call, const char *noun,
                                     const char *list_kind)
{
    struct selection s = {.noun = noun, .named = rest_path(call, noun)};
    if (s.named.n < 0) {
        v3_begin_list(call, list_kind);
    }
    return s;
}

static bool is_selected(struct selection *s, struct wire_str id)
{
    bool selected = s->named.n < 0 || wire_str_equal(s->named, id);
    s->found = s->found || selected;
    return selected;
}

static void check_found(struct rest_call *call, const struct selection *s)
{
    if (s->named.n >= 0 && !s->found) {
        rest_fail(call, HTTP_NOT_FOUND, "The %s %.255s was not found.", s->noun,
                  s->named.p);
    }
}

static struct wire_str decimal(struct rest_call *call, int32_t number)
{
    return wire_str_of(arena_printf(&call->arena, "%d", number));
}

static void link_to_broker(struct rest_call *call, const char *name,
                           struct v3_resource from, const char *list,
                           int32_t broker)
{
    if (broker >= 0) {
        v3_link(call, name, from,
                arena_printf(&call->arena, "%s/%d", list, broker));
    }
}

static struct v3_resource this_cluster(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    return v3_cluster(call, found->cluster != NULL
                                ? found->cluster->cluster_id
                                : rest_path(call, "cluster"));
}

static struct v3_resource this_topic(struct rest_call *call)
{
    return v3_child(call, this_cluster(call), "topic",
                    rest_path(call, "topic"));
}

static void serve(struct rest_call *call, unsigned wanted, rest_step write)
{
    if (v3_check_cluster(call)) {
        proxy_look_up(call, wanted | PROXY_THEN_RESPOND, write);
    }
}

static void write_clusters(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    struct v3_resource self = this_cluster(call);
    select_items(call, "cluster", "KafkaClusterList");
    v3_begin(call, "KafkaCluster", self);
    link_to_broker(call, "controller", self, "brokers",
                   found->cluster->controller_id);
    v3_link(call, "acls", self, "acls");
    v3_link(call, "brokers", self, "brokers");
    v3_link(call, "broker_configs", self, "broker-configs");
    v3_link(call, "consumer_groups", self, "consumer-groups");
    v3_link(call, "topics", self, "topics");
    v3_link(call, "partition_reassignments", self,
            "topics/-/partitions/-/reassignment");
}

void v3_clusters(struct rest_call *call)
{
    serve(call, 0, write_clusters);
}

static void write_brokers(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    struct selection s = select_items(call, "broker", "KafkaBrokerList");
    for (int i = 0; i < found->cluster->n_brokers; i++) {
        const struct metadata_response_broker *b = &found->cluster->brokers[i];
        struct wire_str id = decimal(call, b->node_id);
        if (is_selected(&s, id)) {
            struct v3_resource self =
                v3_child(call, this_cluster(call), "broker", id);
            v3_begin(call, "KafkaBroker", self);
            json_out_int(&call->out, "broker_id", b->node_id);
            json_out_str(&call->out, "host", b->host);
            json_out_int(&call->out, "port", b->port);
            json_out_str(&call->out, "rack", b->rack);
            v3_link(call, "configs", self, "configs");
            v3_link(call, "partition_replicas", self, "partition-replicas");
            json_out_end(&call->out);
        }
    }
    check_found(call, &s);
}

void v3_brokers(struct rest_call *call)
{
    serve(call, 0, write_brokers);
}

static void write_topics(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    struct v3_resource cluster = this_cluster(call);
    if (found->topic != NULL) {
        v3_write_topic(call, cluster, v3_topic_of(found->topic));
        return;
    }
    v3_begin_list(call, "KafkaTopicList");
    for (int i = 0; i < found->cluster->n_topics; i++) {
        const struct metadata_response_topic *t = &found->cluster->topics[i];
        if (!t->is_internal) {
            v3_write_topic(call, cluster, v3_topic_of(t));
        }
    }
}

void v3_topics(struct rest_call *call)
{
    serve(call, PROXY_ALL_TOPICS, write_topics);
}

static void write_partitions(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    struct v3_resource topic = this_topic(call);
    select_items(call, "partition", "KafkaPartitionList");
    for (int i = 0; i < found->topic->n_partitions; i++) {
        const struct metadata_response_partition *p =
            &found->topic->partitions[i];
        if (found->partition == NULL || found->partition == p) {
            struct v3_resource self = v3_child(
                call, topic, "partition", decimal(call, p->partition_index));
            v3_begin(call, "KafkaPartition", self);
            json_out_str(&call->out, "topic_name", found->topic->name);
            json_out_int(&call->out, "partition_id", p->partition_index);
            link_to_broker(call, "leader", self, "replicas", p->leader_id);
            v3_link(call, "replicas", self, "replicas");
            v3_link(call, "reassignment", self, "reassignment");
            json_out_end(&call->out);
        }
    }
}

void v3_partitions(struct rest_call *call)
{
    serve(call, 0, write_partitions);
}

static void write_replicas(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    const struct metadata_response_partition *p = found->partition;
    struct v3_resource partition = v3_child(call, this_topic(call), "partition",
                                            decimal(call, p->partition_index));
    struct selection s = select_items(call, "broker", "KafkaReplicaList");
    for (int i = 0; i < p->n_replica_nodes; i++) {
        int32_t node = p->replica_nodes[i];
        struct wire_str id = decimal(call, node);
        if (is_selected(&s, id)) {
            v3_begin(call, "KafkaReplica",
                     v3_child(call, partition, "replica", id));
            json_out_str(&call->out, "topic_name", found->topic->name);
            json_out_int(&call->out, "partition_id", p->partition_index);
            json_out_int(&call->out, "broker_id", node);
            json_out_bool(&call->out, "is_leader", node == p->leader_id);
            json_out_bool(&call->out, "is_in_sync", proxy_is_in_sync(p, node));
            link_to_broker(call, "broker", this_cluster(call), "brokers", node);
            json_out_end(&call->out);
        }
    }
    check_found(call, &s);
}

void v3_replicas(struct rest_call *call)
{
    serve(call, 0, write_replicas);
}

static void write_setting(struct json_out *o, struct wire_str name,
                          struct wire_str value, int8_t source)
{
    static const char *const sources[SOURCE_DEFAULT + 1] = {
        "UNKNOWN",
        "DYNAMIC_TOPIC_CONFIG",
        "DYNAMIC_BROKER_CONFIG",
        "DYNAMIC_DEFAULT_BROKER_CONFIG",
        "STATIC_BROKER_CONFIG",
        "DEFAULT_CONFIG"};
    json_out_str(o, "name", name);
    json_out_str(o, "value", value);
    json_out_text(o, "source",
                  sources[source > 0 && source <= SOURCE_DEFAULT ? source : 0]);
}

static void write_config(struct json_out *o,
                         const struct describe_configs_response_config *c)
{
    write_setting(o, c->name, c->value, c->config_source);
    json_out_bool(o, "is_default", c->config_source == SOURCE_DEFAULT);
    json_out_bool(o, "is_read_only", c->read_only);
    json_out_bool(o, "is_sensitive", c->is_sensitive);
    json_out_array(o, "synonyms");
    for (int i = 0; i < c->n_synonyms; i++) {
        json_out_object(o, NULL);
        write_setting(o, c->synonyms[i].name, c->synonyms[i].value,
                      c->synonyms[i].source);
        json_out_end(o);
    }
    json_out_end(o);
}

static void write_configs(struct rest_call *call)
{
    const struct proxy_lookup *found = call->state;
    struct v3_resource topic = this_topic(call);
    struct selection s = select_items(call, "config", "KafkaTopicConfigList");
    for (int i = 0; i < found->configs->n_configs; i++) {
        const struct describe_configs_response_config *c =
            &found->configs->configs[i];
        if (is_selected(&s, c->name)) {
            v3_begin(call, "KafkaTopicConfig",
                     v3_child(call, topic, "config", c->name));
            json_out_str(&call->out, "topic_name", found->topic->name);
            write_config(&call->out, c);
            json_out_end(&call->out);
        }
    }
    check_found(call, &s);
}

void v3_configs(struct rest_call *call)
{
    serve(call, PROXY_CONFIGS, write_configs);
}
