/* One simulated cluster with a broker in each region. Broker i has node id
 * i + 1 and rack "r<i>". Clients are close to every broker. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/shard/shard.h"
#include "raft/group/group_impl.h"
#include "raft/host/host_store.h"
#include "raft/limits.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/fetch.h"
#include "schema/incremental_alter_configs.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS_MAX 5
#define IN_FLIGHT_MAX 512
#define LINK_BYTES_PER_S 100000000
#define AWAIT(condition, ms)                                        \
    for (int waited = 0; !(condition); waited += 10, run_ms(10)) {  \
        ck_assert_msg(waited < (ms), "never true: %s", #condition); \
    }

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker brokers[BROKERS_MAX];
static int n_brokers;
static struct arena arena;

static void run_ms(uint64_t ms)
{
    sim_run_for(sim, ms * SIM_MS);
}

static void begin(int n, uint64_t round_trip_ms, const char *settings)
{
    sim = sim_new(1);
    sim_set_verbose(sim, getenv("SIM_VERBOSE") != NULL);
    sim_net_bandwidth(sim, LINK_BYTES_PER_S);
    sim_net_window(sim, 16 << 20);
    arena_init(&arena, 0);
    n_brokers = n;
    for (int i = 0; i < n; i++) {
        brokers[i] = (struct unit_broker){
            .properties = arena_printf(
                &arena,
                "node.id=%d\nlisteners=PLAINTEXT://"
                "b%d:9092\npeer.listener=b%d:9093\n"
                "broker.rack=r%d\nlog.dirs=/"
                "data\nseeds=b0:9093,b1:9093,b2:9093\n"
                "replica.selector.class=org.apache.kafka.common.replica."
                "RackAwareReplicaSelector\n%s",
                i + 1, i, i, i, settings)};
        /* Further brokers join once the seeds have formed the cluster. */
        if (i >= 3) {
            AWAIT(brokers[0].ready, 60000);
        }
        unit_broker_start(sim, arena_printf(&arena, "b%d", i), &brokers[i]);
        for (int k = 0; k < i && round_trip_ms > 0; k++) {
            uint64_t ns = round_trip_ms * SIM_MS / 2;
            sim_net_delay(sim, brokers[i].node, brokers[k].node, ns,
                          200 * SIM_US);
            sim_net_delay(sim, brokers[k].node, brokers[i].node, ns,
                          200 * SIM_US);
        }
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    for (int i = 0; i < n; i++) {
        AWAIT(brokers[i].ready, 60000);
    }
    run_ms(3000);
}

static void end(void)
{
    sim_free(sim);
    arena_free(&arena);
}

static void send_request(int broker, int16_t key, int version,
                         const void *request, void *response)
{
    struct unit_client c;
    unit_client_connect(&c, sim, host, arena_printf(&arena, "b%d:9092", broker),
                        &arena);
    unit_client_call(&c, key, version, request, response);
    unit_client_close(&c);
}

static void create(int32_t partitions, const char *racks)
{
    struct create_topics_request_config c = {WIRE_STR("leader.racks"),
                                             wire_str_of(racks)};
    struct create_topics_request_topic t = {.name = WIRE_STR("t"),
                                            .num_partitions = partitions,
                                            .replication_factor = 3,
                                            .configs = &c,
                                            .n_configs = 1};
    struct create_topics_request q = {&t, 1, 10000, false};
    struct create_topics_response a;
    send_request(0, API_CREATE_TOPICS, 7, &q, &a);
    ck_assert_int_eq(a.topics[0].error_code, KAFKA_NONE);
}

