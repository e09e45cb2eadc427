/* Tests the cluster level and Kafka's features: how they are reported, and how
 * the metadata leader handles update requests. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "tests/unit/support/runner/test.h"

/* Features of a hypothetical later release: one that is tied to a level, and
 * one that can be downgraded. */
static const struct feature later[] = {
    {.name = FEATURE_LEVEL,
     .max = LEVEL_NEWEST,
     .at = {LEVEL_NONE,    LEVEL_FEATURES,      LEVEL_LARGE,
            LEVEL_MEMBERS, LEVEL_SECURITY,      LEVEL_TRANSACTIONS,
            LEVEL_DISKS,   LEVEL_ACLS,          LEVEL_GROUPS,
            LEVEL_AUDIT,   LEVEL_DIRECTORIES,   LEVEL_APART,
            LEVEL_HISTORY, LEVEL_ROLES,         LEVEL_ROUTING,
            LEVEL_QUEUES,  LEVEL_LINKS,         LEVEL_RECOVERY,
            LEVEL_SCHEMAS, LEVEL_TXN_ADDITIONS, LEVEL_ROLL_ENTRIES},
     .rises_only = true},
    {.name = "tea.version", .max = 3, .at = {0, 0, 2, 2, 2, 2, 2, 2, 2, 2, 2,
                                             2, 2, 2, 2, 2, 2, 2, 2, 2, 2}},
};

static struct image *image;
static struct prng prng;
static struct decide d;
static uint64_t version;
static struct {
    enum levels_told told;
    struct levels levels;
} brokers[4]; /* indexed by node id, 1 to 3 */

static void apply(struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
}

static enum levels_told report_of(void *arg, const struct image_broker *broker,
                                  struct levels *out)
{
    (void)arg;
    *out = brokers[broker->node].levels;
    return brokers[broker->node].told;
}

static void setup(void)
{
    struct buffer b = {0};
    char host[] = "h", peer[] = "h:1";
    image = image_new();
    version = 1;
    memset(&d, 0, sizeof d);
    record_batch_begin(&b);
    for (node_id n = 1; n <= 3; n++) {
        struct image_broker broker = {.node = n,
                                      .directory = {{(uint8_t)n}},
                                      .host = host,
                                      .port = 1,
                                      .peer_address = peer,
                                      .live = true};
        record_put_broker(&b, &broker);
        brokers[n].told = LEVELS_TOLD;
        brokers[n].levels = LEVELS_OURS;
    }
    apply(&b);
    buffer_free(&b);
}

static void teardown(void)
{
    decide_free(&d);
    image_free(image);
}

/* Decides a change and applies its records. Returns the first item's result. */
static struct metadata_topic_result run(struct change c)
{
    decide_free(&d);
    decide_init(&d, image, &prng);
    d.levels = report_of;
    d.features = later;
    d.n_features = 2;
    decide_change(&d, &c);
    if (d.records.size > 0) {
        apply(&d.records);
    }
    return d.answer.results[0];
}

static struct metadata_topic_result update(const char *name, int to,
                                           enum feature_how how)
{
    const struct metadata_feature_change item = {name, (uint16_t)to, how};
    return run(
        (struct change){.kind = CHANGE_FEATURES, .n = 1, .u.features = &item});
}

static struct metadata_topic_result finalize(void)
{
    return update(FEATURE_LEVEL, LEVEL_NEWEST, FEATURE_UPGRADE);
}

TEST_CASE("features", .setup = setup, .teardown = teardown);

