/* Long polls over many idle partitions on simulated brokers: what they read,
 * and that every change still reaches the consumer. Each test runs with and
 * without a session, on one shard and on three. */
#include <stdio.h>
#include <string.h>

#include "metadata/security/acl.h"
#include "net/api/records/fetch_session.h"
#include "net/front.h"
#include "schema/add_partitions_to_txn.h"
#include "schema/alter_client_quotas.h"
#include "schema/alter_partition_reassignments.h"
#include "schema/apis.h"
#include "schema/create_acls.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/end_txn.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/produce.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define N 24
#define VALUE_BYTES 1000
#define LONG_MS 5000
#define PROMPT_MS 200

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker brokers[3];
static struct arena arena;
static struct unit_client admin, consumer;

/* The consumer of all partitions of "t". */
static struct {
    bool with_session;
    struct fetch_request request;
    struct fetch_request_partition at[N];
    bool moved[N];
    int rotation;
    /* Of the last response; NULL if it omits the partition. */
    const struct fetch_response_partition *got[N];
    int n_got;
    int32_t throttle_ms;
} c;

static void create_topic(int replicas)
{
    int32_t nodes[] = {1, 2, 3};
    struct create_topics_request_assignment on[N];
    for (int i = 0; i < N; i++) {
        on[i] = (struct create_topics_request_assignment){i, nodes, replicas};
    }
    struct create_topics_request_topic t = {.name = WIRE_STR("t"),
                                            .num_partitions = -1,
                                            .replication_factor = -1,
                                            .assignments = on,
                                            .n_assignments = N};
    struct create_topics_request request = {&t, 1, 10000, false};
    struct create_topics_response response;
    unit_client_call(&admin, API_CREATE_TOPICS, 7, &request, &response);
    ck_assert_int_eq(response.topics[0].error_code, KAFKA_NONE);
}

static void begin(int variant, int count)
{
    static char properties[3][1024];
    sim = sim_new(1);
    arena_init(&arena, 0);
    for (int i = 0; i < count; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i + 1);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://%s:9092\nlog.dirs=/data\n"
                 "peer.listener=%s:9093\nseeds=b1:9093%s\nbroker.rack=%s\n"
                 "log.retention.ms=-1\ntransaction.state.log.num.partitions=1\n"
                 "transaction.state.log.replication.factor=1\n"
                 "replica.selector.class=org.apache.kafka.common.replica."
                 "RackAwareReplicaSelector\n"
                 "authorizer.class.name=org.apache.kafka.metadata.authorizer."
                 "StandardAuthorizer\nallow.everyone.if.no.acl.found=true\n",
                 i + 1, name, name, count > 1 ? ",b2:9093,b3:9093" : "", name);
        brokers[i] = (struct unit_broker){.properties = properties[i],
                                          .n_shards = variant & 2 ? 3 : 1};
        unit_broker_start(sim, name, &brokers[i]);
    }
    host = sim_node_add(sim, "client", 1);
    sim_node_start(host, NULL, NULL);
    for (int i = 0; i < count; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &brokers[i],
                                    20 * SIM_S));
    }
    unit_client_connect(&admin, sim, host, "b1:9092", &arena);
    unit_client_connect(&consumer, sim, host, "b1:9092", &arena);
    create_topic(count);
    sim_run_for(sim, 2 * SIM_S);
    memset(&c, 0, sizeof c);
    c.with_session = variant & 1;
    fetch_request_init(&c.request);
    c.request.min_bytes = 1;
    c.request.max_bytes = 1 << 20;
    c.request.session_epoch =
        c.with_session ? FETCH_EPOCH_FIRST : FETCH_EPOCH_NONE;
    for (int i = 0; i < N; i++) {
        c.at[i] =
            (struct fetch_request_partition){.partition = i,
                                             .current_leader_epoch = -1,
                                             .last_fetched_epoch = -1,
                                             .partition_max_bytes = 1 << 20};
    }
}

/* The first broker must be able to stop with watches in place. */
static void end(void)
{
    unit_broker_stop(&brokers[0]);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                20 * SIM_S));
    unit_broker_free(&brokers[0]);
    sim_run_for(sim, SIM_MS);
    buffer_free(&admin.in);
    buffer_free(&consumer.in);
    sim_free(sim);
    arena_free(&arena);
}