static void pin(const char *racks)
{
    struct incremental_alter_configs_request_config c = {
        WIRE_STR("leader.racks"), 0, wire_str_of(racks)};
    struct incremental_alter_configs_request_resource r = {2, WIRE_STR("t"), &c,
                                                           1};
    struct incremental_alter_configs_request q = {&r, 1, false};
    struct incremental_alter_configs_response a;
    send_request(0, API_INCREMENTAL_ALTER_CONFIGS, 1, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
}

static struct broker_shard *shard(int broker)
{
    return broker_shard(brokers[broker].broker, 0);
}

static struct partition *replica(int broker, int32_t partition)
{
    if (!brokers[broker].ready) {
        return NULL;
    }
    struct partition_id id = {image_topic(shard(broker)->image, "t", 1)->id,
                              partition};
    return shard_find_partition(shard(broker), &id);
}

static int leader(int32_t partition)
{
    for (int i = 0; i < n_brokers; i++) {
        const struct partition *p = replica(i, partition);
        if (p != NULL && partition_role(p).is_leader &&
            partition_role(p).ready) {
            return i;
        }
    }
    return -1;
}

static bool leads_all(int broker, int32_t partitions)
{
    while (partitions > 0 && leader(partitions - 1) == broker) {
        partitions--;
    }
    return partitions == 0;
}

static void isolate(int broker)
{
    for (int i = 0; i < n_brokers; i++) {
        if (i != broker) {
            sim_net_cut_both(sim, brokers[broker].node, brokers[i].node);
        }
    }
}

static void lose_region(int broker)
{
    isolate(broker);
    sim_node_crash(brokers[broker].node, SIM_DROP_ALL);
    brokers[broker].ready = false;
}

static void restore_region(int broker)
{
    sim_net_heal_all(sim);
    sim_node_restart(brokers[broker].node);
}

/* ---- load: batches of one record, resent until there is an error --------- */
struct load {
    struct partition *partition;
    struct partition_produce requests[IN_FLIGHT_MAX];
    uint8_t *batch;
    uint32_t size;
    int in_flight;
    int64_t acknowledged; /* the offset after the last acknowledged record */
    uint64_t most_uncommitted;
};

static void send_batch(struct load *load, struct partition_produce *request);

static void on_produced(struct partition_produce *request)
{
    struct load *load = request->arg;
    if (request->error == KAFKA_NONE) {
        load->acknowledged = request->base_offset.v + 1;
        send_batch(load, request);
    }
}

static void send_batch(struct load *load, struct partition_produce *request)
{
    *request = (struct partition_produce){.batch = load->batch,
                                          .size = load->size,
                                          .acks = -1,
                                          .api_version = 9,
                                          .cb = on_produced,
                                          .arg = load};
    partition_produce(load->partition, request);
    uint64_t now = partition_group(load->partition)->uncommitted;
    load->most_uncommitted =
        now > load->most_uncommitted ? now : load->most_uncommitted;
}

static void send_all(struct env *env, void *arg)
{
    struct load *load = arg;
    (void)env;
    for (int i = 0; i < load->in_flight; i++) {
        send_batch(load, &load->requests[i]);
    }
}

static struct load *start_load(int32_t partition, int32_t bytes, int in_flight)
{
    struct load *load = arena_zalloc(&arena, sizeof *load);
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&b, CODEC_NONE);
    batch_builder_add(&b, env_wall_ms(sim_env(host, 0)), NULL, -1,
                      arena_zalloc(&arena, (size_t)bytes), bytes, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
    load->batch = arena_copy(&arena, batch, size);
    batch_builder_free(&b);
    load->size = (uint32_t)size;
    load->in_flight = in_flight;
    load->partition = replica(leader(partition), partition);
    sim_node_call(brokers[leader(partition)].node, 0, send_all, load);
    return load;
}

TEST_CASE("regions", .timeout = 900, .teardown = end);

/* ---- rate ---------------------------------------------------------------- */

/* Small batches go through the WAL, and large ones bypass it. */
TEST(test_regions__one_partition_fills_the_link_and_survives_its_region, 0, 2)
{
    int32_t bytes = _i == 0 ? 64000 : 1000000;
    begin(3, 60, "");
    create(1, "r0,r1");
    struct load *load = start_load(0, bytes, 20000000 / bytes);
    run_ms(500);
    int64_t before = load->acknowledged;
    run_ms(1000);
    int64_t rate = (load->acknowledged - before) * bytes;
    printf("batches of %d bytes: %.0f MB/s on a link of %.0f MB/s\n", bytes,
           (double)rate / 1e6, LINK_BYTES_PER_S / 1e6);
    ck_assert_int_gt(rate, 3 * LIMIT_RAFT_UNCOMMITTED_BYTES * 1000 / 60);
    ck_assert_int_gt(rate, LINK_BYTES_PER_S / 10 * 8);
    ck_assert_uint_le(load->most_uncommitted, LIMIT_LONG_LINK_BYTES);
    lose_region(0);
    AWAIT(leader(0) > 0, 2500);
    ck_assert_int_ge(partition_high_watermark(replica(leader(0), 0)).v,
                     load->acknowledged);
}

TEST(test_regions__a_small_wal_starves_no_partition, 0, 2)
{
    struct load *loads[3];
    begin(3, 60,
          _i == 0 ? "wal.bytes.max=16777216\nwal.file.bytes=4194304\n"
                  : "wal.bytes.max=67108864\nwal.file.bytes=16777216\n");
    create(3, "");
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 3; i++) {
            AWAIT(leader(i) >= 0, 10000);
            loads[i] = start_load(i, 64000, 120);
        }
        for (int i = 0; i < 3; i++) {
            int64_t goal = partition_end(loads[i]->partition).v + 50;
            AWAIT(loads[i]->acknowledged > goal, 20000);
            ck_assert_uint_le(
                loads[i]->most_uncommitted,
                host_store_uncommitted_max(shard(leader(i))->host));
        }
        ck_assert(_i == 0 || round > 0 ||
                  loads[0]->most_uncommitted > LIMIT_RAFT_UNCOMMITTED_BYTES);
        lose_region(round);
    }
}

