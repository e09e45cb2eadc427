/* Requests that are in flight when their leader's disk stalls or fills up. Each
 * must get a retriable error while the fault lasts, whether or not another
 * replica can lead, and must succeed afterwards. */
#include <stdio.h>

#include "base/kafka_error.h"
#include "broker/peers/peer_status.h"
#include "broker/shard/shard.h"
#include "partition/record/batch.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/delete_records.h"
#include "schema/fetch.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/join_group.h"
#include "schema/list_offsets.h"
#include "schema/metadata.h"
#include "schema/offset_commit.h"
#include "schema/produce.h"
#include "schema/write_txn_markers.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define LONG_MS 60000
#define TARGET (5 * SIM_S)

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][512];
static struct arena arena;
/* Broker 0 leads this partition of "t", and coordinates these ids. */
static int32_t partition;
static char group[16], transactional_id[16];

static struct unit_client *connect_to_victim(void)
{
    struct unit_client *c = arena_zalloc(&arena, sizeof *c);
    unit_client_connect(c, sim, host, "b0:9092", &arena);
    return c;
}

static void call(int16_t api, int version, const void *q, void *a)
{
    struct unit_client *c = connect_to_victim();
    unit_client_call(c, api, version, q, a);
    unit_client_close(c);
}

/* ---- the kinds of requests ----------------------------------------------- */
static void produce_send(struct unit_client *c)
{
    struct batch_builder builder;
    struct produce_request_partition p = {.index = partition};
    size_t size;
    batch_builder_init(&builder, CODEC_NONE);
    batch_builder_add(&builder, 1, NULL, -1, NULL, -1, NULL, 0);
    ck_assert(batch_builder_finish(&builder, &p.records.p, &size) == ERR_OK);
    p.records.n = (int32_t)size;
    struct produce_request_topic t = {
        .name = WIRE_STR("t"), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                .acks = -1,
                                .timeout_ms = LONG_MS,
                                .topic_data = &t,
                                .n_topic_data = 1};
    unit_client_send(c, API_PRODUCE, 9, &q);
    batch_builder_free(&builder);
}

static int16_t produce_result(struct unit_client *c)
{
    struct produce_response a;
    unit_client_receive(c, API_PRODUCE, 9, &a);
    return a.responses[0].partition_responses[0].error_code;
}

static void delete_send(struct unit_client *c)
{
    struct delete_records_request_partition p = {partition, 0};
    struct delete_records_request_topic t = {WIRE_STR("t"), &p, 1};
    struct delete_records_request q = {&t, 1, LONG_MS};
    unit_client_send(c, API_DELETE_RECORDS, 1, &q);
}

static int16_t delete_result(struct unit_client *c)
{
    struct delete_records_response a;
    unit_client_receive(c, API_DELETE_RECORDS, 1, &a);
    return a.topics[0].partitions[0].error_code;
}

static void marker_send(struct unit_client *c)
{
    static int64_t last_id;
    struct write_txn_markers_request_topic t = {WIRE_STR("t"), &partition, 1};
    struct write_txn_markers_request_marker m = {
        .producer_id = ++last_id, .topics = &t, .n_topics = 1};
    struct write_txn_markers_request q = {&m, 1};
    unit_client_send(c, API_WRITE_TXN_MARKERS, 1, &q);
}

static int16_t marker_result(struct unit_client *c)
{
    struct write_txn_markers_response a;
    unit_client_receive(c, API_WRITE_TXN_MARKERS, 1, &a);
    return a.markers[0].topics[0].partitions[0].error_code;
}