/* Like librdkafka, it starts each request with another partition. */
static void fetch_send(struct unit_client *on, int32_t wait_ms)
{
    struct fetch_request_partition named[N];
    struct fetch_request_topic t = {.topic = WIRE_STR("t"),
                                    .partitions = named};
    for (int k = 0; k < N; k++) {
        int i = (k + c.rotation) % N;
        if (c.moved[i] || c.request.session_epoch <= 0) {
            named[t.n_partitions++] = c.at[i];
        }
        c.moved[i] = false;
    }
    c.request.topics = &t;
    c.request.n_topics = t.n_partitions > 0;
    c.request.max_wait_ms = wait_ms;
    unit_client_send(on, API_FETCH, 12, &c.request);
    c.request.topics = NULL;
    c.request.session_epoch += c.with_session;
}

/* Returns how long it took. */
static uint64_t fetch_receive(struct unit_client *on)
{
    struct fetch_response response;
    uint64_t start = sim_now_ns(sim);
    unit_client_receive(on, API_FETCH, 12, &response);
    ck_assert_int_eq(response.error_code, KAFKA_NONE);
    ck_assert_int_eq(response.session_id != 0, c.with_session);
    ck_assert_int_le(response.n_responses, 1);
    c.request.session_id = response.session_id;
    c.throttle_ms = response.throttle_time_ms;
    c.n_got =
        response.n_responses == 0 ? 0 : response.responses[0].n_partitions;
    memset(c.got, 0, sizeof c.got);
    for (int k = 0; k < c.n_got; k++) {
        const struct fetch_response_partition *p =
            &response.responses[0].partitions[k];
        int i = p->partition_index;
        ck_assert(c.with_session || i == (k + c.rotation) % N);
        c.got[i] = p;
        if (p->records.n > 0) {
            c.at[i].fetch_offset = p->last_stable_offset;
            c.moved[i] = true;
        }
    }
    ck_assert(c.with_session || c.throttle_ms > 0 || c.n_got == N);
    c.rotation++;
    return (sim_now_ns(sim) - start) / SIM_MS;
}

static uint64_t fetch(int32_t wait_ms)
{
    fetch_send(&consumer, wait_ms);
    return fetch_receive(&consumer);
}

static uint64_t reads(void)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < brokers[0].n_shards; i++) {
        n += fetch_sessions_add_reads(
            broker_shard(brokers[0].broker, i)->clients->fetch_sessions, 0);
    }
    return n;
}

/* Polls until no partition is read any more. */
static void become_idle(void)
{
    uint64_t before = 0;
    int tries = 0;
    do {
        ck_assert_int_lt(tries++, 6);
        before = reads();
        (void)fetch(10);
    } while (reads() > before);
}

static void wait_idle(int32_t wait_ms)
{
    become_idle();
    fetch_send(&consumer, wait_ms);
    sim_run_for(sim, 20 * SIM_MS);
}

static void produce_as(int partition, const struct init_producer_id_response *p)
{
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&b, CODEC_NONE);
    if (p != NULL) {
        b.producer_id = p->producer_id;
        b.producer_epoch = p->producer_epoch;
        b.base_sequence = 0;
        b.attributes = 1 << 4; /* transactional */
    }
    batch_builder_add(&b, 1000, NULL, -1, arena_zalloc(&arena, VALUE_BYTES),
                      VALUE_BYTES, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
    struct produce_request_partition data = {
        .index = partition, .records = {.p = batch, .n = (int32_t)size}};
    struct produce_request_topic t = {
        .name = WIRE_STR("t"), .partition_data = &data, .n_partition_data = 1};
    struct produce_request request = {
        .transactional_id = p == NULL ? WIRE_NULL_STR : WIRE_STR("x"),
        .acks = -1,
        .timeout_ms = 30000,
        .topic_data = &t,
        .n_topic_data = 1};
    struct produce_response response;
    unit_client_call(&admin, API_PRODUCE, 9, &request, &response);
    ck_assert_int_eq(response.responses[0].partition_responses[0].error_code,
                     KAFKA_NONE);
    batch_builder_free(&b);
}

static void produce(int partition)
{
    produce_as(partition, NULL);
}

static void expect_record(int partition, int64_t high_watermark)
{
    ck_assert_ptr_nonnull(c.got[partition]);
    ck_assert_int_gt(c.got[partition]->records.n, VALUE_BYTES);
    ck_assert_int_eq(c.got[partition]->high_watermark, high_watermark);
}

static void expect_error(int partition, enum kafka_error error)
{
    ck_assert_ptr_nonnull(c.got[partition]);
    ck_assert_int_eq(c.got[partition]->error_code, error);
}

TEST_CASE("fetch_idle", .timeout = 120);

