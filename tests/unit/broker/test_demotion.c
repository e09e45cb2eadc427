/* Demotion in a small cluster, as Metadata shows it. The liveness simulation
 * checks that clients make progress; these tests check where leadership goes,
 * that it returns, and when it must stay. */
#include <stdio.h>

#include "base/mem.h"
#include "broker/peers/peer_status.h"
#include "broker/shard/shard.h"
#include "partition/record/batch.h"
#include "schema/add_partitions_to_txn.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/end_txn.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/list_offsets.h"
#include "schema/metadata.h"
#include "schema/produce.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define BROKERS_MAX 5
#define SHARDS 2
#define SHARE 2 /* partitions that each broker leads */

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker units[BROKERS_MAX];
static char properties[BROKERS_MAX][512];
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

static int16_t create(int at, const char *name, int16_t replicas)
{
    struct create_topics_request_topic t = {.name = wire_str_of(name),
                                            .num_partitions = BROKERS * SHARE,
                                            .replication_factor = replicas};
    struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = 9000};
    struct create_topics_response a;
    send_request(at, API_CREATE_TOPICS, 4, &q, &a);
    return a.topics[0].error_code;
}

struct shown {
    int leads[BROKERS_MAX], controller;
    bool listed[BROKERS_MAX];
};

static struct shown show(int at, const char *name)
{
    struct metadata_request_topic topic = {.name = wire_str_of(name)};
    struct metadata_request q = {.topics = &topic, .n_topics = 1};
    struct metadata_response a;
    send_request(at, API_METADATA, 9, &q, &a);
    struct shown s = {.controller = a.controller_id - 1};
    for (int i = 0; i < a.n_brokers; i++) {
        s.listed[a.brokers[i].node_id - 1] = true;
    }
    for (int i = 0; i < a.topics[0].n_partitions; i++) {
        int leader = a.topics[0].partitions[i].leader_id - 1;
        if (leader >= 0) {
            ck_assert(s.listed[leader]);
            s.leads[leader]++;
        }
    }
    return s;
}

