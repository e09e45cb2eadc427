/* The controller's decisions on deleted and renamed topics, and their image. */
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "tests/unit/support/runner/test.h"

static struct image *image;
static struct prng prng;
static struct decide d;
static uint64_t version;

/* Applies what was decided, and begins the next decision. */
static void apply(void)
{
    decide_audit(&d, NULL);
    if (d.records.size > 0) {
        ck_assert_int_eq(
            image_apply(image, (log_index){++version}, d.records.data,
                        d.records.size, NULL, NULL),
            ERR_OK);
    }
    decide_free(&d);
    decide_init(&d, image, &prng);
    d.wall_ms = (int64_t)version;
    d.expiry = (struct expiry_time){d.wall_ms};
}

static void set_level(uint16_t level)
{
    record_put_feature(decide_records(&d), FEATURE_LEVEL, level, 0);
    apply();
}

static void begin(void)
{
    char host[] = "h";
    image = image_new();
    prng_seed(&prng, 1);
    decide_init(&d, image, &prng);
    for (node_id node = 1; node <= 4; node++) {
        const struct image_broker b = {
            .node = node, .host = host, .peer_address = host, .live = true};
        record_put_broker(decide_records(&d), &b);
    }
    record_put_broker_config(&d.records, -1, DELETE_GRACE_KEY, "100000");
    set_level(LEVEL_QUEUES);
}

static void end(void)
{
    decide_free(&d);
    image_free(image);
}

static const struct image_topic *create(const char *name, int32_t partitions,
                                        int16_t replicas)
{
    const struct metadata_new_topic t = {.name = name,
                                         .n_partitions = partitions,
                                         .replication_factor = replicas};
    decide_change(
        &d,
        &(struct change){.kind = CHANGE_CREATE_TOPICS, .n = 1, .u.create = &t});
    apply();
    return image_topic(image, name, strlen(name));
}

static struct uuid create_deleted(const char *name, int32_t partitions,
                                  int16_t replicas)
{
    const struct image_topic *topic = create(name, partitions, replicas);
    struct uuid id = topic->id;
    decide_delete_topic(&d, topic);
    apply();
    return id;
}

static bool is_kept(struct uuid id)
{
    decide_due_purges(&d);
    apply();
    return image_stored_topic(image, &id) != NULL;
}

TEST_CASE("topic_history", .timeout = 900, .setup = begin, .teardown = end);

TEST(test_deleted__level_internal_topics_and_names)
{
    const char *const bad[] = {"", "a b", "a.b", "a_b", "__consumer_offsets"};
    ck_assert(!is_kept(create_deleted("t", 1, 1)));
    set_level(LEVEL_LINKS);
    ck_assert(!is_kept(create_deleted("__consumer_offsets", 1, 1)));
    struct uuid id = create_deleted("t", 1, 1);
    ck_assert(is_kept(id) && image_topic_by_id(image, &id) == NULL);
    create("a.b", 1, 1);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct metadata_topic_result result = {0};
        ck_assert(!decide_rename_topic(&d, image_stored_topic(image, &id),
                                       bad[i], &result));
    }
}

TEST(test_deleted__the_oldest_goes_at_the_limit)
{
    set_level(LEVEL_LINKS);
    struct uuid first = create_deleted("t", 1, 1);
    struct uuid second = create_deleted("t", LIMIT_DELETED_PARTITIONS - 1, 1);
    ck_assert(is_kept(first));
    struct uuid third = create_deleted("t", 1, 1);
    ck_assert(!is_kept(first) && is_kept(second) && is_kept(third));
}

TEST(test_deleted__are_drained_and_never_block_a_removal)
{
    const struct image_move *const *moves;
    set_level(LEVEL_LINKS);
    struct uuid single = create_deleted("t", 4, 1);
    struct uuid triple = create_deleted("t", 4, 3);
    struct uuid everywhere = create_deleted("t", 4, 4);
    record_put_broker_config(decide_records(&d), 4, DRAIN_KEY, "remove");
    apply();
    decide_drains(&d);
    apply();
    ck_assert_int_eq(image_moves(image, &moves), 1 + 3);
    ck_assert(is_kept(single) && is_kept(everywhere));
    record_put_broker_live(decide_records(&d), 4, image_broker(image, 4)->epoch,
                           false);
    apply();
    ck_assert(!is_kept(single) && !is_kept(everywhere) && is_kept(triple));
}

static void change_at_random(void)
{
    const char name[] = {(char)('a' + prng_next(&prng) % 6), '\0'};
    const struct image_topic *const *topics;
    struct metadata_topic_result result;
    int n = image_stored_topics(image, &topics);
    uint64_t action = prng_next(&prng) % 8;
    if (n == 0 || action < 2) {
        create(name, 1, 1);
        return;
    }
    const struct image_topic *topic = topics[prng_next(&prng) % (uint64_t)n];
    if (action == 2) {
        record_put_topic_deleted(decide_records(&d), &topic->id);
    } else if (action < 5 && !topic_is_deleted(topic)) {
        decide_delete_topic(&d, topic);
    } else {
        (void)decide_rename_topic(&d, topic, name, &result);
    }
    apply();
}

static void check_event(void *arg, const struct image_change *change)
{
    (void)arg;
    if (change->kind == IMAGE_TOPIC_DELETED) {
        ck_assert_ptr_null(image_stored_topic(image, &change->topic->id));
    }
}

static void load(void *copy, const uint8_t *record, size_t size)
{
    if (image_apply(copy, (log_index){version}, record, size, check_event,
                    NULL) != ERR_OK) {
        ck_abort_msg("a dumped record was rejected");
    }
}

static void collect(void *buffer, const uint8_t *record, size_t size)
{
    buffer_append(buffer, record, size);
}

/* A broker that was away must not take a renamed topic for a removed one. */
TEST(test_history__a_snapshot_over_an_old_image_removes_no_data)
{
    struct image *copy = image_new();
    set_level(LEVEL_LINKS);
    for (int round = 0; round < 60; round++) {
        struct buffer expected = {0}, got = {0};
        for (int i = 0; i < 12; i++) {
            change_at_random();
        }
        image_dump(image, load, copy);
        image_dump(image, collect, &expected);
        image_dump(copy, collect, &got);
        ck_assert(got.size == expected.size &&
                  memcmp(got.data, expected.data, got.size) == 0);
        buffer_free(&expected);
        buffer_free(&got);
    }
    image_free(copy);
}
