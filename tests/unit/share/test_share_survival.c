/* Delivery state survives failover, power loss, compaction, retention, replica
 * moves and repair. No test has an idempotent producer, so the snapshot exists
 * only for the share group. */
#include "partition/partition_impl.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/delete_topics.h"
#include "schema/find_coordinator.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

/* Leaves offsets 0-9 in these states: five accepted, one rejected, two
 * released, two acquired. */
static struct share_member *make_state(void)
{
    struct share_member *m = member_new("a");
    world_produce(0, 1, 10);
    ck_assert_str_eq(member_fetch(m, 10), "0-9:1");
    member_ack(m, 0, 1, SHARE_ACK_ACCEPT);
    member_ack(m, 4, 5, SHARE_ACK_RELEASE);
    member_ack(m, 6, 6, SHARE_ACK_REJECT);
    member_ack(m, 7, 9, SHARE_ACK_ACCEPT);
    return m;
}

static void expect_totals(void)
{
    struct share_stats s = world_stats();
    ck_assert(s.accepted == 5 && s.discarded == 1 && s.redeliveries == 2);
}

static void expect_state(void)
{
    expect_totals();
    ck_assert_str_eq(member_fetch(member_new("b"), 4), "2-3:1 4-5:2");
}

static bool is_flushed(int broker)
{
    const struct partition *p = world_replica(broker, "t", 0);
    return p != NULL &&
           p->flush.state.index.v ==
               world_replica(world_leader("t", 0), "t", 0)->log.last.v;
}

static void await_flush(void)
{
    WORLD_AWAIT(is_flushed(0) && is_flushed(1) && is_flushed(2));
}

static void lose_power(void)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
        world_restart(i);
    }
}

static void roll_segments(void)
{
    world_set_topic("t", "segment.bytes", "5000");
    world.value_bytes = 300;
    world_produce(0, 4, 10);
    await_flush();
}

TEST_CASE("share_survival", .timeout = 300, .setup = world_begin,
          .teardown = world_end);

TEST(test_survival__failover)
{
    make_state();
    world_kill(0);
    expect_state();
}

/* KAFKA-20330. Recovers from the WAL (_i = 0), or from a snapshot and the
 * segment index after it (1). */
TEST(test_survival__power_loss, 0, 2)
{
    if (_i == 1) {
        await_flush();
    }
    make_state();
    if (_i == 1) {
        await_flush();
    }
    lose_power();
    struct share_member *m = member_new("a");
    m->request.share_session_epoch = 5;
    ck_assert_int_eq(member_try_ack(m, 2, 3, 1), KAFKA_SHARE_SESSION_NOT_FOUND);
    m->request.share_session_epoch = 0;
    member_fetch(m, 0);
    ck_assert_int_eq(member_try_ack(m, 2, 3, 1), KAFKA_INVALID_RECORD_STATE);
    expect_state();
}

