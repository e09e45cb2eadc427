/* A simulated broker's responses to clients that lack a permission. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/security/acl.h"
#include "net/api/api.h"
#include "schema/apis.h"
#include "schema/consumer_group_describe.h"
#include "schema/consumer_group_heartbeat.h"
#include "schema/create_acls.h"
#include "schema/create_partitions.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/describe_configs.h"
#include "schema/fetch.h"
#include "schema/find_coordinator.h"
#include "schema/incremental_alter_configs.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

/* Resources without an ACL are open to all users. */
#define GUARDED                                                 \
    "log.dirs=/data\nauthorizer.class.name="                    \
    "org.apache.kafka.metadata.authorizer.StandardAuthorizer\n" \
    "allow.everyone.if.no.acl.found=true\n"
#define PROPERTIES \
    "node.id=1\nlisteners=PLAINTEXT://b:9092\npeer.listener=b:9093\n" GUARDED

#define GROUP_KEY "consumer.session.timeout.ms"

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker unit;
static struct arena arena;

/* ---- a client ------------------------------------------------------------ */
static struct unit_client clients[2];
static struct unit_client *client; /* sends the requests */

static void send_request(int16_t key, int version, const void *body,
                         void *response)
{
    unit_client_call(client, key, version, body, response);
}

/* ---- the world ----------------------------------------------------------- */
static void begin(void)
{
    sim = sim_new(1);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    unit = (struct unit_broker){.properties = PROPERTIES};
    unit_broker_start(sim, "b", &unit);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 5 * SIM_S));
    arena_init(&arena, 0);
    client = clients;
    unit_client_connect(&clients[0], sim, host, "b:9092", &arena);
    unit_client_connect(&clients[1], sim, host, "b:9092", &arena);
}

static void end(void)
{
    unit_client_close(&clients[0]);
    unit_client_close(&clients[1]);
    unit_broker_stop(&unit);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &unit, 20 * SIM_S));
    sim_free(sim);
    arena_free(&arena);
}

static struct uuid create_topic(const char *name)
{
    struct create_topics_request q;
    struct create_topics_response a;
    struct create_topics_request_topic topic = {.name = wire_str_of(name),
                                                .num_partitions = 2,
                                                .replication_factor = 1};
    create_topics_request_init(&q);
    q.topics = &topic;
    q.n_topics = 1;
    send_request(API_CREATE_TOPICS, 7, &q, &a);
    ck_assert_int_eq(a.topics[0].error_code, KAFKA_NONE);
    return a.topics[0].topic_id;
}

static void await_coordinator(void)
{
    struct wire_str key = WIRE_STR("g");
    struct find_coordinator_request q = {.coordinator_keys = &key,
                                         .n_coordinator_keys = 1};
    struct find_coordinator_response a;
    int tries = 0;
    do {
        ck_assert_int_lt(tries++, 100);
        sim_run_for(sim, SIM_S / 10);
        send_request(API_FIND_COORDINATOR, 4, &q, &a);
    } while (a.coordinators[0].error_code != KAFKA_NONE);
}

