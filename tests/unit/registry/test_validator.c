/* Schema validation in three simulated brokers. One of them, the edge, has the
 * only replica of the tests' topics, and can be cut off from the registry. */
#include <stdio.h>

#include "base/codec/be.h"
#include "base/feature_level.h"
#include "broker/shard/shard.h"
#include "http/front.h"
#include "metadata/registry/registry_topic.h"
#include "net/api/schema_check.h"
#include "registry/service/service.h"
#include "registry/validate/validator.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/incremental_alter_configs.h"
#include "schema/produce.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define SHARDS 2
#define VALIDATION "confluent.value.schema.validation"
#define REGISTRY "schema.registry.listener=0.0.0.0:8081\n"
#define WRONG_ID 99

static struct sim *sim;
static struct sim_node *host;
static struct arena arena;
static struct unit_broker units[BROKERS], *center, *edge;
static struct unit_client *client; /* of the edge */
static int32_t known_id;           /* of the subject "t-value" */

/* The next batch of the one idempotent producer. */
static struct batch_options {
    enum batch_codec codec;
    int32_t sequence, size, timeout_ms;
} next;

/* ---- requests ------------------------------------------------------------ */
static struct unit_client *connect_to(const struct unit_broker *b)
{
    struct unit_client *c = arena_zalloc(&arena, sizeof *c);
    unit_client_connect(c, sim, host,
                        arena_printf(&arena, "%s:9092", sim_node_name(b->node)),
                        &arena);
    return c;
}

static void send_to(struct unit_client *c, const char *topic, int32_t id)
{
    struct batch_builder builder;
    struct produce_request_partition p = {0};
    uint8_t *value = arena_zalloc(&arena, (size_t)next.size);
    size_t size;
    put_i32(value + 1, id);
    batch_builder_init(&builder, next.codec);
    if (c == client) {
        builder.producer_id = 7;
        builder.producer_epoch = 0;
        builder.base_sequence = next.sequence++;
    }
    batch_builder_add(&builder, 1, NULL, -1, value, next.size, NULL, 0);
    ck_assert(batch_builder_finish(&builder, &p.records.p, &size) == ERR_OK);
    p.records.n = (int32_t)size;
    struct produce_request_topic t = {.name = wire_str_of(topic),
                                      .partition_data = &p,
                                      .n_partition_data = 1};
    const struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                      .acks = -1,
                                      .timeout_ms = next.timeout_ms,
                                      .topic_data = &t,
                                      .n_topic_data = 1};
    unit_client_send(c, API_PRODUCE, 9, &q);
    batch_builder_free(&builder);
}

static struct produce_response_partition *result_of(struct unit_client *c)
{
    struct produce_response a;
    unit_client_receive(c, API_PRODUCE, 9, &a);
    return a.responses->partition_responses;
}

#define EXPECT_OFFSET(c, n) ck_assert_int_eq(result_of(c)->base_offset, n)
#define EXPECT_ERROR(c, e) ck_assert_int_eq(result_of(c)->error_code, e)

static bool says(struct wire_str message, const char *text)
{
    return strstr(arena_printf(&arena, "%.*s", (int)message.n, message.p),
                  text) != NULL;
}

static struct create_topics_response_topic *create(struct unit_client *through,
                                                   const char *topic,
                                                   const char *validation)
{
    int32_t node = broker_node(edge->broker);
    struct create_topics_request_assignment a = {0, &node, 1};
    struct create_topics_request_config c = {WIRE_STR(VALIDATION),
                                             wire_str_of(validation)};
    struct create_topics_request_topic t = {.name = wire_str_of(topic),
                                            .num_partitions = -1,
                                            .replication_factor = -1,
                                            .assignments = &a,
                                            .n_assignments = 1,
                                            .configs = &c,
                                            .n_configs = validation != NULL};
    const struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = 10000};
    struct create_topics_response r;
    unit_client_call(through, API_CREATE_TOPICS, 5, &q, &r);
    sim_run_for(sim, SIM_S);
    return r.topics;
}