static void commit_send(struct unit_client *c)
{
    static int64_t offset;
    struct offset_commit_request_partition p = {.committed_offset = ++offset};
    struct offset_commit_request_topic t = {
        .name = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct offset_commit_request q = {.group_id = wire_str_of(group),
                                      .generation_id_or_member_epoch = -1,
                                      .topics = &t,
                                      .n_topics = 1};
    unit_client_send(c, API_OFFSET_COMMIT, 5, &q);
}

static int16_t commit_result(struct unit_client *c)
{
    struct offset_commit_response a;
    unit_client_receive(c, API_OFFSET_COMMIT, 5, &a);
    return a.topics[0].partitions[0].error_code;
}

static void init_send(struct unit_client *c)
{
    struct init_producer_id_request q = {
        .transactional_id = wire_str_of(transactional_id),
        .transaction_timeout_ms = LONG_MS};
    unit_client_send(c, API_INIT_PRODUCER_ID, 1, &q);
}

static int16_t init_result(struct unit_client *c)
{
    struct init_producer_id_response a;
    unit_client_receive(c, API_INIT_PRODUCER_ID, 1, &a);
    return a.error_code;
}

static const struct kind {
    const char *name;
    void (*send)(struct unit_client *c);
    int16_t (*result)(struct unit_client *c);
} kinds[] = {
    {"Produce", produce_send, produce_result},
    {"DeleteRecords", delete_send, delete_result},
    {"WriteTxnMarkers", marker_send, marker_result},
    {"OffsetCommit", commit_send, commit_result},
    {"InitProducerId", init_send, init_result},
};
#define KINDS ((int)(sizeof kinds / sizeof *kinds))

/* Waits for group.initial.rebalance.delay.ms. */
static void join_send(struct unit_client *c)
{
    struct join_group_request_protocol p = {.name = WIRE_STR("p")};
    struct join_group_request q = {.group_id = wire_str_of(group),
                                   .session_timeout_ms = LONG_MS,
                                   .rebalance_timeout_ms = LONG_MS,
                                   .protocol_type = WIRE_STR("x"),
                                   .protocols = &p,
                                   .n_protocols = 1};
    unit_client_send(c, API_JOIN_GROUP, 2, &q);
}

static void fetch_send(struct unit_client *c, int32_t min_bytes, int wait_ms)
{
    struct fetch_request_partition p = {.partition = partition,
                                        .partition_max_bytes = 1 << 20};
    struct fetch_request_topic t = {
        .topic = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = wait_ms,
                              .min_bytes = min_bytes,
                              .max_bytes = 1 << 20,
                              .topics = &t,
                              .n_topics = 1};
    unit_client_send(c, API_FETCH, 6, &q);
}

static int16_t fetch_result(struct unit_client *c)
{
    struct fetch_response a;
    unit_client_receive(c, API_FETCH, 6, &a);
    return a.responses[0].partitions[0].error_code;
}

/* ---- the cluster --------------------------------------------------------- */
static void find_key(char key[16], int8_t type)
{
    struct find_coordinator_response a = {0};
    for (int i = 0; a.node_id != 1; i++) {
        ck_assert_int_lt(i, 100);
        snprintf(key, 16, "k%d", i);
        struct find_coordinator_request q = {.key = wire_str_of(key),
                                             .key_type = type};
        call(API_FIND_COORDINATOR, 2, &q, &a);
        sim_run_for(sim, a.error_code == KAFKA_NONE ? 0 : 5 * SIM_S);
    }
}

static void find_partition(void)
{
    struct metadata_request_topic t = {.name = WIRE_STR("t")};
    struct metadata_request q = {.topics = &t, .n_topics = 1};
    struct metadata_response a;
    call(API_METADATA, 9, &q, &a);
    for (partition = 0; a.topics[0].partitions[partition].leader_id != 1;) {
        partition++;
        ck_assert_int_lt(partition, BROKERS);
    }
}

static void expect_success(void)
{
    for (const struct kind *k = kinds; k < kinds + KINDS; k++) {
        struct unit_client *c = connect_to_victim();
        k->send(c);
        int16_t error = k->result(c);
        ck_assert_msg(error == KAFKA_NONE, "%s: %d", k->name, error);
        unit_client_close(c);
    }
}

static void create_topic(const char *name, int replicas)
{
    struct create_topics_request_topic t = {
        .name = wire_str_of(name),
        .num_partitions = BROKERS,
        .replication_factor = (int16_t)replicas};
    struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = LONG_MS};
    struct create_topics_response a;
    call(API_CREATE_TOPICS, 4, &q, &a);
    ck_assert_int_eq(a.topics[0].error_code, KAFKA_NONE);
}

