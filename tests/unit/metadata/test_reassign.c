/* Reassignments: the controller's decisions, the image, and the leaders'
 * reports. */
#include <string.h>

#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/image/features.h"
#include "metadata/member/replica_reports.h"
#include "metadata/image/pending_reassignments.h"
#include "metadata/image/record.h"
#include "tests/unit/support/runner/test.h"

static const struct uuid ORDERS = {{1, 2, 3}};
static const struct partition_id P0 = {.topic = {{1, 2, 3}}, .partition = 0};

static struct image *image;
static struct prng prng;
static uint64_t version;

/* Applies the records in `b` as one entry, and empties `b`. */
static void apply(struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
    buffer_clear(b);
    record_batch_begin(b);
}

static void put_broker(struct buffer *b, node_id node)
{
    char host[] = "localhost", peer[] = "localhost:9095";
    struct image_broker broker = {.node = node,
                                  .directory = {{(uint8_t)node}},
                                  .host = host,
                                  .port = 9092,
                                  .peer_address = peer,
                                  .live = true};
    record_put_broker(b, &broker);
}

/* Brokers 1 to 5; a partition of brokers 1, 2 and 3 with the replicas 1 to 3.
 */
static void setup(void)
{
    struct buffer b = {0};
    char name[] = "orders";
    struct image_partition p = {
        .n_replicas = 3, .replicas = {{1, 1}, {2, 2}, {3, 3}}, .leader = -1};
    struct image_topic t = {
        .id = ORDERS, .name = name, .n_partitions = 1, .partitions = &p};
    image = image_new();
    prng = (struct prng){0};
    prng_seed(&prng, 1);
    version = 0;
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, LEVEL_MEMBERS, 0);
    for (node_id node = 1; node <= 5; node++) {
        put_broker(&b, node);
    }
    record_put_topic(&b, &t);
    apply(&b);
    buffer_free(&b);
}

static void teardown(void)
{
    image_free(image);
}

/* Decides and applies a move. n < 0 cancels it. */
static enum kafka_error move(int n, const node_id *nodes, bool same_factor)
{
    const struct metadata_move item = {.topic = "orders",
                                       .n_nodes = n,
                                       .nodes = nodes,
                                       .same_factor = same_factor};
    const struct change change = {
        .kind = CHANGE_MOVE, .n = 1, .u.moves = &item};
    struct decide d;
    decide_init(&d, image, &prng);
    decide_change(&d, &change);
    enum kafka_error error = d.answer.results[0].error;
    ck_assert_int_eq(error == KAFKA_NONE, d.answer.results[0].message[0] == 0);
    if (d.records.size > 0) {
        ck_assert_int_eq(error, KAFKA_NONE);
        apply(&d.records);
    }
    decide_free(&d);
    return error;
}

static struct replica_report report_of(int32_t term, uint64_t index, int n,
                                       const struct group_replica *replicas)
{
    struct replica_report r = {
        .id = P0, .term = term, .index = index, .n_replicas = n};
    memcpy(r.replicas, replicas, (size_t)n * sizeof *replicas);
    return r;
}

static void note(void *arg, const struct replica_report *report)
{
    struct buffer *b = arg;
    struct image_partition p = {.n_replicas = report->n_replicas,
                                .members_term = report->term,
                                .members_index = report->index};
    memcpy(p.replicas, report->replicas, sizeof p.replicas);
    record_put_members(b, &report->id, &p);
}

/* Passes a leader's report all the way into the image. Returns whether the
 * report was new. */
static bool send_report(int32_t term, uint64_t index, int n,
                        const struct group_replica *replicas)
{
    struct replica_reports *m = replica_reports_new();
    struct replica_report r = report_of(term, index, n, replicas);
    struct buffer wire = {0}, records = {0};
    bool news = replica_reports_add(m, image, &r);
    replica_reports_write(m, image, 1, &wire);
    struct reader in = codec_reader(wire.data, wire.size);
    record_batch_begin(&records);
    size_t none = records.size;
    ck_assert(replica_reports_read(&in, image, note, &records));
    ck_assert(codec_done(&in));
    ck_assert_int_eq(news, records.size > none);
    if (news) {
        apply(&records);
        buffer_clear(&wire);
        replica_reports_write(m, image, 5000,
                              &wire); /* nothing is left to send */
        in = codec_reader(wire.data, wire.size);
        buffer_clear(&records);
        record_batch_begin(&records);
        ck_assert(replica_reports_read(&in, image, note, &records));
        ck_assert_uint_eq(records.size, none);
    }
    buffer_free(&wire);
    buffer_free(&records);
    replica_reports_free(m);
    return news;
}

