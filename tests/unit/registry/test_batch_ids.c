/* Which records schema validation accepts, and what it says about the rest. */
#include "base/codec/be.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "registry/decode/framing.h"
#include "registry/validate/batch_ids.h"
#include "tests/unit/registry/store_world.h"
#include "tests/unit/support/runner/test.h"

static const struct wire_bytes none = {NULL, -1};
static struct batch_builder builder;
static struct schema_rules rules;
static struct schema_verdict verdict;

static void setup(void)
{
    world_open();
    batch_builder_init(&builder, CODEC_NONE);
    rules = (struct schema_rules){.value = SUBJECT_OF_TOPIC};
    verdict = (struct schema_verdict){0};
}

static void teardown(void)
{
    mem_free(verdict.bad_records);
    batch_builder_free(&builder);
    world_close();
}

/* `path` is that of a Protobuf message: 0 for the first, or 2 for the second.
 */
static struct wire_bytes framed_message(int32_t id, uint8_t path)
{
    uint8_t *bytes = arena_zalloc(&world.arena, 7);
    put_i32(bytes + 1, id);
    bytes[5] = bytes[6] = path;
    return (struct wire_bytes){bytes, 7};
}

static struct wire_bytes framed(int32_t id)
{
    return framed_message(id, 0);
}

static void add(struct wire_bytes key, struct wire_bytes value)
{
    batch_builder_add(&builder, 1, key.p, key.n, value.p, value.n, NULL, 0);
}

static struct batch_ids finish(void)
{
    struct batch_ids ids = {.topic = "t", .rules = rules};
    size_t size;
    ck_assert(batch_builder_finish(&builder, &ids.batch.p, &size) == ERR_OK);
    ids.batch.n = (int32_t)size;
    return ids;
}

/* Returns whether the verdict is final. */
static bool check(struct batch_ids ids)
{
    mem_free(verdict.bad_records);
    return batch_ids_check(&ids, world.state,
                           batch_ids_are_cheap(&ids) ? NULL : world.cache,
                           &verdict);
}

static bool accepts(struct wire_bytes value)
{
    add(none, value);
    (void)check(finish());
    return verdict.error == KAFKA_NONE;
}

#define EXPECT_MESSAGE(text) \
    ck_assert_msg(strstr(verdict.message, text), "%s", verdict.message)

TEST_CASE("batch_ids", .timeout = 60, .setup = setup, .teardown = teardown);

TEST(test_topic__names_each_wrong_record, CODEC_NONE, CODEC_ZSTD + 1)
{
    int own = post("t-value", body(1)), other = post("u-value", body(2));
    const int32_t ids[] = {own, other, other, own, 99, other};
    builder.codec = (enum batch_codec)_i;
    for (int i = 0; i < 6; i++) {
        add(quoted("any key"), framed(ids[i]));
    }
    add(none, none);
    struct batch_ids batch = finish();
    ck_assert(batch_ids_are_cheap(&batch) == (_i == CODEC_NONE));
    ck_assert(!check(batch));
    ck_assert_int_eq(verdict.error, KAFKA_INVALID_RECORD);
    EXPECT_MESSAGE(
        "id 2 of the record's value is not registered under the "
        "subject 't-value'");
    ck_assert_int_eq(verdict.n_bad_records, 4);
    ck_assert_mem_eq(verdict.bad_records, ((int32_t[]){1, 2, 4, 5}), 16);
    ck_assert_int_eq(verdict.n_described, 2);
}

TEST(test_topic__keys_have_their_own_subject)
{
    int key = post("t-key", body(1)), value = post("t-value", body(2));
    rules.key = SUBJECT_OF_TOPIC;
    add(framed(key), framed(value));
    add(none, framed(value));
    ck_assert(check(finish()) && verdict.error == KAFKA_NONE);
    add(framed(value), framed(value));
    ck_assert(!check(finish()));
    EXPECT_MESSAGE("'t-key'");
}

TEST(test_topic__no_id_is_final)
{
    add(none, quoted("plain text"));
    add(none, quoted(""));
    ck_assert(check(finish()));
    ck_assert_int_eq(verdict.n_bad_records, 2);
    EXPECT_MESSAGE("has no schema id");
}

static bool accepts_guid_of(const char *subject, int32_t version)
{
    uint8_t id[17] = {1};
    const char *name = schema_id_headers[SIDE_VALUE];
    const struct record_header header = {(const uint8_t *)name,
                                         (int32_t)strlen(name), id, sizeof id};
    memcpy(id + 1, &version_of(subject, version)->schema->guid, 16);
    batch_builder_add(&builder, 1, NULL, -1, "x", 1, &header, 1);
    (void)check(finish());
    return verdict.error == KAFKA_NONE;
}