static void begin(int replicas)
{
    sim = sim_new(1);
    arena_init(&arena, 0);
    for (int i = 0; i < BROKERS; i++) {
        char name[16];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\nshards=1\n"
                 "seeds=b0:9093,b1:9093,b2:9093\n"
                 "log.retention.ms=-1\n"
                 "group.initial.rebalance.delay.ms=30000\n"
                 "offsets.topic.num.partitions=3\n"
                 "offsets.topic.replication.factor=%d\n"
                 "transaction.state.log.num.partitions=3\n"
                 "transaction.state.log.replication.factor=%d\n",
                 i + 1, i, i, replicas, replicas);
        units[i] =
            (struct unit_broker){.properties = properties[i], .ends = true};
        unit_broker_start(sim, name, &units[i]);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    sim_run_for(sim, 5 * SIM_S);
    create_topic("t", replicas);
    find_key(group, 0);
    find_key(transactional_id, 1);
    find_partition();
    expect_success();
}

static void end(void)
{
    sim_free(sim);
    arena_free(&arena);
}

static void set_fault(bool fills, bool on)
{
    if (fills) {
        sim_disk_full(units[0].node, on);
    } else {
        sim_disk_stall(units[0].node, on ? UINT64_MAX : 0);
    }
}

static void expect_retriable(const char *name, int16_t error, uint64_t began)
{
    ck_assert_msg(error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
                      error == KAFKA_REQUEST_TIMED_OUT ||
                      error == KAFKA_KAFKA_STORAGE_ERROR ||
                      error == KAFKA_NOT_COORDINATOR,
                  "%s: %d", name, error);
    ck_assert_msg(sim_now_ns(sim) - began < TARGET, "%s is late", name);
}

/* The victim's own metadata is stale, but it must name another leader. */
static void expect_sent_elsewhere(void)
{
    struct metadata_request_topic t = {.name = WIRE_STR("t")};
    struct metadata_request q = {.topics = &t, .n_topics = 1};
    struct metadata_response a;
    call(API_METADATA, 9, &q, &a);
    ck_assert_int_eq(a.n_brokers, BROKERS);
    ck_assert_int_gt(a.topics[0].partitions[partition].leader_id, 1);
}

static void hang_up(struct unit_client *c)
{
    buffer_free(&c->in);
}

TEST_CASE("waiting_requests", .timeout = 300);

/* ---- tests --------------------------------------------------------------- */

/* With one to three replicas, on a stalled and on a full disk. */
TEST(test_waiting__writes_fail, 0, 6)
{
    struct unit_client *clients[KINDS];
    begin(1 + _i % 3);
    for (int i = 0; i < KINDS; i++) {
        clients[i] = connect_to_victim();
    }
    set_fault(_i >= 3, true);
    uint64_t began = sim_now_ns(sim);
    for (int i = 0; i < KINDS; i++) {
        kinds[i].send(clients[i]);
    }
    for (int i = 0; i < KINDS; i++) {
        expect_retriable(kinds[i].name, kinds[i].result(clients[i]), began);
        hang_up(clients[i]);
    }
    sim_run_for(sim, 5 * SIM_S);
    set_fault(_i >= 3, false);
    sim_run_for(sim, 30 * SIM_S); /* leadership returns */
    expect_success();
    end();
}