TEST(test_level__rises_when_all_support_it)
{
    struct metadata_topic_result r;
    brokers[1].told = LEVELS_NOT_TOLD;
    brokers[2].told = LEVELS_DOWN;
    brokers[3].levels.newest = LEVEL_NONE;
    r = finalize();
    ck_assert_int_eq(r.error, KAFKA_INVALID_UPDATE_VERSION);
    ck_assert_str_eq(
        r.message,
        "The cluster cannot be upgraded to feature level 20 yet: broker 1 "
        "runs an older release, broker 2 is down, broker 3 "
        "supports levels 0 to 0.");
    ck_assert_uint_eq(image_level(image), LEVEL_NONE);
    for (int n = 1; n <= 3; n++) {
        ck_assert_int_eq(finalize().error, KAFKA_INVALID_UPDATE_VERSION);
        brokers[n].told = LEVELS_TOLD;
        brokers[n].levels = LEVELS_OURS;
    }
    ck_assert_int_eq(finalize().error, KAFKA_NONE);
    ck_assert_uint_eq(image_level(image), LEVEL_NEWEST);
    ck_assert_int_eq(finalize().error, KAFKA_NONE); /* repeating is a no-op */
    ck_assert_uint_eq(d.records.size, 0);
}

TEST(test_level__never_falls)
{
    ck_assert_int_eq(finalize().error, KAFKA_NONE);
    for (int how = FEATURE_UPGRADE; how <= FEATURE_UNSAFE_DOWNGRADE; how++) {
        struct metadata_topic_result r =
            update(FEATURE_LEVEL, LEVEL_NONE, (enum feature_how)how);
        ck_assert_int_eq(r.error, KAFKA_INVALID_UPDATE_VERSION);
        ck_assert_uint_eq(d.records.size, 0);
    }
    ck_assert_int_eq(update(FEATURE_LEVEL, LEVEL_END, FEATURE_UPGRADE).error,
                     KAFKA_INVALID_UPDATE_VERSION);
    ck_assert_uint_eq(image_level(image), LEVEL_NEWEST);
}

/* A new cluster has every feature that this release supports. */
TEST(test_the_newest_level__has_every_feature_at_its_newest)
{
    const struct feature *known;
    int n = features_known(&known);
    for (int i = 0; i < n; i++) {
        ck_assert_msg(known[i].at[LEVEL_NEWEST] == known[i].max, "%s is %d",
                      known[i].name, (int)known[i].at[LEVEL_NEWEST]);
    }
}

/* Upgrading metadata.version, as Kafka's tools do, also raises the feature
 * level. That version is Kafka's own number. */
TEST(test_metadata_version__raises_the_level)
{
    const struct metadata_feature_change item = {FEATURE_METADATA, 30,
                                                 FEATURE_UPGRADE};
    struct change c = {.kind = CHANGE_FEATURES,
                       .validate_only = true,
                       .n = 1,
                       .u.features = &item};
    decide_init(&d, image, &prng);
    d.levels = report_of;
    decide_change(&d, &c);
    ck_assert_int_eq(d.answer.results[0].error, KAFKA_NONE);
    ck_assert_uint_eq(d.records.size, 0); /* validation only */
    decide_free(&d);
    c.validate_only = false;
    decide_init(&d, image, &prng);
    d.levels = report_of;
    decide_change(&d, &c);
    apply(&d.records);
    ck_assert_uint_eq(image_level(image), LEVEL_NEWEST);
    /* A script for an earlier release may repeat it. */
    decide_free(&d);
    decide_init(&d, image, &prng);
    decide_change(&d, &c);
    ck_assert_int_eq(d.answer.results[0].error, KAFKA_NONE);
    ck_assert_uint_eq(d.records.size, 0);
}

/* A feature introduced at one level remains at all later levels. */
TEST(test_features__none_falls)
{
    const struct feature *own;
    int n = features_known(&own);
    for (int i = 0; i < n; i++) {
        for (int level = 1; level < LEVEL_END; level++) {
            ck_assert_uint_ge(own[i].at[level], own[i].at[level - 1]);
        }
    }
    const struct feature *kafka = feature_find(own, n, FEATURE_METADATA);
    ck_assert_uint_eq(kafka->at[LEVEL_NEWEST], 33);
}

