/* When three simulated brokers with many topics write metadata snapshots, and
 * what a restart makes of the changes that only the log holds. */
#include "base/assert.h"
#include "broker/broker_impl.h"
#include "metadata/member/stored_files.h"
#include "schema/alter_user_scram_credentials.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/find_coordinator.h"
#include "schema/incremental_alter_configs.h"
#include "schema/produce.h"
#include "tests/unit/support/disk_search.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define N 300
#define TOPICS_PER_REQUEST 100
#define CHANGES 40
/* Long enough for a flush by age, and too short for the WAL's erasure. */
#define PAUSE (5 * SIM_S)
#define POSTPONED (600 * SIM_S)
#define RESOURCE_TOPIC 2

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker units[BROKERS];
static struct unit_client client;
static struct arena arena;
static int n_topics;

static void await_ready(int i)
{
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_ready, &units[i], 20 * SIM_S));
}

static struct wire_str topic_name(int i)
{
    return wire_str_of(arena_printf(&arena, "%0100d", i));
}

static void create_topics(int n)
{
    struct create_topics_request_topic topics[TOPICS_PER_REQUEST];
    struct create_topics_request q = {topics, TOPICS_PER_REQUEST, 30000, false};
    struct create_topics_response a;
    for (int end = n_topics + n; n_topics < end;) {
        for (int i = 0; i < TOPICS_PER_REQUEST; i++) {
            topics[i] = (struct create_topics_request_topic){
                .name = topic_name(n_topics++),
                .num_partitions = 1,
                .replication_factor = 1};
        }
        unit_client_call(&client, API_CREATE_TOPICS, 7, &q, &a);
        ck_assert_int_eq(a.topics[0].error_code, KAFKA_NONE);
    }
}

static uint64_t snapshot_index(int i)
{
    return metadata_snapshot_index(units[i].broker->metadata).v;
}

static const struct image *image_of(int i)
{
    return metadata_image(units[i].broker->metadata);
}

/* Adds or replaces a credential, after which each broker writes a snapshot. */
static void set_password(const char *salt)
{
    static const uint8_t salted[32] = {1};
    struct alter_user_scram_credentials_request_upsertion user = {
        .name = WIRE_STR("alice"),
        .mechanism = 1,
        .iterations = 4096,
        .salt = {(const uint8_t *)salt, (int32_t)strlen(salt)},
        .salted_password = {salted, sizeof salted}};
    struct alter_user_scram_credentials_request q = {.upsertions = &user,
                                                     .n_upsertions = 1};
    struct alter_user_scram_credentials_response a;
    unit_client_call(&client, API_ALTER_USER_SCRAM_CREDENTIALS, 0, &q, &a);
    ck_assert_int_eq(a.results[0].error_code, KAFKA_NONE);
    uint64_t version = image_version(image_of(0)).v;
    sim_run_for(sim, 2 * PAUSE);
    for (int i = 0; i < BROKERS; i++) {
        ck_assert_uint_ge(snapshot_index(i), version);
    }
}

