/* The controller's decisions on links and mirror states, and their records. */
#include <stdio.h>

#include "base/arena.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/links/link_settings.h"
#include "tests/unit/support/runner/test.h"

#define LOGIN                                                                \
    "bootstrap.servers=a:1 security.protocol=SASL_SSL sasl.mechanism=PLAIN " \
    "sasl.username=u sasl.password=hunter2"

static struct image *image;
static struct prng prng;
static struct decide d;
static struct arena arena;
static uint64_t version;

static void apply_to(void *target, const uint8_t *batch, size_t size)
{
    ck_assert_int_eq(
        image_apply(target, (log_index){++version}, batch, size, NULL, NULL),
        ERR_OK);
}

static void begin(unsigned level)
{
    static char host[] = "b";
    const struct image_broker broker = {
        .node = 1, .host = host, .port = 1, .peer_address = host, .live = true};
    struct buffer b = {0};
    image = image_new();
    prng_seed(&prng, 1);
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, (uint16_t)level, 0);
    record_put_broker(&b, &broker);
    record_put_counters(&b, 0, 3000);
    apply_to(image, b.data, b.size);
    buffer_free(&b);
}

static void teardown(void)
{
    decide_free(&d);
    image_free(image);
    arena_free(&arena);
}

/* Encodes and decodes the change first, as happens between brokers. */
static enum kafka_error run(struct change change)
{
    struct buffer bytes = {0};
    struct change back;
    if (uuid_is_zero(&change.by.link)) {
        change.by = (struct metadata_by){.user = "admin", .address = "::1"};
    }
    change_encode(&bytes, &change);
    ck_assert_int_eq(change_decode(bytes.data, bytes.size - 13, &back),
                     ERR_INVALID);
    ck_assert_int_eq(change_decode(bytes.data, bytes.size, &back), ERR_OK);
    decide_free(&d);
    decide_init(&d, image, &prng);
    decide_change(&d, &back);
    decide_audit(&d, &back);
    if (d.records.size > 0) {
        apply_to(image, d.records.data, d.records.size);
    }
    change_free(&back);
    buffer_free(&bytes);
    ck_assert_ptr_null(strstr(d.answer.sentence, "hunter2"));
    return d.answer.n_results > 0 ? d.answer.results->error : d.answer.error;
}

/* `words` are topics and KEY=VALUE. */
static enum kafka_error act(enum link_action action, const char *words)
{
    struct image_config configs[8];
    char *topics[8], name[] = "dr", *rest = arena_strdup(&arena, words), *word;
    struct link_change c = {
        .action = action, .name = name, .configs = configs, .topics = topics};
    while ((word = strtok_r(rest, " ", &rest)) != NULL) {
        char *key = strsep(&word, "=");
        if (word == NULL) {
            topics[c.n_topics++] = key;
        } else {
            configs[c.n_configs++] = (struct image_config){key, word};
        }
    }
    return run((struct change){.kind = CHANGE_LINK, .u.link = c});
}
#define ACT(action, words) ck_assert_int_eq(act(action, words), KAFKA_NONE)

static enum kafka_error add_mirrors(const char *prefix, int n)
{
    struct metadata_new_topic *topics =
        arena_array(&arena, (size_t)n, sizeof *topics);
    for (int i = 0; i < n; i++) {
        topics[i] = (struct metadata_new_topic){
            .name = arena_printf(&arena, "%s%d", prefix, i),
            .n_partitions = 1,
            .replication_factor = 1,
            .mirror = {.state = MIRROR_ACTIVE,
                       .link = image_link(image, "dr")->id}};
    }
    return run((struct change){
        .kind = CHANGE_CREATE_TOPICS, .n = n, .u.create = topics});
}

static void begin_linked(int n_mirrors)
{
    begin(LEVEL_LINKS);
    ACT(LINK_CREATE, LOGIN);
    ck_assert_int_eq(add_mirrors("t", n_mirrors), KAFKA_NONE);
}

static const struct image_topic *topic(const char *name)
{
    return image_topic(image, name, strlen(name));
}

static void advance(const char *name, enum mirror_state from,
                    enum mirror_state to)
{
    struct mirror_step step = {topic(name)->id, from, topic(name)->mirror};
    const struct link_change c = {
        .action = LINK_ADVANCE, .n_steps = 1, .steps = &step};
    step.to.state = to;
    ck_assert_int_eq(run((struct change){.kind = CHANGE_LINK, .u.link = c}),
                     KAFKA_NONE);
}