/* Joins the group, retrying until the coordinator is ready. */
static void join(const char *topic)
{
    struct wire_str name = wire_str_of(topic);
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_response a;
    int tries = 0;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = WIRE_STR("g");
    q.member_id = WIRE_STR("m");
    q.rebalance_timeout_ms = 60000;
    q.subscribed_topic_names = &name;
    q.n_subscribed_topic_names = 1;
    q.topic_partitions =
        arena_zalloc(&arena, sizeof *q.topic_partitions); /* empty, not null */
    q.n_topic_partitions = 0;
    do {
        ck_assert_int_lt(tries++, 100);
        sim_run_for(sim, SIM_S / 10);
        send_request(API_CONSUMER_GROUP_HEARTBEAT, 1, &q, &a);
    } while (a.error_code == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
             a.error_code == KAFKA_NOT_COORDINATOR ||
             a.error_code == KAFKA_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    ck_assert_int_eq(a.assignment->n_topic_partitions, 1);
}

static void add_acl(enum acl_resource type, const char *name,
                    const char *principal, enum acl_operation operation,
                    int8_t permission)
{
    struct create_acls_request_creation acl = {
        .resource_type = (int8_t)type,
        .resource_name = wire_str_of(name),
        .resource_pattern_type = ACL_LITERAL,
        .principal = wire_str_of(principal),
        .host = WIRE_STR("*"),
        .operation = (int8_t)operation,
        .permission_type = permission};
    struct create_acls_request q = {.creations = &acl, .n_creations = 1};
    struct create_acls_response a;
    send_request(API_CREATE_ACLS, 3, &q, &a);
    ck_assert_int_eq(a.results[0].error_code, KAFKA_NONE);
}

static void allow_only(const char *principal, const char *topic)
{
    add_acl(ACL_TOPIC, topic, principal, ACL_ALL, ACL_ALLOW);
}

static struct consumer_group_describe_response_group describe(void)
{
    struct wire_str id = WIRE_STR("g");
    struct consumer_group_describe_request q = {.group_ids = &id,
                                                .n_group_ids = 1};
    struct consumer_group_describe_response a;
    send_request(API_CONSUMER_GROUP_DESCRIBE, 1, &q, &a);
    ck_assert_int_eq(a.n_groups, 1);
    ck_assert(wire_str_is(a.groups[0].group_id, "g"));
    return a.groups[0];
}

TEST_CASE("all", .timeout = 60);

/* As in Kafka, describing the group fails, because the members' subscriptions
 * would reveal the name of the hidden topic. */
TEST(test_group__is_hidden_with_its_topics)
{
    begin();
    create_topic("tea");
    await_coordinator();
    join("tea");
    struct consumer_group_describe_response_group g = describe();
    ck_assert_int_eq(g.error_code, KAFKA_NONE);
    ck_assert_int_eq(g.n_members, 1);
    ck_assert(wire_str_is(
        g.members[0].assignment.topic_partitions[0].topic_name, "tea"));
    allow_only("User:other", "tea");
    g = describe();
    ck_assert_int_eq(g.error_code, KAFKA_TOPIC_AUTHORIZATION_FAILED);
    ck_assert_int_eq(g.n_members, 0);
    end();
}

static void send_fetch(int32_t wait_ms)
{
    struct fetch_request_partition partition = {.current_leader_epoch = -1,
                                                .last_fetched_epoch = -1,
                                                .log_start_offset = -1,
                                                .partition_max_bytes = 1000};
    struct fetch_request_topic topic = {
        .topic = WIRE_STR("tea"), .partitions = &partition, .n_partitions = 1};
    struct fetch_request q;
    fetch_request_init(&q);
    q.max_wait_ms = wait_ms;
    q.min_bytes = 1;
    q.topics = &topic;
    q.n_topics = 1;
    unit_client_send(client, API_FETCH, 12, &q);
}

static int16_t receive_fetch(void)
{
    struct fetch_response a;
    unit_client_receive(client, API_FETCH, 12, &a);
    return a.responses[0].partitions[0].error_code;
}

/* The permission is revoked while the fetch waits. */
TEST(test_fetch__waits_with_its_rights)
{
    begin();
    create_topic("tea");
    do {
        sim_run_for(sim, SIM_S / 10);
        send_fetch(0);
    } while (receive_fetch() != KAFKA_NONE);
    send_fetch(3000);
    client = &clients[1];
    allow_only("User:other", "tea");
    client = &clients[0];
    ck_assert_int_eq(receive_fetch(), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    end();
}

/* Starts three brokers. The first client connects to the first broker, and the
 * second client to the last. */
static void begin_three(struct unit_broker units[3])
{
    static char properties[3][512];
    sim = sim_new(1);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    for (int i = 0; i < 3; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(
            properties[i], sizeof properties[i],
            "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
            "peer.listener=b%d:9093\nseeds=b0:9093,b1:9093,b2:9093\n" GUARDED,
            i + 1, i, i);
        units[i] = (struct unit_broker){.properties = properties[i]};
        unit_broker_start(sim, name, &units[i]);
    }
    for (int i = 0; i < 3; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[i],
                                    60 * SIM_S));
    }
    arena_init(&arena, 0);
    client = clients;
    unit_client_connect(&clients[0], sim, host, "b0:9092", &arena);
    unit_client_connect(&clients[1], sim, host, "b2:9092", &arena);
}

