/* The controller's decisions on the schema registry's topic. */
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "tests/unit/support/runner/test.h"

#define NAME "_schemas"
#define OK(error) ck_assert_int_eq(error, KAFKA_NONE)
#define DENIED(error) ck_assert_int_eq(error, KAFKA_POLICY_VIOLATION)

static struct image *image;
static struct prng prng;
static struct decide d;
static uint64_t version;

static void apply(void *to, const uint8_t *batch, size_t size)
{
    enum err e =
        image_apply(to, (log_index){++version}, batch, size, NULL, NULL);
    ck_assert_int_eq(e, ERR_OK);
}

static void commit(void)
{
    if (d.records.size > 0) {
        apply(image, d.records.data, d.records.size);
    }
    decide_free(&d);
    decide_init(&d, image, &prng);
}

static void begin_at(unsigned level)
{
    static char host[] = "b";
    image = image_new();
    prng_seed(&prng, 1);
    decide_init(&d, image, &prng);
    record_put_feature(decide_records(&d), FEATURE_LEVEL, (uint16_t)level, 0);
    record_put_cluster(&d.records, &(struct uuid){{1}});
    record_put_broker(
        &d.records,
        &(struct image_broker){
            .node = 1, .host = host, .peer_address = host, .live = true});
    commit();
}

static void teardown(void)
{
    decide_free(&d);
    image_free(image);
}

static enum kafka_error run(struct change change)
{
    struct buffer wire = {0};
    change_encode(&wire, &change);
    ck_assert_int_eq(change_decode(wire.data, wire.size, &change), ERR_OK);
    decide_change(&d, &change);
    decide_audit(&d, &change);
    enum kafka_error error =
        change.n > 0 ? d.answer.results->error : d.answer.error;
    commit();
    change_free(&change);
    buffer_free(&wire);
    return error;
}

static enum kafka_error act(enum registry_action action, const char *name)
{
    return run(
        (struct change){.kind = CHANGE_REGISTRY, .u.registry = {action, name}});
}

static enum kafka_error create(const char *name, int32_t partitions,
                               enum mirror_state state)
{
    const struct metadata_new_topic t = {.name = name,
                                         .n_partitions = partitions,
                                         .replication_factor = 1,
                                         .mirror.state = state};
    return run(
        (struct change){.kind = CHANGE_CREATE_TOPICS, .n = 1, .u.create = &t});
}

static const struct image_topic *topic(void)
{
    return image_topic(image, NAME, strlen(NAME));
}

static enum kafka_error delete_topic(enum change_kind kind)
{
    struct metadata_topic_ref ref = {.name = NAME};
    if (kind == CHANGE_PURGE) {
        ref.id = topic()->id;
    }
    return run((struct change){.kind = kind, .n = 1, .u.delete = &ref});
}

static enum kafka_error set(char *key, char *value)
{
    const struct image_config config = {key, value};
    const struct metadata_config_change c = {
        .topic = NAME, .n_configs = 1, .configs = &config};
    return run(
        (struct change){.kind = CHANGE_ALTER_CONFIGS, .n = 1, .u.configs = &c});
}
#define SET(key, value) set((char[]){key}, (char[]){value})

static enum kafka_error add_partition(void)
{
    const struct metadata_more_partitions more = {.name = NAME, .count = 2};
    return run((struct change){
        .kind = CHANGE_CREATE_PARTITIONS, .n = 1, .u.more = &more});
}

/* Whether the lineage differs from that of the previous call. */
static bool is_new_lineage(void)
{
    static struct uuid before;
    const struct uuid now = image_registry(image).lineage;
    bool differs = !uuid_equal(&before, &now);
    before = now;
    return differs;
}

TEST_CASE("all", .timeout = 120, .teardown = teardown);

TEST(test_before_the_feature_level__nothing_is_created)
{
    begin_at(LEVEL_SCHEMAS - 1);
    ck_assert_int_eq(act(REGISTRY_TOPIC_CREATE, NAME),
                     KAFKA_UNSUPPORTED_VERSION);
    ck_assert_ptr_null(topic());
}

