/* Single rules of delivery and of the replicated table. A KAFKA number names a
 * bug that Apache Kafka had in the same rule. */
#include <stdio.h>

#include "config/iso_duration.h"
#include "partition/state_snapshot.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/delivery_world.h"

/* The ranges as "first-last:count ...". */
static const char *granted(void)
{
    static char text[4096];
    const struct share_acquired *r = (const void *)grant.ranges.data;
    size_t at = 0;
    text[0] = '\0';
    for (size_t i = 0; i < grant.ranges.size / sizeof *r; i++) {
        at += (size_t)snprintf(text + at, sizeof text - at, "%s%d-%d:%d",
                               i > 0 ? " " : "", (int)r[i].first,
                               (int)r[i].last, r[i].count);
    }
    return text;
}

static const char *acquire(uint64_t member, int32_t n)
{
    acquire_as(member, (struct share_demand){n, INT32_MAX, n, true, false});
    return granted();
}

static enum kafka_error try_ack(uint64_t member, int64_t first, int64_t last,
                                uint8_t type)
{
    return delivery_acknowledge(&d, member,
                                &(struct share_ack){first, last, type}, 1);
}

static void ack(int64_t first, int64_t last, uint8_t type)
{
    ck_assert_int_eq(try_ack(1, first, last, type), KAFKA_NONE);
    commit();
}

static void pass(int64_t ms)
{
    d.now_ms += ms;
    d.wall_ms += ms;
    delivery_advance(&d, 0);
}

static void setup(void)
{
    delivery_world_begin();
}

static void teardown(void)
{
    delivery_world_end();
}

TEST_CASE("delivery", .timeout = 300, .setup = setup, .teardown = teardown);

TEST(test_acquire__rounds_up_to_batches_and_splits_ranges)
{
    acquire_as(1, (struct share_demand){35, INT32_MAX, 20, false, false});
    ck_assert_str_eq(granted(), "0-19:1 20-39:1");
    ck_assert_int_eq(grant.bytes, 4);
    acquire_as(1, (struct share_demand){35, 0, 20, false, true});
    ck_assert_str_eq(granted(), "");
}

/* KAFKA-19954, KAFKA-18494 */
TEST(test_failover__resumes_inside_a_batch_and_fills_holes)
{
    acquire(1, 30);
    ack(0, 3, SHARE_ACK_ACCEPT);
    ack(12, 14, SHARE_ACK_ACCEPT);
    ack(20, 21, SHARE_ACK_RELEASE);
    fail_over();
    ck_assert_str_eq(acquire(2, 20), "4-11:1 15-19:1 20-21:2 22-26:1");
}

/* KAFKA-19953 */
TEST(test_release__takes_only_the_members_part_of_a_batch)
{
    acquire(1, 3);
    acquire(2, 3);
    acquire(1, 3);
    delivery_release(&d, 1);
    ck_assert_str_eq(acquire(3, 7), "0-2:2 6-8:2 9-9:1");
}

/* KAFKA-17351 */
TEST(test_acquire__finishes_compacted_and_aborted_batches)
{
    acquire(1, 10);
    ack(0, 9, SHARE_ACK_RELEASE);
    extent.batches += 2;
    batches[3].skipped = true;
    ck_assert_str_eq(acquire(1, 20), "20-29:1 40-49:1");
    ck_assert_int_eq(grant.bytes, 2);
    commit();
    ck_assert_int_eq(table.states->map.start, 20);
}

TEST(test_acquire__a_slow_record_stalls_nothing_and_costs_one_range)
{
    acquire(2, 1);
    for (int64_t next = 1; next < extent.end; next += grant.n_records) {
        ck_assert_str_ne(acquire(1, 500), "");
        ck_assert_int_le(grant.n_records, 99);
        ack(next, next + grant.n_records - 1, SHARE_ACK_ACCEPT);
        ck_assert_uint_eq(d.map.n + table.states->map.n, 4);
    }
}

