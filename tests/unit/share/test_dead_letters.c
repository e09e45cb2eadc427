/* Dead letters and redrive on simulated brokers. */
#include "partition/partition_impl.h"
#include "partition/share/dead_letter_batch.h"
#include "schema/delete_topics.h"
#include "schema/fetch.h"
#include "schema/redrive_share_group.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

#define DLQ "errors.deadletterqueue."
#define TOPIC "dlq.g"
#define REJECTED "The consumer rejected the record."

/* Each dead letter as "key/value bytes", and the values of KIP-1191's
 * headers. */
static const char *letters[100];

static const char *format(const struct batch_record *r)
{
    const char *text =
        arena_printf(&world.arena, "%.*s/%d", r->key_size,
                     r->key != NULL ? (const char *)r->key : "", r->value_size);
    struct record_header h;
    for (const uint8_t *at = r->headers; batch_record_header(r, &at, &h);) {
        if (wire_str_is((struct wire_str){(const char *)h.key, h.key_size},
                        "__dlq.errors.topic.id")) {
            break;
        }
        text = arena_printf(&world.arena, "%s %.*s", text, h.value_size,
                            (const char *)h.value);
    }
    return text;
}

static void await_letters(int expected)
{
    struct fetch_request_partition p = {.partition_max_bytes = 1 << 20};
    struct fetch_request_topic t = {
        .topic = WIRE_STR(TOPIC), .partitions = &p, .n_partitions = 1};
    struct fetch_request q = {
        .replica_id = -1, .max_bytes = 1 << 20, .topics = &t, .n_topics = 1};
    struct fetch_response a;
    struct batch_header h;
    int n = 0;
    WORLD_AWAIT(world_stats().dead_letters == expected);
    world_request(world_leader(TOPIC, 0), API_FETCH, 4, &q, &a);
    struct wire_records all = a.responses[0].partitions[0].records;
    for (size_t at = 0; at < (size_t)all.n; at += batch_size(&h)) {
        struct batch_records records;
        struct batch_record r;
        ck_assert_int_eq(batch_header_read(all.p + at, BATCH_HEADER_SIZE, &h),
                         ERR_OK);
        ck_assert_int_eq(
            batch_records_open(&records, all.p + at, batch_size(&h), 1 << 20),
            ERR_OK);
        while (batch_records_next(&records, &r)) {
            ck_assert_int_lt(n, expected);
            letters[n++] = format(&r);
        }
        batch_records_close(&records);
    }
    ck_assert_int_eq(n, expected);
}

/* Returns a member that holds offsets 0-9. */
static struct share_member *begin(const char *copies)
{
    struct share_member *m = member_new("a");
    world_set_group(DLQ "topic.name", TOPIC);
    world_set_group(DLQ "copy.record.enable", copies);
    world_produce(0, 2, 5);
    ck_assert_str_eq(member_fetch(m, 10), "0-9:1");
    return m;
}

static void expect_pending(int n)
{
    world_run_ms(10000);
    struct share_stats s = world_stats();
    ck_assert(s.archiving == n && s.dead_letters == 0 && s.discarded == 0);
}

static struct redrive_share_group_response redrive(int64_t first, int64_t last,
                                                   bool dry_run)
{
    struct redrive_share_group_request_range range = {first, last};
    struct redrive_share_group_request q = {
        WIRE_STR("g"), WIRE_STR("t"), 0, dry_run, &range, 1, {{0}}};
    struct redrive_share_group_response a;
    world_request(2, API_REDRIVE_SHARE_GROUP, 0, &q, &a);
    return a;
}

TEST_CASE("dead_letters", .timeout = 300, .setup = world_begin,
          .teardown = world_end);

TEST(test_dead_letters__rejected_and_exhausted_into_a_new_topic)
{
    world_set_group("share.delivery.count.limit", "2");
    struct share_member *m = begin("false");
    member_ack(m, 3, 3, SHARE_ACK_REJECT);
    member_ack(m, 4, 4, SHARE_ACK_GAP);
    member_ack(m, 7, 7, SHARE_ACK_RELEASE);
    ck_assert_str_eq(member_fetch(m, 10), "7-7:2");
    await_letters(2); /* the lock on offset 7 expires */
    ck_assert_str_eq(letters[0], "/-1 t 0 3 g 1 " REJECTED);
    ck_assert_str_eq(
        letters[1],
        "/-1 t 0 7 g 2 The record reached the delivery count limit.");
}

/* KAFKA-20672 */
TEST(test_dead_letters__a_new_leader_resumes_failed_writes)
{
    world_create(TOPIC, 1);
    member_ack(begin("true"), 4, 5, SHARE_ACK_REJECT);
    expect_pending(2); /* the topic has not opted in */
    ck_assert_int_eq(redrive(4, 5, false).error_code,
                     KAFKA_THROTTLING_QUOTA_EXCEEDED);
    world_set_topic(TOPIC, "max.message.bytes", "100");
    world_set_topic(TOPIC, DLQ "group.enable", "true");
    expect_pending(2); /* the topic rejects the write as too large */
    world_delete_records(5);
    world_kill(0);
    world_set_topic(TOPIC, "max.message.bytes", "10000");
    /* The writes resume although no request names the group. */
    WORLD_AWAIT(partition_high_watermark(world_replica(1, TOPIC, 0)).v == 2);
    await_letters(2);
    ck_assert_str_eq(letters[0], "/-1 t 0 4 g 1 " REJECTED
                                 " It was no longer available to copy.");
    ck_assert_str_eq(letters[1], "5/10 t 0 5 g 1 " REJECTED);
}