TEST(test_waiting__polls_and_joins_end_with_the_leadership, 0, 2)
{
    struct join_group_response joined;
    begin(3);
    struct unit_client *fetch = connect_to_victim(),
                       *join = connect_to_victim(),
                       *produce = connect_to_victim(),
                       *commit = connect_to_victim();
    fetch_send(fetch, 1 << 20, LONG_MS);
    set_fault(_i == 1, true);
    uint64_t began = sim_now_ns(sim);
    produce_send(produce);
    commit_send(commit);
    sim_run_for(sim, 10 * SIM_MS);
    join_send(join);
    expect_retriable("Fetch", fetch_result(fetch), began);
    unit_client_receive(join, API_JOIN_GROUP, 2, &joined);
    expect_retriable("JoinGroup", joined.error_code, began);
    sim_run_until(sim, began + TARGET - SIM_S);
    expect_sent_elsewhere();
    hang_up(fetch);
    hang_up(join);
    hang_up(produce);
    hang_up(commit);
    end();
}

/* After a restart, the records are only in the segments. */
static void restart_victim(void)
{
    sim_run_for(sim, 5 * SIM_S);
    unit_broker_stop(&units[0]);
    sim_run_for(sim, 10 * SIM_S);
    sim_node_restart(units[0].node);
    sim_run_for(sim, 10 * SIM_S);
}

TEST(test_waiting__a_fetch_of_a_hung_disk_fails_without_spinning)
{
    begin(1);
    restart_victim();
    struct unit_client *c = connect_to_victim();
    set_fault(false, true);
    for (int i = 0; i < 3; i++) {
        uint64_t began = sim_now_ns(sim);
        fetch_send(c, 1, 500);
        expect_retriable("Fetch", fetch_result(c), began);
        ck_assert_uint_ge(sim_now_ns(sim) - began, 500 * SIM_MS);
    }
    set_fault(false, false);
    fetch_send(c, 1, 2000);
    ck_assert_int_eq(fetch_result(c), KAFKA_NONE);
    hang_up(c);
    end();
}

/* It needs a read barrier. The disk is full for a moment, or stays full. */
TEST(test_waiting__list_offsets_outlasts_a_moment_without_space, 0, 2)
{
    struct list_offsets_request_partition p = {.timestamp = -1};
    struct list_offsets_request_topic t = {WIRE_STR("t"), &p, 1};
    struct list_offsets_request q = {
        .replica_id = -1, .topics = &t, .n_topics = 1};
    struct list_offsets_response a;
    begin(2);
    p.partition_index = partition;
    struct unit_client *produce = connect_to_victim(),
                       *list = connect_to_victim();
    set_fault(true, true);
    uint64_t began = sim_now_ns(sim);
    produce_send(produce);
    sim_run_for(sim, 50 * SIM_MS);
    unit_client_send(list, API_LIST_OFFSETS, 1, &q);
    sim_run_for(sim, 200 * SIM_MS);
    set_fault(true, _i == 1);
    unit_client_receive(list, API_LIST_OFFSETS, 1, &a);
    int16_t error = a.topics[0].partitions[0].error_code;
    if (_i == 0) {
        ck_assert_int_eq(error, KAFKA_NONE);
    } else {
        expect_retriable("ListOffsets", error, began);
    }
    hang_up(produce);
    hang_up(list);
    end();
}

/* Broker 0 is the first replica of one new partition, and the other replicas
 * expect it to campaign. */
TEST(test_waiting__new_partitions_do_not_wait_for_a_slow_directory)
{
    begin(BROKERS);
    restart_victim();
    struct unit_client *c = connect_to_victim();
    sim_disk_delay(units[0].node, false, SIM_DISK_READ, UINT64_MAX);
    uint64_t began = sim_now_ns(sim);
    fetch_send(c, 1, 500);
    expect_retriable("Fetch", fetch_result(c), began);
    sim_run_for(sim, SIM_S);
    struct fitness verdict =
        peer_status_fitness(broker_shard(units[0].broker, 0)->peer_status, 1);
    ck_assert(verdict.demoted && verdict.effect == DEMOTION_DIRECTORY);

    began = sim_now_ns(sim);
    create_topic("u", BROKERS);
    ck_assert_uint_lt(sim_now_ns(sim) - began, 2 * SIM_S);
    hang_up(c);
    end();
}