/* The receiving broker does not know the topics yet. */
TEST(test_delete__by_id_takes_the_right_where_a_broker_lags)
{
    struct unit_broker units[3];
    begin_three(units);
    allow_only("User:other", "theirs");
    add_acl(ACL_CLUSTER, ACL_CLUSTER_NAME, "User:*", ACL_CREATE, ACL_ALLOW);
    sim_run_for(sim, SIM_S);
    sim_net_cut(sim, units[0].node, units[2].node);
    sim_net_cut(sim, units[1].node, units[2].node);
    sim_run_for(sim, 5 * SIM_S);
    struct delete_topics_request_topic topics[] = {
        {.name = WIRE_NULL_STR, .topic_id = create_topic("theirs")},
        {.name = WIRE_NULL_STR},
        {.name = WIRE_NULL_STR, .topic_id = {{1}}}};
    topics[1].topic_id = create_topic("ours");
    struct delete_topics_request q = {
        .topics = topics, .n_topics = 3, .timeout_ms = 20000};
    struct delete_topics_response a;
    unit_client_send(&clients[1], API_DELETE_TOPICS, 6, &q);
    sim_run_for(sim, SIM_S / 10);
    sim_net_heal_all(sim);
    unit_client_receive(&clients[1], API_DELETE_TOPICS, 6, &a);
    ck_assert_int_eq(a.responses[0].error_code,
                     KAFKA_TOPIC_AUTHORIZATION_FAILED);
    ck_assert_int_lt(a.responses[0].name.n, 0);
    ck_assert_int_eq(a.responses[1].error_code, KAFKA_NONE);
    ck_assert_int_eq(a.responses[2].error_code, KAFKA_UNKNOWN_TOPIC_ID);
    unit_client_close(&clients[0]);
    unit_client_close(&clients[1]);
    sim_free(sim);
    arena_free(&arena);
}

static int16_t set_for_group(struct wire_str group, const char *ms)
{
    struct incremental_alter_configs_request_config config = {
        .name = WIRE_STR(GROUP_KEY), .value = wire_str_of(ms)};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = API_RESOURCE_GROUP,
        .resource_name = group,
        .configs = &config,
        .n_configs = 1};
    struct incremental_alter_configs_request q = {.resources = &resource,
                                                  .n_resources = 1};
    struct incremental_alter_configs_response a;
    send_request(API_INCREMENTAL_ALTER_CONFIGS, 1, &q, &a);
    return a.responses[0].error_code;
}

static bool group_has(struct wire_str group, const char *ms)
{
    struct wire_str key = WIRE_STR(GROUP_KEY);
    struct describe_configs_request_resource resource = {
        .resource_type = API_RESOURCE_GROUP,
        .resource_name = group,
        .configuration_keys = &key,
        .n_configuration_keys = 1};
    struct describe_configs_request q = {.resources = &resource,
                                         .n_resources = 1};
    struct describe_configs_response a;
    send_request(API_DESCRIBE_CONFIGS, 4, &q, &a);
    return a.results[0].n_configs == 1 &&
           wire_str_is(a.results[0].configs[0].value, ms);
}

/* A name with a NUL byte matches no ACL, so it must not be treated as the part
 * before the NUL. */
TEST(test_names__do_not_end_at_a_zero_byte)
{
    struct wire_str tea = {"tea\0x", 5}, plain = WIRE_STR("tea");
    begin();
    create_topic("tea");
    allow_only("User:other", "tea");
    allow_only("User:other", "cup");
    add_acl(ACL_CLUSTER, ACL_CLUSTER_NAME, "User:other", ACL_ALL, ACL_ALLOW);

    struct create_partitions_request_topic more = {
        .name = tea, .count = 3, .n_assignments = -1};
    struct create_partitions_request q_more = {
        .topics = &more, .n_topics = 1, .timeout_ms = 5000};
    struct create_partitions_response a_more;
    send_request(API_CREATE_PARTITIONS, 3, &q_more, &a_more);
    ck_assert_int_eq(a_more.results[0].error_code,
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);

    struct delete_topics_request q_delete = {
        .topic_names = &tea, .n_topic_names = 1, .timeout_ms = 5000};
    struct delete_topics_response a_delete;
    send_request(API_DELETE_TOPICS, 5, &q_delete, &a_delete);
    ck_assert_int_eq(a_delete.responses[0].error_code,
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);

    struct create_topics_request_topic cup = {
        .name = {"cup\0x", 5}, .num_partitions = 1, .replication_factor = 1};
    struct create_topics_request q_create = {
        .topics = &cup, .n_topics = 1, .timeout_ms = 5000};
    struct create_topics_response a_create;
    send_request(API_CREATE_TOPICS, 7, &q_create, &a_create);
    ck_assert_int_eq(a_create.topics[0].error_code,
                     KAFKA_INVALID_TOPIC_EXCEPTION);

    ck_assert_int_eq(set_for_group(plain, "50000"), KAFKA_NONE);
    ck_assert(!group_has(tea, "50000"));
    (void)set_for_group(tea, "55000");
    ck_assert(group_has(plain, "50000"));
    end();
}
