/* What clients see of brokers whose clocks jump. Broker 0 has the wrong clock,
 * and leads partition 0 of every topic unless it is demoted. */
#include <stdio.h>
#include <string.h>

#include "base/env/env_clock.h"
#include "broker/shard/shard.h"
#include "metadata/image/topic_history.h"
#include "partition/record/batch.h"
#include "partition/stats.h"
#include "partition/tier/tier.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/delete_records.h"
#include "schema/delete_topics.h"
#include "schema/fetch.h"
#include "schema/find_coordinator.h"
#include "schema/metadata.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"
#include "schema/produce.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS_MAX 3
#define GROUPS 9
#define MONTH (INT64_C(30) * 86400000)
#define NO_DEMOTION "leader.demotion.enable=false"
#define PAUSE_S 100

static struct sim *sim;
static struct sim_bucket *bucket;
static struct sim_node *host;
static struct unit_broker units[BROKERS_MAX];
static int n_brokers;
static char properties[BROKERS_MAX][768];
static struct arena arena;

static void send_request(int at, int16_t api, int version, const void *q,
                         void *a)
{
    static char address[16];
    static struct unit_client client;
    snprintf(address, sizeof address, "b%d:9092", at);
    unit_client_connect(&client, sim, host, address, &arena);
    unit_client_call(&client, api, version, q, a);
    unit_client_close(&client);
    sim_run_for(sim, 10 * SIM_MS);
}

static int64_t true_ms(void)
{
    return env_machine_ms(sim_env(host, 0));
}

/* `settings` has pairs of key and value, and ends with NULL. */
static void create_with(const char *name, const char *const *settings)
{
    int32_t replicas[] = {1, 2, 3};
    struct create_topics_request_assignment assignment = {
        .broker_ids = replicas, .n_broker_ids = n_brokers};
    struct create_topics_request_config configs[4];
    int n = 0;
    for (; settings[0] != NULL; settings += 2) {
        configs[n++] = (struct create_topics_request_config){
            wire_str_of(settings[0]), wire_str_of(settings[1])};
    }
    struct create_topics_request_topic t = {.name = wire_str_of(name),
                                            .num_partitions = -1,
                                            .replication_factor = -1,
                                            .assignments = &assignment,
                                            .n_assignments = 1,
                                            .configs = configs,
                                            .n_configs = n};
    struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = 9000};
    struct create_topics_response a;
    send_request(0, API_CREATE_TOPICS, 4, &q, &a);
    ck_assert_int_eq(a.topics[0].error_code, KAFKA_NONE);
}

static void create(const char *name, const char *key, const char *value)
{
    create_with(name, (const char *[]){key, value, NULL});
}

static void begin(int n, const char *setting)
{
    sim = sim_new(1);
    bucket = sim_bucket_new(sim);
    arena_init(&arena, 0);
    n_brokers = n;
    for (int i = 0; i < n; i++) {
        char name[16];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\nshards=2\n"
                 "seeds=b0:9093%s\noffsets.topic.num.partitions=3\n"
                 "offsets.retention.check.interval.ms=1000\n"
                 "topic.delete.grace.ms=86400000\nlog.roll.ms=1000\n"
                 "log.cleaner.min.cleanable.ratio=0\n"
                 "clock.jump.pause.ms=%d\n%s\n",
                 i + 1, i, i, n > 1 ? ",b1:9093,b2:9093" : "", PAUSE_S * 1000,
                 setting);
        units[i] = (struct unit_broker){
            .properties = properties[i],
            .n_shards = 2,
            .ends = true,
            .store =
                strstr(setting, "tier.url") != NULL ? &bucket->store : NULL};
        unit_broker_start(sim, name, &units[i]);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    sim_run_for(sim, 10 * SIM_S);
    create("t", "cleanup.policy", "delete");
}

static void end(void)
{
    sim_free(sim);
    sim_bucket_free(bucket);
    arena_free(&arena);
}

