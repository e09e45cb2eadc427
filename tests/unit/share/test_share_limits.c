/* What share groups may cost the rest of a broker, on simulated brokers. */
#include "net/front.h"
#include "net/route/router_impl.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/share/share_queue.h"
#include "schema/fetch.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

static struct partition *leader(void)
{
    return world_replica(world_leader("t", 0), "t", 0);
}

TEST_CASE("share_limits", .timeout = 300, .setup = world_begin,
          .teardown = world_end);

/* Each response waits for an acknowledgement, and holds its records meanwhile.
 * A shard of the gateway has memory for only one response. */
TEST(test_gateway__locks_nothing_while_its_memory_is_used_up)
{
    struct broker *gateway = world.brokers[1].broker;
    struct share_member *members[WORLD_SESSIONS];
    unsigned served = 0;
    world.value_bytes = 100000;
    world_produce(0, 3 * WORLD_SESSIONS, 1);
    for (unsigned i = 0; i < broker_n_shards(gateway); i++) {
        broker_shard(gateway, i)->clients->router->relayed_max = 100000;
    }
    for (int i = 0; i < WORLD_SESSIONS; i++) {
        members[i] = member_at(&"abcdefgh"[i], "b1:9094");
        ck_assert_str_ne(member_fetch(members[i], 1), "");
    }
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_disk_stall(world.brokers[i].node, sim_now_ns(world.sim) + SIM_S);
    }
    for (int i = 0; i < WORLD_SESSIONS; i++) {
        member_piggyback(members[i], i, i, SHARE_ACK_ACCEPT);
        member_send(members[i], 1, 100);
    }
    for (int i = 0; i < WORLD_SESSIONS; i++) {
        served += member_receive(members[i])[0] != '\0';
    }
    ck_assert_uint_le(served, broker_n_shards(gateway));
    ck_assert_int_eq(world_stats().in_flight, served);
    for (int i = 0; i < WORLD_SESSIONS; i++) {
        ck_assert_str_ne(member_fetch(members[i], 1), "");
    }
}

static void set_disk_capacity(uint64_t bytes)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_disk_capacity(world.brokers[i].node, bytes);
    }
    world_run_ms(5000);
}

TEST(test_full_disk__pauses_delivery_but_takes_acknowledgements)
{
    struct share_member *m = member_new("a");
    world_produce(0, 1, 10);
    ck_assert_str_eq(member_fetch(m, 5), "0-4:1");
    set_disk_capacity(1 << 20);
    ck_assert_str_eq(member_fetch(m, 5), "");
    ck_assert_int_eq(world_stats().limits, 1 << SHARE_LIMIT_DISK);
    member_ack(m, 0, 4, SHARE_ACK_ACCEPT);
    set_disk_capacity(0);
    ck_assert_str_eq(member_fetch(member_new("b"), 5), "5-9:1");
}

/* The offset after the batches of a plain Fetch. */
static int64_t fetch_end(int64_t offset)
{
    struct fetch_request_partition p = {.fetch_offset = offset,
                                        .partition_max_bytes = 1 << 20};
    struct fetch_request_topic t = {
        .topic = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    struct fetch_request q = {
        .replica_id = -1, .max_bytes = 1 << 20, .topics = &t, .n_topics = 1};
    struct fetch_response a;
    struct batch_header h;
    world_request(world_leader("t", 0), API_FETCH, 4, &q, &a);
    struct wire_records all = a.responses[0].partitions[0].records;
    for (size_t at = 0; at < (size_t)all.n; at += batch_size(&h)) {
        ck_assert_int_eq(batch_header_read(all.p + at, BATCH_HEADER_SIZE, &h),
                         ERR_OK);
        offset = batch_last_offset(&h).v + 1;
    }
    return offset;
}

static void propose_updates(struct env *env, void *partition)
{
    const struct share_entry entry = {
        .kind = SHARE_ENTRY_UPDATE, .group = WIRE_STR("g"), .epoch = 1};
    log_index index;
    (void)env;
    for (int i = 0; i < 1000; i++) {
        ck_assert(share_propose(partition, &entry, &index));
    }
}

static bool is_flushed(int broker)
{
    return world_replica(broker, "t", 0)->flush.state.index.v ==
           leader()->log.last.v;
}

TEST(test_fetch__does_not_scan_a_long_run_of_acknowledgements)
{
    const struct unit_broker *b = &world.brokers[0];
    unsigned shard =
        shard_owner(broker_shard(b->broker, 0), &leader()->id)->index;
    world_produce(0, 2, 10);
    for (int i = 0; i < 5; i++) {
        sim_node_call(b->node, shard, propose_updates, leader());
        world_run_ms(1000);
    }
    world_produce(0, 1, 10);
    WORLD_AWAIT(is_flushed(0) && is_flushed(1) && is_flushed(2));
    for (int i = 0; i < WORLD_BROKERS; i++) { /* empties the log buffers */
        world_kill(i);
        world_restart(i);
    }
    ck_assert_int_eq(fetch_end(0), 20);
    ck_assert_int_eq(fetch_end(20), 30);
}

/* A rejected initialization must write nothing, because the coordinator retries
 * for as long as the group has members. */
TEST(test_initialize__of_one_group_too_many_writes_nothing)
{
    for (int i = 1; i < LIMIT_SHARE_GROUPS; i++) {
        const char *group = arena_printf(&world.arena, "%d", i);
        ck_assert_int_eq(world_call(SHARE_CALL_INITIALIZE, group, 0, 1, 0),
                         KAFKA_NONE);
    }
    log_index last = leader()->log.last;
    ck_assert_int_eq(world_call(SHARE_CALL_INITIALIZE, "more", 0, 1, 0),
                     KAFKA_GROUP_MAX_SIZE_REACHED);
    ck_assert_uint_eq(leader()->log.last.v, last.v);
    ck_assert_int_eq(world_call(SHARE_CALL_DELETE, "more", 0, 2, 0),
                     KAFKA_NONE);
    ck_assert_int_eq(world_call(SHARE_CALL_RESET, "g", 0, 2, 0), KAFKA_NONE);
    ck_assert_int_eq(world_call(SHARE_CALL_DELETE, "g", 0, 3, 0), KAFKA_NONE);
    ck_assert_int_eq(world_call(SHARE_CALL_INITIALIZE, "more", 0, 3, 0),
                     KAFKA_NONE);
}
