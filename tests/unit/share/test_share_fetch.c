/* ShareFetch, ShareAcknowledge and share sessions on simulated brokers. A KAFKA
 * or franz-go number names a bug that was found there. */
#include "broker/share/share_route.h"
#include "schema/alter_client_quotas.h"
#include "schema/create_acls.h"
#include "schema/describe_share_state.h"
#include "schema/redrive_share_group.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

#define LONG_WAIT_MS 60000

/* Checks that the waiting fetch has a response after at most `ms`. */
static const char *receive_within(struct share_member *m, uint64_t ms)
{
    world_run_ms(ms);
    ck_assert_uint_gt(m->client.in.size, 0);
    return member_receive(m);
}

static void expect_waiting(const struct share_member *m, uint64_t ms)
{
    world_run_ms(ms);
    ck_assert_uint_eq(m->client.in.size, 0);
}

TEST_CASE("share_fetch", .timeout = 300, .setup = world_begin,
          .teardown = world_end);

/* KAFKA-19485 */
TEST(test_session__epochs)
{
    struct share_member *m = member_new("a");
    world_produce(0, 1, 10);
    ck_assert_int_eq(member_try_ack(m, 0, 0, 1),
                     KAFKA_INVALID_SHARE_SESSION_EPOCH);
    member_piggyback(m, 0, 0, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(member_fetch(m, 5), "INVALID_REQUEST");
    ck_assert_str_eq(member_fetch(m, 5), "0-4:1");
    ck_assert_int_eq(m->response.acquisition_lock_timeout_ms, 30000);
    m->request.share_session_epoch = 2;
    ck_assert_str_eq(member_fetch(m, 5), "INVALID_SHARE_SESSION_EPOCH");
    m->request.share_session_epoch = -1;
    member_ack(m, 0, 1, SHARE_ACK_ACCEPT);
    m->request.share_session_epoch = 1;
    ck_assert_str_eq(member_fetch(m, 5), "SHARE_SESSION_NOT_FOUND");
    ck_assert_str_eq(member_fetch(member_new("b"), 5), "2-4:2 5-6:1");
    ck_assert_str_eq(member_fetch(member_new(""), 5), "INVALID_REQUEST");
}

/* The leader is the only replica, so it stays. */
TEST(test_ack__times_out_early_on_a_stalled_disk)
{
    world_move_to(0);
    struct share_member *m = member_new("a");
    world_produce(0, 1, 10);
    member_fetch(m, 5);
    uint64_t began = sim_now_ns(world.sim);
    sim_disk_stall(world.brokers[0].node, UINT64_MAX);
    ck_assert_int_eq(member_try_ack(m, 0, 1, SHARE_ACK_ACCEPT),
                     KAFKA_REQUEST_TIMED_OUT);
    ck_assert_uint_lt(sim_now_ns(world.sim) - began, 5 * SIM_S);
    sim_disk_stall(world.brokers[0].node, 0);
}

TEST(test_session__ends_with_the_connection_that_opened_it)
{
    struct share_member *old = member_new("a"), *m = member_new("a");
    struct share_member *other = member_new("b");
    world_produce(0, 1, 10);
    ck_assert_str_eq(member_fetch(old, 5), "0-4:1");
    ck_assert_str_eq(member_fetch(m, 5), "5-9:1");
    /* Any connection may use the session. */
    member_ack(old, 0, 0, SHARE_ACK_ACCEPT);
    member_send(other, 20, LONG_WAIT_MS);
    unit_client_close(&old->client);
    expect_waiting(other, 100);
    m->request.share_session_epoch++;
    member_send(m, 20, LONG_WAIT_MS);
    expect_waiting(m, 100);
    unit_client_close(&m->client);
    ck_assert_str_eq(receive_within(other, 100), "1-9:2");
}

TEST(test_session__limit)
{
    struct share_member *m = NULL, *late = member_new("late");
    for (int i = 0; i < WORLD_SESSIONS; i++) {
        m = member_new(arena_printf(&world.arena, "m%d", i));
        ck_assert_str_eq(member_fetch(m, 1), "");
    }
    member_send(late, 1, 500);
    expect_waiting(late, 400);
    ck_assert_str_eq(member_receive(late), "SHARE_SESSION_LIMIT_REACHED");
    unit_client_close(&m->client);
    ck_assert_str_eq(member_fetch(late, 1), "");
}

/* franz-go 754bc349 */
TEST(test_session__a_forgotten_partition_is_only_acknowledged)
{
    struct share_member *m = member_new("a");
    int32_t zero = 0;
    struct share_fetch_request_forgotten_topic t = {m->topic.topic_id, &zero,
                                                    1};
    world_produce(0, 1, 10);
    member_fetch(m, 5);
    m->request.forgotten_topics_data = &t;
    m->request.n_forgotten_topics_data = 1;
    member_piggyback(m, 0, 1, SHARE_ACK_RELEASE);
    ck_assert_str_eq(member_fetch(m, 5), "");
    ck_assert_int_eq(m->response.n_responses, 1);
    ck_assert_str_eq(member_fetch(member_new("b"), 3), "0-1:2 5-5:1");
}

TEST(test_fetch__max_records_spans_partitions_which_take_turns)
{
    struct share_member *m = member_new("a");
    m->topic.n_partitions = WORLD_PARTITIONS;
    for (int32_t i = 0; i < WORLD_PARTITIONS; i++) {
        world_call(SHARE_CALL_INITIALIZE, "g", i, 1, 0);
        world_produce(i, 1, 10);
    }
    for (int i = 0; i < WORLD_PARTITIONS; i++) {
        ck_assert_str_eq(member_fetch(m, 4), "0-3:1");
        m->request.n_topics = 0;
    }
    ck_assert_str_eq(member_fetch(m, 14), "4-9:1 4-9:1 4-5:1");
}

/* KAFKA-19227. Also covers KAFKA-19389, because world_end checks for leaked
 * buffers. */
TEST(test_fetch__wakes_for_records_and_for_free_locks)
{
    struct share_member *a = member_new("a"), *b = member_new("b");
    world_set_group("share.partition.max.record.locks", "100");
    member_send(a, 500, LONG_WAIT_MS);
    world_produce(0, 1, 300);
    ck_assert_str_eq(receive_within(a, 0), "0-99:1");
    member_piggyback(a, 1, 99, SHARE_ACK_ACCEPT);
    member_send(a, 500, LONG_WAIT_MS);
    ck_assert_str_eq(receive_within(a, 100), "100-198:1");
    member_send(b, 500, LONG_WAIT_MS);
    expect_waiting(b, 5000);
    member_ack(a, 100, 109, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(receive_within(b, 100), "199-208:1");
    member_send(b, 500, LONG_WAIT_MS); /* must not delay the broker's stop */
}

static uint64_t count_visits(void)
{
    const struct broker *b = world.brokers[0].broker;
    uint64_t n = 0;
    for (unsigned i = 0; i < broker_n_shards(b); i++) {
        n += broker_shard(b, i)->shares->n_visits;
    }
    return n;
}

/* Opens a session on all partitions, and lets their watches start. */
static struct share_member *member_of_all_partitions(void)
{
    struct share_member *m = member_new("a");
    m->topic.n_partitions = WORLD_PARTITIONS;
    for (int32_t i = 0; i < WORLD_PARTITIONS; i++) {
        world_call(SHARE_CALL_INITIALIZE, "g", i, 1, 0);
    }
    ck_assert_str_eq(member_fetch(m, 1), "");
    m->topic.n_partitions = 1;
    return m;
}

TEST(test_fetch__skips_idle_partitions)
{
    struct share_member *m = member_of_all_partitions();
    world_produce(0, 1, 10);
    uint64_t before = count_visits();
    for (int i = 0; i < WORLD_PARTITIONS; i++) {
        ck_assert_str_eq(member_fetch(m, 1),
                         arena_printf(&world.arena, "%d-%d:1", i, i));
    }
    ck_assert_uint_eq(count_visits() - before, WORLD_PARTITIONS);
    /* These records arrive between two fetches, in an unnamed partition. */
    world_produce(2, 1, 3);
    ck_assert_str_eq(member_fetch(m, 100), "4-9:1 0-2:1");
}

TEST(test_fetch__reports_a_deleted_idle_partition_at_once)
{
    struct share_member *m = member_of_all_partitions();
    world_set_cluster("topic.delete.grace.ms", "3600000");
    ck_assert_str_eq(member_fetch(m, 1), "");
    world_delete_topic("t");
    member_send(m, 1, LONG_WAIT_MS);
    ck_assert_str_eq(receive_within(m, 20), "UNKNOWN_TOPIC_ID");
}

TEST(test_fetch__min_bytes)
{
    struct share_member *m = member_new("a");
    m->request.min_bytes = 1000;
    world_produce(0, 1, 2);
    ck_assert_str_eq(member_fetch(m, 1), "0-0:1"); /* returns at the deadline */
    member_send(m, 500, LONG_WAIT_MS);
    expect_waiting(m, 3000);
    world_produce(0, 1, 100);
    ck_assert_str_eq(receive_within(m, 100), "1-101:1");
}

TEST(test_locks__expire_on_an_idle_partition_unless_renewed)
{
    struct share_member *a = member_new("a"), *b = member_new("b");
    world_produce(0, 1, 4);
    member_fetch(a, 4);
    member_send(b, 4, LONG_WAIT_MS);
    expect_waiting(b, 29500);
    member_ack(a, 0, 1, SHARE_ACK_RENEW);
    ck_assert_str_eq(receive_within(b, 550), "2-3:2");
    ck_assert_int_eq(member_try_ack(a, 0, 3, 1), KAFKA_INVALID_RECORD_STATE);
    /* A renewal is rejected unless the request sets is_renew_ack. */
    member_piggyback(a, 0, 1, SHARE_ACK_RENEW);
    ck_assert_str_eq(member_fetch(a, 1), "INVALID_REQUEST");
    member_ack(a, 0, 1, SHARE_ACK_ACCEPT);
}

/* KAFKA-19567, franz-go 1519 */
TEST(test_fetch__ends_when_leadership_moves)
{
    struct share_member *m = member_new("a"), *lost = member_at("b", "b1:9092");
    member_fetch(m, 1);
    ck_assert_int_eq(
        m->response.responses[0].partitions[0].current_leader.leader_id, -1);
    ck_assert_str_eq(member_fetch(lost, 1), "NOT_LEADER_OR_FOLLOWER");
    ck_assert_int_eq(
        lost->response.responses[0].partitions[0].current_leader.leader_id, 1);
    ck_assert_int_eq(lost->response.n_node_endpoints, 1);
    member_send(m, 1, LONG_WAIT_MS);
    world_kill(1);
    world_kill(2);
    WORLD_AWAIT(!partition_role(world_replica(0, "t", 0)).is_leader);
    ck_assert_str_eq(receive_within(m, 20), "NOT_LEADER_OR_FOLLOWER");
}

static const char *fetch_after_reset(struct share_member *m, const char *reset)
{
    static int64_t epoch = 1;
    world_set_group("share.auto.offset.reset", reset);
    world_call(SHARE_CALL_RESET, "g", 0, ++epoch, SHARE_START_UNKNOWN);
    ck_assert_int_eq(world_stats().lag, -1);
    return member_fetch(m, 100);
}

TEST(test_reset__is_resolved_once_at_the_first_fetch)
{
    struct share_member *m = member_new("a");
    world_produce(0, 1, 5);
    world_run_ms(20000);
    world_produce(0, 1, 5);
    ck_assert_str_eq(fetch_after_reset(m, "by_duration:PT10S"), "5-9:1");
    ck_assert_str_eq(fetch_after_reset(m, "by_duration:PT0S"), "");
    ck_assert_str_eq(fetch_after_reset(m, "earliest"), "0-9:1");
    ck_assert_str_eq(fetch_after_reset(m, "latest"), "");
    world_produce(0, 1, 5);
    world_kill(0);
    ck_assert_str_eq(member_fetch(member_new("a"), 100), "10-14:1");
}

/* KAFKA-20034 */
TEST(test_state__reset_describe_and_delete)
{
    struct share_member *m = member_new("a");
    struct wire_str topics[] = {WIRE_STR("missing"), WIRE_STR("t")};
    struct describe_share_state_request q = {
        .group_id = WIRE_STR("g"), .topics = topics, .n_topics = 2};
    struct describe_share_state_response a;
    world_produce(0, 1, 10);
    member_fetch(m, 10);
    ck_assert_int_eq(world_call(SHARE_CALL_RESET, "g", 0, 5, 3), KAFKA_NONE);
    ck_assert_int_eq(world_stats().lag, 7);
    ck_assert_str_eq(member_fetch(m, 5), "3-7:1");
    member_ack(m, 5, 6, SHARE_ACK_ACCEPT);
    world_request(2, API_DESCRIBE_SHARE_STATE, 0, &q, &a);
    const struct describe_share_state_response_partition *p =
        a.topics[1].partitions;
    ck_assert_int_eq(a.topics[0].error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert(p->start_offset == 3 && p->end_offset == 10 && p->lag == 5);
    ck_assert(p->in_flight == 3 && p->accepted == 2 && p->oldest_timestamp > 0);
    ck_assert(p[3].partition_index == 3 && p[3].start_offset == -1);
    ck_assert_int_eq(world_call(SHARE_CALL_DELETE, "g", 0, 6, 0), KAFKA_NONE);
    ck_assert_int_eq(world_call(SHARE_CALL_INITIALIZE, "g", 0, 6, 0),
                     KAFKA_FENCED_STATE_EPOCH);
    ck_assert_str_eq(member_fetch(m, 5), "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST(test_settings__are_validated)
{
    static const char *const wrong[][2] = {
        {"share.auto.offset.reset", "by_duration:1h"},
        {"share.record.lock.duration.ms", "14999"},
        {"share.delivery.count.limit", "11"},
        {"errors.deadletterqueue.topic.name", "orders"},
        {"errors.deadletterqueue.topic.name", "dlq.a b"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        ck_assert_int_eq(world_try_set(true, "g", wrong[i][0], wrong[i][1]),
                         KAFKA_INVALID_CONFIG);
    }
}

/* Reads from memory (_i = 0), or from segments after a restart (1). */
TEST(test_fetch__read_committed, 0, 2)
{
    world_set_group("share.isolation.level", "read_committed");
    WORLD_AWAIT(world_init_producer());
    for (int i = 0; i < 4; i++) {
        world_produce(0, 1, 4);
        world_end_transaction(i % 2 == 1);
    }
    world_produce(0, 1, 4); /* this transaction stays open */
    for (int i = 0; _i == 1 && i < WORLD_BROKERS; i++) {
        world_run_ms(i == 0 ? 10000 : 0);
        world_kill(i);
        world_restart(i);
    }
    struct share_member *m = member_new("a");
    ck_assert_str_eq(member_fetch(m, 100), "5-8:1 15-18:1");
    WORLD_AWAIT(world_stats().lag == 8);
    world_set_group("share.isolation.level", "read_uncommitted");
    member_send(m, 100, 0);
    ck_assert_str_eq(member_receive(m), "20-23:1");
}

TEST(test_fetch__over_the_quota_is_delivered_and_throttled)
{
    struct alter_client_quotas_request_entity e = {WIRE_STR("client-id"),
                                                   WIRE_STR("c")};
    struct alter_client_quotas_request_op op = {WIRE_STR("consumer_byte_rate"),
                                                1000, false};
    struct alter_client_quotas_request_entry entry = {&e, 1, &op, 1};
    struct alter_client_quotas_request q = {&entry, 1, false};
    struct alter_client_quotas_response a;
    world_request(0, API_ALTER_CLIENT_QUOTAS, 1, &q, &a);
    world.value_bytes = 15000;
    world_produce(0, 3, 1);
    struct share_member *m = member_new("a");
    ck_assert_str_eq(member_fetch(m, 100), "0-0:1");
    ck_assert_int_gt(m->response.throttle_time_ms, 3000);
    member_send(m, 100, 0);
    expect_waiting(m, 3000);
}

TEST(test_delay__of_the_group_and_of_a_record)
{
    struct share_member *m = member_new("a");
    world_set_group("share.delivery.delay.ms", "3000");
    world_set_group("share.delivery.time.header", "at");
    world.deliver_at = env_wall_ms(sim_env(world.brokers[0].node, 0)) + 8000;
    member_send(m, 100, LONG_WAIT_MS);
    world_produce(0, 1, 5);                     /* takes 200 ms */
    ck_assert_int_eq(world_stats().waiting, 5); /* takes 100 ms */
    expect_waiting(m, 2600);
    ck_assert_str_eq(receive_within(m, 200), "1-4:1");
    member_send(m, 100, LONG_WAIT_MS);
    expect_waiting(m, 4800);
    ck_assert_str_eq(receive_within(m, 200), "0-0:1");
}

TEST(test_delay__of_aborted_and_open_transactions)
{
    world_set_group("share.isolation.level", "read_committed");
    world_set_group("share.delivery.time.header", "at");
    WORLD_AWAIT(world_init_producer());
    world.deliver_at = env_wall_ms(sim_env(world.brokers[0].node, 0)) + 8000;
    for (int i = 0; i < 2; i++) {
        world_produce(0, 1, 4);
        world_end_transaction(i == 1);
    }
    world_produce(0, 1, 4);
    struct share_member *m = member_new("a");
    ck_assert_str_eq(member_fetch(m, 100), "6-8:1");
    ck_assert_int_eq(world_stats().waiting, 1);
    world_run_ms(8000);
    ck_assert_str_eq(member_fetch(m, 100), "5-5:1");
    world_end_transaction(true);
    ck_assert_str_eq(member_fetch(m, 100), "10-13:1");
}

TEST(test_gateway__forwards_and_hides_a_failover)
{
    struct share_member *a = member_at("a", "b1:9094"),
                        *b = member_at("b", "b2:9094");
    member_send(a, 100, LONG_WAIT_MS);
    world_produce(0, 1, 10);
    ck_assert_str_eq(receive_within(a, 0), "0-9:1");
    member_ack(a, 0, 4, SHARE_ACK_ACCEPT);
    unit_client_close(&a->client);
    ck_assert_str_eq(member_fetch(b, 100), "5-9:2");
    member_send(b, 100, LONG_WAIT_MS);
    expect_waiting(b, 100);
    world_kill(0);
    ck_assert_str_eq(receive_within(b, 2000), "5-9:2");
    member_ack(b, 5, 9, SHARE_ACK_ACCEPT);
}

TEST(test_gateway__releases_its_clients_records_when_it_stops)
{
    world_produce(0, 1, 10);
    ck_assert_str_eq(member_fetch(member_at("a", "b2:9094"), 100), "0-9:1");
    unit_broker_stop(&world.brokers[2]);
    WORLD_AWAIT(world.brokers[2].stopped);
    unit_broker_free(&world.brokers[2]);
    world_kill(2);
    ck_assert_str_eq(member_fetch(member_new("b"), 100), "0-9:2");
}

/* Allows or denies DESCRIBE. A resource with an ACL denies all else. */
static void set_describe(bool of_group, bool allowed)
{
    struct create_acls_request_creation acl = {
        .resource_type = of_group ? 3 : 2,
        .resource_name = wire_str_of(of_group ? "g" : "t"),
        .resource_pattern_type = 3,
        .principal = WIRE_STR("User:*"),
        .host = WIRE_STR("*"),
        .operation = 8,
        .permission_type = allowed ? 3 : 2};
    struct create_acls_request q = {&acl, 1};
    struct create_acls_response a;
    world_request(0, API_CREATE_ACLS, 2, &q, &a);
    ck_assert_int_eq(a.results[0].error_code, KAFKA_NONE);
}

TEST(test_acls__on_the_topic_and_on_the_group, 0, 2)
{
    bool of_group = _i == 1;
    enum kafka_error denied = of_group ? KAFKA_GROUP_AUTHORIZATION_FAILED
                                       : KAFKA_TOPIC_AUTHORIZATION_FAILED;
    struct share_member *m = member_new("a"), *waiting = member_new("b");
    struct redrive_share_group_request redrive = {.group_id = WIRE_STR("g"),
                                                  .topic = WIRE_STR("t")};
    struct redrive_share_group_response redriven;
    struct describe_share_state_request q = {
        .group_id = WIRE_STR("g"), .topics = &redrive.topic, .n_topics = 1};
    struct describe_share_state_response a;
    world_produce(0, 1, 10);
    member_fetch(m, 10);
    member_send(waiting, 10, 20000);
    set_describe(of_group, true);
    ck_assert_str_eq(receive_within(waiting, SHARE_WAIT_MS),
                     of_group ? "" : kafka_error_name((int16_t)denied));
    ck_assert_str_eq(member_fetch(m, 10), kafka_error_name((int16_t)denied));
    ck_assert_int_eq(member_try_ack(m, 0, 9, SHARE_ACK_ACCEPT), denied);
    world_request(0, API_REDRIVE_SHARE_GROUP, 0, &redrive, &redriven);
    ck_assert_int_eq(redriven.error_code, denied);
    world_request(0, API_DESCRIBE_SHARE_STATE, 0, &q, &a);
    ck_assert_int_eq(a.topics[0].partitions[0].in_flight, 10);
    set_describe(of_group, false);
    world_request(0, API_DESCRIBE_SHARE_STATE, 0, &q, &a);
    ck_assert_int_eq(of_group ? a.error_code : a.topics[0].error_code, denied);
    ck_assert_int_eq(of_group ? a.n_topics : a.topics[0].n_partitions, 0);
}