static int16_t configure(struct unit_client *through, const char *topic,
                         const char *key, const char *value)
{
    struct incremental_alter_configs_request_config c = {wire_str_of(key), 0,
                                                         wire_str_of(value)};
    struct incremental_alter_configs_request_resource resource = {
        2, wire_str_of(topic), &c, 1};
    const struct incremental_alter_configs_request q = {&resource, 1, false};
    struct incremental_alter_configs_response r;
    unit_client_call(through, API_INCREMENTAL_ALTER_CONFIGS, 1, &q, &r);
    sim_run_for(sim, SIM_S / 10);
    return r.responses->error_code;
}

/* ---- the registry -------------------------------------------------------- */
static struct {
    struct registry_write write;
    struct registry_call call;
    struct arena arena;
    int32_t id;
} registration;

static void on_registered(struct registry_call *call)
{
    ck_assert_int_eq(call->error.code, REGISTRY_OK);
    registration.id = call->decision.id;
    arena_free(call->arena);
}

static void call_register(struct env *env, void *unit)
{
    (void)env;
    registration.call = (struct registry_call){.done = on_registered,
                                               .arena = &registration.arena};
    registry_submit(broker_shard(((struct unit_broker *)unit)->broker, 0),
                    &registration.write, &registration.call);
}

static bool is_registered(void *arg)
{
    (void)arg;
    return registration.id > 0;
}

static int32_t register_type(const char *type)
{
    const char *body =
        arena_printf(&arena, "{\"schema\":\"\\\"%s\\\"\"}", type);
    registration.id = 0;
    registration.write = (struct registry_write){
        .operation = REGISTRY_REGISTER, .subject = WIRE_STR("t-value")};
    ck_assert(
        json_in_parse(body, strlen(body), &registration.write.body, NULL));
    sim_node_call(center->node, 0, call_register, center);
    ck_assert(sim_run_while_not(sim, is_registered, NULL, 20 * SIM_S));
    return registration.id;
}