/* Records arrive during a poll, and between two polls. */
TEST(test_fetch__reads_only_partitions_with_news, 0, 4)
{
    begin(_i, 1);
    (void)fetch(10);
    (void)fetch(10);
    uint64_t before = reads();
    for (int i = 0; i < N; i++) {
        if (i % 2 == 0) {
            produce(i);
        }
        fetch_send(&consumer, LONG_MS);
        sim_run_for(sim, 5 * SIM_MS);
        if (i % 2 == 1) {
            produce(i);
        }
        ck_assert_uint_lt(fetch_receive(&consumer), PROMPT_MS);
        expect_record(i, 1);
        ck_assert_int_eq(c.n_got, c.with_session ? 1 : N);
    }
    ck_assert_uint_le(reads() - before, 3 * N);
    become_idle();
    for (int i = 0; i < N && !c.with_session; i++) {
        ck_assert_int_eq(c.got[i]->high_watermark, 1);
        ck_assert_int_eq(c.got[i]->last_stable_offset, 1);
        ck_assert_int_eq(c.got[i]->log_start_offset, 0);
    }
    c.at[3].fetch_offset = 0; /* a seek */
    c.moved[3] = true;
    ck_assert_uint_lt(fetch(LONG_MS), PROMPT_MS);
    expect_record(3, 1);
    end();
}

TEST(test_fetch__does_not_reread_until_min_bytes, 0, 4)
{
    begin(_i, 1);
    c.request.min_bytes = 3 * N * VALUE_BYTES + 3 * N * 60;
    wait_idle(LONG_MS);
    uint64_t before = reads();
    for (int i = 0; i < 3 * N; i++) {
        ck_assert_uint_eq(consumer.in.size, 0);
        produce(i % N);
    }
    ck_assert_uint_lt(fetch_receive(&consumer), PROMPT_MS);
    ck_assert_uint_le(reads() - before, N);
    for (int i = 0; i < N; i++) {
        expect_record(i, 3);
    }
    wait_idle(1000);
    produce(5);
    ck_assert_uint_gt(fetch_receive(&consumer), 900);
    expect_record(5, 4);
    end();
}

/* One read can return less than is there, as at the end of a segment. */
TEST(test_fetch__a_backlog_does_not_wait_for_min_bytes, 0, 4)
{
    begin(_i, 1);
    c.request.min_bytes = 3 * VALUE_BYTES;
    c.at[2].partition_max_bytes = VALUE_BYTES;
    for (int i = 0; i < 4; i++) {
        produce(2);
    }
    ck_assert_uint_lt(fetch(LONG_MS), PROMPT_MS);
    ck_assert_int_gt(c.got[2]->records.n, 0);
    end();
}

TEST(test_fetch__returns_later_what_exceeded_max_bytes, 0, 4)
{
    begin(_i, 1);
    c.request.max_bytes = 1;
    become_idle();
    for (int i = 0; i < N; i++) {
        produce(i);
    }
    for (int i = 0; i < N; i++) {
        ck_assert_uint_lt(fetch(LONG_MS), PROMPT_MS);
    }
    for (int i = 0; i < N; i++) {
        ck_assert_int_eq(c.at[i].fetch_offset, 1);
    }
    end();
}

static struct partition_id target;

/* Runs `cb` on the shard of a partition of the first broker. */
static void call_on(int32_t partition, void (*cb)(struct env *env, void *shard))
{
    struct broker_shard *s = broker_shard(brokers[0].broker, 0);
    target =
        (struct partition_id){image_topic(s->image, "t", 1)->id, partition};
    s = shard_owner(s, &target);
    sim_node_call(brokers[0].node, s->index, cb, s);
}

static void on_deleted(struct partition_delete_records *req)
{
    ck_assert_int_eq(req->error, KAFKA_NONE);
}

/* A DeleteRecords request would also change the metadata, by its audit event.
 */
static void delete_records(struct env *env, void *shard)
{
    static struct partition_delete_records req;
    (void)env;
    req = (struct partition_delete_records){.before = {1}, .cb = on_deleted};
    partition_delete_records(shard_find_partition(shard, &target), &req);
}

TEST(test_fetch__reports_the_log_start, 0, 4)
{
    begin(_i, 1);
    produce(7);
    wait_idle(500);
    call_on(7, delete_records);
    (void)fetch_receive(&consumer);
    expect_error(7, KAFKA_NONE);
    ck_assert_int_eq(c.got[7]->log_start_offset, 1);
    end();
}

