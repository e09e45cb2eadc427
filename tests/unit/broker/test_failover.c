/* Metadata responses after a broker is killed. Only requests that name topics
 * still list the broker, for two seconds, and never as a leader. */
#include <stdio.h>

#include "broker/broker_impl.h"
#include "broker/peers/peer_status.h"
#include "broker/shard/shard.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/consumer_group_heartbeat.h"
#include "schema/heartbeat.h"
#include "schema/leave_group.h"
#include "schema/metadata.h"
#include "schema/offset_fetch.h"
#include "schema/sync_group.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define SHARDS 2
#define PARTITIONS 6
#define DEAD 3 /* the killed broker's node id */
#define LISTED_FOR (2 * SIM_S)
#define MOMENT (SIM_S / 10)

static struct sim *sim;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][256];
static struct unit_client clients[SHARDS]; /* connected to broker 1 */
static struct arena arena;

static void start_brokers(uint64_t seed)
{
    sim = sim_new(seed);
    arena_init(&arena, 0);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\nshards=%d\n"
                 "seeds=b0:9093,b1:9093,b2:9093\n",
                 i + 1, i, i, SHARDS);
        units[i] = (struct unit_broker){.properties = properties[i],
                                        .n_shards = SHARDS};
        unit_broker_start(sim, name, &units[i]);
    }
}

static void begin(uint64_t seed)
{
    start_brokers(seed);
    for (int i = 0; i < BROKERS; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[i],
                                    60 * SIM_S));
    }
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    struct sim_node *host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    for (int i = 0; i < SHARDS; i++) {
        unit_client_connect(&clients[i], sim, host, "b0:9092", &arena);
    }
}

static void end(void)
{
    for (int i = 0; i < SHARDS; i++) {
        unit_client_close(&clients[i]);
    }
    sim_free(sim);
    arena_free(&arena);
}

/* A Metadata request's n_topics. */
enum asked { ALL = -1, NONE = 0, NAMED = 1 };
struct told {
    bool listed;
    int leads, in_sync; /* numbers of partitions */
};

static struct told send_request(struct unit_client *c, enum asked asked)
{
    struct metadata_request_topic topic = {.name = WIRE_STR("t")};
    struct metadata_request q = {.topics = &topic, .n_topics = asked};
    struct metadata_response a;
    struct told told = {0};
    unit_client_call(c, API_METADATA, 9, &q, &a);
    for (int i = 0; i < a.n_brokers; i++) {
        told.listed = told.listed || a.brokers[i].node_id == DEAD;
    }
    ck_assert_int_eq(a.n_brokers, BROKERS - !told.listed);
    ck_assert_int_eq(a.n_topics, asked != NONE);
    for (int i = 0; a.n_topics > 0 && i < a.topics[0].n_partitions; i++) {
        const struct metadata_response_partition *p =
            &a.topics[0].partitions[i];
        told.leads += p->leader_id == DEAD;
        for (int k = 0; k < p->n_isr_nodes; k++) {
            told.in_sync += p->isr_nodes[k] == DEAD;
        }
    }
    return told;
}

static void expect_dead(bool listed)
{
    for (int i = 0; i < SHARDS; i++) {
        struct told named = send_request(&clients[i], NAMED);
        ck_assert(named.listed == listed);
        ck_assert(named.leads == 0 && named.in_sync == 0);
        ck_assert(!send_request(&clients[i], ALL).listed);
        ck_assert(!send_request(&clients[i], NONE).listed);
    }
}

TEST_CASE("failover", .timeout = 300);

TEST(test_failover__listed_to_who_names_topics, 1, 6)
{
    begin((uint64_t)_i);
    ck_assert_int_gt(send_request(&clients[0], NAMED).leads, 0);
    uint64_t killed = sim_now_ns(sim);
    sim_node_crash(units[DEAD - 1].node, SIM_KILL);
    for (int i = 0; i < SHARDS; i++) {
        while (send_request(&clients[i], ALL).listed) {
            ck_assert_uint_lt(sim_now_ns(sim), killed + LISTED_FOR / 2);
            sim_run_for(sim, MOMENT / 10);
        }
    }
    while (sim_now_ns(sim) < killed + LISTED_FOR - MOMENT) {
        expect_dead(true);
        sim_run_for(sim, MOMENT / 2);
    }
    sim_run_for(sim, 2 * MOMENT);
    /* The broker stays unlisted when its session ends, and while attempts to
     * connect to it fail. */
    while (sim_now_ns(sim) < killed + 5 * LISTED_FOR) {
        expect_dead(false);
        sim_run_for(sim, MOMENT);
    }
    end();
}

