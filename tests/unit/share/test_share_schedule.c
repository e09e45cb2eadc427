/* Scheduled records on simulated brokers. A record's value is its due time. */
#include <stdio.h>

#include "base/codec/be.h"
#include "base/feature_level.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/share/share_queue.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

#define JOBS 24000
#define BATCH 1000
#define DAY_MS INT64_C(86400000)

static bool accepted[2 * JOBS];
static int64_t clock_offset_ms;

static int64_t wall_ms(void)
{
    return env_wall_ms(sim_env(world.brokers[world_leader("t", 0)].node, 0));
}

static void skip_ms(int64_t ms)
{
    clock_offset_ms += ms;
    for (int i = 0; i < WORLD_BROKERS; i++) {
        sim_node_set_wall_offset_ms(world.brokers[i].node, clock_offset_ms);
    }
    world_run_ms(1100);
}

static struct partition *leader(void)
{
    return world_replica(world_leader("t", 0), "t", 0);
}

/* The due times are a permutation of from_ms + i * step_ms. */
static void schedule(int n, int64_t from_ms, int64_t step_ms)
{
    struct batch_builder b;
    int64_t now = wall_ms();
    batch_builder_init(&b, CODEC_LZ4);
    for (int i = 0; i < n; i++) {
        int64_t due = now + from_ms + (int64_t)i * 7919 % n * step_ms;
        char text[24];
        uint8_t key[4], value[8];
        struct record_header h = {
            (const uint8_t *)"at", 2, (uint8_t *)text,
            snprintf(text, sizeof text, "%lld", (long long)due)};
        put_i32(key, world.next_key++);
        put_i64(value, due);
        batch_builder_add(&b, now, key, sizeof key, value, sizeof value, &h, 1);
        if (i % BATCH == BATCH - 1 || i == n - 1) {
            const uint8_t *bytes;
            size_t size;
            ck_assert_int_eq(batch_builder_finish(&b, &bytes, &size), ERR_OK);
            world_append(0,
                         (struct wire_records){.p = bytes, .n = (int32_t)size});
        }
    }
    batch_builder_free(&b);
}

/* Returns the number of records, each of which must be due and new. */
static int check_records(struct wire_records all)
{
    int n = 0;
    int64_t now = wall_ms();
    struct batch_header h;
    for (size_t at = 0; (int64_t)at < all.n; at += batch_size(&h)) {
        struct batch_records records;
        struct batch_record r;
        ck_assert(batch_header_read(all.p + at, BATCH_HEADER_SIZE, &h) ==
                  ERR_OK);
        ck_assert(batch_records_open(&records, all.p + at, batch_size(&h),
                                     LIMIT_BATCH_PLAIN) == ERR_OK);
        for (; batch_records_next(&records, &r); n++) {
            int64_t offset = h.base_offset.v + r.offset_delta;
            if (accepted[offset] || get_i64(r.value) > now) {
                ck_abort_msg("offset %d must not be sent", (int)offset);
            }
            accepted[offset] = true;
        }
        batch_records_close(&records);
    }
    return n;
}

/* Accepts all records that are due, and returns their number. */
static int drain(void)
{
    static int8_t accept = SHARE_ACK_ACCEPT;
    struct share_fetch_request_acknowledgement_batch acks[200];
    struct share_member *m = member_new("a");
    int n_acquired = 0, n_sent = 0;
    for (member_send(m, 200, 1000); member_receive(m)[0] != '\0';
         member_send(m, 200, 1000)) {
        const struct share_fetch_response_partition *p =
            m->response.responses[0].partitions;
        ck_assert_int_gt(p->n_acquired_records, 0);
        for (int i = 0; i < p->n_acquired_records; i++) {
            acks[i] = (struct share_fetch_request_acknowledgement_batch){
                p->acquired_records[i].first_offset,
                p->acquired_records[i].last_offset, &accept, 1};
            n_acquired += (int)(acks[i].last_offset - acks[i].first_offset + 1);
        }
        m->partitions[0].acknowledgement_batches = acks;
        m->partitions[0].n_acknowledgement_batches = p->n_acquired_records;
        n_sent += check_records(p->records);
    }
    m->partitions[0].acknowledgement_batches = NULL;
    unit_client_close(&m->client);
    ck_assert_int_eq(n_sent, n_acquired);
    return n_sent;
}

static void begin(const struct levels *levels)
{
    memset(accepted, 0, sizeof accepted);
    clock_offset_ms = 0;
    world_begin_at(levels);
    world_set_group("share.delivery.time.header", "at");
    world_set_topic("t", "retention.ms", "-1");
    world_set_topic("t", "segment.bytes", "100000");
}