/* KAFKA-19555 */
TEST(test_acquire__pauses_at_the_limit_of_ranges)
{
    struct share_ack acks[100];
    d.policy.backoff_ms = 1000;
    for (int64_t next = 0; acquire(1, 100)[0] != '\0';) {
        for (int i = 0; i < 100; i++, next++) {
            acks[i] = (struct share_ack){next, next, (uint8_t)(2 - i % 2)};
        }
        ck_assert_int_eq(delivery_acknowledge(&d, 1, acks, 100), KAFKA_NONE);
        commit();
    }
    ck_assert_uint_eq(d.map.n, LIMIT_SHARE_RANGES + 1);
    pass(1000);
    ck_assert_str_eq(acquire(1, 2), "0-0:2 2-2:2");
    d.crowded = true;
    acquire(1, 100);
    ck_assert_int_eq(grant.n_records, 48); /* up to offset 99 */
}

/* KAFKA-17541. The consumer crashes whenever it gets offset 17. */
TEST(test_acquire__a_poison_record_fails_alone, 0, 2)
{
    extent.end = 40;
    d.policy.count_limit = _i == 0 ? 3 : 5;
    while (acquire(1, 40)[0] != '\0') {
        const struct share_acquired *r = (const void *)grant.ranges.data;
        if (share_map_find(&d.map, 17).state != DELIVERY_ACQUIRED ||
            r->first > 17) {
            ack(r->first, r->first + grant.n_records - 1, SHARE_ACK_ACCEPT);
        }
        pass(LOCK_MS);
    }
    commit();
    ck_assert_uint_eq(table.states->totals.discarded, 1);
    ck_assert_uint_eq(table.states->totals.accepted, 39);
}