/* ---- the cluster --------------------------------------------------------- */
/* The first `n_registries` brokers run the registry. */
static void boot(int n_registries, const struct levels *levels)
{
    static struct broker_front front;
    front = http_front();
    sim = sim_new(1);
    for (int i = 0; i < BROKERS; i++) {
        units[i] = (struct unit_broker){
            .properties = arena_printf(
                &arena,
                "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                "peer.listener=b%d:9093\nlog.dirs=/data\nlog.retention.ms=-1\n"
                "seeds=b0:9093,b1:9093,b2:9093\nhttp.listener=\n%s",
                i + 1, i, i, i < n_registries ? REGISTRY : ""),
            .n_shards = SHARDS,
            .levels = levels,
            .front = &front};
        unit_broker_start(sim, arena_printf(&arena, "b%d", i), &units[i]);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    sim_run_for(sim, 5 * SIM_S);
    center = &units[0];
    edge = &units[BROKERS - 1];
    next = (struct batch_options){.size = 8, .timeout_ms = 60000};
}

static void begin(enum batch_codec codec)
{
    boot(BROKERS, NULL);
    known_id = register_type("int");
    sim_run_for(sim, 2 * SIM_S);
    const struct image *image = broker_shard(center->broker, 0)->image;
    const struct uuid schemas = image_registry(image).topic;
    center = &units[image_topic_by_id(image, &schemas)->partitions->leader - 1];
    for (edge = units; edge == center || broker_node(edge->broker) ==
                                             broker_controller(edge->broker);) {
        edge++;
    }
    client = connect_to(edge);
    ck_assert_int_eq(create(client, "t", "True")->error_code, KAFKA_NONE);
    ck_assert_int_eq(create(client, "plain", NULL)->error_code, KAFKA_NONE);
    next.codec = codec;
    send_to(client, "t", known_id);
    EXPECT_OFFSET(client, 0);
}

static void end(void)
{
    sim_free(sim);
    arena_free(&arena);
}

static void isolate_edge(void)
{
    for (int i = 0; i < BROKERS; i++) {
        if (&units[i] != edge) {
            sim_net_cut_both(sim, edge->node, units[i].node);
        }
    }
}

static struct validator_stats stats(void)
{
    struct validator_stats sum = {0};
    for (unsigned i = 0; i < SHARDS; i++) {
        validator_add_stats(broker_shard(edge->broker, i), &sum);
    }
    return sum;
}

TEST_CASE("validator", .timeout = 120);

/* ---- tests, without and with a worker ------------------------------------ */

TEST(test_wrong_id__is_rejected_with_its_subject, CODEC_NONE, CODEC_GZIP + 1)
{
    begin((enum batch_codec)_i);
    send_to(client, "t", WRONG_ID);
    const struct produce_response_partition *r = result_of(client);
    ck_assert_int_eq(r->error_code, KAFKA_INVALID_RECORD);
    ck_assert(says(r->error_message, "id 99") && r->n_record_errors == 1);
    ck_assert(says(r->record_errors->batch_index_error_message, "'t-value'"));
    ck_assert_uint_eq(stats().invalid, 1);
    end();
}

TEST(test_new_id__waits_and_keeps_the_order, CODEC_NONE, CODEC_GZIP + 1)
{
    begin((enum batch_codec)_i);
    isolate_edge();
    send_to(client, "t", register_type("long"));
    next.codec = CODEC_NONE;
    send_to(client, "t", known_id);
    sim_run_for(sim, SIM_S);
    sim_net_heal_all(sim);
    EXPECT_OFFSET(client, 1);
    EXPECT_OFFSET(client, 2);
    end();
}

TEST(test_outage__is_retriable_and_spares_other_topics, CODEC_NONE,
     CODEC_GZIP + 1)
{
    begin((enum batch_codec)_i);
    struct unit_client *other = connect_to(edge);
    isolate_edge();
    send_to(client, "t", WRONG_ID);
    send_to(client, "t", known_id);
    uint64_t sent_ns = sim_now_ns(sim);
    send_to(other, "plain", WRONG_ID);
    EXPECT_OFFSET(other, 0);
    ck_assert_uint_lt(sim_now_ns(sim) - sent_ns, SIM_S);
    EXPECT_ERROR(client, SCHEMA_CHECK_RETRY);
    EXPECT_ERROR(client, SCHEMA_CHECK_RETRY);
    /* The gap in the sequence is not the producer's fault. */
    send_to(client, "t", known_id);
    EXPECT_ERROR(client, KAFKA_NOT_LEADER_OR_FOLLOWER);
    send_to(other, "t", known_id);
    EXPECT_OFFSET(other, 1);
    ck_assert(stats().unavailable == 2 && stats().invalid == 0);
    end();
}

TEST(test_timeout__leaves_the_batch_unwritten, CODEC_NONE, CODEC_GZIP + 1)
{
    begin((enum batch_codec)_i);
    isolate_edge();
    int32_t id = register_type("long");
    next.timeout_ms = 100;
    send_to(client, "t", id);
    sim_run_for(sim, 2 * SIM_S);
    sim_net_heal_all(sim);
    EXPECT_ERROR(client, KAFKA_REQUEST_TIMED_OUT);
    struct unit_client *other = connect_to(edge);
    send_to(other, "t", id);
    EXPECT_OFFSET(other, 1);
    end();
}

TEST(test_stop__ends_the_waiting_checks, CODEC_NONE, CODEC_GZIP + 1)
{
    begin((enum batch_codec)_i);
    isolate_edge();
    send_to(client, "t", WRONG_ID);
    sim_run_for(sim, SIM_S / 10);
    unit_broker_stop(edge);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, edge, 60 * SIM_S));
    unit_broker_free(edge);
    end();
}

/* ---- other tests --------------------------------------------------------- */

TEST(test_flood__has_a_bounded_queue)
{
    enum { SIZE = 1000000, N = LIMIT_VALIDATE_STALLED_BYTES / SIZE + 3 };
    begin(CODEC_NONE);
    isolate_edge();
    next.size = SIZE;
    for (int i = 0; i < N; i++) {
        send_to(connect_to(edge), "t", WRONG_ID);
    }
    sim_run_for(sim, SIM_S);
    ck_assert_uint_eq(stats().unavailable, 2);
    sim_net_heal_all(sim);
    sim_run_for(sim, 10 * SIM_S);
    /* Accepting the earlier batches now would hide the gap of the later. */
    ck_assert_uint_eq(stats().unavailable, N);
    send_to(client, "t", known_id);
    EXPECT_OFFSET(client, 1);
    end();
}