/* Each broker retains entries for its followers, and is itself a follower of
 * the other brokers. */
TEST(test_regions__leaders_do_not_wait_for_each_other)
{
    struct load *loads[3];
    begin(3, 60, "wal.bytes.max=16777216\nwal.file.bytes=4194304\n");
    create(3, "");
    for (int i = 0; i < 3; i++) {
        AWAIT(leader(i) >= 0, 10000);
        loads[i] = start_load(i, 64000, 120);
    }
    run_ms(20000);
    for (int i = 0; i < 3; i++) {
        ck_assert_int_gt(loads[i]->acknowledged, 1200);
    }
}

/* ---- failure detection --------------------------------------------------- */

TEST(test_regions__lost_packets_start_no_election)
{
    begin(3, 60, "");
    create(1, "r0");
    start_load(0, 100, 1);
    uint64_t term = partition_role(replica(0, 0)).term.v;
    for (int i = 0; i < 10; i++) {
        isolate(0);
        run_ms(1200);
        sim_net_heal_all(sim);
        run_ms(1030);
    }
    ck_assert_uint_eq(partition_role(replica(1, 0)).term.v, term);
}

TEST(test_regions__failover_takes_one_election_at_any_distance, 0, 4)
{
    const uint64_t round_trips[] = {0, 2, 60, 250};
    const int limits[] = {1000, 1000, 2300, 4000};
    begin(3, round_trips[_i], "");
    create(1, "r0,r2");
    run_ms(5000);
    uint64_t term = partition_role(replica(0, 0)).term.v;
    lose_region(0);
    AWAIT(leader(0) == 2, limits[_i]);
    ck_assert_uint_eq(partition_role(replica(2, 0)).term.v, term + 1);
}

/* ---- pinned leaders ------------------------------------------------------ */