TEST(test_acknowledge__errors)
{
    const struct share_ack overlapping[] = {{5, 6, 1}, {6, 7, 1}};
    ck_assert_int_eq(try_ack(1, 0, 0, 1), KAFKA_INVALID_RECORD_STATE);
    acquire(1, 10);
    ack(0, 1, SHARE_ACK_ACCEPT);
    ack(0, 2, SHARE_ACK_ACCEPT); /* partly below the start offset */
    ack(4, 4, SHARE_ACK_ACCEPT);
    ck_assert_int_eq(try_ack(1, 4, 4, 1), KAFKA_INVALID_RECORD_STATE);
    ck_assert_int_eq(try_ack(2, 5, 5, 1), KAFKA_INVALID_RECORD_STATE);
    ck_assert_int_eq(try_ack(1, 5, INT64_MAX, 1), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(delivery_acknowledge(&d, 1, overlapping, 2),
                     KAFKA_INVALID_REQUEST);
    d.policy.may_renew = false;
    ck_assert_int_eq(try_ack(1, 5, 5, SHARE_ACK_RENEW),
                     KAFKA_INVALID_RECORD_STATE);
    ck_assert_int_eq(d.summary.acquired, 6);
}

TEST(test_delay__of_the_group_needs_no_ranges)
{
    d.policy.delay_ms = 500;
    batches[2].timestamp += 100;
    pass(499);
    ck_assert_str_eq(acquire(1, 30), "");
    ck_assert(d.map.n == 1 && delivery_idle_ms(&d) == 1);
    pass(1);
    ck_assert_str_eq(acquire(1, 30), "0-19:1");
    d.policy.delay_ms = 0;
    ck_assert_str_eq(acquire(1, 30), "20-49:1");
}

TEST(test_delay__a_future_timestamp_blocks_nothing)
{
    d.policy.delay_ms = 500;
    batches[0].timestamp = INT64_MAX;
    pass(500);
    ck_assert_str_eq(acquire(1, 10), "10-19:1");
    pass(500);
    ck_assert_str_eq(acquire(1, 10), "0-9:1");
}

TEST(test_delay__of_a_record_survives_a_failover)
{
    share_ranges_push(&extent.times,
                      (struct share_range){
                          .first = 3, .last = 4, .until_ms = d.wall_ms + 700});
    ck_assert_str_eq(acquire(1, 6), "0-2:1 5-7:1");
    ack(5, 7, SHARE_ACK_ACCEPT);
    fail_over();
    pass(699);
    ck_assert_str_eq(acquire(1, 4), "0-2:1 8-8:1");
    pass(1);
    ck_assert_str_eq(acquire(1, 3), "3-4:1 9-9:1");
}

/* The leader stays (_i = 0), or changes (1). */
TEST(test_waits__do_not_grow_when_the_clock_goes_back, 0, 2)
{
    d.policy.backoff_ms = 100;
    pass(3600000);
    acquire(1, 10);
    ack(0, 9, SHARE_ACK_RELEASE);
    d.policy.delay_ms = 500;
    batches[1].timestamp = d.wall_ms;
    ck_assert_str_eq(acquire(1, 10), "");
    d.wall_ms -= 1800000;
    if (_i == 1) {
        d.advanced_wall_ms = d.wall_ms;
        fail_over();
    }
    pass(0);
    pass(99);
    ck_assert_str_eq(acquire(1, 10), "20-29:1");
    pass(1);
    ck_assert_str_eq(acquire(1, 10), "0-9:2");
    pass(499);
    ck_assert_str_eq(acquire(1, 10), "10-19:1");
}

static int64_t start_after(enum share_entry_kind kind, int64_t epoch,
                           int64_t start)
{
    apply_entry((struct share_entry){kind, GROUP, epoch, start, {0}});
    return table.states->map.n > 0 ? table.states->map.start : -1;
}

TEST(test_table__epochs_fence_late_entries)
{
    acquire(1, 10);
    ck_assert_int_eq(try_ack(1, 0, 9, SHARE_ACK_ACCEPT), KAFKA_NONE);
    ck_assert_int_eq(start_after(SHARE_ENTRY_INITIALIZE, 3, 7), 0);
    ck_assert_int_eq(start_after(SHARE_ENTRY_RESET, 2, 7), 0);
    ck_assert_int_eq(start_after(SHARE_ENTRY_RESET, 4, 5), 5);
    commit(); /* commits the acknowledgement from before the reset */
    ck_assert_int_eq(start_after(SHARE_ENTRY_RESET, 4, 6), 5);
    ck_assert_int_eq(start_after(SHARE_ENTRY_DELETE, 6, 0), -1);
    fail_over();
    ck_assert_int_eq(start_after(SHARE_ENTRY_INITIALIZE, 6, 7), -1);
    ck_assert_int_eq(start_after(SHARE_ENTRY_INITIALIZE, 7, -1), -1);
    ck_assert_int_eq(start_after(SHARE_ENTRY_START, 7, 8), 8);
    ck_assert_int_eq(start_after(SHARE_ENTRY_START, 7, 9), 8);
}

TEST(test_table__bounds_live_and_deleted_groups)
{
    int counts[2] = {0};
    for (int i = 0; i < 4 * LIMIT_SHARE_GROUPS; i++) {
        apply_entry((struct share_entry){
            .kind = i % 2 == 0 ? SHARE_ENTRY_INITIALIZE : SHARE_ENTRY_DELETE,
            .group = {(const char *)&i, sizeof i}});
    }
    fail_over();
    for (const struct share_state *s = table.states; s != NULL; s = s->next) {
        counts[s->deleted]++;
    }
    ck_assert(counts[0] == LIMIT_SHARE_GROUPS && counts[1] == counts[0]);
    ck_assert_ptr_nonnull(share_table_find(&table, GROUP));
}

TEST(test_snapshot__detects_every_flip_and_truncation)
{
    struct producers *producers = producers_new();
    struct buffer b = {0};
    state_snapshot_save(producers, &table, &b);
    ck_assert_int_eq(state_snapshot_verify(b.data, b.size), ERR_OK);
    for (size_t i = 0; i < b.size; i++) {
        ck_assert_int_eq(state_snapshot_verify(b.data, i), ERR_CORRUPT);
        b.data[i] ^= 1;
        ck_assert_int_eq(state_snapshot_verify(b.data, b.size), ERR_CORRUPT);
        b.data[i] ^= 1;
    }
    buffer_free(&b);
    producers_free(producers);
}

TEST(test_reset__durations)
{
    static const char *const wrong[] = {
        "",    "P",     "PT",     "P1DT",   "1H",
        "P1H", "PT-1S", "PT1S1M", "PT1.5H", "P99999999999D"};
    int64_t ms;
    ck_assert(iso_duration_parse("P1DT2H3M4.5S", &ms) && ms == 93784500);
    ck_assert(iso_duration_parse("pt0s", &ms) && ms == 0);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        ck_assert_msg(!iso_duration_parse(wrong[i], &ms), "%s", wrong[i]);
    }
}