static void restart_all(const struct levels *levels)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
        world.brokers[i].levels = levels;
        world_restart(i);
        WORLD_AWAIT(world.brokers[i].ready);
        world_run_ms(1000);
        ck_assert_int_gt(world_stats().lag, 0);
    }
}

TEST_CASE("share_schedule", .timeout = 300, .teardown = world_end);

TEST(test_schedule__survives_failover_compaction_moves_and_deletion)
{
    begin(NULL);
    schedule(JOBS, DAY_MS / 2, DAY_MS);
    /* The leader finds the scheduled records although no member is fetching. */
    WORLD_AWAIT(world_stats().waiting == JOBS);
    schedule(1, 0, 0);
    ck_assert_int_eq(drain(), 1);
    skip_ms(1000 * DAY_MS);
    ck_assert_int_eq(drain(), 1000);
    ck_assert_int_gt(world_stats().oldest_timestamp, wall_ms() - 5000);

    world_kill(0);
    ck_assert_int_eq(world_stats().waiting, JOBS - 1000);
    ck_assert_uint_eq(leader()->traffic.bytes_out, 0);
    world_restart(0);
    skip_ms(1000 * DAY_MS);
    ck_assert_int_eq(drain(), 1000);
    WORLD_AWAIT(world_leader("t", 0) == 0); /* it would fail a produce */

    world_set_topic("t", "cleanup.policy", "compact,delete");
    world_set_topic("t", "min.cleanable.dirty.ratio", "0.01");
    world.next_key = 500; /* replaces the jobs at offsets 500 to 2499 */
    schedule(2000, 0, 0);
    world.next_key = 2 * JOBS;
    schedule(8000, DAY_MS / 2, 1);
    WORLD_AWAIT(segments_compacted(&world_replica(1, "t", 0)->segments).v >
                JOBS + 2000);
    restart_all(NULL);
    world_move_to(1);
    world_move_to(2);
    ck_assert_int_eq(drain(), 2000);

    int left = 8000;
    for (int i = 100; i < JOBS; i++) {
        left += !accepted[i] && (i < 500 || i >= 2500);
    }
    world_delete_records(100);
    skip_ms(JOBS * DAY_MS);
    ck_assert_int_eq(drain(), left);
    ck_assert_int_eq(world_stats().lag, 0);
}

TEST(test_schedule__is_stored_only_after_the_upgrade_is_finalized)
{
    static const struct levels old = {LEVEL_OLDEST, LEVEL_LINKS};
    begin(&old);
    schedule(JOBS, DAY_MS / 2, DAY_MS);
    schedule(1, 0, 0);
    restart_all(NULL);
    ck_assert_int_eq(drain(), 0);
    ck_assert_int_eq(world_stats().limits, 1 << SHARE_LIMIT_RANGES);
    ck_assert_uint_eq(leader()->shares.table.states->map.n, 1);
    ck_assert_int_eq(
        world_try_set(true, "h", "share.delivery.delay.ms", "2592000000"),
        KAFKA_INVALID_CONFIG);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world.brokers[i].properties =
            arena_printf(&world.arena, "%scluster.finalize.after.ms=20000\n",
                         world.brokers[i].properties);
    }
    restart_all(NULL);
    ck_assert_int_eq(drain(), 0);
    WORLD_AWAIT(world_stats().waiting == JOBS);
    ck_assert_int_eq(drain(), 1);
    restart_all(NULL);
    skip_ms(3000 * DAY_MS);
    ck_assert_int_eq(drain(), 3000);
}

/* A job is due every millisecond, and the member takes one at a time. */
TEST(test_schedule__due_jobs_do_not_starve_higher_offsets)
{
    begin(NULL);
    schedule(3000, 0, 1);
    schedule(1, 0, 0);
    struct share_member *m = member_new("a");
    for (int i = 0; strcmp(member_fetch(m, 1), "3000-3000:1") != 0; i++) {
        ck_assert_int_lt(i, 10);
    }
}

TEST(test_delay__and_backoff_of_thirty_days)
{
    begin(NULL);
    world_set_group("share.delivery.delay.ms", "2592000000");
    world_set_group("share.retry.backoff.ms", "2592000000");
    schedule(1, 0, 0);
    struct share_member *m = member_new("a");
    for (int i = 0; i < 2; i++) {
        skip_ms(29 * DAY_MS);
        ck_assert_str_eq(member_fetch(m, 1), "");
        skip_ms(DAY_MS);
        ck_assert_str_eq(member_fetch(m, 1), i == 0 ? "0-0:1" : "0-0:2");
        member_ack(m, 0, 0, SHARE_ACK_RELEASE);
    }
}