/* How many partitions one response shows without a leader. */
static int leaderless(struct unit_client *c)
{
    struct metadata_request_topic topic = {.name = WIRE_STR("t")};
    struct metadata_request q = {.topics = &topic, .n_topics = 1};
    struct metadata_response a;
    int n = 0;
    unit_client_call(c, API_METADATA, 9, &q, &a);
    ck_assert_int_eq(a.topics[0].n_partitions, PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++) {
        n += a.topics[0].partitions[i].leader_id < 0;
    }
    return n;
}

TEST(test_failover__a_short_election_is_never_shown, 1, 5)
{
    begin((uint64_t)_i);
    ck_assert_int_gt(send_request(&clients[0], NAMED).leads, 0);
    uint64_t until = sim_now_ns(sim) + LISTED_FOR;
    sim_node_crash(units[DEAD - 1].node, SIM_KILL);
    while (sim_now_ns(sim) < until) {
        ck_assert_int_eq(leaderless(&clients[_i % SHARDS]), 0);
        sim_run_for(sim, SIM_MS);
    }
    ck_assert_int_eq(send_request(&clients[0], NAMED).leads, 0);
    end();
}

TEST(test_failover__a_lost_majority_is_shown_at_once)
{
    begin(1);
    sim_node_crash(units[1].node, SIM_KILL);
    sim_node_crash(units[2].node, SIM_KILL);
    sim_run_for(sim, SIM_S);
    uint64_t asked = sim_now_ns(sim);
    ck_assert_int_gt(leaderless(&clients[0]), 0);
    ck_assert_uint_lt(sim_now_ns(sim) - asked, MOMENT);
    end();
}

/* The return of the preferred controller writes no metadata record. */
TEST(test_failover__brokers_name_the_current_controller, 1, 9)
{
    start_brokers((uint64_t)_i);
    sim_run_for(sim, 10 * SIM_S);
    sim_node_crash(units[0].node, SIM_KILL);
    sim_run_for(sim, LISTED_FOR);
    ck_assert_int_gt(broker_controller(units[1].broker), 1);
    sim_node_restart(units[0].node);
    sim_run_for(sim, 30 * SIM_S);
    for (int i = 0; i < BROKERS; i++) {
        ck_assert_int_eq(metadata_leader(units[i].broker->metadata), 1);
        ck_assert_int_eq(broker_controller(units[i].broker), 1);
    }
    sim_free(sim);
    arena_free(&arena);
}

static bool lists_all_brokers(void *arg)
{
    const struct unit_broker *unit = arg;
    const struct image_broker *const *brokers = NULL;
    return unit->ready && image_brokers(broker_shard(unit->broker, 0)->image,
                                        &brokers) == BROKERS;
}

/* Otherwise, a failover right after a registration would look like a lost
 * majority, and responses would not wait for the election. */
TEST(test_failover__a_new_broker_counts_as_reached_at_once, 1, 13)
{
    struct unit_broker *unit = &units[_i % BROKERS];
    start_brokers((uint64_t)_i);
    ck_assert(sim_run_while_not(sim, lists_all_brokers, unit, 60 * SIM_S));
    sim_run_for(sim, SIM_MS);
    for (unsigned i = 0; i < SHARDS; i++) {
        const struct broker_shard *s = broker_shard(unit->broker, i);
        for (node_id node = 1; node <= BROKERS; node++) {
            ck_assert(peer_status_is_reached(s->peer_status, node));
        }
    }
    sim_free(sim);
    arena_free(&arena);
}

static void identify(struct unit_client *c, const char *software)
{
    struct api_versions_request q = {
        .client_software_name = wire_str_of(software),
        .client_software_version = WIRE_STR("2.16.0")};
    struct api_versions_response a;
    unit_client_call(c, API_API_VERSIONS, 3, &q, &a);
}

/* Otherwise a consumer that is starting may not join its group. */
TEST(test_failover__librdkafka_keeps_a_paused_broker_as_long_as_with_kafka)
{
    begin(1);
    identify(&clients[0], "librdkafka");
    uint64_t paused = sim_now_ns(sim);
    sim_node_pause(units[DEAD - 1].node, paused + 60 * SIM_S);
    while (sim_now_ns(sim) < paused + 9 * SIM_S) {
        ck_assert(send_request(&clients[0], NONE).listed);
        sim_run_for(sim, MOMENT);
    }
    ck_assert(!send_request(&clients[0], ALL).listed);
    ck_assert(!send_request(&clients[1], NONE).listed);
    sim_run_for(sim, SIM_S);
    ck_assert(!send_request(&clients[0], NONE).listed);
    end();
}

