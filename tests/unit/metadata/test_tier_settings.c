/* The tier settings that an earlier release has stored take no effect. */
#include "base/arena.h"
#include "metadata/image/record.h"
#include "metadata/tier/tier_settings.h"
#include "tests/unit/support/runner/test.h"

static struct image *image;
static struct broker_config *config;
static struct arena arena;
static struct prng prng;

static void apply(const struct buffer *b)
{
    log_index next = {image_version(image).v + 1};
    ck_assert_int_eq(image_apply(image, next, b->data, b->size, NULL, NULL),
                     ERR_OK);
}

static void set_level(enum level level)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, (uint16_t)level, 0);
    apply(&b);
    buffer_free(&b);
}

static void store_old_topic(void)
{
    struct image_partition partition = {.n_replicas = 1,
                                        .replicas = {{.id = 1, .node = 1}}};
    const struct image_topic topic = {.id = {{1}},
                                      .name = arena_strdup(&arena, "t"),
                                      .n_partitions = 1,
                                      .partitions = &partition};
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_topic(&b, &topic);
    record_put_topic_config(&b, &topic.id, TIER_ENABLE_KEY, "true");
    record_put_topic_config(&b, &topic.id, "local.retention.ms", "1000");
    apply(&b);
    buffer_free(&b);
}

/* Returns the error message, or "". */
static const char *alter(const char *key, const char *value)
{
    struct image_config setting = {arena_strdup(&arena, key),
                                   arena_strdup(&arena, value)};
    struct metadata_config_change item = {
        .topic = "t", .n_configs = 1, .configs = &setting};
    struct decide d;
    decide_init(&d, image, &prng);
    d.config = config;
    decide_change(
        &d, &(struct change){
                .kind = CHANGE_ALTER_CONFIGS, .n = 1, .u.configs = &item});
    if (d.records.size > 0) {
        apply(&d.records);
    }
    const char *message = arena_strdup(&arena, d.answer.results->message);
    decide_free(&d);
    return message;
}

TEST_CASE("all", .timeout = 120);

TEST(test_upgrade__only_a_new_request_tiers_a_topic)
{
    char why[256];
    image = image_new();
    config = broker_config_new();
    ck_assert_int_eq(broker_config_set(config, "tier.url", "file:///tier", "-D",
                                       NULL, why, sizeof why),
                     ERR_OK);
    store_old_topic();
    set_level(LEVEL_LINKS);
    ck_assert_ptr_nonnull(strstr(alter(TIER_ENABLE_KEY, "true"), "finalize"));

    set_level(LEVEL_RECOVERY);
    ck_assert_str_eq(alter("retention.ms", "10"), "");
    ck_assert_str_eq(alter("cleanup.policy", "compact"), "");
    ck_assert_str_eq(alter("cleanup.policy", "delete"), "");
    ck_assert_ptr_nonnull(
        strstr(alter(TIER_ENABLE_KEY, "true"), "must not exceed"));
    ck_assert_str_eq(alter("retention.ms", "1000"), "");
    ck_assert(!image_topic(image, "t", 1)->tiered);

    ck_assert_str_eq(alter(TIER_ENABLE_KEY, " True"), "");
    ck_assert(image_topic(image, "t", 1)->tiered);
    image_free(image);
    broker_config_free(config);
    arena_free(&arena);
}