TEST(test_retention__that_ends_before_a_wait_is_reported)
{
    begin(NULL);
    schedule(1000, 3 * DAY_MS, 0);
    skip_ms(DAY_MS);
    world_set_topic("t", "retention.ms", "259200001");
    restart_all(NULL);
    ck_assert_int_eq(world_stats().limits, 0);
    world_set_topic("t", "retention.ms", "259199999");
    WORLD_AWAIT(world_stats().retention_needed_ms == 3 * DAY_MS);
    world_set_topic("t", "retention.ms", "-1");
    world_set_topic("t", "retention.bytes", "1000");
    WORLD_AWAIT(world_stats().limits == 1 << SHARE_LIMIT_RETENTION_BYTES);
}

/* Gives other groups of t-0, whose only replica is the leader, a range for
 * every `step` offsets. With a step of 2, the offsets between them are
 * finished. */
static void add_idle_groups(int n_groups, int64_t n_ranges, int64_t step)
{
    for (int i = 0; i < n_groups; i++) {
        const char *name = arena_printf(&world.arena, "idle%d", i);
        ck_assert_int_eq(
            world_try_set(true, name, "share.delivery.time.header", "at"), 0);
        struct share_table *table = &leader()->shares.table;
        struct buffer b = {0};
        share_entry_encode(&(struct share_entry){.kind = SHARE_ENTRY_INITIALIZE,
                                                 .group = wire_str_of(name),
                                                 .start_offset = -1},
                           &b);
        ck_assert(share_table_apply(table, b.data, b.size));
        buffer_free(&b);
        struct share_ranges list = {0};
        int64_t due = wall_ms() + DAY_MS;
        for (int64_t k = 0; k < n_ranges; k++) {
            share_ranges_push(&list,
                              (struct share_range){.first = k * step,
                                                   .last = k * step,
                                                   .state = DELIVERY_WAITING,
                                                   .until_ms = due + k});
        }
        share_ranges_push(&list, (struct share_range){.first = n_ranges * step,
                                                      .last = SHARE_TAIL_LAST});
        share_map_append(&share_table_find(table, wire_str_of(name))->map,
                         &list);
        share_ranges_free(&list);
        ck_assert_int_eq(world_call(SHARE_CALL_DESCRIBE, name, 0, 0, 0), 0);
    }
}

static uint64_t n_ranges(void)
{
    return share_table_range_count(&leader()->shares.table);
}

TEST(test_idle_groups__do_not_stop_a_group_with_members)
{
    begin(NULL);
    world_move_to(0);
    add_idle_groups(4, LIMIT_SHARE_LARGE_PARTITION_RANGES / 8, 2);
    uint64_t before = n_ranges();
    schedule(JOBS, DAY_MS / 2, DAY_MS);
    schedule(1, 0, 0);
    /* Without members, the group is idle too, and gets no ranges. */
    world_run_ms(1000);
    ck_assert_uint_eq(n_ranges(), before);
    ck_assert_int_eq(drain(), 1);
    ck_assert_int_eq(world_stats().limits, 0);
}

TEST(test_idle_groups__keep_their_times)
{
    begin(NULL);
    world_move_to(0);
    schedule(JOBS, DAY_MS / 2, DAY_MS);
    WORLD_AWAIT(world_stats().waiting == JOBS);
    add_idle_groups(2, LIMIT_SHARE_LARGE_RANGES / 4 * 3, 2);
    world_run_ms(2 * SHARE_IDLE_MS);
    ck_assert_int_eq(world_stats().waiting, JOBS);
    world_set_group("share.delivery.time.header", "other");
    ck_assert_int_eq(drain(), 0);
}

TEST(test_idle_groups__report_the_jobs_that_they_do_not_index)
{
    begin(NULL);
    world_move_to(0);
    add_idle_groups(1, LIMIT_SHARE_LARGE_RANGES, 2);
    world_run_ms(SHARE_IDLE_MS);
    uint64_t before = n_ranges();
    schedule(500, DAY_MS / 4, 1);
    schedule(1000, 3 * DAY_MS, 0);
    schedule(1, 0, 0);
    WORLD_AWAIT(world_stats().waiting == 1500);
    ck_assert_uint_eq(n_ranges(), before);
    skip_ms(DAY_MS);
    ck_assert_int_eq(world_stats().waiting, 1000);
    world_set_topic("t", "retention.ms", "259199999");
    WORLD_AWAIT(world_stats().retention_needed_ms == 3 * DAY_MS);
    world_set_topic("t", "retention.ms", "-1");
    ck_assert_int_eq(drain(), 501);
    ck_assert_int_eq(world_stats().waiting, 1000);
}