static void set_clock(int at, int64_t offset_ms, uint64_t then_run_s)
{
    sim_node_set_wall_offset_ms(units[at].node, offset_ms);
    sim_run_for(sim, then_run_s * SIM_S);
}

static void restart_with_clock(int64_t offset_ms)
{
    sim_node_crash(units[0].node, SIM_KILL);
    sim_node_set_wall_offset_ms(units[0].node, offset_ms);
    sim_node_restart(units[0].node);
    sim_run_for(sim, 40 * SIM_S);
}

static struct metadata_response describe(const char *name)
{
    struct metadata_request_topic topic = {.name = wire_str_of(name)};
    struct metadata_request q = {.topics = &topic, .n_topics = 1};
    struct metadata_response a;
    send_request(0, API_METADATA, 9, &q, &a);
    return a;
}

static int leader(const char *name)
{
    return describe(name).topics[0].partitions[0].leader_id - 1;
}

/* Writes a record without a value. Returns its append time, or -1. */
static int64_t produce(const char *name, const char *key, int64_t timestamp)
{
    struct batch_builder builder;
    struct produce_request_partition p = {0};
    size_t size;
    batch_builder_init(&builder, CODEC_NONE);
    batch_builder_add(&builder, timestamp, (const uint8_t *)key, 1, NULL, -1,
                      NULL, 0);
    ck_assert(batch_builder_finish(&builder, &p.records.p, &size) == ERR_OK);
    p.records.n = (int32_t)size;
    struct produce_request_topic t = {
        .name = wire_str_of(name), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                .acks = -1,
                                .timeout_ms = 9000,
                                .topic_data = &t,
                                .n_topic_data = 1};
    struct produce_response a;
    send_request(leader(name), API_PRODUCE, 8, &q, &a);
    batch_builder_free(&builder);
    ck_assert_int_eq(a.responses[0].partition_responses[0].error_code, 0);
    return a.responses[0].partition_responses[0].log_append_time_ms;
}

/* The offset of the first record that a consumer gets; -1: retention has
 * deleted offset 0. */
static int64_t first_record(const char *name)
{
    struct fetch_request_partition p = {.current_leader_epoch = -1,
                                        .partition_max_bytes = 10000};
    struct fetch_request_topic t = {
        .topic = wire_str_of(name), .partitions = &p, .n_partitions = 1};
    struct fetch_request q;
    struct fetch_response a;
    struct batch_header h;
    fetch_request_init(&q);
    q.topics = &t;
    q.n_topics = 1;
    send_request(leader(name), API_FETCH, 4, &q, &a);
    const struct fetch_response_partition *got = a.responses[0].partitions;
    if (got->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        return -1;
    }
    ck_assert_int_eq(got->error_code, KAFKA_NONE);
    ck_assert(batch_header_read(got->records.p, (size_t)got->records.n, &h) ==
              ERR_OK);
    return h.base_offset.v +
           (h.record_count == 0 ? h.last_offset_delta + 1 : 0);
}

static int coordinator(const char *group)
{
    struct find_coordinator_request q = {.key = wire_str_of(group)};
    struct find_coordinator_response a;
    for (int i = 0; i < 100; i++) {
        send_request(0, API_FIND_COORDINATOR, 2, &q, &a);
        if (a.error_code == KAFKA_NONE) {
            return a.node_id - 1;
        }
        sim_run_for(sim, 100 * SIM_MS);
    }
    ck_abort_msg("no coordinator");
}