TEST(test_long_wait__keeps_a_gap_retriable)
{
    begin(CODEC_NONE);
    isolate_edge();
    int32_t id = register_type("long");
    send_to(client, "t", id);
    EXPECT_ERROR(client, SCHEMA_CHECK_RETRY);
    send_to(client, "t", id);
    sim_run_for(sim, 5100 * SIM_MS);
    sim_net_heal_all(sim);
    EXPECT_ERROR(client, KAFKA_NOT_LEADER_OR_FOLLOWER);
    end();
}

/* Makes a check wait while the metadata can still change. */
static struct unit_client *stall_a_check(void)
{
    struct unit_client *waiting = connect_to(edge);
    sim_net_cut_both(sim, edge->node, center->node);
    send_to(waiting, "t", WRONG_ID);
    return waiting;
}

TEST(test_switching_off__keeps_the_order)
{
    begin(CODEC_NONE);
    struct unit_client *waiting = stall_a_check();
    send_to(client, "t", known_id);
    ck_assert_int_eq(configure(connect_to(edge), "t", VALIDATION, "false"), 0);
    send_to(client, "t", WRONG_ID);
    sim_run_for(sim, SIM_S / 10);
    ck_assert_uint_eq(waiting->in.size, 0);
    sim_net_heal_all(sim);
    EXPECT_OFFSET(client, 1);
    EXPECT_OFFSET(client, 2);
    end();
}

TEST(test_deleted_topic__ends_the_waiting_checks)
{
    struct wire_str name = WIRE_STR("t");
    const struct delete_topics_request q = {
        .topic_names = &name, .n_topic_names = 1, .timeout_ms = 1000};
    struct delete_topics_response r;
    begin(CODEC_NONE);
    struct unit_client *waiting = stall_a_check();
    unit_client_call(client, API_DELETE_TOPICS, 4, &q, &r);
    sim_net_heal_all(sim);
    ck_assert_int_ne(result_of(waiting)->error_code, KAFKA_NONE);
    end();
}

TEST(test_schemas_topic__still_takes_the_registrys_writes)
{
    begin(CODEC_NONE);
    ck_assert_int_eq(
        configure(client, REGISTRY_TOPIC_DEFAULT, VALIDATION, "true"), 0);
    ck_assert_int_gt(register_type("long"), known_id);
    end();
}

TEST(test_no_registry__rejects_the_setting_and_the_records)
{
    boot(1, NULL);
    client = connect_to(edge);
    const struct create_topics_response_topic *r = create(client, "t", "TRUE");
    ck_assert_int_eq(r->error_code, KAFKA_INVALID_CONFIG);
    ck_assert(says(r->error_message, "schema.registry.listener"));
    ck_assert_int_eq(create(client, "t", "false")->error_code, KAFKA_NONE);
    ck_assert_int_eq(configure(client, "t", VALIDATION, "true"),
                     KAFKA_INVALID_CONFIG);
    ck_assert_int_eq(configure(connect_to(center), "t", VALIDATION, "true"), 0);
    send_to(client, "t", WRONG_ID);
    EXPECT_ERROR(client, KAFKA_POLICY_VIOLATION);
    ck_assert_int_eq(
        configure(client, "t", "confluent.key.subject.name.strategy",
                  "com.acme.Strategy"),
        KAFKA_INVALID_CONFIG);
    end();
}

TEST(test_old_level__stores_no_setting)
{
    static const struct levels older = {LEVEL_OLDEST, LEVEL_SCHEMAS - 1};
    boot(BROKERS, &older);
    client = connect_to(edge);
    ck_assert(says(create(client, "t", "false")->error_message, "finalize"));
    ck_assert_int_eq(create(client, "t", NULL)->error_code, KAFKA_NONE);
    ck_assert_int_eq(configure(client, "t", VALIDATION, "true"),
                     KAFKA_INVALID_CONFIG);
    end();
}
