/* share.ordering=key on whole brokers. test_delivery_model has the rules. */
#include <stdio.h>

#include "base/feature_level.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/share/share_window.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

/* Produces a batch with the keys 0 to n - 1. */
static void produce_keys(int n)
{
    world.next_key = 0;
    world_produce(0, 1, n);
}

static void begin(void)
{
    world_begin();
    world_set_group("share.ordering", "key");
}

static const char *await_records(struct share_member *m)
{
    const char *got;
    WORLD_AWAIT((got = member_fetch(m, 100))[0] != '\0');
    return got;
}

/* Leaves key 0 with the offsets 0, 2 and 4, and key 1 with 3 and 5. Offset 0 is
 * locked, and has failed once. */
static struct share_member *make_state(void)
{
    struct share_member *m = member_new("a");
    for (int i = 0; i < 3; i++) {
        produce_keys(2);
    }
    ck_assert_str_eq(member_fetch(m, 100), "0-1:1");
    member_ack(m, 0, 0, SHARE_ACK_RELEASE);
    ck_assert_str_eq(member_fetch(m, 100), "0-0:2");
    member_ack(m, 1, 1, SHARE_ACK_ACCEPT);
    return m;
}

/* What a new leader must deliver after make_state. */
static void expect_order(void)
{
    struct share_member *m = member_new("b");
    ck_assert_str_eq(await_records(m), "0-0:2 3-3:1");
    ck_assert_str_eq(member_fetch(m, 100), "");
    member_ack(m, 3, 3, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(await_records(m), "5-5:1");
    member_ack(m, 0, 0, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(await_records(m), "2-2:1");
}

static void restart_all(void)
{
    world_run_ms(10000);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
        world_restart(i);
    }
}

TEST_CASE("share_order", .timeout = 300, .setup = begin, .teardown = world_end);

TEST(test_order__failover)
{
    make_state();
    world_kill(0);
    expect_order();
}

TEST(test_order__move)
{
    make_state();
    world_move_to(1);
    expect_order();
}

TEST(test_order__a_key_is_not_freed_before_the_commit)
{
    struct share_member *m = make_state(), *other = member_new("c");
    ck_assert_str_eq(member_fetch(other, 100), "3-3:1");
    sim_net_cut_both(world.sim, world.brokers[0].node, world.brokers[1].node);
    sim_net_cut_both(world.sim, world.brokers[0].node, world.brokers[2].node);
    member_piggyback(m, 0, 0, SHARE_ACK_ACCEPT);
    member_send(m, 0, 0);
    world_run_ms(50);
    ck_assert_str_eq(member_fetch(other, 100), "");
    world_kill(0);
    expect_order();
}

TEST(test_order__the_commit_wakes_a_waiting_fetch)
{
    struct share_member *m = make_state(), *other = member_new("c");
    ck_assert_str_eq(member_fetch(other, 100), "3-3:1");
    member_send(other, 100, 20000);
    world_run_ms(500);
    uint64_t before = sim_now_ns(world.sim);
    member_ack(m, 0, 0, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(member_receive(other), "2-2:1");
    ck_assert_uint_lt(sim_now_ns(world.sim) - before, 200 * SIM_MS);
}

/* The burst is longer than one read. In variant 1 a single record exceeds what
 * an acquisition gathers from several reads. */
TEST(test_order__other_keys_overtake_a_busy_key, 0, 2)
{
    struct share_member *m = member_new("a");
    int burst = _i == 0 ? 60 : 12, accepted = 0;
    char others[32], busy[32];
    world.value_bytes = _i == 0 ? 40000 : 200000;
    for (int i = 0; i < burst; i++) {
        produce_keys(1);
    }
    world.value_bytes = 10;
    world_produce(0, 1, 50);
    snprintf(others, sizeof others, "%d-%d:1", burst, burst + 49);
    for (const char *got; strcmp(got = await_records(m), others) != 0;
         accepted++) {
        snprintf(busy, sizeof busy, "%d-%d:1", accepted, accepted);
        ck_assert_str_eq(got, busy);
        ck_assert_int_lt(accepted, 2);
        member_ack(m, accepted, accepted, SHARE_ACK_ACCEPT);
    }
    snprintf(busy, sizeof busy, "%d-%d:1", accepted, accepted);
    ck_assert_str_eq(await_records(m), busy);
}

TEST(test_order__backoff)
{
    struct share_member *m = make_state();
    world_set_group("share.retry.backoff.ms", "20000");
    member_ack(m, 0, 0, SHARE_ACK_RELEASE);
    world_kill(0);
    m = member_new("b");
    ck_assert_str_eq(member_fetch(m, 100), "3-3:1");
    member_ack(m, 3, 3, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(member_fetch(m, 100), "5-5:1");
    member_ack(m, 5, 5, SHARE_ACK_ACCEPT);
    struct share_stats s = world_stats();
    ck_assert(s.ordered && s.blocked == 2 && s.next_due_ms > 0);
    ck_assert(s.blocking_offset == 0 && s.blocked_behind == 2);
    ck_assert_str_eq(await_records(m), "0-0:3");
}

TEST(test_order__a_dead_letter_blocks_until_it_is_written)
{
    struct share_member *m = make_state();
    world_create("dlq.g", 1);
    world_set_group("errors.deadletterqueue.topic.name", "dlq.g");
    member_ack(m, 0, 0, SHARE_ACK_REJECT);
    world_run_ms(1000);
    ck_assert_str_eq(member_fetch(m, 100), "3-3:1");
    world_set_topic("dlq.g", "errors.deadletterqueue.group.enable", "true");
    ck_assert_str_eq(await_records(m), "2-2:1");
    ck_assert_int_eq(world_stats().dead_letters, 1);
}

static void roll_segments(void)
{
    world_set_topic("t", "segment.bytes", "5000");
    world.value_bytes = 300;
    world.next_key = 100;
    world_produce(0, 4, 10);
}

static bool is_compacted(void)
{
    return segments_compacted(&world_replica(0, "t", 0)->segments).v >= 6;
}

/* Compaction removes a record that blocks others, and a blocked one. */
TEST(test_order__compaction)
{
    world_set_group("share.record.lock.duration.ms", "60000");
    struct share_member *m = make_state();
    ck_assert_str_eq(member_fetch(m, 100), "3-3:1");
    roll_segments();
    WORLD_AWAIT((member_fetch(m, 100), world_stats().in_flight == 42));
    world_set_topic("t", "cleanup.policy", "compact");
    WORLD_AWAIT(is_compacted());
    world_run_ms(2000);
    ck_assert_str_eq(member_fetch(m, 100), "");
    member_ack(m, 3, 3, SHARE_ACK_RELEASE);
    ck_assert_str_eq(await_records(m), "5-5:1");
    member_ack(m, 0, 0, SHARE_ACK_RELEASE);
    ck_assert_str_eq(await_records(m), "4-4:1");
}

TEST(test_order__deleted_records_free_their_keys)
{
    struct share_member *m = make_state();
    ck_assert_str_eq(member_fetch(m, 100), "3-3:1");
    world_delete_records(3);
    ck_assert_str_eq(member_fetch(m, 100), "");
    member_ack(m, 0, 0, SHARE_ACK_RELEASE);
    ck_assert_str_eq(await_records(m), "4-4:1");
    ck_assert_int_eq(world_stats().expired, 2);
}

TEST(test_order__aborted_records_block_nothing)
{
    world_set_group("share.isolation.level", "read_committed");
    WORLD_AWAIT(world_init_producer());
    for (int i = 0; i < 4; i++) {
        produce_keys(1);
        world_end_transaction(i % 2 == 1);
    }
    struct share_member *m = member_new("a");
    ck_assert_str_eq(await_records(m), "2-2:1");
    ck_assert_str_eq(member_fetch(m, 100), "");
    member_ack(m, 2, 2, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(await_records(m), "6-6:1");
}

TEST(test_order__tiered_history)
{
    world_end();
    world_begin_with_store(
        "tier.url=file:///bucket\ntier.check.interval.ms=500\n"
        "tier.upload.interval.ms=100\nlog.retention.check.interval.ms=100\n");
    world_set_group("share.ordering", "key");
    world_set_topic("t", "remote.storage.enable", "true");
    world_set_topic("t", "local.retention.ms", "1");
    make_state();
    roll_segments();
    for (int i = 0; i < WORLD_BROKERS; i++) {
        WORLD_AWAIT(partition_local_start(world_replica(i, "t", 0)).v > 6);
    }
    restart_all();
    struct share_member *m = member_new("b");
    const char *got;
    WORLD_AWAIT((got = member_fetch(m, 2))[0] != '\0');
    ck_assert_str_eq(got, "0-0:2 3-3:1");
    member_ack(m, 0, 0, SHARE_ACK_ACCEPT);
    WORLD_AWAIT((got = member_fetch(m, 1))[0] != '\0');
    ck_assert_str_eq(got, "2-2:1");
}

TEST(test_order__can_be_turned_off_and_on)
{
    struct share_member *m = make_state();
    ck_assert_str_eq(member_fetch(m, 100), "3-3:1");
    world_set_group("share.ordering", "none");
    ck_assert_str_eq(await_records(m), "2-2:1 4-5:1");
    world_set_group("share.ordering", "key");
    produce_keys(1);
    member_ack(m, 4, 4, SHARE_ACK_ACCEPT);
    member_ack(m, 0, 0, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(member_fetch(m, 100), "");
    member_ack(m, 2, 2, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(await_records(m), "6-6:1");
}

/* Appends a compressed batch whose records have the same key, or none. */
static void produce_same(const char *key, int n)
{
    struct batch_builder b;
    const uint8_t *bytes;
    size_t size;
    batch_builder_init(&b, CODEC_LZ4);
    for (int i = 0; i < n; i++) {
        batch_builder_add(&b, -1, key, key != NULL ? 1 : -1, "v", 1, NULL, 0);
    }
    ck_assert_int_eq(batch_builder_finish(&b, &bytes, &size), ERR_OK);
    world_append(0, (struct wire_records){.p = bytes, .n = (int32_t)size});
    batch_builder_free(&b);
}

TEST(test_order__records_without_a_key_are_unordered)
{
    produce_same("a", 3);
    produce_same(NULL, 3);
    ck_assert_str_eq(member_fetch(member_new("a"), 100), "0-0:1 3-5:1");
}

TEST(test_order__new_records_wait_at_the_limit)
{
    struct share_member *m = member_new("a");
    for (int i = 0; i < 4; i++) {
        produce_same("a", LIMIT_SHARE_ORDERED_RECORDS / 4);
    }
    produce_same("b", 2);
    ck_assert_str_eq(await_records(m), "0-0:1");
    ck_assert_int_lt(m->response.responses->partitions->records.n, 200);
    WORLD_AWAIT(member_fetch(m, 100)[0] == '\0' &&
                world_stats().limits == 1 << SHARE_LIMIT_BLOCKED);
    ck_assert_int_eq(world_stats().blocked_behind,
                     LIMIT_SHARE_ORDERED_RECORDS - 1);
    member_ack(m, 0, 0, SHARE_ACK_ACCEPT);
    ck_assert_str_eq(await_records(m), "1-1:1");
    ck_assert_str_eq(await_records(m), "100000-100000:1");
}

#define READ_MEMORY (1 << 20)
#define HOGS (WORLD_SESSIONS - 1)

static struct partition_shard *leader_shard(void)
{
    return world_replica(0, "t", 0)->shard;
}

/* Starts an ordered group, and returns its only member. */
static struct share_member *start_group(int i)
{
    const char *name = arena_printf(&world.arena, "hog%d", i);
    ck_assert_int_eq(world_try_set(true, name, "share.ordering", "key"),
                     KAFKA_NONE);
    ck_assert_int_eq(world_call(SHARE_CALL_INITIALIZE, name, 0, 1, 0),
                     KAFKA_NONE);
    struct share_member *m = member_new("a");
    m->request.group_id = wire_str_of(name);
    return m;
}

/* Fetches until the group has read as many keys as it may. */
static void fill_table(struct share_member *m)
{
    ck_assert_str_eq(await_records(m), "0-0:1");
    for (int i = 0; i < 3; i++) {
        ck_assert_str_eq(member_fetch(m, 100), "");
    }
}

TEST(test_order__groups_share_the_memory_for_keys)
{
    leader_shard()->options.read_bytes_max = READ_MEMORY;
    produce_same("a", 20000);
    for (int i = 0; i < HOGS; i++) {
        fill_table(start_group(i));
    }
    struct share_member *m = member_new("a");
    fill_table(m);
    struct share_stats s = world_stats();
    ck_assert_int_lt(s.blocked, 1000);
    ck_assert_int_eq(s.limits, 1 << SHARE_LIMIT_BLOCKED);
    world_run_ms(2000); /* until the windows are dropped */
    uint64_t used = fetch_read_bytes(&leader_shard()->fetch);
    ck_assert(used > READ_MEMORY / 8 && used <= READ_MEMORY / 4);

    /* The group passes the end of its first table, in order. */
    for (int i = 0; i < s.blocked + 2; i++) {
        member_ack(m, i, i, SHARE_ACK_ACCEPT);
        ck_assert_str_eq(await_records(m),
                         arena_printf(&world.arena, "%d-%d:1", i + 1, i + 1));
    }
    /* Idle groups give memory back. */
    WORLD_AWAIT(fetch_read_bytes(&leader_shard()->fetch) <= READ_MEMORY / 8);
}

#define WINDOWS 50
static struct share_window *windows[WINDOWS];

static void read_windows(struct env *env, void *arg)
{
    const struct share_policy policy = {.orders_keys = true};
    struct partition *p = arg;
    for (int i = 0; env == p->env && i < WINDOWS; i++) {
        windows[i] = share_window_read(p, 0, 1 << 20, &policy);
    }
}

static void drop_windows(struct env *env, void *arg)
{
    const struct partition *p = arg;
    for (int i = 0; env == p->env && i < WINDOWS; i++) {
        ck_assert(windows[i]->ready && windows[i]->extent.end > 0);
        share_window_drop(&windows[i]);
    }
}

static void on_both_shards(void (*call)(struct env *, void *), void *arg)
{
    sim_node_call(world.brokers[0].node, 0, call, arg);
    sim_node_call(world.brokers[0].node, 1, call, arg);
}

TEST(test_order__concurrent_reads_stay_within_the_memory)
{
    struct partition *p = world_replica(0, "t", 0);
    leader_shard()->options.read_bytes_max = READ_MEMORY;
    produce_same("a", 5000);
    on_both_shards(read_windows, p);
    world_run_ms(2000);
    ck_assert_uint_le(fetch_read_bytes(&p->shard->fetch), READ_MEMORY);
    on_both_shards(drop_windows, p);
}

TEST(test_order__is_rejected_with_a_time_header)
{
    const char *header = "share.delivery.time.header";
    ck_assert_int_eq(world_try_set(true, "g", header, "at"),
                     KAFKA_INVALID_CONFIG);
    world_set_group("share.ordering", "none");
    world_set_group(header, "at");
    ck_assert_int_eq(world_try_set(true, "g", "share.ordering", "key"),
                     KAFKA_INVALID_CONFIG);
}

TEST(test_order__is_rejected_until_the_upgrade_is_finalized)
{
    static const struct levels release = {LEVEL_OLDEST, LEVEL_SCHEMAS - 1};
    world_end();
    world_begin_at(&release);
    ck_assert_int_eq(world_try_set(true, "g", "share.ordering", "key"),
                     KAFKA_INVALID_CONFIG);
    ck_assert_int_eq(world_stats().start_offset, 0);
}