static void begin_transaction(int32_t partition,
                              struct init_producer_id_response *id)
{
    struct wire_str key = WIRE_STR("x");
    struct find_coordinator_request find = {
        .key_type = 1, .coordinator_keys = &key, .n_coordinator_keys = 1};
    struct find_coordinator_response found;
    struct init_producer_id_request init = {key, 60000, -1, -1, false, false};
    int tries = 0;
    do {
        ck_assert_int_lt(tries++, 100);
        sim_run_for(sim, SIM_S / 10);
        unit_client_call(&admin, API_FIND_COORDINATOR, 4, &find, &found);
        unit_client_call(&admin, API_INIT_PRODUCER_ID, 4, &init, id);
    } while (id->error_code != KAFKA_NONE);
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic t = {
        WIRE_STR("t"), &partition, 1};
    struct add_partitions_to_txn_request add = {
        NULL, 0, key, id->producer_id, id->producer_epoch, &t, 1};
    struct add_partitions_to_txn_response added;
    unit_client_call(&admin, API_ADD_PARTITIONS_TO_TXN, 3, &add, &added);
}

TEST(test_fetch__reports_the_last_stable_offset, 0, 4)
{
    struct init_producer_id_response id;
    struct end_txn_response ended;
    begin(_i, 1);
    c.request.isolation_level = 1;
    begin_transaction(2, &id);
    wait_idle(500);
    produce_as(2, &id);
    (void)fetch_receive(&consumer);
    expect_error(2, KAFKA_NONE);
    ck_assert_int_eq(c.got[2]->high_watermark, 1);
    ck_assert_int_eq(c.got[2]->last_stable_offset, 0);
    wait_idle(LONG_MS);
    struct end_txn_request commit = {WIRE_STR("x"), id.producer_id,
                                     id.producer_epoch, true, false};
    unit_client_call(&admin, API_END_TXN, 3, &commit, &ended);
    ck_assert_uint_lt(fetch_receive(&consumer), PROMPT_MS);
    expect_record(2, 2);
    ck_assert_int_eq(c.got[2]->last_stable_offset, 2);
    end();
}

static void delete_topic(void)
{
    struct wire_str name = WIRE_STR("t");
    struct delete_topics_request request = {NULL, 0, &name, 1, 10000};
    struct delete_topics_response response;
    unit_client_call(&admin, API_DELETE_TOPICS, 5, &request, &response);
    ck_assert_int_eq(response.responses[0].error_code, KAFKA_NONE);
}