static void begin_with(int n, const char *setting)
{
    sim = sim_new(1);
    arena_init(&arena, 0);
    for (int i = 0; i < n; i++) {
        char name[16];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(
            properties[i], sizeof properties[i],
            "node.id=%d\nlisteners=PLAINTEXT://b%d:9092,GATEWAY://b%d:9094\n"
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,GATEWAY:"
            "PLAINTEXT\n"
            "gateway.listeners=GATEWAY\n"
            "peer.listener=b%d:9093\nlog.dirs=/data\nshards=%d\n"
            "seeds=b0:9093,b1:9093,b2:9093%s\n%s\n",
            i + 1, i, i, i, SHARDS, n > BROKERS ? ",b3:9093,b4:9093" : "",
            setting);
        units[i] = (struct unit_broker){
            .properties = properties[i], .n_shards = SHARDS, .ends = true};
        unit_broker_start(sim, name, &units[i]);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(create(0, "t", 3), KAFKA_NONE);
    sim_run_for(sim, 10 * SIM_S); /* the partitions quiesce */
}

static void begin(const char *setting)
{
    begin_with(BROKERS, setting);
}

static void end(void)
{
    sim_free(sim);
    arena_free(&arena);
}

static struct fitness verdict(int at, int about)
{
    return peer_status_fitness(
        broker_shard(units[at].broker, SHARDS - 1)->peer_status, about + 1);
}

TEST_CASE("demotion", .timeout = 300);

TEST(test_demotion__leadership_leaves_a_stalled_disk_and_returns)
{
    begin("");
    sim_disk_stall(units[0].node, sim_now_ns(sim) + 10 * SIM_S);
    ck_assert_int_eq(create(1, "u", 3), KAFKA_NONE);
    sim_run_for(sim, SIM_S);
    for (int at = 0; at < BROKERS; at++) {
        struct shown s = show(at, "t");
        ck_assert(s.leads[0] == 0 && s.listed[0] && s.controller > 0);
    }
    ck_assert_int_eq(create(0, "v", 3), KAFKA_NOT_CONTROLLER);
    sim_run_for(sim, 14 * SIM_S);
    struct shown s = show(1, "t");
    ck_assert(verdict(1, 0).recovering && s.listed[0] && s.leads[0] == 0);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(show(1, "t").leads[0], SHARE);
    end();
}

TEST(test_demotion__the_only_possible_leader_stays)
{
    begin("");
    ck_assert_int_eq(create(0, "one", 1), KAFKA_NONE);
    ck_assert_int_eq(create(0, "two", 2), KAFKA_NONE);
    sim_disk_stall(units[0].node, UINT64_MAX);
    ck_assert_int_eq(create(1, "u", 3), KAFKA_NONE);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert(verdict(1, 0).demoted);
    ck_assert_int_eq(show(1, "one").leads[0], SHARE);
    ck_assert_int_eq(show(1, "two").leads[0], SHARE);
    end();
}

/* librdkafka can block forever if Metadata omits a group's coordinator. */
TEST(test_demotion__clients_leave_a_stalled_broker_that_stays_listed)
{
    static struct unit_client client;
    struct metadata_request_topic topic = {.name = WIRE_STR("t")};
    struct metadata_request q = {.topics = &topic, .n_topics = 1};
    struct metadata_response a;
    begin("");
    sim_disk_stall(units[0].node, UINT64_MAX);
    ck_assert_int_eq(create(1, "u", 3), KAFKA_NONE);
    for (int i = 0; i < 30; i++) {
        ck_assert(show(i % BROKERS, "t").listed[0]);
        sim_run_for(sim, SIM_S);
    }
    unit_client_connect(&client, sim, host, "b0:9092", &arena);
    for (int i = 0; i < 2; i++) { /* a new client first learns its brokers */
        ck_assert(!client.closed);
        unit_client_call(&client, API_METADATA, 9, &q, &a);
        sim_run_for(sim, 2 * SIM_S);
    }
    ck_assert(client.closed);
    buffer_free(&client.in);
    end();
}

TEST(test_demotion__can_be_turned_off)
{
    begin("leader.demotion.enable=false");
    sim_disk_stall(units[0].node, UINT64_MAX);
    ck_assert_int_eq(create(1, "u", 3), KAFKA_REQUEST_TIMED_OUT);
    ck_assert_int_eq(verdict(1, 0).cause, FITNESS_DISK_STALLED);
    ck_assert_int_eq(show(1, "t").leads[0], SHARE);
    end();
}

static int32_t partition_led_by(int at, const char *name)
{
    struct metadata_request_topic topic = {.name = wire_str_of(name)};
    struct metadata_request q = {.topics = &topic, .n_topics = 1};
    struct metadata_response a;
    int32_t i = 0;
    send_request(at, API_METADATA, 9, &q, &a);
    while (a.topics[0].partitions[i].leader_id != at + 1) {
        i++;
        ck_assert_int_lt(i, a.topics[0].n_partitions);
    }
    return i;
}

static int16_t produce(int at, const char *name)
{
    struct batch_builder builder;
    struct produce_request_partition p = {.index = partition_led_by(at, name)};
    size_t size;
    batch_builder_init(&builder, CODEC_NONE);
    batch_builder_add(&builder, 1, NULL, -1, NULL, -1, NULL, 0);
    ck_assert(batch_builder_finish(&builder, &p.records.p, &size) == ERR_OK);
    p.records.n = (int32_t)size;
    struct produce_request_topic t = {
        .name = wire_str_of(name), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                .acks = -1,
                                .timeout_ms = 10000,
                                .topic_data = &t,
                                .n_topic_data = 1};
    struct produce_response a;
    send_request(at, API_PRODUCE, 9, &q, &a);
    batch_builder_free(&builder);
    return a.responses[0].partition_responses[0].error_code;
}

/* The disk completes each write at once, but the event loop notices late. */
static void delay_loop(void *node, enum sim_disk_kind kind)
{
    if (kind == SIM_DISK_WRITE) {
        sim_node_pause(node, sim_now_ns(sim) + 80 * SIM_MS);
    }
}

/* Produces through broker 1. Returns the first cause found in broker 0. */
static enum fitness_cause produce_for(uint64_t seconds)
{
    uint64_t end_ns = sim_now_ns(sim) + seconds * SIM_S;
    while (sim_now_ns(sim) < end_ns && verdict(1, 0).cause == FITNESS_OK) {
        ck_assert_int_eq(produce(1, "t"), KAFKA_NONE);
        sim_run_for(sim, 200 * SIM_MS);
    }
    return verdict(1, 0).cause;
}

TEST(test_demotion__a_late_event_loop_is_not_a_slow_disk)
{
    begin("");
    sim_disk_on_op(units[0].node, delay_loop, units[0].node);
    ck_assert_int_eq(produce_for(20), FITNESS_OK);
    sim_disk_delay(units[0].node, false, SIM_DISK_WRITE, 80 * SIM_MS);
    ck_assert_int_eq(produce_for(20), FITNESS_DISK_SLOW);
    end();
}

static bool writers_stop;

static void write_small_file(struct env_work *work)
{
    ck_assert_int_eq(env_file_write_whole(work->env, work->arg, "x", 1),
                     ERR_OK);
}

static void write_again(struct env_work *work)
{
    if (!writers_stop) {
        env_work_submit(work->env, ENV_POOL_IO, work);
    }
}

/* Small writes to many replicas, as in a wide catch-up. */
static void start_writers(struct env *env, void *arg)
{
    (void)arg;
    for (int i = 0; i < 40; i++) {
        char path[64];
        snprintf(path, sizeof path, "/data/partitions/small-%d", i);
        struct env_work *work = mem_alloc(sizeof *work);
        *work = (struct env_work){.run = write_small_file,
                                  .done = write_again,
                                  .arg = mem_strdup(path)};
        env_work_submit(env, ENV_POOL_IO, work);
    }
}

TEST(test_demotion__a_disk_with_many_small_writes_is_busy)
{
    begin("");
    writers_stop = false;
    sim_node_call(units[0].node, SHARDS - 1, start_writers, NULL);
    sim_disk_delay(units[0].node, false, SIM_DISK_WRITE, 80 * SIM_MS);
    ck_assert_int_eq(produce_for(15), FITNESS_OK);
    writers_stop = true;
    ck_assert_int_eq(produce_for(15), FITNESS_DISK_SLOW);
    end();
}

TEST(test_demotion__the_controller_moves_away_from_a_broken_link)
{
    begin("");
    sim_net_cut_both(sim, units[0].node, units[1].node);
    sim_run_for(sim, 4 * SIM_S);
    for (int i = 0; i < 30; i++) {
        struct shown s = show(i % BROKERS, "t");
        ck_assert(s.leads[0] + s.leads[2] == BROKERS * SHARE);
        ck_assert(s.controller == 2 && s.listed[1]);
        sim_run_for(sim, SIM_S);
    }
    end();
}

TEST(test_demotion__one_pause_and_clean_restarts_demote_nobody)
{
    begin("");
    sim_node_pause(units[0].node, sim_now_ns(sim) + 4 * SIM_S);
    for (int round = 0; round < 4; round++) {
        sim_run_for(sim, 10 * SIM_S);
        for (int i = 0; i < BROKERS; i++) {
            ck_assert_int_eq(verdict(1, i).cause, FITNESS_OK);
            ck_assert_int_eq(show(1, "t").leads[i], SHARE);
        }
        unit_broker_stop(&units[0]);
        sim_run_for(sim, 3 * SIM_S);
        sim_node_restart(units[0].node);
    }
    end();
}

/* An overloaded host delays pings as unevenly as a lossy network does. */
TEST(test_demotion__jitter_is_not_packet_loss)
{
    begin("peer.silence.ms=2000");
    for (int i = 1; i < BROKERS; i++) {
        sim_net_delay(sim, units[0].node, units[i].node, 0, 100 * SIM_MS);
    }
    for (int i = 0; i < 30; i++) {
        sim_run_for(sim, SIM_S);
        ck_assert_int_eq(verdict(1, 0).cause, FITNESS_OK);
    }
    sim_net_delay(sim, NULL, NULL, 0, SIM_MS);
    sim_net_drop(sim, units[0].node, NULL, 20, 0);
    sim_run_for(sim, 15 * SIM_S);
    ck_assert_int_eq(verdict(1, 0).cause, FITNESS_PACKET_LOSS);
    end();
}

/* Cuts the links from broker 0 to the brokers `first` to `last`. */
static void isolate(int first, int last)
{
    for (int i = first; i <= last; i++) {
        sim_net_cut_both(sim, units[0].node, units[i].node);
    }
    sim_run_for(sim, 4 * SIM_S);
}

static int coordinator(int at, struct wire_str key, bool transactional)
{
    struct find_coordinator_request q = {.key = key,
                                         .key_type = transactional ? 1 : 0};
    struct find_coordinator_response a;
    send_request(at, API_FIND_COORDINATOR, 2, &q, &a);
    return a.node_id - 1;
}

static struct wire_str key_coordinated_by(int at, bool transactional)
{
    static char key[16];
    int i = 0;
    do {
        ck_assert_int_lt(i, 100);
        snprintf(key, sizeof key, "k%d", i++);
        sim_run_for(sim, 100 * SIM_MS);
    } while (coordinator(at, wire_str_of(key), transactional) != at);
    return wire_str_of(key);
}

TEST(test_demotion__a_deposed_coordinator_names_its_successor)
{
    begin("");
    struct wire_str group = key_coordinated_by(0, false);
    sim_run_for(sim, SIM_S);
    isolate(1, 2);
    ck_assert_int_gt(coordinator(0, group, false), 0);
    ck_assert_int_eq(coordinator(0, group, false),
                     coordinator(1, group, false));
    end();
}

TEST(test_demotion__an_isolated_sole_replica_stays_listed)
{
    begin("");
    ck_assert_int_eq(create(0, "one", 1), KAFKA_NONE);
    sim_run_for(sim, SIM_S);
    isolate(1, 2);
    struct shown own = show(0, "t"), real = show(1, "t");
    ck_assert(own.listed[0]);
    ck_assert_mem_eq(own.leads, real.leads, sizeof own.leads);
    ck_assert_int_eq(produce(0, "one"), KAFKA_NONE);
    end();
}

TEST(test_demotion__a_slow_sole_replica_stays_listed)
{
    begin("");
    ck_assert_int_eq(create(0, "one", 1), KAFKA_NONE);
    sim_disk_latency(units[0].node, 0, 0, 300 * SIM_MS);
    for (int i = 0; i < 100 && !verdict(0, 0).demoted; i++) {
        ck_assert_int_eq(produce(1, "t"), KAFKA_NONE);
        sim_run_for(sim, 200 * SIM_MS);
    }
    sim_run_for(sim, 5 * SIM_S);
    for (int at = 0; at < BROKERS; at++) {
        struct shown s = show(at, "t");
        ck_assert(s.leads[0] == 0 && !verdict(at, 0).recovering);
        ck_assert(s.listed[0]);
    }
    end();
}

TEST(test_demotion__a_stalled_leader_without_successor_fails_produces, 1, 3)
{
    begin("");
    ck_assert_int_eq(create(0, "few", (int16_t)_i), KAFKA_NONE);
    sim_run_for(sim, SIM_S);
    uint64_t began = sim_now_ns(sim);
    sim_disk_stall(units[0].node, began + 10 * SIM_S);
    ck_assert_int_eq(produce(0, "few"), KAFKA_REQUEST_TIMED_OUT);
    ck_assert_uint_lt(sim_now_ns(sim) - began, 4 * SIM_S);
    ck_assert_int_eq(produce(0, "few"), KAFKA_KAFKA_STORAGE_ERROR);
    ck_assert_ptr_null(shard_refuses_records(broker_shard(units[0].broker, 0),
                                             &(struct partition_id){0}, 0));
    sim_run_for(sim, 30 * SIM_S);
    ck_assert_int_eq(produce(0, "few"), KAFKA_NONE);
    end();
}

TEST(test_demotion__markers_reach_an_isolated_sole_replica)
{
    begin_with(5, "");
    ck_assert_int_eq(create(0, "one", 1), KAFKA_NONE);
    struct wire_str id = key_coordinated_by(1, true);
    int32_t partition = partition_led_by(0, "one");
    isolate(2, 4);
    ck_assert_int_eq(verdict(1, 0).cause, FITNESS_ISOLATED);

    struct init_producer_id_request init = {.transactional_id = id,
                                            .transaction_timeout_ms = 60000};
    struct init_producer_id_response producer;
    send_request(1, API_INIT_PRODUCER_ID, 1, &init, &producer);
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic topic = {
        WIRE_STR("one"), &partition, 1};
    struct add_partitions_to_txn_request add = {
        .v3_and_below_transactional_id = id,
        .v3_and_below_producer_id = producer.producer_id,
        .v3_and_below_topics = &topic,
        .n_v3_and_below_topics = 1};
    struct add_partitions_to_txn_response added;
    send_request(1, API_ADD_PARTITIONS_TO_TXN, 3, &add, &added);
    struct end_txn_request commit = {.transactional_id = id,
                                     .producer_id = producer.producer_id,
                                     .committed = true};
    struct end_txn_response committed;
    send_request(1, API_END_TXN, 3, &commit, &committed);
    ck_assert_int_eq(committed.error_code, KAFKA_NONE);
    sim_run_for(sim, SIM_S);

    struct list_offsets_request_partition p = {partition, -1, -1};
    struct list_offsets_request_topic t = {WIRE_STR("one"), &p, 1};
    struct list_offsets_request q = {
        .replica_id = -1, .topics = &t, .n_topics = 1};
    struct list_offsets_response a;
    send_request(0, API_LIST_OFFSETS, 4, &q, &a);
    ck_assert_int_eq(a.topics[0].partitions[0].offset, 1);
    end();
}

TEST(test_demotion__a_change_in_flight_survives_packet_loss, 20, 24)
{
    begin("");
    sim_net_drop(sim, units[0].node, NULL, (uint64_t)_i, 0);
    for (int i = 0; !verdict(0, 0).out_of_service; i++) {
        char name[16];
        ck_assert_int_lt(i, 200);
        snprintf(name, sizeof name, "u%d", i);
        /* A burst of losses can also take both links down. */
        ck_assert(create(0, name, 3) != KAFKA_REQUEST_TIMED_OUT ||
                  verdict(0, 0).cause == FITNESS_ISOLATED);
    }
    end();
}

TEST(test_demotion__gateway_clients_leave_the_end_of_a_broken_link)
{
    static const char *const gateways[] = {"b0:9094", "b1:9094", "b2:9094"};
    static struct unit_client clients[BROKERS];
    begin("");
    isolate(1, 1);
    for (int at = 0; at < BROKERS; at++) {
        struct metadata_request q = {0};
        struct metadata_response a;
        unit_client_connect(&clients[at], sim, host, gateways[at], &arena);
        sim_run_for(sim, 2 * SIM_S);
        unit_client_call(&clients[at], API_METADATA, 9, &q, &a);
        sim_run_for(sim, SIM_S);
        ck_assert_int_eq(clients[at].closed, at == 1);
        if (!clients[at].closed) {
            unit_client_close(&clients[at]);
        }
        buffer_free(&clients[at].in);
    }
    end();
}

/* If _i is 1, the other brokers stall too, as on an overloaded host. */
TEST(test_demotion__pauses_count_only_if_the_peers_have_none, 0, 2)
{
    bool demoted = false;
    begin("");
    for (int round = 0; round < 3; round++) {
        for (int i = _i ? BROKERS - 1 : 0; i >= 0; i--) {
            sim_node_pause(units[i].node, sim_now_ns(sim) + SIM_S);
            sim_run_for(sim, 2 * SIM_S);
            demoted |= verdict(1, i).demoted;
        }
        sim_run_for(sim, 4 * SIM_S);
    }
    ck_assert_int_eq(demoted, !_i);
    end();
}
