/* A metrics scrape of a large topic takes many event loop iterations. It must
 * count each partition once, whatever happens in between. */
#include "broker/broker_impl.h"
#include "monitoring/topics.h"
#include "partition/partition_impl.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define LARGE 1500 /* more partitions than one iteration counts */

static struct sim *sim;
static struct unit_broker unit;
static struct unit_client client;
static struct arena arena;
static struct topics topics;
static struct topics_place place;
static bool counted;

static struct broker_shard *shard(void)
{
    return broker_shard(unit.broker, 0);
}

static struct partition_id id_of(const char *name, int32_t partition)
{
    return (struct partition_id){
        image_topic(shard()->image, name, strlen(name))->id, partition};
}

/* Creates a topic, and produces one record to each partition. */
static void create(const char *name, int32_t n)
{
    struct create_topics_request_topic topic = {.name = wire_str_of(name),
                                                .num_partitions = n,
                                                .replication_factor = 1};
    struct create_topics_request q = {
        .topics = &topic, .n_topics = 1, .timeout_ms = 15000};
    struct create_topics_response a;
    unit_client_call(&client, API_CREATE_TOPICS, 7, &q, &a);
    ck_assert_int_eq(a.topics[0].error_code, KAFKA_NONE);
    for (int32_t i = 0; i < n; i++) {
        struct partition_id id = id_of(name, i);
        shard_find_partition(shard(), &id)->traffic.records_in = 1;
    }
}

static void drop(const char *name)
{
    struct wire_str names = wire_str_of(name);
    struct delete_topics_request q = {
        .topic_names = &names, .n_topic_names = 1, .timeout_ms = 15000};
    struct delete_topics_response a;
    unit_client_call(&client, API_DELETE_TOPICS, 4, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
}

static void call_turn(struct env *env, void *arg)
{
    (void)env, (void)arg;
    counted = topics_add(&topics, shard(), &place);
}

static void call_leave(struct env *env, void *id)
{
    (void)env;
    shard_partition_delete(shard(), id);
}

static void on_shard(void (*call)(struct env *env, void *arg), void *arg)
{
    sim_node_call(unit.node, 0, call, arg);
    sim_run_for(sim, SIM_S / 100);
}

/* Starts a broker on which the first iteration of a scrape ends in the middle
 * of the topic "large". */
static void begin(void)
{
    sim = sim_new(1);
    arena_init(&arena, 0);
    unit = (struct unit_broker){.properties =
                                    "node.id=1\nlisteners=PLAINTEXT://b:9092\n"
                                    "peer.listener=b:9093\nlog.dirs=/data\n"};
    unit_broker_start(sim, "b", &unit);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 5 * SIM_S));
    struct sim_node *host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    unit_client_connect(&client, sim, host, "b:9092", &arena);
    create("first", 2);
    create("large", LARGE);
    create("last", 3);
    topics = (struct topics){.detailed = true};
    place = (struct topics_place){0};
    on_shard(call_turn, NULL);
    ck_assert(!counted);
    ck_assert(topics.n_sizes > 2 && topics.n_sizes < LARGE);
}

static void expect_topic(const char *name, uint64_t records, size_t led)
{
    const struct topic_row *row = NULL;
    size_t n = 0;
    HASH_FIND_STR(topics.rows, name, row);
    ck_assert_uint_eq(row == NULL ? 0 : row->records_in, records);
    for (size_t i = 0; i < topics.n_sizes; i++) {
        n += strcmp(topics.sizes[i].topic, name) == 0;
    }
    ck_assert_uint_eq(n, led);
}

static void end(uint64_t records, size_t led)
{
    for (int turns = 0; !counted; turns++) {
        ck_assert_int_lt(turns, 10);
        on_shard(call_turn, NULL);
    }
    expect_topic("first", 2, 2);
    expect_topic("large", records, led);
    expect_topic("last", 3, 3);
    unit_client_close(&client);
    sim_free(sim); /* also frees the nodes' allocations */
    arena_free(&arena);
}

TEST_CASE("scrape", .timeout = 300);

TEST(test_scrape__topics_before_it_come_or_go, 0, 2)
{
    begin();
    if (_i == 0) {
        create("added", 1);
    } else {
        drop("first");
    }
    end(LARGE, LARGE);
}

TEST(test_scrape__it_is_deleted)
{
    begin();
    drop("large");
    end(0, 0);
}

TEST(test_scrape__another_takes_its_name)
{
    begin();
    drop("large");
    create("large", 5);
    end(5, 5);
}

/* A replica leaves during a scrape, before or after it was counted. No counter
 * may decrease. */
TEST(test_scrape__a_replica_leaves, 0, 2)
{
    begin();
    struct partition_id id = id_of("large", _i == 0 ? 0 : LARGE - 1);
    on_shard(call_leave, &id);
    end(LARGE, LARGE - 1);
}