static void set_retention(int topic, const char *ms)
{
    struct incremental_alter_configs_request_config config = {
        .name = WIRE_STR("retention.ms"), .value = wire_str_of(ms)};
    struct incremental_alter_configs_request_resource resource = {
        RESOURCE_TOPIC, topic_name(topic), &config, 1};
    struct incremental_alter_configs_request q = {&resource, 1, false};
    struct incremental_alter_configs_response a;
    unit_client_call(&client, API_INCREMENTAL_ALTER_CONFIGS, 1, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
}

static void begin(int n, const char *more_properties)
{
    sim = sim_new(1);
    assert_set_thorough(false); /* it visits all topics after each change */
    arena_init(&arena, 0);
    n_topics = 0;
    for (int i = 0; i < BROKERS; i++) {
        units[i] = (struct unit_broker){
            .properties = arena_printf(
                &arena,
                "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\nlog.dirs=/data\n"
                "peer.listener=b%d:9093\nseeds=b0:9093,b1:9093,b2:9093\n%s",
                i, i, i, more_properties)};
        unit_broker_start(sim, arena_printf(&arena, "b%d", i), &units[i]);
    }
    for (int i = 0; i < BROKERS; i++) {
        await_ready(i);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    unit_client_connect(&client, sim, host, "b0:9092", &arena);
    create_topics(n);
    sim_run_for(sim, PAUSE);
    set_password("first");
}

static void end(void)
{
    buffer_free(&client.in);
    sim_free(sim);
    arena_free(&arena);
}

static void change_topics(void)
{
    for (int i = 0; i < CHANGES; i++) {
        set_retention(i, "123456789");
        sim_run_for(sim, PAUSE);
    }
}

TEST_CASE("snapshot_cost", .timeout = 300);

/* The same limit holds for N and for 10 N topics. */
TEST(test_changes__cost_no_snapshot_each, 0, 2)
{
    begin(_i == 0 ? N : 10 * N, "");
    uint64_t index = snapshot_index(0);
    uint64_t written = sim_disk_bytes_written(units[0].node);
    change_topics();
    written = sim_disk_bytes_written(units[0].node) - written;
    ck_assert_uint_lt(written / CHANGES, 1024); /* besides the WAL */
    ck_assert_uint_eq(snapshot_index(0), index);
    end();
}

TEST(test_snapshot__is_due_by_size_by_age_and_at_a_stop)
{
    begin(N, "connections.max.idle.ms=3600000\n");
    uint64_t index = snapshot_index(0);
    create_topics(N / 3);
    sim_run_for(sim, 2 * PAUSE);
    ck_assert_uint_eq(snapshot_index(0), index);
    create_topics(N);
    sim_run_for(sim, 2 * PAUSE);
    ck_assert_uint_gt(snapshot_index(0), index);

    set_retention(0, "1000000");
    sim_run_for(sim, POSTPONED + 2 * PAUSE);
    ck_assert_uint_eq(snapshot_index(0), image_version(image_of(0)).v);

    set_retention(0, "2000000");
    sim_run_for(sim, PAUSE);
    uint64_t version = image_version(image_of(1)).v;
    unit_broker_stop(&units[1]);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &units[1], 60 * SIM_S));
    sim_node_crash(units[1].node, SIM_DROP_ALL);
    sim_node_restart(units[1].node);
    sim_run_for(sim, SIM_MS);
    await_ready(1);
    ck_assert_uint_ge(snapshot_index(1), version);
    end();
}

TEST(test_replaced_secret__is_erased_in_time)
{
    static const char old_salt[] = "b2xkLXNhbHQh"; /* in base64 */
    begin(N, "log.erase.interval.ms=30000\n");
    set_password("old-salt!");
    ck_assert_str_ne(disk_search(units[0].node, old_salt, strlen(old_salt)),
                     "");
    set_password("new-salt!");
    change_topics();
    for (int i = 0; i < BROKERS; i++) {
        ck_assert_str_eq(disk_search(units[i].node, old_salt, strlen(old_salt)),
                         "");
    }
    end();
}

static const struct image_topic *topic_of(int broker, int topic)
{
    struct wire_str name = topic_name(topic);
    return image_topic(image_of(broker), name.p, (size_t)name.n);
}

/* Broker 2 misses the changes, which the others' erasure moves in their WALs.
 */
TEST(test_power_loss__keeps_the_changes_in_the_log)
{
    begin(N, "log.erase.interval.ms=30000\n");
    sim_node_crash(units[2].node, SIM_DROP_ALL);
    uint64_t index = snapshot_index(0);
    change_topics();
    ck_assert_uint_eq(snapshot_index(0), index);
    for (int i = 0; i < 2; i++) {
        sim_node_crash(units[i].node, SIM_DROP_ALL);
    }
    for (int i = 0; i < BROKERS; i++) {
        sim_node_restart(units[i].node);
    }
    sim_run_for(sim, 5 * SIM_S);
    for (int i = 0; i < BROKERS; i++) {
        ck_assert(units[i].ready);
        ck_assert_int_eq(topic_of(i, CHANGES - 1)->n_configs, 1);
    }
    end();
}

static int topic_on_broker_0(void)
{
    int topic = 0;
    while (topic_of(0, topic)->partitions[0].replicas[0].node != 0) {
        topic++;
    }
    return topic;
}