/* An admin client would wait for it when it lists groups. */
TEST(test_failover__librdkafka_without_topics_loses_a_stopped_broker_at_once)
{
    begin(1);
    identify(&clients[0], "librdkafka");
    sim_node_crash(units[DEAD - 1].node, SIM_KILL);
    sim_run_for(sim, LISTED_FOR / 2);
    ck_assert(!send_request(&clients[0], NONE).listed);
    end();
}

/* librdkafka can block forever if Metadata omits a group's coordinator. */
TEST(test_failover__librdkafka_keeps_a_broker_that_may_restart, 0, 2)
{
    begin(1);
    identify(&clients[0], _i == 0 ? "librdkafka" : "confluent-kafka-go");
    sim_node_crash(units[DEAD - 1].node, SIM_KILL);
    sim_run_for(sim, 10 * LISTED_FOR);
    struct told named = send_request(&clients[0], NAMED);
    ck_assert(named.listed && named.leads == 0 && named.in_sync == 0);
    ck_assert(!send_request(&clients[0], ALL).listed);
    ck_assert(!send_request(&clients[0], NONE).listed);
    ck_assert(!send_request(&clients[1], NAMED).listed);
    end();
}

static int16_t offset_fetch_error(struct unit_client *c)
{
    struct offset_fetch_request q = {.group_id = WIRE_STR("g"), .n_topics = -1};
    struct offset_fetch_response a;
    unit_client_call(c, API_OFFSET_FETCH, 7, &q, &a);
    return a.error_code;
}

static void send_consumer_heartbeat(struct unit_client *c, int32_t epoch)
{
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_response a;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = WIRE_STR("g");
    q.member_id = WIRE_STR("m");
    q.instance_id = WIRE_STR("i");
    q.member_epoch = epoch;
    unit_client_call(c, API_CONSUMER_GROUP_HEARTBEAT, 1, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NOT_COORDINATOR);
}

static void send_as_member(struct unit_client *c, int kind)
{
    const struct wire_str g = WIRE_STR("g"), m = WIRE_STR("m");
    if (kind == 0) {
        struct heartbeat_request q = {.group_id = g, .member_id = m};
        struct heartbeat_response a;
        unit_client_call(c, API_HEARTBEAT, 2, &q, &a);
        ck_assert_int_eq(a.error_code, KAFKA_NOT_COORDINATOR);
    } else if (kind == 1) {
        struct sync_group_request q = {.group_id = g, .member_id = m};
        struct sync_group_response a;
        unit_client_call(c, API_SYNC_GROUP, 2, &q, &a);
        ck_assert_int_eq(a.error_code, KAFKA_NOT_COORDINATOR);
    } else {
        send_consumer_heartbeat(c, 1);
    }
}

/* No broker is a coordinator, because __consumer_offsets does not exist. */
TEST(test_failover__a_librdkafka_member_is_told_to_repeat_offset_fetch, 0, 3)
{
    begin(1);
    identify(&clients[0], "librdkafka");
    ck_assert_int_eq(offset_fetch_error(&clients[0]), KAFKA_NOT_COORDINATOR);
    send_as_member(&clients[0], _i);
    send_as_member(&clients[1], _i);
    sim_run_for(sim, 30 * SIM_S);
    ck_assert_int_eq(offset_fetch_error(&clients[0]),
                     KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    ck_assert_int_eq(offset_fetch_error(&clients[1]), KAFKA_NOT_COORDINATOR);
    sim_run_for(sim, 9 * SIM_S);
    ck_assert_int_eq(offset_fetch_error(&clients[0]),
                     KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(offset_fetch_error(&clients[0]), KAFKA_NOT_COORDINATOR);
    send_as_member(&clients[0], _i);
    sim_run_for(sim, 45 * SIM_S);
    ck_assert_int_eq(offset_fetch_error(&clients[0]), KAFKA_NOT_COORDINATOR);
    end();
}

/* It sends no more heartbeats, which would find the new coordinator. */
TEST(test_failover__a_librdkafka_member_that_left_gets_not_coordinator, 0, 3)
{
    struct unit_client *c = &clients[0];
    begin(1);
    identify(c, "librdkafka");
    send_as_member(c, _i == 0 ? 0 : 2);
    if (_i == 0) {
        struct leave_group_request q = {.group_id = WIRE_STR("g"),
                                        .member_id = WIRE_STR("m")};
        struct leave_group_response a;
        unit_client_call(c, API_LEAVE_GROUP, 1, &q, &a);
    } else {
        send_consumer_heartbeat(c, -_i); /* -2: a static member leaves */
    }
    ck_assert_int_eq(offset_fetch_error(c), KAFKA_NOT_COORDINATOR);
    end();
}