TEST_CASE("all", .timeout = 120, .teardown = teardown);

TEST(test_before_the_feature_level__nothing_is_written)
{
    const struct metadata_new_topic t = {.name = "t",
                                         .n_partitions = 1,
                                         .replication_factor = 1,
                                         .mirror.state = MIRROR_RESTORING};
    begin(LEVEL_LINKS - 1);
    ck_assert_int_eq(act(LINK_CREATE, LOGIN), KAFKA_UNSUPPORTED_VERSION);
    ck_assert_int_eq(run((struct change){
                         .kind = CHANGE_CREATE_TOPICS, .n = 1, .u.create = &t}),
                     KAFKA_UNSUPPORTED_VERSION);
    ck_assert_ptr_null(image_link(image, "dr"));
    ck_assert_uint_eq(d.records.size, 0);
}

TEST(test_invalid_settings__are_rejected_without_quoting_them)
{
    static const char *const bad[] = {"",
                                      "bootstrap.servers=u:hunter2@a:1",
                                      "bootstrap.servers=a:1,",
                                      LOGIN " sasl.pasword=hunter2",
                                      LOGIN " sync.acls=hunter2",
                                      LOGIN " sync.interval.ms=1",
                                      LOGIN " ssl.keystore.key=hunter2"};
    begin(LEVEL_LINKS);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        ck_assert_int_eq(act(LINK_CREATE, bad[i]), KAFKA_INVALID_CONFIG);
        ck_assert_uint_eq(d.records.size, 0);
    }
}

TEST(test_password__is_not_audited_and_not_sent_elsewhere)
{
    begin_linked(1);
    ck_assert_int_eq(act(LINK_UPDATE, "bootstrap.servers=x:1"),
                     KAFKA_INVALID_CONFIG);
    ck_assert_int_eq(act(LINK_UPDATE, "security.protocol=SASL_PLAINTEXT"),
                     KAFKA_INVALID_CONFIG);
    ck_assert_int_eq(
        act(LINK_UPDATE, "bootstrap.servers=a:1 bootstrap.servers=x:1"),
        KAFKA_INVALID_CONFIG);
    ck_assert_int_eq(act(LINK_UPDATE, "sasl.oauthbearer.client.secret=x"),
                     KAFKA_UNSUPPORTED_VERSION); /* before LEVEL_RECOVERY */
    ACT(LINK_UPDATE, "bootstrap.servers=a:1 topics=x");
    ACT(LINK_UPDATE, "bootstrap.servers=x:1 sasl.password=hunter22");
    const struct audit_event *events = image_audit(image)->list;
    ck_assert_str_eq(events->prev->texts.detail,
                     "bootstrap.servers=x:1 sasl.password=[hidden]");
    ck_assert_str_eq(events->prev->texts.user, "admin");
    for (const struct audit_event *e = events; e != NULL; e = e->next) {
        ck_assert_ptr_null(strstr(e->texts.detail, "hunter2"));
    }
}

TEST(test_snapshot__has_links_mirrors_and_producer_ranges)
{
    struct image *copy = image_new();
    begin_linked(1);
    image_dump(image, apply_to, copy);
    ck_assert_str_eq(link_setting(image_link(copy, "dr"), "sasl.password"),
                     "hunter2");
    ck_assert(mirror_fetches_from(copy, &image_topic(copy, "t0", 2)->mirror));
    ck_assert_int_eq(image_producer_ranges(copy).low_end, 3000);
    ck_assert_int_gt(image_next_producer_id(copy), UINT32_MAX);

    ACT(LINK_FAILOVER, "");
    ck_assert_int_eq(act(LINK_DELETE, ""), KAFKA_POLICY_VIOLATION);
    advance("t0", MIRROR_FAILING_OVER, MIRROR_FAILED_OVER);
    ACT(LINK_DELETE, "");
    image_dump(image, apply_to, copy);
    ck_assert_ptr_null(image_link(copy, "dr"));
    ck_assert_int_eq(image_topic(copy, "t0", 2)->mirror.state,
                     MIRROR_FAILED_OVER);
    image_free(copy);
}