TEST(test_owned_topic__cannot_lose_records)
{
    begin_at(LEVEL_SCHEMAS);
    OK(act(REGISTRY_TOPIC_CREATE, NAME));
    ck_assert(image_registry_owns(image, topic()) && !topic()->internal);
    ck_assert(!is_new_lineage());
    DENIED(delete_topic(CHANGE_DELETE_TOPICS));
    DENIED(delete_topic(CHANGE_PURGE));
    DENIED(add_partition());
    DENIED(SET("cleanup.policy", "compact,delete"));
    DENIED(set((char[]){"cleanup.policy"}, NULL));
    ck_assert_int_ne(SET("remote.storage.enable", "true"), KAFKA_NONE);
    OK(SET("cleanup.policy", "compact"));
    OK(SET("segment.ms", "1000"));

    struct metadata_topic_result result = {0};
    ck_assert(!decide_set_aside(&d, topic(), &result));
    struct mirror_step step = {.topic = topic()->id,
                               .to.state = MIRROR_RESTORING};
    const struct change advance = {
        .kind = CHANGE_LINK,
        .u.link = {.action = LINK_ADVANCE, .n_steps = 1, .steps = &step}};
    decide_change(&d, &advance);
    ck_assert_uint_eq(d.records.size, 0);
}

TEST(test_foreign_topic__is_left_alone)
{
    begin_at(LEVEL_SCHEMAS);
    OK(create(NAME, 1, MIRROR_NONE));
    OK(act(REGISTRY_TOPIC_CREATE, NAME));
    ck_assert(!image_registry_owns(image, topic()));
    ck_assert_int_eq(topic()->n_configs, 0);
    OK(SET("cleanup.policy", "delete"));
    OK(add_partition());
    OK(delete_topic(CHANGE_DELETE_TOPICS));
}

TEST(test_adoption__needs_one_writable_partition)
{
    begin_at(LEVEL_SCHEMAS);
    OK(create("two", 2, MIRROR_NONE));
    OK(create("restoring", 1, MIRROR_RESTORING));
    OK(create("__consumer_offsets", 1, MIRROR_NONE));
    OK(create(NAME, 1, MIRROR_NONE));
    OK(create("other", 1, MIRROR_NONE));
    DENIED(act(REGISTRY_TOPIC_ADOPT, "two"));
    DENIED(act(REGISTRY_TOPIC_ADOPT, "restoring"));
    DENIED(act(REGISTRY_TOPIC_ADOPT, "__consumer_offsets"));
    ck_assert_int_eq(act(REGISTRY_TOPIC_ADOPT, "none"),
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    OK(act(REGISTRY_TOPIC_ADOPT, NAME));
    ck_assert_str_eq(image_topic_config(topic(), "cleanup.policy"), "compact");
    DENIED(act(REGISTRY_TOPIC_ADOPT, "other"));
    DENIED(act(REGISTRY_TOPIC_CREATE, "none"));
}

TEST(test_lineage__changes_whenever_schemas_may_be_lost)
{
    begin_at(LEVEL_SCHEMAS);
    OK(act(REGISTRY_TOPIC_CREATE, NAME));
    OK(act(REGISTRY_TOPIC_RELEASE, NAME));
    OK(delete_topic(CHANGE_DELETE_TOPICS));
    (void)is_new_lineage();
    OK(act(REGISTRY_TOPIC_CREATE, NAME));
    ck_assert(is_new_lineage());
    ck_assert(!uuid_is_zero((struct uuid[]){image_registry(image).lineage}));
    OK(act(REGISTRY_TOPIC_ADOPT, NAME));
    ck_assert(!is_new_lineage());
    OK(act(REGISTRY_TOPIC_READOPT, NAME));
    ck_assert(is_new_lineage());
    OK(act(REGISTRY_TOPIC_RELEASE, NAME));
    (void)is_new_lineage();
    OK(act(REGISTRY_TOPIC_ADOPT, NAME));
    ck_assert(is_new_lineage());
    record_put_cluster(decide_records(&d), &(struct uuid){{2}}); /* a fork */
    commit();
    ck_assert(is_new_lineage());

    struct image *original = image;
    image = image_new();
    image_dump(original, apply, image);
    image_dump(original, apply, image);
    image_free(original);
    ck_assert(!is_new_lineage() && image_registry_owns(image, topic()));
}

TEST(test_new_topic_beside_restored_records__skips_ids)
{
    begin_at(LEVEL_SCHEMAS);
    OK(create("orders", 1, MIRROR_RESTORING));
    OK(act(REGISTRY_TOPIC_CREATE, NAME));
    ck_assert(is_new_lineage());
}