TEST(test_survival__an_isolated_leader_confirms_nothing)
{
    struct share_member *m = make_state();
    sim_net_cut_both(world.sim, world.brokers[0].node, world.brokers[1].node);
    sim_net_cut_both(world.sim, world.brokers[0].node, world.brokers[2].node);
    ck_assert_int_eq(member_try_ack(m, 2, 3, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_ne(world_leader("t", 0), 0);
    sim_net_heal_all(world.sim);
    world_run_ms(5000);
    /* Broker 0 must have dropped the failed acknowledgement. */
    world_move_to(0);
    expect_state();
}

TEST(test_survival__backoff)
{
    world_set_group("share.retry.backoff.ms", "20000");
    make_state();
    uint64_t due = sim_now_ns(world.sim) + 20 * SIM_S;
    world_kill(0);
    struct share_member *m = member_new("b");
    ck_assert_str_eq(member_fetch(m, 10), "2-3:1");
    sim_run_until(world.sim, due - SIM_S / 2);
    ck_assert_str_eq(member_fetch(m, 10), "");
    sim_run_until(world.sim, due);
    ck_assert_str_eq(member_fetch(m, 10), "4-5:2");
}

static bool is_compacted(int broker)
{
    return segments_compacted(&world_replica(broker, "t", 0)->segments).v >= 20;
}

/* If _i is 1, newer records replace the unfinished records (KAFKA-17351). */
TEST(test_survival__compaction, 0, 2)
{
    world_set_topic("t", "cleanup.policy", "compact");
    make_state();
    world.next_key = _i == 0 ? 7 : 0;
    roll_segments();
    WORLD_AWAIT(is_compacted(0) && is_compacted(1) && is_compacted(2));
    lose_power();
    if (_i == 0) {
        expect_state();
    } else {
        ck_assert_str_eq(member_fetch(member_new("b"), 4), "10-13:1");
        WORLD_AWAIT(world_stats().start_offset == 10);
    }
}

/* Delivery state survives when retention deletes the segments with its control
 * entries. */
TEST(test_survival__retention)
{
    make_state();
    roll_segments();
    world_set_topic("t", "retention.bytes", "5000");
    WORLD_AWAIT(world_stats().start_offset == 30);
    await_flush();
    lose_power();
    ck_assert_str_eq(member_fetch(member_new("b"), 4), "30-33:1");
    WORLD_AWAIT(world_stats().expired == 24);
    expect_totals();
}

/* After the restart the entries are not in memory, so files are copied. */
TEST(test_survival__replica_move, 0, 2)
{
    make_state();
    if (_i == 1) {
        roll_segments();
    }
    await_flush();
    lose_power();
    world_move_to(1);
    world_move_to(2);
    expect_state();
}

TEST(test_survival__replica_move_without_segments)
{
    make_state();
    world_delete_records(10);
    await_flush();
    lose_power();
    world_move_to(1);
    ck_assert_uint_eq(world_replica(1, "t", 0)->flush.state.slots, 0);
    world_move_to(2);
    lose_power();
    expect_totals();
    world_produce(0, 1, 2);
    ck_assert_str_eq(member_fetch(member_new("b"), 4), "10-11:1");
}

static int n_corrupted;

/* Flips a bit in the snapshot, or in the last control entry of the segment
 * index. */
static void corrupt(void *suffix, const char *path, uint64_t size)
{
    if (strstr(path, "/t-0.") != NULL && strstr(path, suffix) != NULL) {
        ck_assert(sim_disk_flip(world.brokers[2].node, path, size - 60, 0));
        n_corrupted++;
    }
}

TEST(test_survival__repair, 0, 2)
{
    char suffixes[][16] = {".producers", ".side"};
    await_flush();
    make_state();
    if (_i == 0) {
        roll_segments();
    }
    await_flush();
    world_kill(2);
    n_corrupted = 0;
    sim_disk_list(world.brokers[2].node, corrupt, suffixes[_i]);
    ck_assert_int_gt(n_corrupted, 0);
    world_restart(2);
    world_move_to(2);
    expect_state();
}

/* The index of the group's coordinator; negative while there is none. */
static int find_coordinator(void)
{
    struct find_coordinator_request q = {.key = WIRE_STR("g")};
    struct find_coordinator_response a;
    world_request(0, API_FIND_COORDINATOR, 1, &q, &a);
    return a.error_code == KAFKA_NONE ? a.node_id - 1 : -1;
}

static bool resets_to(int64_t offset)
{
    struct alter_share_group_offsets_request_partition p = {0, offset};
    struct alter_share_group_offsets_request_topic t = {WIRE_STR("t"), &p, 1};
    struct alter_share_group_offsets_request q = {WIRE_STR("g"), &t, 1};
    struct alter_share_group_offsets_response a;
    WORLD_AWAIT(find_coordinator() >= 0);
    world_run_ms(1000);
    world_request(find_coordinator(), API_ALTER_SHARE_GROUP_OFFSETS, 0, &q, &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    return a.responses[0].partitions[0].error_code == KAFKA_NONE;
}

/* State epochs are offsets in the offsets topic, which restart at zero. The
 * test runs with each leader, so that the calls are local once and otherwise
 * remote. */
TEST(test_survival__deletion_of_the_offsets_topic, 0, WORLD_BROKERS)
{
    struct wire_str name = WIRE_STR("__consumer_offsets");
    struct delete_topics_request q = {
        .topic_names = &name, .n_topic_names = 1, .timeout_ms = 10000};
    struct delete_topics_response a;
    world_move_to(_i);
    for (int i = 0; i < 5; i++) {
        resets_to(1);
    }
    world_request(0, API_DELETE_TOPICS, 4, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
    ck_assert_int_eq(world_stats().start_offset, 1);
    ck_assert(!resets_to(2));
    ck_assert(resets_to(3));
    ck_assert_int_eq(world_stats().start_offset, 3);
}