TEST(test_fetch__follows_a_deleted_and_recreated_topic, 0, 4)
{
    begin(_i, 1);
    become_idle();
    delete_topic();
    create_topic(1);
    sim_run_for(sim, SIM_S);
    wait_idle(LONG_MS);
    produce(9);
    ck_assert_uint_lt(fetch_receive(&consumer), PROMPT_MS);
    expect_record(9, 1);
    wait_idle(LONG_MS);
    delete_topic();
    ck_assert_uint_lt(fetch_receive(&consumer), PROMPT_MS);
    (void)fetch(LONG_MS);
    for (int i = 0; i < N; i++) {
        expect_error(i, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
    end();
}

TEST(test_fetch__reports_a_revoked_permission, 0, 4)
{
    struct create_acls_request_creation acl = {
        ACL_TOPIC,     WIRE_STR("t"), ACL_LITERAL, WIRE_STR("User:*"),
        WIRE_STR("*"), ACL_WRITE,     ACL_ALLOW};
    struct create_acls_request request = {&acl, 1};
    struct create_acls_response response;
    begin(_i, 1);
    wait_idle(LONG_MS);
    unit_client_call(&admin, API_CREATE_ACLS, 2, &request, &response);
    produce(4);
    ck_assert_uint_lt(fetch_receive(&consumer), PROMPT_MS);
    for (int i = 0; i < N; i++) {
        expect_error(i, KAFKA_TOPIC_AUTHORIZATION_FAILED);
        ck_assert_int_le(c.got[i]->records.n, 0);
    }
    end();
}

/* A throttled response is empty, so its news must be in a later one. */
TEST(test_fetch__repeats_what_a_quota_withheld, 0, 4)
{
    struct alter_client_quotas_request_entity e = {WIRE_STR("client-id"),
                                                   WIRE_STR("c")};
    struct alter_client_quotas_request_op op = {WIRE_STR("consumer_byte_rate"),
                                                500, false};
    struct alter_client_quotas_request_entry entry = {&e, 1, &op, 1};
    struct alter_client_quotas_request request = {&entry, 1, false};
    struct alter_client_quotas_response response;
    int throttled = 0;
    begin(_i, 1);
    unit_client_call(&admin, API_ALTER_CLIENT_QUOTAS, 1, &request, &response);
    become_idle();
    for (int i = 0; i < 8; i++) {
        produce(i);
        for (int tries = 0; c.at[i].fetch_offset == 0; tries++) {
            ck_assert_int_lt(tries, 100);
            (void)fetch(LONG_MS);
            ck_assert(c.throttle_ms > 0 || c.at[i].fetch_offset == 1);
            throttled += c.throttle_ms > 0;
        }
    }
    ck_assert_int_gt(throttled, 0);
    end();
}

/* The client continues on a new connection while its old request waits. */
TEST(test_fetch__takes_over_from_a_waiting_request, 0, 4)
{
    struct unit_client others[3];
    struct unit_client *same_shard = &others[2]; /* shards take turns */
    begin(_i, 1);
    for (int i = 0; i < 3; i++) {
        unit_client_connect(&others[i], sim, host, "b1:9092", &arena);
    }
    wait_idle(1000);
    for (int i = 0; i < 6; i++) {
        fetch_send(same_shard, LONG_MS);
        sim_run_for(sim, 300 * SIM_MS);
        produce(i);
        ck_assert_uint_lt(fetch_receive(same_shard), PROMPT_MS);
        expect_record(i, 1);
    }
    for (int i = 0; i < 3; i++) {
        unit_client_close(&others[i]);
    }
    end();
}

static void hand_over(struct env *env, void *arg)
{
    (void)env;
    struct partition *p = shard_find_partition(arg, &target);
    ck_assert_int_eq(group_transfer(partition_group(p), -1), ERR_OK);
}

TEST(test_fetch__reports_a_new_leader, 0, 4)
{
    begin(_i, 3);
    wait_idle(LONG_MS);
    call_on(6, hand_over);
    ck_assert_uint_lt(fetch_receive(&consumer), PROMPT_MS);
    expect_error(6, KAFKA_NOT_LEADER_OR_FOLLOWER);
    end();
}

TEST(test_fetch__reports_a_moved_replica, 0, 4)
{
    int32_t nodes[] = {2, 3};
    struct alter_partition_reassignments_request_partition p = {8, nodes, 2};
    struct alter_partition_reassignments_request_topic t = {WIRE_STR("t"), &p,
                                                            1};
    struct alter_partition_reassignments_request request = {10000, true, &t, 1};
    struct alter_partition_reassignments_response response;
    begin(_i, 3);
    wait_idle(LONG_MS);
    unit_client_call(&admin, API_ALTER_PARTITION_REASSIGNMENTS, 0, &request,
                     &response);
    ck_assert_uint_lt(fetch_receive(&consumer), LONG_MS / 2);
    expect_error(8, KAFKA_NOT_LEADER_OR_FOLLOWER);
    end();
}

/* No partition changes when the replica in the consumer's rack comes back. */
TEST(test_fetch__reports_a_preferred_replica, 0, 4)
{
    begin(_i, 3);
    c.request.rack_id = WIRE_STR("b3");
    sim_node_pause(brokers[2].node, sim_now_ns(sim) + 1200 * SIM_MS);
    sim_run_for(sim, 900 * SIM_MS);
    become_idle();
    ck_assert(c.got[0] == NULL || c.got[0]->preferred_read_replica < 0);
    for (int tries = 0;
         c.got[0] == NULL || c.got[0]->preferred_read_replica != 3; tries++) {
        ck_assert_int_lt(tries, 6);
        (void)fetch(500);
    }
    end();
}

/* Without a session, a request may name other partitions than the last one. */
TEST(test_fetch__answers_exactly_the_named_partitions, 0, 2)
{
    static const int32_t lists[][6] = {{0, 1, 2, 3, 4, 5},
                                       {9, 5, 4, 3, 8, 0},
                                       {9, 5, 9, 3, 8, 0},
                                       {1, N, 2, 3, 4, 5}};
    begin(2 * _i, 1);
    produce(5);
    for (int round = 0; round < 16; round++) {
        struct fetch_request_partition named[6];
        struct fetch_request_topic t = {WIRE_STR("t"), {{0}}, named, 6};
        struct fetch_response response;
        const int32_t *list = lists[round / 2 % 4];
        for (int k = 0; k < 6; k++) {
            named[k] = c.at[0];
            named[k].partition = list[k];
            named[k].fetch_offset = list[k] == 5;
        }
        struct fetch_request request = c.request;
        request.topics = &t;
        request.n_topics = 1;
        request.max_wait_ms = 10;
        unit_client_call(&consumer, API_FETCH, 12, &request, &response);
        ck_assert_int_eq(response.responses[0].n_partitions, 6);
        for (int k = 0; k < 6; k++) {
            const struct fetch_response_partition *p =
                &response.responses[0].partitions[k];
            ck_assert_int_eq(p->partition_index, list[k]);
            ck_assert_int_eq(p->high_watermark,
                             list[k] == N ? -1 : list[k] == 5);
        }
    }
    end();
}