/* KAFKA-20771 */
TEST(test_dead_letters__are_split_to_fit_their_topic)
{
    world_create(TOPIC, 1);
    world_set_topic(TOPIC, DLQ "group.enable", "true");
    world_set_topic(TOPIC, "max.message.bytes", "4000");
    world.value_bytes = 1000;
    struct share_member *m = begin("true");
    world.value_bytes = 4000;
    world_produce(0, 1, 1);
    member_fetch(m, 1);
    member_ack(m, 0, 10, SHARE_ACK_REJECT);
    await_letters(11);
    for (int i = 0; i < 10; i++) {
        ck_assert_str_eq(
            letters[i],
            arena_printf(&world.arena, "%d/1000 t 0 %d g 1 " REJECTED, i, i));
    }
    ck_assert_str_eq(letters[10],
                     "/-1 t 0 10 g 1 " REJECTED " It was too large to copy.");
    ck_assert_int_eq(world_stats().lag, 0);
}

TEST(test_redrive__reaches_one_group_and_survives_a_failover)
{
    struct share_member *m = begin("true");
    world_call(SHARE_CALL_INITIALIZE, "other", 0, 1, 10);
    member_ack(m, 0, 3, SHARE_ACK_REJECT);
    member_ack(m, 4, 9, SHARE_ACK_ACCEPT);
    await_letters(4);
    world_delete_records(1);
    ck_assert_int_eq(redrive(3, 2, false).error_code, KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(redrive(0, 3, true).redriven, 3);
    ck_assert_str_eq(member_fetch(m, 10), "");
    ck_assert_int_eq(redrive(0, 3, false).log_start_offset, 1);
    ck_assert_int_eq(redrive(0, 3, false).redriven, 0);
    world_kill(0);
    ck_assert_str_eq(member_fetch(member_new("a"), 10), "1-3:1");
    m = member_new("b");
    m->request.group_id = WIRE_STR("other");
    ck_assert_str_eq(member_fetch(m, 10), "");
}

/* The source topic is deleted, or its broker stops, while a fetch waits and
 * letters are being written one by one. */
TEST(test_dead_letters__are_interrupted_cleanly, 0, 2)
{
    struct wire_str name = WIRE_STR("t");
    struct delete_topics_request q = {
        .topic_names = &name, .n_topic_names = 1, .timeout_ms = 10000};
    struct delete_topics_response a;
    world_create(TOPIC, 1);
    world_set_topic(TOPIC, DLQ "group.enable", "true");
    world_set_topic(TOPIC, "max.message.bytes", "400");
    struct share_member *m = begin("true");
    world_produce(0, 1, 1990);
    member_fetch(m, 1990);
    member_ack(m, 0, 1999, SHARE_ACK_REJECT);
    member_send(m, 1, 60000);
    ck_assert_int_gt(world_stats().archiving, 1000);
    if (_i == 0) {
        world_request(1, API_DELETE_TOPICS, 4, &q, &a);
        ck_assert_str_eq(member_receive(m), "UNKNOWN_TOPIC_ID");
        return;
    }
    unit_broker_stop(&world.brokers[0]);
    ck_assert_str_eq(member_receive(m), "NOT_LEADER_OR_FOLLOWER");
    WORLD_AWAIT(world.brokers[0].stopped);
    unit_broker_free(&world.brokers[0]);
    world_kill(0);
    WORLD_AWAIT(world_stats().dead_letters == 2000);
    ck_assert_int_ge(partition_end(world_replica(1, TOPIC, 0)).v, 2000);
}

/* An entry takes at most half of a WAL file, whatever its topic allows. */
TEST(test_dead_letters__a_batch_fits_the_smallest_wal)
{
    struct share_range rejected = {.last = 9999, .state = DELIVERY_REJECTED};
    struct dead_letter_batch b = {.topic = "t",
                                  .copies = true,
                                  .group = WIRE_STR("g"),
                                  .failed = {&rejected, 1, 1},
                                  .max_bytes = 1 << 20};
    dead_letter_batch_build(&b);
    ck_assert_int_le(b.bytes.n,
                     config_key_find(CONFIG_BROKER, "wal.file.bytes")->min / 2);
    batch_builder_free(&b.builder);
}

TEST(test_dead_letters__skip_checksums_to_clear_a_backlog)
{
    struct share_member *m = begin("false");
    world_create(TOPIC, 1);
    world_produce(0, 12, 100);
    ck_assert_str_eq(member_fetch(m, 1200), "10-1209:1");
    for (int offset = 0; offset < 1200; offset += 2) {
        member_ack(m, offset, offset, SHARE_ACK_REJECT);
    }
    const struct partition *p = world_replica(0, "t", 0);
    uint64_t read = p->traffic.bytes_out;
    world_set_topic(TOPIC, DLQ "group.enable", "true");
    WORLD_AWAIT(world_stats().dead_letters == 600);
    ck_assert_uint_eq(p->traffic.bytes_out, read);
    member_ack(m, 1, 1, SHARE_ACK_REJECT);
    WORLD_AWAIT(world_stats().dead_letters == 601);
    ck_assert_uint_gt(p->traffic.bytes_out, read);
}