TEST(test_regions__leaders_follow_the_order_of_racks)
{
    begin(3, 60, "");
    create(3, "r2, r1");
    ck_assert(leads_all(2, 3));
    pin("elsewhere,r0,r2,r1");
    AWAIT(leads_all(0, 3), 15000);
    /* The second preferred rack misses records, so the third wins the
     * election. */
    start_load(0, 100, 1);
    sim_net_cut_both(sim, brokers[0].node, brokers[2].node);
    run_ms(300);
    lose_region(0);
    AWAIT(leader(0) == 1, 5000);
    AWAIT(leads_all(2, 3), 15000);
    restore_region(0);
    AWAIT(leads_all(0, 3), 20000);
}

TEST(test_regions__a_replica_moves_to_the_rack_and_balancing_leaves_it)
{
    const struct image_move *const *moves;
    begin(5, 60, "cluster.upkeep=auto\n");
    create(5, "");
    pin("r4");
    AWAIT(leads_all(4, 5), 30000);
    run_ms(40000);
    uint64_t version = image_version(shard(0)->image).v;
    run_ms(35000);
    ck_assert(leads_all(4, 5) && image_moves(shard(0)->image, &moves) == 0);
    ck_assert_uint_eq(image_version(shard(0)->image).v, version);
}

/* ---- fetching from followers --------------------------------------------- */
static struct fetch_response_partition fetch_in_r1(int broker, int64_t offset)
{
    struct fetch_request_partition p = {.current_leader_epoch = -1,
                                        .fetch_offset = offset,
                                        .partition_max_bytes = 1000};
    struct fetch_request_topic t = {
        .topic = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = 10000,
                              .min_bytes = 1,
                              .max_bytes = 1000,
                              .session_epoch = -1,
                              .topics = &t,
                              .n_topics = 1,
                              .rack_id = WIRE_STR("r1")};
    struct fetch_response a;
    send_request(broker, API_FETCH, 11, &q, &a);
    return a.responses[0].partitions[0];
}

/* KAFKA-13767 */
TEST(test_regions__a_redirect_does_not_wait_for_records)
{
    begin(3, 60, "");
    create(1, "r0");
    uint64_t start = sim_now_ns(sim);
    ck_assert_int_eq(fetch_in_r1(0, 0).preferred_read_replica, 2);
    ck_assert_uint_lt(sim_now_ns(sim) - start, SIM_S);
}

/* KAFKA-14372 */
TEST(test_regions__consumers_leave_a_stalled_follower)
{
    begin(3, 60, "");
    create(1, "r0");
    start_load(0, 100, 1);
    ck_assert_int_gt(fetch_in_r1(1, 0).records.n, 0);
    sim_disk_stall(brokers[1].node, sim_now_ns(sim) + 45 * SIM_S);
    /* The follower is demoted long before it exceeds the lag limit. */
    run_ms(3000);
    ck_assert_int_eq(fetch_in_r1(0, 0).preferred_read_replica, -1);
    ck_assert_int_eq(fetch_in_r1(1, 0).error_code,
                     KAFKA_NOT_LEADER_OR_FOLLOWER);
    run_ms(37000);
    ck_assert_int_eq(fetch_in_r1(0, 0).preferred_read_replica, -1);
    ck_assert_int_eq(
        fetch_in_r1(1, partition_high_watermark(replica(1, 0)).v).error_code,
        KAFKA_NOT_LEADER_OR_FOLLOWER);
    run_ms(20000);
    ck_assert_int_eq(fetch_in_r1(0, 0).preferred_read_replica, 2);
    ck_assert_int_gt(fetch_in_r1(1, 0).records.n, 0);
}

/* The follower is still in sync, but Metadata no longer lists it. */
TEST(test_regions__consumers_leave_a_slow_follower)
{
    begin(3, 60, "");
    create(1, "r0");
    start_load(0, 100, 1);
    sim_disk_latency(brokers[1].node, 0, 0, 100 * SIM_MS);
    run_ms(12000);
    ck_assert_int_eq(fetch_in_r1(0, 0).preferred_read_replica, -1);
    ck_assert_int_eq(fetch_in_r1(1, 0).error_code,
                     KAFKA_NOT_LEADER_OR_FOLLOWER);
}