TEST(test_change_with_a_wrong_topic__changes_none)
{
    begin_linked(2);
    ck_assert_int_eq(act(LINK_FAILOVER, "t0 typo"),
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    ACT(LINK_PAUSE, "t1");
    ck_assert(mirror_fetches_from(image, &topic("t0")->mirror));
    ck_assert(!mirror_fetches_from(image, &topic("t1")->mirror));
    ACT(LINK_PAUSE, "");
    ck_assert(!mirror_fetches_from(image, &topic("t0")->mirror));
    ck_assert_int_eq(act(LINK_PROMOTE, ""), KAFKA_POLICY_VIOLATION);
}

TEST(test_late_steps_of_the_sync__do_not_undo_a_users_change)
{
    begin_linked(1);
    ACT(LINK_PROMOTE, "");
    ACT(LINK_RESUME, "");
    advance("t0", MIRROR_DRAINING, MIRROR_PROMOTING);
    ck_assert_int_eq(topic("t0")->mirror.state, MIRROR_ACTIVE);
    ACT(LINK_FAILOVER, "");
    advance("t0", MIRROR_ACTIVE, MIRROR_FAULTED);
    ck_assert_int_eq(topic("t0")->mirror.state, MIRROR_FAILING_OVER);
    ck_assert_int_eq(add_mirrors("late", 1), KAFKA_INVALID_REQUEST);
}

static enum kafka_error copy_setting(struct uuid link, const char *name)
{
    char key[] = "retention.ms", value[] = "1000";
    const struct image_config config = {key, value};
    const struct metadata_config_change items[] = {
        {.topic = "t1", .n_configs = 1, .configs = &config},
        {.topic = name, .n_configs = 1, .configs = &config}};
    return run((struct change){.kind = CHANGE_ALTER_CONFIGS,
                               .by.link = link,
                               .n = 2,
                               .u.configs = items});
}

static enum kafka_error copy_count(struct uuid link, const char *name)
{
    const struct metadata_more_partitions item = {
        .name = name, .count = topic(name)->n_partitions + 1};
    return run((struct change){.kind = CHANGE_CREATE_PARTITIONS,
                               .by.link = link,
                               .n = 1,
                               .u.more = &item});
}

static enum kafka_error copy_group_setting(struct uuid link)
{
    char key[] = "share.auto.offset.reset", value[] = "earliest";
    const struct image_config config = {key, value};
    const struct metadata_config_change item = {.resource = "g",
                                                .scope = CONFIG_GROUP,
                                                .n_configs = 1,
                                                .configs = &config};
    return run((struct change){.kind = CHANGE_ALTER_CONFIGS,
                               .by.link = link,
                               .n = 1,
                               .u.configs = &item});
}

TEST(test_late_copies__change_only_mirrors_of_a_link_that_syncs)
{
    begin_linked(3);
    const struct uuid link = image_link(image, "dr")->id;
    ACT(LINK_FAILOVER, "t0");
    ck_assert_int_eq(copy_setting(link, "t0"), KAFKA_INVALID_REQUEST);
    ck_assert_uint_eq(d.records.size, 0);
    ck_assert_int_eq(copy_count(link, "t0"), KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(copy_setting(link, "t2"), KAFKA_NONE);
    ck_assert_int_eq(copy_count(link, "t2"), KAFKA_NONE);
    ACT(LINK_PAUSE, "");
    ck_assert_int_eq(copy_count(link, "t2"), KAFKA_INVALID_REQUEST);
    ACT(LINK_RESUME, "");
    ck_assert_int_eq(copy_count((struct uuid){{1}}, "t2"),
                     KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(topic("t0")->n_partitions, 1);
    ck_assert_int_eq(topic("t2")->n_partitions, 2);
    ck_assert_int_eq(copy_group_setting(link), KAFKA_NONE);
    ACT(LINK_FAILOVER, "t1 t2");
    ck_assert_int_eq(copy_group_setting(link), KAFKA_INVALID_REQUEST);
}

TEST(test_rebuild__finds_free_names_also_for_long_ones)
{
    const char *prefix = arena_printf(&arena, "%0*d", TOPIC_NAME_MAX - 1, 0);
    const struct image_topic *const *all;
    begin_linked(1);
    ck_assert_int_eq(add_mirrors("t0.diverged-", 2), KAFKA_NONE);
    ck_assert_int_eq(add_mirrors(prefix, 2), KAFKA_NONE);
    ACT(LINK_REBUILD, arena_printf(&arena, "t0 %s0 %s1", prefix, prefix));
    ck_assert_int_eq(topic("t0.diverged-2")->mirror.state, MIRROR_FAILED_OVER);
    ck_assert_int_eq(image_topics(image, &all), 5);
    for (int i = 0; i < 5; i++) {
        ck_assert_ptr_nonnull(strstr(all[i]->name, ".diverged-"));
    }
}

/* Redpanda 28953 and 30089 */
TEST(test_failover_of_5000_topics__is_one_entry_and_one_audit_event)
{
    begin_linked(5000);
    ACT(LINK_FAILOVER, "");
    const struct audit_event *last = image_audit(image)->list->prev;
    ck_assert_int_eq(d.answer.first_id, 5000);
    ck_assert_uint_lt(d.records.size, LIMIT_METADATA_ENTRY / 10);
    ck_assert_str_eq(last->texts.action, "failover");
    ck_assert_uint_lt(last->prev->index, last->index);
    ACT(LINK_FAILOVER, "");
    ck_assert_uint_eq(d.records.size, 0);
}

static enum kafka_error delete_now(const char *name)
{
    const struct metadata_topic_ref ref = {.name = name, .id = topic(name)->id};
    return run((struct change){.kind = CHANGE_PURGE, .n = 1, .u.delete = &ref});
}

TEST(test_deleted_topics__are_listed_if_they_were_released)
{
    const struct metadata_topic_ref refs[] = {
        {.name = "t0"}, {.name = "typo"}, {.name = "t1"}, {.name = "t2"}};
    begin_linked(4);
    ACT(LINK_FAILOVER, "t0 t2 t3");
    ck_assert_int_eq(
        run((struct change){
            .kind = CHANGE_DELETE_TOPICS, .n = 4, .u.delete = refs}),
        KAFKA_NONE);
    ck_assert_int_eq(delete_now("t3"), KAFKA_NONE);
    const struct image_link *link = image_link(image, "dr");
    ck_assert_str_eq(link_setting(link, LINK_DELETED_TOPICS), "t0,t2,t3");
    ck_assert_str_eq(link_setting(link, "sasl.password"), "hunter2");
}

TEST(test_full_list_of_deleted_topics__rejects_until_the_link_stops)
{
    const struct metadata_topic_ref ref = {.name = "t1"};
    begin_linked(2);
    ACT(LINK_FAILOVER, "t0 t1");
    ACT(LINK_UPDATE,
        arena_printf(&arena, "topics.deleted=%0*d", LIMIT_LINK_VALUE - 3, 0));
    ck_assert_int_eq(delete_now("t0"), KAFKA_NONE);
    ck_assert_int_eq(delete_now("t1"), KAFKA_POLICY_VIOLATION);
    ck_assert_int_eq(
        run((struct change){
            .kind = CHANGE_DELETE_TOPICS, .n = 1, .u.delete = &ref}),
        KAFKA_POLICY_VIOLATION);
    ck_assert_ptr_nonnull(topic("t1"));
    ACT(LINK_FAILOVER, "");
    ck_assert_int_eq(delete_now("t1"), KAFKA_NONE);
}

TEST(test_resume__clears_the_fault_of_a_pending_promotion)
{
    begin_linked(1);
    ACT(LINK_PROMOTE, "t0");
    struct mirror_step step = {topic("t0")->id, MIRROR_DRAINING,
                               topic("t0")->mirror};
    const struct link_change c = {
        .action = LINK_ADVANCE, .n_steps = 1, .steps = &step};
    step.to.fault = SOURCE_FAULT_DELETED;
    ck_assert_int_eq(run((struct change){.kind = CHANGE_LINK, .u.link = c}),
                     KAFKA_NONE);
    ck_assert(mirror_is_faulted(&topic("t0")->mirror));
    ACT(LINK_RESUME, "t0");
    ck_assert_int_eq(topic("t0")->mirror.state, MIRROR_ACTIVE);
}

/* Skipped producer ids must not count as issued, or a promotion would forget
 * every producer of a Kafka source. */
TEST(test_producer_ids__skipped_ones_do_not_count_as_issued)
{
    struct change change = {.kind = CHANGE_PRODUCER_IDS, .u.producer_ids = 10};
    begin(LEVEL_LINKS);
    decide_init(&d, image, &prng);
    d.skips_producer_ids = true;
    decide_change(&d, &change);
    apply_to(image, d.records.data, d.records.size);
    int64_t issued = d.answer.first_id;
    ACT(LINK_CREATE, LOGIN);
    ck_assert_int_eq(image_producer_ranges(image).low_end, 3000);
    ck_assert_int_gt(image_producer_ranges(image).high_start, INT32_MAX);
    ck_assert_int_lt(image_producer_ranges(image).high_start, issued);
    ck_assert_int_eq(image_next_producer_id(image), issued + 10);
}