/* Every level defines the version that clients see when none was set. */
TEST(test_features__at_each_level)
{
    const struct feature *all;
    int n = features_known(&all);
    const struct feature *metadata = feature_find(all, n, FEATURE_METADATA);
    const struct feature *transactions =
        feature_find(all, n, "transaction.version");
    const struct feature *ours = feature_find(all, n, FEATURE_LEVEL);
    for (int level = LEVEL_OLDEST; level <= LEVEL_NEWEST; level++) {
        ck_assert_int_eq(ours->at[level], level);
        ck_assert_uint_eq(metadata->at[level], level < LEVEL_SCHEMAS ? 30 : 33);
        ck_assert_int_eq(transactions->at[level],
                         level < LEVEL_TRANSACTIONS ? 0 : 2);
    }
}

TEST(test_feature__comes_with_a_level)
{
    uint64_t epoch;
    const struct feature *tea = feature_find(later, 2, "tea.version");
    ck_assert_uint_eq(feature_version(image, tea, &epoch), 0);
    ck_assert_int_eq(update("tea.version", 1, FEATURE_UPGRADE).error,
                     KAFKA_INVALID_UPDATE_VERSION); /* the level is too low */
    ck_assert_int_eq(finalize().error, KAFKA_NONE);
    ck_assert_uint_eq(feature_version(image, tea, &epoch), 2);
    ck_assert_int_eq(update("tea.version", 3, FEATURE_UPGRADE).error,
                     KAFKA_NONE);
    ck_assert_uint_eq(feature_version(image, tea, &epoch), 3);
    ck_assert_uint_eq(epoch, version);
    ck_assert_int_eq(update("tea.version", 1, FEATURE_UPGRADE).error,
                     KAFKA_INVALID_UPDATE_VERSION); /* not an upgrade */
    ck_assert_int_eq(update("tea.version", 1, FEATURE_SAFE_DOWNGRADE).error,
                     KAFKA_NONE);
    ck_assert_uint_eq(feature_version(image, tea, NULL), 1);
    ck_assert_int_eq(update("tea.version", 2, FEATURE_SAFE_DOWNGRADE).error,
                     KAFKA_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(update("tea.version", 4, FEATURE_UPGRADE).error,
                     KAFKA_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(update("coffee.version", 1, FEATURE_UPGRADE).error,
                     KAFKA_INVALID_UPDATE_VERSION);
}

TEST(test_features__all_or_none)
{
    const struct metadata_feature_change items[] = {
        {FEATURE_LEVEL, LEVEL_NEWEST, FEATURE_UPGRADE},
        {"tea.version", 9, FEATURE_UPGRADE}};
    struct change c = {.kind = CHANGE_FEATURES, .n = 2, .u.features = items};
    ck_assert_int_eq(run(c).error, KAFKA_NONE);
    ck_assert_int_eq(d.answer.results[1].error, KAFKA_INVALID_UPDATE_VERSION);
    ck_assert_uint_eq(d.records.size, 0);
    ck_assert_uint_eq(image_level(image), LEVEL_NONE);
}

/* A broker that does not support the cluster's level cannot register. */
TEST(test_register__of_an_older_release)
{
    char host[] = "h", peer[] = "h:1";
    struct change c = {.kind = CHANGE_REGISTER,
                       .u.broker = {.node = 1,
                                    .directory = {{1}},
                                    .host = host,
                                    .port = 1,
                                    .peer_address = peer}};
    for (int level = LEVEL_NONE; level <= LEVEL_NEWEST; level++) {
        decide_free(&d);
        decide_init(&d, image, &prng);
        d.sender_level = LEVEL_NONE;
        decide_change(&d, &c);
        ck_assert_int_eq(d.answer.error, level == LEVEL_NONE
                                             ? KAFKA_NONE
                                             : KAFKA_INVALID_REQUEST);
        ck_assert_int_eq(finalize().error, KAFKA_NONE);
    }
}