static void commit(const char *group)
{
    struct offset_commit_request_partition p = {.committed_offset = 1};
    struct offset_commit_request_topic t = {
        .name = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct offset_commit_request q;
    struct offset_commit_response a;
    offset_commit_request_init(&q);
    q.group_id = wire_str_of(group);
    q.topics = &t;
    q.n_topics = 1;
    send_request(coordinator(group), API_OFFSET_COMMIT, 5, &q, &a);
    ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
}

static bool has_offset(const char *group)
{
    struct offset_fetch_request_topic t = {.name = WIRE_STR("t"),
                                           .partition_indexes = &(int32_t){0},
                                           .n_partition_indexes = 1};
    struct offset_fetch_request q = {
        .group_id = wire_str_of(group), .topics = &t, .n_topics = 1};
    struct offset_fetch_response a;
    send_request(coordinator(group), API_OFFSET_FETCH, 5, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    return a.topics[0].partitions[0].committed_offset == 1;
}

static void delete_topic(const char *name)
{
    struct wire_str text = wire_str_of(name);
    struct delete_topics_request q = {
        .topic_names = &text, .n_topic_names = 1, .timeout_ms = 9000};
    struct delete_topics_response a;
    send_request(0, API_DELETE_TOPICS, 4, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
}

/* Creates one of everything that expires, and groups on every broker. */
static void fill(void)
{
    create("appended", "message.timestamp.type", "LogAppendTime");
    create("untimed", "cleanup.policy", "delete");
    create("keyed", "cleanup.policy", "compact");
    create("deleted", "cleanup.policy", "delete");
    produce("t", "a", true_ms());
    int64_t before = true_ms(), stamped = produce("appended", "a", 1);
    ck_assert(stamped >= before - 10 && stamped <= true_ms() + 10);
    produce("untimed", "a", -1);
    produce("keyed", "a", true_ms());
    (void)coordinator("0");
    sim_run_for(sim, 5 * SIM_S);
    produce("keyed", "b", true_ms()); /* closes the tombstone's segment */
    for (int i = 0; i < GROUPS; i++) {
        commit((char[]){(char)('0' + i), 0});
    }
    delete_topic("deleted");
    sim_run_for(sim, 45 * SIM_S); /* flushes, and compacts once */
}

static void expect_kept(bool kept)
{
    const struct image_topic *const *deleted;
    ck_assert_int_eq(first_record("t"), kept ? 0 : -1);
    ck_assert_int_eq(first_record("appended"), kept ? 0 : -1);
    ck_assert_int_eq(first_record("untimed"), kept ? 0 : -1);
    ck_assert_int_eq(first_record("keyed"), kept ? 0 : 1);
    for (int i = 0; i < GROUPS; i++) {
        ck_assert(has_offset((char[]){(char)('0' + i), 0}) == kept);
    }
    ck_assert_int_eq(
        image_deleted_topics(broker_shard(units[0].broker, 0)->image, &deleted),
        kept);
}

TEST_CASE("wrong_clock", .timeout = 300);

/* Without demotion, the broker with the wrong clock makes the decisions. */
TEST(test_clock__ahead_on_one_broker_expires_nothing, 0, 3)
{
    begin(3, NO_DEMOTION);
    fill();
    ck_assert(leader("t") == 0 && describe("t").controller_id == 1);
    if (_i == 1) {
        restart_with_clock(MONTH);
    } else if (_i == 2) {
        sim_node_crash(units[2].node, SIM_KILL);
    }
    set_clock(0, MONTH, 2 * (uint64_t)PAUSE_S);
    ck_assert_int_eq(leader("t"), 0);
    expect_kept(true);
    end();
}

TEST(test_clock__behind_on_one_broker_makes_nothing_look_old, 0, 2)
{
    begin(_i == 0 ? 3 : 1, NO_DEMOTION);
    set_clock(0, -MONTH, 1);
    fill();
    set_clock(0, 0, 20);
    expect_kept(true);
    restart_with_clock(0); /* reads the time of the file without timestamps */
    ck_assert_int_eq(leader("untimed"), 0);
    expect_kept(true);
    end();
}

TEST(test_clock__a_jump_of_all_clocks_expires_after_the_pause, 0, 3)
{
    begin(_i == 0 ? 3 : 1, "");
    fill();
    if (_i == 2) {
        restart_with_clock(MONTH);
    }
    for (int i = 0; i < n_brokers; i++) {
        set_clock(i, MONTH, 0);
    }
    create("late", "cleanup.policy", "delete");
    produce("late", "a", true_ms() + MONTH);
    sim_run_for(sim, PAUSE_S / 2 * SIM_S);
    expect_kept(true);
    sim_run_for(sim, PAUSE_S * SIM_S);
    expect_kept(false);
    ck_assert_int_eq(first_record("late"), 0);
    end();
}

/* Stops all brokers, and starts the first two after the downtime. */
static void restart_two(uint64_t downtime_s, int wrong, int64_t offset_ms)
{
    for (int i = 0; i < n_brokers; i++) {
        sim_node_crash(units[i].node, SIM_KILL);
    }
    set_clock(wrong, offset_ms, downtime_s);
    sim_node_restart(units[0].node);
    sim_node_restart(units[1].node);
    sim_run_for(sim, 20 * SIM_S);
}

/* As after a resume from suspension, where the producer has jumped too. */
TEST(test_clock__a_producer_is_accepted_right_after_a_jump)
{
    begin(3, "");
    set_clock(0, MONTH, 0);
    produce("t", "a", true_ms() + MONTH);
    end();
}

TEST(test_clock__leadership_leaves_a_wrong_clock_and_returns, 0, 2)
{
    begin(3, "");
    set_clock(0, _i == 0 ? MONTH : -10000, 5);
    for (int i = 0; i < 30; i++) {
        ck_assert(leader("t") > 0 && describe("t").controller_id > 1);
        sim_run_for(sim, SIM_S);
    }
    set_clock(0, 0, 25);
    ck_assert_int_eq(leader("t"), 0);
    end();
}

static void create_appended(const char *name, const char *retention_ms)
{
    create_with(name,
                (const char *[]){"message.timestamp.type", "LogAppendTime",
                                 "retention.ms", retention_ms, NULL});
}

/* Each of the two brokers has the wrong clock in turn. */
TEST(test_clock__wrong_at_a_cluster_restart_stamps_and_expires_right, 0, 8)
{
    static const int64_t offsets[] = {MONTH, -MONTH, 8000, -8000};
    const struct image_topic *const *deleted;
    int64_t offset_ms = offsets[_i / 2];
    begin(3, NO_DEMOTION);
    create_appended("before", "500000");
    create_appended("after", "60000");
    create("late", "cleanup.policy", "delete");
    fill();
    produce("before", "a", 1);
    restart_two(600, _i % 2, offset_ms);

    /* A clock that is behind by less than the downtime looks right. */
    int64_t earliest = true_ms() - (offset_ms == -8000 ? 8100 : 100);
    int64_t stamped = produce("after", "a", 1);
    ck_assert(stamped >= earliest && stamped <= true_ms());
    delete_topic("late");
    const struct image *image = broker_shard(units[0].broker, 0)->image;
    ck_assert_int_eq(image_deleted_topics(image, &deleted), 2);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_le(deleted[i]->history->changed_ms, true_ms());
        ck_assert_int_le(env_wall_ms(sim_env(units[i].node, 1)), true_ms());
    }
    sim_run_for(sim, 50 * SIM_S);
    ck_assert_int_eq(first_record("after"), 0);

    sim_run_for(sim, PAUSE_S * SIM_S);
    ck_assert_int_eq(first_record("before"), -1);
    ck_assert_int_eq(first_record("after"), -1);
    ck_assert_int_eq(first_record("t"), 0);
    ck_assert_int_eq(first_record("keyed"), 0);
    ck_assert(has_offset("0"));
    end();
}

/* The third broker shows that the two have stamped with an early clock. */
TEST(test_clock__a_broker_that_starts_later_joins_the_pause)
{
    begin(3, NO_DEMOTION);
    restart_two(7200, 0, -3600000);
    sim_node_restart(units[2].node);
    for (int paused = 1; paused >= 0; paused--) {
        sim_run_for(sim, (PAUSE_S / 2 + 10) * SIM_S);
        for (int i = 0; i < 3; i++) {
            const struct env *env = sim_env(units[i].node, 0);
            ck_assert(clocks_agree(env_wall_ms(env), true_ms()));
            ck_assert(
                clocks_agree(expiry_age_ms(env_expiry_time(env), true_ms()),
                             paused ? -3600000 : 0));
        }
    }
    end();
}

static const struct partition *replica(int at, const char *name)
{
    struct broker *b = units[at].broker;
    struct partition_id id = {
        image_topic(broker_shard(b, 0)->image, name, strlen(name))->id, 0};
    return shard_find_partition(broker_shard(b, partition_id_shard(&id, 2)),
                                &id);
}

static void trim(const char *name, int64_t before)
{
    struct delete_records_request_partition p = {.offset = before};
    struct delete_records_request_topic t = {
        .name = wire_str_of(name), .partitions = &p, .n_partitions = 1};
    struct delete_records_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = 9000};
    struct delete_records_response a;
    send_request(leader(name), API_DELETE_RECORDS, 1, &q, &a);
    ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
}

static void expect_ahead(const char *name, int64_t timestamp)
{
    int64_t ms =
        (int64_t)partition_future_timestamp_ms(replica(leader(name), name));
    int64_t expected = timestamp == 0 ? 0 : timestamp - true_ms();
    ck_assert_int_ge(ms, expected);
    ck_assert_int_le(ms, expected == 0 ? 0 : expected + 6000);
}

#define ANY_FUTURE "log.message.timestamp.after.max.ms=9223372036854775807\n"

TEST(test_future__is_reported_where_it_holds_something_back, 0, 5)
{
    static const struct {
        const char *settings[5];
        bool is_held;
    } topics[] = {
        {{"retention.ms", "1000"}, true},
        {{"retention.ms", "-1"}, false},
        {{"cleanup.policy", "compact"}, false},
        {{"cleanup.policy", "compact", "min.compaction.lag.ms", "1000"}, true},
        {{"cleanup.policy", "compact", "max.compaction.lag.ms", "1000"}, false},
    };
    begin(3, ANY_FUTURE);
    create_with("f", topics[_i].settings);
    int64_t future = true_ms() + MONTH;
    produce("f", "a", future);
    produce("t", "a", true_ms());
    sim_run_for(sim, 45 * SIM_S);
    expect_ahead("t", 0);
    expect_ahead("f", topics[_i].is_held ? future : 0);
    restart_two(1, 0, 0);
    expect_ahead("f", topics[_i].is_held ? future : 0);
    if (_i == 0) {
        trim("f", 1);
        sim_run_for(sim, 6 * SIM_S);
        expect_ahead("f", 0);
    }
    end();
}

/* With enough objects, the one with the timestamp is inside a page. */
TEST(test_future__is_reported_for_a_record_that_is_only_in_the_bucket, 0, 2)
{
    begin(1, ANY_FUTURE "tier.url=file:///tier\ntier.upload.interval.ms=1000");
    create_with("f", (const char *[]){"remote.storage.enable", "true",
                                      "local.retention.ms", "1000", NULL});
    int64_t future = true_ms() + MONTH;
    for (int i = 0; i < (_i == 0 ? 3 : 100); i++) {
        produce("f", "a", i == 1 ? future : true_ms());
        sim_run_for(sim, 6 * SIM_S);
    }
    sim_run_for(sim, 90 * SIM_S);
    ck_assert_int_ge(partition_tier_status(replica(0, "f")).local_start.v, 3);
    for (int before = 1; before <= 2; before++) {
        expect_ahead("f", future);
        trim("f", before);
        sim_run_for(sim, 12 * SIM_S);
    }
    expect_ahead("f", 0);
    end();
}