static const struct image_partition *partition(void)
{
    return &image_topic_by_id(image, &ORDERS)->partitions[0];
}

TEST_CASE("moves", .setup = setup, .teardown = teardown);

TEST(test_move__is_refused_as_kafka_does)
{
    const node_id twice[] = {1, 2, 2}, unknown[] = {1, 9}, fewer[] = {1, 2};
    ck_assert_int_eq(move(0, NULL, false), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    ck_assert_int_eq(move(3, twice, false), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    ck_assert_int_eq(move(2, unknown, false), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    ck_assert_int_eq(move(2, fewer, true), KAFKA_INVALID_REPLICATION_FACTOR);
    ck_assert_int_eq(move(-1, NULL, false), KAFKA_NO_REASSIGNMENT_IN_PROGRESS);
    ck_assert_ptr_null(image_move(image, &P0));
}

TEST(test_move__ends_when_its_group_has_what_is_wanted)
{
    const node_id same[] = {1, 2, 3}, other[] = {4, 2, 1};
    ck_assert_int_eq(move(3, same, true), KAFKA_NONE);
    /* The replicas are unchanged, so no move starts. */
    ck_assert_ptr_null(image_move(image, &P0));
    ck_assert_int_eq(move(3, other, true), KAFKA_NONE);
    const struct image_move *m = image_move(image, &P0);
    ck_assert_ptr_nonnull(m);
    ck_assert_uint_eq(m->target[0].id, 4); /* a new replica id */
    ck_assert_uint_eq(m->target[1].id, 2);
    ck_assert_uint_eq(m->target[2].id, 1);
    ck_assert_uint_eq(image_next_replica(image), 5);

    const struct group_replica on_the_way[] = {{1, 1}, {2, 2}, {3, 3}, {4, 4}};
    const struct group_replica done[] = {{4, 4}, {2, 2}, {1, 1}};
    ck_assert(send_report(2, 10, 4, on_the_way));
    ck_assert_int_eq(partition()->n_replicas, 4);
    ck_assert_ptr_nonnull(image_move(image, &P0));
    /* The replication factor still counts as 3 during the move. */
    ck_assert_int_eq(move(3, other, true), KAFKA_NONE);
    ck_assert(send_report(2, 14, 3, done));
    ck_assert_int_eq(partition()->n_replicas, 3);
    ck_assert_int_eq(partition()->replicas[0].node, 4);
    ck_assert_ptr_null(image_move(image, &P0));

    ck_assert(!send_report(2, 14, 3, done));       /* a duplicate report */
    ck_assert(!send_report(2, 10, 4, on_the_way)); /* an outdated report */
    ck_assert(!send_report(1, 99, 4, on_the_way)); /* from an earlier leader */
    ck_assert_int_eq(partition()->n_replicas, 3);
    /* A new leader does not know yet that the move has finished. */
    ck_assert(send_report(3, 20, 4, on_the_way));
    ck_assert_int_eq(partition()->n_replicas, 4);
    ck_assert(replica_lists_equal(image_move(image, &P0)->target, 3, done, 3));
}

TEST(test_move__goes_back)
{
    const node_id other[] = {4, 5, 1};
    const struct group_replica without_2[] = {{1, 1}, {3, 3}, {4, 4}};
    ck_assert_int_eq(move(3, other, true), KAFKA_NONE);
    ck_assert(send_report(2, 10, 3, without_2));
    ck_assert_int_eq(move(-1, NULL, true), KAFKA_NONE);
    const struct image_move *m = image_move(image, &P0);
    ck_assert_int_eq(m->n_target, 3);
    ck_assert_uint_eq(m->target[0].id, 1);
    ck_assert_int_eq(m->target[1].node, 2);
    ck_assert_uint_gt(m->target[1].id, 5); /* a new id replaces the old one */
    ck_assert_uint_eq(m->target[2].id, 3);
    /* Cancelling a second time also succeeds. */
    ck_assert_int_eq(move(-1, NULL, true), KAFKA_NONE);
    struct group_replica back[3];
    memcpy(back, m->target, sizeof back);
    ck_assert(send_report(3, 20, 3, back));
    ck_assert_ptr_null(image_move(image, &P0));
}

/* The Raft group may add a replica before it learns that the replica is no
 * longer wanted. */
TEST(test_move__a_replica_keeps_its_id)
{
    const node_id four[] = {1, 2, 4}, five[] = {1, 2, 5};
    const struct group_replica with_4[] = {{1, 1}, {2, 2}, {4, 4}, {3, 3}},
                               without_4[] = {{1, 1}, {2, 2}, {5, 5}, {3, 3}};
    ck_assert_int_eq(move(3, four, true), KAFKA_NONE);
    ck_assert_int_eq(move(3, five, true), KAFKA_NONE);
    ck_assert_int_eq(move(-1, NULL, true), KAFKA_NONE);
    ck_assert_int_eq(image_move(image, &P0)->n_given, 2);
    ck_assert_int_eq(move(3, four, true), KAFKA_NONE);
    ck_assert_uint_eq(image_move(image, &P0)->target[2].id, 4);
    ck_assert_int_eq(move(3, five, true), KAFKA_NONE);
    ck_assert_uint_eq(image_move(image, &P0)->target[2].id, 5);
    ck_assert(send_report(2, 10, 4, with_4));
    /* This report retires replica id 4. */
    ck_assert(send_report(2, 12, 4, without_4));
    ck_assert_int_eq(move(3, four, true), KAFKA_NONE);
    ck_assert_uint_eq(image_move(image, &P0)->target[2].id, 6);
}

/* An image that is loaded from a snapshot, as on a broker that was down. */
struct loading {
    struct image *image;
    int n_told;
};

static void count_members(void *arg, const struct image_change *change)
{
    struct loading *l = arg;
    l->n_told += change->kind == IMAGE_MEMBERS;
}

static void load(void *arg, const uint8_t *record, size_t size)
{
    struct loading *l = arg;
    ck_assert_int_eq(image_apply(l->image, (log_index){version}, record, size,
                                 count_members, l),
                     ERR_OK);
}

TEST(test_move__is_in_a_dump)
{
    const node_id other[] = {4, 5, 1};
    const struct group_replica some[] = {{1, 1}, {3, 3}, {4, 4}};
    struct loading l = {.image = image_new()};
    ck_assert_int_eq(move(3, other, true), KAFKA_NONE);
    image_dump(image, load, &l);
    ck_assert_int_eq(image_move(l.image, &P0)->target[1].node, 5);
    ck_assert_int_eq(l.n_told, 1);

    ck_assert(send_report(2, 10, 3, some));
    l.n_told = 0;
    image_dump(image, load, &l);
    const struct image_partition *p =
        &image_topic_by_id(l.image, &ORDERS)->partitions[0];
    ck_assert_int_eq(p->replicas[2].node, 4);
    ck_assert_uint_eq(p->members_index, 10);
    ck_assert_int_eq(l.n_told, 1); /* notified once, after the whole dump */

    struct group_replica done[3];
    memcpy(done, image_move(image, &P0)->target, sizeof done);
    ck_assert(send_report(2, 11, 3, done));
    l.n_told = 0;
    image_dump(image, load, &l);
    ck_assert_ptr_null(image_move(l.image, &P0));
    ck_assert_int_eq(l.n_told, 1);
    image_free(l.image);
}

TEST(test_move__ends_with_its_topic)
{
    const node_id other[] = {4, 5, 1};
    struct buffer b = {0};
    const struct image_move *const *moves;
    ck_assert_int_eq(move(3, other, true), KAFKA_NONE);
    ck_assert_int_eq(image_moves(image, &moves), 1);
    record_batch_begin(&b);
    record_put_topic_deleted(&b, &ORDERS);
    apply(&b);
    ck_assert_int_eq(image_moves(image, &moves), 0);
    buffer_free(&b);
}

TEST(test_move__waits_for_the_level)
{
    const node_id other[] = {4, 2, 1}, same[] = {1, 2, 3};
    struct buffer b = {0};
    image_free(image);
    image = image_new();
    version = 0;
    record_batch_begin(&b);
    for (node_id node = 1; node <= 5; node++) {
        put_broker(&b, node);
    }
    char name[] = "orders";
    struct image_partition p = {
        .n_replicas = 3, .replicas = {{1, 1}, {2, 2}, {3, 3}}, .leader = -1};
    struct image_topic t = {
        .id = ORDERS, .name = name, .n_partitions = 1, .partitions = &p};
    record_put_topic(&b, &t);
    apply(&b);
    ck_assert_int_eq(move(3, other, true), KAFKA_UNSUPPORTED_VERSION);
    ck_assert_int_eq(move(3, same, true), KAFKA_NONE);
    buffer_free(&b);
}
