#include "http/confluent/routes.h"

#define PARTITION "/topics/{topic}/partitions/{partition}"
#define INSTANCE "/consumers/{group}/instances/{instance}"
#define CLUSTER "/v3/clusters/{cluster}"
#define TOPIC CLUSTER "/topics/{topic}"

static const struct rest_route v2_routes[] = {
    {"GET", "/brokers", v2_brokers, 0},
    {"GET", "/topics", v2_topics, 0},
    {"GET", "/topics/{topic}", v2_topic, 0},
    {"POST", "/topics/{topic}", v2_produce, REST_LARGE_BODY},
    {"GET", "/topics/{topic}/partitions", v2_partitions, 0},
    {"GET", PARTITION, v2_partitions, 0},
    {"POST", PARTITION, v2_produce, REST_LARGE_BODY},
    {"GET", PARTITION "/offsets", v2_partition_offsets, 0},
    {"POST", "/consumers/{group}", v2_create_instance, 0},
    {"DELETE", INSTANCE, v2_delete_instance, 0},
    {"POST", INSTANCE "/subscription", v2_subscribe, 0},
    {"GET", INSTANCE "/subscription", v2_subscription, 0},
    {"DELETE", INSTANCE "/subscription", v2_unsubscribe, 0},
    {"POST", INSTANCE "/assignments", v2_assign, 0},
    {"GET", INSTANCE "/assignments", v2_assignments, 0},
    {"POST", INSTANCE "/positions", v2_seek, 0},
    {"POST", INSTANCE "/positions/beginning", v2_seek_to_beginning, 0},
    {"POST", INSTANCE "/positions/end", v2_seek_to_end, 0},
    {"POST", INSTANCE "/offsets", v2_commit, 0},
    {"GET", INSTANCE "/offsets", v2_committed, 0},
    {"GET", INSTANCE "/records", v2_poll, 0},
    {0}};

static const struct rest_route v3_routes[] = {
    {"GET", "/v3/clusters", v3_clusters, 0},
    {"GET", CLUSTER, v3_clusters, 0},
    {"GET", CLUSTER "/brokers", v3_brokers, 0},
    {"GET", CLUSTER "/brokers/{broker}", v3_brokers, 0},
    {"GET", CLUSTER "/topics", v3_topics, 0},
    {"POST", CLUSTER "/topics", v3_create_topic, 0},
    {"GET", TOPIC, v3_topics, 0},
    {"PATCH", TOPIC, v3_add_partitions, 0},
    {"DELETE", TOPIC, v3_delete_topic, 0},
    {"POST", TOPIC "/records", v3_produce, REST_STREAMED_BODY},
    {"GET", TOPIC "/configs", v3_configs, 0},
    {"POST", TOPIC "/configs:alter", v3_alter_configs, 0},
    {"GET", TOPIC "/configs/{config}", v3_configs, 0},
    {"PUT", TOPIC "/configs/{config}", v3_set_config, 0},
    {"DELETE", TOPIC "/configs/{config}", v3_reset_config, 0},
    {"GET", TOPIC "/partitions", v3_partitions, 0},
    {"GET", CLUSTER PARTITION, v3_partitions, 0},
    {"GET", CLUSTER PARTITION "/replicas", v3_replicas, 0},
    {"GET", CLUSTER PARTITION "/replicas/{broker}", v3_replicas, 0},
    {0}};

const struct rest_api confluent_v2_api = {
    .routes = v2_routes,
    .content_type = "application/vnd.kafka.v2+json",
    .request_type = "application/vnd.kafka.json.v2+json",
    .write_error = proxy_write_v2_error};
const struct rest_api confluent_v3_api = {.routes = v3_routes,
                                          .optional_prefix = "/kafka",
                                          .write_error = proxy_write_v3_error};