TEST(test_topic__guids_deletes_contexts_and_aliases)
{
    post("a-value", body(1));
    int id = post("t-value", body(1));
    post("u-value", body(1));
    post("u-value", body(2));
    post(":.team:t-value", body(2));
    ck_assert(accepts_guid_of("t-value", 1) && !accepts_guid_of("u-value", 2));
    ck_assert_int_eq(drop("t-value", 1, false), REGISTRY_OK);
    ck_assert(!accepts(framed(id)) && !accepts_guid_of("u-value", 1));
    /* The subject now exists only in the other context. */
    ck_assert(accepts_guid_of(":.team:t-value", 1));
    ck_assert_int_eq(post("t-value", body(1)), id);
    ck_assert(accepts(framed(id)) && !accepts(framed(id + 1)));
    append("{'keytype':'CONFIG','subject':'t-value','magic':0}",
           "{'alias':'u-value'}");
    ck_assert(accepts(framed(id + 1)));
}

TEST(test_record__needs_the_subject_of_its_name, SUBJECT_OF_RECORD,
     SUBJECT_OF_TOPIC_AND_RECORD + 1)
{
    const char *prefix = _i == SUBJECT_OF_RECORD ? "" : "t-";
    int named = post(TEXT("%sR", prefix), body(1));
    int misplaced = post("t-value", body(2));
    int unnamed = post("int", "{'schema':'`int`'}");
    int messages = post(TEXT("%sp.B", prefix),
                        "{'schemaType':'PROTOBUF','schema':'syntax = `proto3`; "
                        "package p; message A {} message B {}'}");
    rules.value = (enum subject_strategy)_i;
    ck_assert(accepts(framed(named)) && !accepts(framed(misplaced)));
    EXPECT_MESSAGE(TEXT("subject '%sR'", prefix));
    ck_assert(!accepts(framed(unnamed)));
    EXPECT_MESSAGE("gives no record name");
    ck_assert(!accepts(framed(99)));
    EXPECT_MESSAGE("id 99 of the record's value is not registered");
    add(none, framed_message(messages, 2));
    ck_assert(!accepts(framed_message(messages, 0)));
    ck_assert(verdict.n_bad_records == 1 && verdict.bad_records[0] == 1);
    EXPECT_MESSAGE("p.A'");
}

TEST(test_limits__schemas_and_record_errors)
{
    for (int i = 0; i <= LIMIT_RECORD_ERRORS; i++) {
        add(none, framed(99));
    }
    struct batch_ids many = finish();
    ck_assert(!batch_ids_are_cheap(&many) && !check(many));
    ck_assert_int_eq(verdict.n_bad_records, LIMIT_RECORD_ERRORS);
    rules.value = SUBJECT_OF_RECORD;
    for (int i = 0; i <= LIMIT_VALIDATE_SCHEMAS; i++) {
        add(none, framed(post(TEXT("s%d", i), body(i))));
    }
    ck_assert(check(finish()));
    ck_assert_int_eq(verdict.error, KAFKA_MESSAGE_TOO_LARGE);
}

/* Whatever passes the check unread, the partition rejects. */
TEST(test_bytes__a_wrong_id_is_never_written, CODEC_NONE, CODEC_ZSTD + 1)
{
    const struct batch_limits limits = {.max_message_bytes = INT32_MAX,
                                        .segment_bytes = INT32_MAX,
                                        .append_time = true,
                                        .api_version = 9};
    struct buffer window = {0};
    struct batch_verdict partition;
    builder.codec = (enum batch_codec)_i;
    add(none, framed(98));
    add(none, framed(99));
    struct batch_ids ids = finish();
    const uint8_t *original = ids.batch.p;
    size_t size = (size_t)ids.batch.n;
    for (size_t bit = 0; bit < 16 * size; bit++) {
        uint8_t *batch = arena_copy(&world.arena, original, size);
        batch[bit / 16] ^= (uint8_t)(1 << bit % 8);
        if (bit % 16 >= 8) {
            put_u32(batch + 17, batch_crc(batch, size));
        }
        ids.batch.p = batch;
        (void)check(ids);
        ck_assert(batch_validate(batch, size, &limits, LIMIT_BATCH_CHECKED,
                                 &window, &partition));
        ck_assert(verdict.error != KAFKA_NONE || partition.error != KAFKA_NONE);
        mem_free(partition.bad_records);
    }
    buffer_free(&window);
}