static void produce(int topic, int32_t size)
{
    struct batch_builder builder;
    struct produce_request_partition p = {0};
    struct produce_request_topic t = {
        .name = topic_name(topic), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {WIRE_NULL_STR, -1, 10000, &t, 1};
    struct produce_response a;
    size_t n;
    batch_builder_init(&builder, CODEC_NONE);
    batch_builder_add(&builder, 1, NULL, -1, arena_zalloc(&arena, (size_t)size),
                      size, NULL, 0);
    ck_assert(batch_builder_finish(&builder, &p.records.p, &n) == ERR_OK);
    p.records.n = (int32_t)n;
    unit_client_call(&client, API_PRODUCE, 9, &q, &a);
    ck_assert_int_eq(a.responses[0].partition_responses[0].error_code,
                     KAFKA_NONE);
    batch_builder_free(&builder);
}

TEST(test_busy_neighbor__gets_the_wal_back)
{
    begin(N,
          "wal.file.bytes=1048576\nwal.bytes.max=4194304\n"
          "log.buffer.bytes=4194304\n");
    int topic = topic_on_broker_0();
    uint64_t begun = sim_now_ns(sim);
    for (int i = 0; i < 400; i++) {
        if (i % 20 == 0) {
            set_retention(i / 20, "-1");
        }
        produce(topic, 40 << 10);
    }
    ck_assert_uint_lt(sim_now_ns(sim) - begun, 10 * SIM_S);
    end();
}

/* The snapshot has a retention that would delete the record. */
TEST(test_restart__deletes_nothing_by_an_old_setting)
{
    begin(N, "log.retention.check.interval.ms=1000\n");
    int topic = topic_on_broker_0();
    struct partition_id id = {topic_of(0, topic)->id, 0};
    set_retention(topic, "1000");
    set_password("second");
    set_retention(topic, "-1");
    produce(topic, 1);
    sim_run_for(sim, PAUSE);
    for (int i = 0; i < BROKERS; i++) {
        sim_node_crash(units[i].node, SIM_KILL);
    }
    sim_node_restart(units[0].node);
    sim_run_for(sim, 60 * SIM_S);
    sim_node_restart(units[1].node);
    await_ready(0);
    sim_run_for(sim, PAUSE);
    const struct partition *p =
        shard_find_partition(broker_shard(units[0].broker, 0), &id);
    ck_assert_ptr_nonnull(p);
    ck_assert_int_eq(partition_end(p).v, 1);
    ck_assert_int_eq(partition_log_start(p).v, 0);
    end();
}

static enum kafka_error coordinator_state(int broker)
{
    void *state;
    const struct broker_shard *s = broker_shard(units[broker].broker, 0);
    return replicated_state(coordinator_log(s->coordinator), 0, &state);
}

TEST(test_restart__coordinator_waits_for_the_metadata)
{
    begin(N,
          "offsets.topic.num.partitions=1\n"
          "offsets.topic.replication.factor=1\n");
    struct find_coordinator_request q = {.key = WIRE_STR("g")};
    struct find_coordinator_response a;
    unit_client_call(&client, API_FIND_COORDINATOR, 3, &q, &a);
    set_password("second");
    unit_client_call(&client, API_FIND_COORDINATOR, 3, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    for (int i = 0; i < BROKERS; i++) {
        sim_node_crash(units[i].node, SIM_KILL);
    }
    sim_node_restart(units[a.node_id].node);
    sim_run_for(sim, 4 * PAUSE);
    ck_assert_int_eq(coordinator_state(a.node_id),
                     KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    sim_node_restart(units[(a.node_id + 1) % BROKERS].node);
    sim_run_for(sim, 4 * PAUSE);
    ck_assert_int_eq(coordinator_state(a.node_id), KAFKA_NONE);
    end();
}

static void delete_snapshot(struct env *env, void *arg)
{
    char path[LIMIT_PATH];
    (void)arg;
    snapshot_path("/data", (log_index){snapshot_index(0)}, path);
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
}

TEST(test_deleted_snapshot__is_restored_at_once)
{
    char path[LIMIT_PATH];
    begin(N, "");
    set_retention(0, "-1");
    sim_node_call(units[0].node, 0, delete_snapshot, NULL);
    sim_run_for(sim, 4 * PAUSE);
    ck_assert_uint_lt(snapshot_index(0), image_version(image_of(0)).v);
    snapshot_path("/data", (log_index){snapshot_index(0)}, path);
    ck_assert_int_gt(sim_disk_durable(units[0].node, path, NULL), 0);
    end();
}
