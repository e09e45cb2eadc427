/* The control plane of a link from the simulated cluster `a` to `b`. */
#include <stdio.h>

#include "base/log/log.h"
#include "net/limits.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/share_group_heartbeat.h"
#include "schema/create_acls.h"
#include "schema/delete_acls.h"
#include "schema/init_producer_id.h"
#include "tests/unit/support/link_world.h"
#include "tests/unit/support/runner/test.h"

#define FROM_A "bootstrap.servers=a0:9092 sync.interval.ms=500 "
#define FAILBACK "bootstrap.servers=b0:9092 sync.interval.ms=500 failback=true"
#define AUTHORIZER                                                \
    "authorizer.class.name=org.apache.kafka.metadata.authorizer." \
    "StandardAuthorizer\nsuper.users=User:admin"

static struct site a, b;

static void begin_with(const char *of_a, const char *of_b)
{
    site_start(&a, "a", 1, of_a);
    site_start(&b, "b", 3, of_b);
    site_create(&a, "t", 3);
    ck_assert_int_eq(site_produce(&a, "t", 10), KAFKA_NONE);
}

static void link_up(const char *settings)
{
    site_link(&b, LINK_CREATE, settings);
    EVENTUALLY(site_end(&b, "t") == 10 && site_link_is(&b, "active", ""));
}

static void begin(void)
{
    begin_with("", "");
    link_up(FROM_A);
}

static void several_rounds(void)
{
    sim_run_for(link_sim, 4 * SIM_S);
}

static int64_t offset(struct site *site, const char *group)
{
    return site_committed(site, group, "t").committed_offset;
}

static const char *setting(const char *key)
{
    return image_topic_config(site_topic(&b, "t"), key);
}

TEST_CASE("all", .timeout = 120, .setup = link_world_begin,
          .teardown = link_world_end);

/* ---- topics and settings ------------------------------------------------- */

TEST(test_new_topics_and_partitions__follow_the_patterns)
{
    begin_with("", "");
    link_up(FROM_A "topics=t.* topics.exclude=tmp");
    site_create(&a, "tmp", 1);
    site_create(&a, "other", 1);
    site_create(&a, "two", 2);
    ck_assert_int_eq(site_grow(&a, "t", 5), KAFKA_NONE);
    EVENTUALLY(site_topic(&b, "t")->n_partitions == 5);
    ck_assert(site_mirror_is(&b, "two", "mirroring", ""));
    ck_assert_int_eq(site_status(&b)->n_topics, 2);
    ck_assert_int_eq(site_topic(&b, "two")->partitions->n_replicas, 3);
    ck_assert_int_eq(site_grow(&b, "t", 6), KAFKA_POLICY_VIOLATION);
    ck_assert_int_eq(site_try_link(&b, LINK_UPDATE, "topics=("),
                     KAFKA_INVALID_CONFIG);
}

TEST(test_partitions_beyond_the_limit__are_reported_and_hold_a_promotion)
{
    begin_with("", "");
    link_up(FROM_A "max.partitions=4");
    site_create(&a, "two", 2);
    ck_assert_int_eq(site_grow(&a, "t", 5), KAFKA_NONE);
    site_link(&b, LINK_PROMOTE, "t");
    several_rounds();
    ck_assert(site_mirror_is(&b, "t", "promoting", "max.partitions"));
    ck_assert_ptr_null(site_topic(&b, "two"));
    site_link(&b, LINK_UPDATE, "max.partitions=7");
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
    ck_assert_int_eq(site_topic(&b, "t")->n_partitions, 5);
    ck_assert_ptr_nonnull(site_topic(&b, "two"));
}

/* KAFKA-13255 */
TEST(test_differing_defaults__give_a_notice_unless_excluded)
{
    begin_with("log.retention.hours=720\nlog.segment.bytes=5000000\n", "");
    link_up(FROM_A);
    ck_assert(
        site_has_notice(&b, "defaults:retention.ms",
                        "`flotilla config set log.retention.ms=2592000000`"));
    ck_assert(site_has_notice(&b, "defaults:retention.ms",
                              "(retention.ms: 2592000000 -> 604800000)."));
    ck_assert_int_eq(site_status(&b)->n_notices, 1);
    site_configure(&a, "t", "retention.ms", "77777777");
    several_rounds();
    ck_assert_int_eq(site_status(&b)->n_notices, 1);
    site_link(&b, LINK_UPDATE, "configs.exclude=retention.ms");
    EVENTUALLY(site_status(&b)->n_notices == 0);
}

/* As a broker with a schema registry would. */
static void call_validate(struct env *env, void *arg)
{
    static char key[] = "confluent.value.schema.validation", value[] = "true";
    static const struct image_config config = {key, value};
    static const struct metadata_config_change change = {
        .topic = "t", .n_configs = 1, .configs = &config};
    (void)env;
    metadata_alter_configs(broker_metadata(a.units->broker), &change, 1, false,
                           5000, arg);
}

static void on_validated(struct metadata_call *call)
{
    ck_assert_int_eq(call->results->error, KAFKA_NONE);
}

TEST(test_schema_validation__is_not_copied_without_a_registry)
{
    struct metadata_call call = {.cb = on_validated};
    begin();
    sim_node_call(a.units->node, 0, call_validate, &call);
    EVENTUALLY(site_has_notice(&b, "topic:t", "schema.registry.listener"));
    ck_assert_ptr_null(setting("confluent.value.schema.validation"));
    site_link(&b, LINK_UPDATE, "configs.exclude=confluent.*");
    EVENTUALLY(site_status(&b)->n_notices == 0);
}

TEST(test_settings__follow_and_filters_hold_at_creation)
{
    begin_with("log.retention.ms=-1\nlog.segment.bytes=5000000\n", "");
    site_configure(&a, "t", "segment.ms", "77777");
    site_configure(&a, "t", "retention.bytes", "999999");
    site_configure(&a, "t", "min.insync.replicas", "1");
    site_link(&b, LINK_CREATE, FROM_A "configs.exclude=retention.bytes");
    EVENTUALLY(site_topic(&b, "t") != NULL);
    ck_assert_pstr_eq(setting("segment.ms"), "77777");
    ck_assert_pstr_eq(setting("retention.ms"), "-1");
    ck_assert_int_eq(site_topic(&b, "t")->n_configs, 2);

    site_configure(&b, "t", "retention.bytes", "5555555");
    site_configure(&a, "t", "cleanup.policy", "compact");
    site_configure(&a, "t", "segment.ms", NULL);
    EVENTUALLY(setting("segment.ms") == NULL);
    ck_assert_pstr_eq(setting("cleanup.policy"), "compact");
    ck_assert_pstr_eq(setting("retention.bytes"), "5555555");

    several_rounds();
    log_index settled = image_version(site_image(&b));
    several_rounds();
    ck_assert_uint_eq(image_version(site_image(&b)).v, settled.v);
}

/* Kafka pull request 22380 */
TEST(test_deleted_and_recreated_source__shows_and_can_be_rebuilt)
{
    begin();
    site_delete(&a, "t");
    EVENTUALLY(site_mirror_is(&b, "t", "faulted", "was deleted, or"));
    site_create(&a, "t", 1);
    ck_assert_int_eq(site_produce(&a, "t", 25), KAFKA_NONE);
    EVENTUALLY(site_mirror_is(&b, "t", "faulted", "recreated"));
    ck_assert_int_eq(site_try_link(&b, LINK_PROMOTE, ""),
                     KAFKA_POLICY_VIOLATION);
    site_link(&b, LINK_REBUILD, "t t");
    EVENTUALLY(site_end(&b, "t") == 25);
    ck_assert_int_eq(site_end(&b, "t.diverged-1"), 10);
    ck_assert_int_eq(site_status(&b)->n_topics, 1);
}

TEST(test_name_collision__is_left_alone_and_holds_a_promotion)
{
    begin_with("", "");
    site_create(&a, "mine", 2);
    site_create(&b, "mine", 1);
    link_up(FROM_A);
    ck_assert(site_has_notice(&b, "topic:mine", "already exists"));
    site_link(&b, LINK_PROMOTE, "");
    several_rounds();
    ck_assert(site_mirror_is(&b, "t", "promoting", "topic:mine"));
    site_link(&b, LINK_UPDATE, "topics.exclude=mine");
    ck_assert_int_eq(site_try_link(&b, LINK_REBUILD, "mine"),
                     KAFKA_INVALID_REQUEST);
    EVENTUALLY(site_link_is(&b, "stopped", ""));
    ck_assert_int_eq(site_topic(&b, "mine")->n_partitions, 1);
    ck_assert_int_eq(site_topic(&b, "mine")->mirror.state, MIRROR_NONE);
}

TEST(test_wrong_cluster__is_not_synced)
{
    static struct site c;
    begin();
    site_link(&b, LINK_UPDATE, "bootstrap.servers=b1:9092");
    EVENTUALLY(site_link_is(&b, "unavailable", "this cluster itself"));
    site_start(&c, "c", 1, "");
    site_link(&b, LINK_UPDATE, "bootstrap.servers=c0:9092");
    EVENTUALLY(site_link_is(&b, "unavailable", "was created for"));
    ck_assert_int_eq(site_topic(&b, "t")->mirror.state, MIRROR_ACTIVE);
    site_link(&b, LINK_UPDATE, FROM_A);
    EVENTUALLY(site_link_is(&b, "active", ""));
}

/* ---- group offsets ------------------------------------------------------- */

/* KAFKA-12468 and Redpanda 17260 */
TEST(test_offsets__are_clamped_and_keep_their_epoch_across_coordinators)
{
    begin_with("", AUTHORIZER);
    int32_t epoch = site_topic(&a, "t")->partitions->leader_epoch;
    site_commit(&a, "inside", "t", 4, epoch);
    site_commit(&a, "beyond", "t", 50, epoch + 7);
    site_commit(&a, "excluded", "t", 4, epoch);
    link_up(FROM_A "groups.exclude=ex.*");
    several_rounds();
    ck_assert_int_eq(offset(&b, "excluded"), -1);
    ck_assert_int_eq(site_status(&b)->n_clamped_offsets, 1);
    ck_assert_int_eq(site_status(&b)->clamped_offsets->source_offset, 50);
    site_kill(&a);
    for (int i = 0; i < b.n; i++) {
        sim_node_crash(b.units[i].node, SIM_KILL);
        EVENTUALLY(offset(&b, "inside") == 4 && offset(&b, "beyond") == 10);
        ck_assert_int_eq(
            site_committed(&b, "inside", "t").committed_leader_epoch, epoch);
        ck_assert_int_eq(
            site_committed(&b, "beyond", "t").committed_leader_epoch, epoch);
        ck_assert(
            wire_str_is(site_committed(&b, "inside", "t").metadata, "note"));
        site_restart(&b);
    }
}

/* The source dies, or the link is paused, at different steps of a round. The
 * dry run of a failover shows this list. */
TEST(test_offsets__stay_listed_as_clamped_after_an_interrupted_round, 0, 10)
{
    begin();
    site_commit(&a, "beyond", "t", 50, -1);
    EVENTUALLY(site_status(&b)->n_clamped_offsets == 1);
    for (int i = 0; i < b.n; i++) {
        sim_net_delay(link_sim, a.units[0].node, b.units[i].node, 300 * SIM_MS,
                      0);
    }
    sim_run_for(link_sim, (uint64_t)(_i / 2) * 600 * SIM_MS);
    if (_i % 2 == 0) {
        site_kill(&a);
    } else {
        site_link(&b, LINK_PAUSE, "");
    }
    sim_run_for(link_sim, 40 * SIM_S);
    ck_assert_int_eq(site_status(&b)->n_clamped_offsets, 1);
    ck_assert(
        wire_str_is(site_status(&b)->clamped_offsets->group_id, "beyond"));
}

TEST(test_offsets__follow_a_reset_but_spare_local_consumers)
{
    begin();
    site_commit(&a, "g", "t", 6, -1);
    EVENTUALLY(offset(&b, "g") == 6);
    site_commit(&a, "g", "t", 2, -1);
    EVENTUALLY(offset(&b, "g") == 2);

    site_join(&b, "g", 10000);
    site_commit(&a, "g", "t", 3, -1);
    EVENTUALLY(site_has_notice(&b, "group:g", "has members"));
    ck_assert_int_eq(offset(&b, "g"), 2);
    EVENTUALLY(offset(&b, "g") == 3);

    site_commit(&b, "g", "t", 9, -1);
    EVENTUALLY(site_has_notice(&b, "group:g", "ahead"));
    ck_assert_int_eq(offset(&b, "g"), 9);
}

TEST(test_offsets_of_mirrors__do_not_expire_during_an_outage)
{
    begin_with("",
               "offsets.retention.minutes=1\noffsets.retention.check.interval."
               "ms=1000\n");
    link_up(FROM_A);
    site_commit(&a, "g", "t", 6, -1);
    EVENTUALLY(offset(&b, "g") == 6);
    site_create(&b, "own", 1);
    site_commit(&b, "g", "own", 0, -1);
    site_kill(&a);
    sim_run_for(link_sim, 65 * SIM_S);
    ck_assert_int_eq(site_committed(&b, "g", "own").committed_offset, -1);
    ck_assert_int_eq(offset(&b, "g"), 6);
}

/* ---- the share group "q" ------------------------------------------------- */
static bool try_reset(struct site *site, int64_t start)
{
    struct alter_share_group_offsets_request_partition p = {.start_offset =
                                                                start};
    struct alter_share_group_offsets_request_topic t = {
        .topic_name = WIRE_STR("t"), .partitions = &p, .n_partitions = 1};
    const struct alter_share_group_offsets_request q = {
        .group_id = WIRE_STR("q"), .topics = &t, .n_topics = 1};
    const struct alter_share_group_offsets_response *r =
        site_request(site, API_ALTER_SHARE_GROUP_OFFSETS, 0, &q);
    return r->error_code == KAFKA_NONE &&
           r->responses->partitions->error_code == KAFKA_NONE;
}

static int64_t start_offset(struct site *site)
{
    int32_t partition = 0;
    struct describe_share_group_offsets_request_topic t = {
        .topic_name = WIRE_STR("t"),
        .partitions = &partition,
        .n_partitions = 1};
    struct describe_share_group_offsets_request_group g = {
        .group_id = WIRE_STR("q"), .topics = &t, .n_topics = 1};
    const struct describe_share_group_offsets_request q = {.groups = &g,
                                                           .n_groups = 1};
    const struct describe_share_group_offsets_response *r =
        site_request(site, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &q);
    return r->groups->n_topics > 0 ? r->groups->topics->partitions->start_offset
                                   : -1;
}

static void join_queue(struct site *site)
{
    struct wire_str topic = WIRE_STR("t");
    const struct share_group_heartbeat_request q = {
        .group_id = WIRE_STR("q"),
        .member_id = WIRE_STR("m"),
        .rack_id = WIRE_NULL_STR,
        .subscribed_topic_names = &topic,
        .n_subscribed_topic_names = 1};
    const struct share_group_heartbeat_response *r =
        site_request(site, API_SHARE_GROUP_HEARTBEAT, 1, &q);
    ck_assert_int_eq(r->error_code, KAFKA_NONE);
}

static void begin_queue(void)
{
    begin_with("", "offsets.topic.num.partitions=1\n");
    link_up(FROM_A);
    site_commit(&a, "g", "t", 1, -1); /* creates the offsets topic */
    EVENTUALLY(try_reset(&a, 4));
    several_rounds();
    EVENTUALLY(start_offset(&b) == 4);
}

/* ---- ACLs ---------------------------------------------------------------- */
static void allow(struct site *site, int8_t type, const char *name,
                  const char *principal)
{
    struct create_acls_request_creation acl = {
        .resource_type = type,
        .resource_name = wire_str_of(name),
        .resource_pattern_type = ACL_LITERAL,
        .principal = wire_str_of(principal),
        .host = WIRE_STR("*"),
        .operation = ACL_ALL,
        .permission_type = ACL_ALLOW};
    const struct create_acls_request q = {.creations = &acl, .n_creations = 1};
    const struct create_acls_response *r =
        site_request(site, API_CREATE_ACLS, 3, &q);
    ck_assert_int_eq(r->results->error_code, KAFKA_NONE);
}

static void revoke_all(struct site *site)
{
    struct delete_acls_request_filter all = {
        .resource_type_filter = ACL_RESOURCE_ANY,
        .resource_name_filter = WIRE_NULL_STR,
        .pattern_type_filter = ACL_PATTERN_ANY,
        .principal_filter = WIRE_NULL_STR,
        .host_filter = WIRE_NULL_STR,
        .operation = ACL_OPERATION_ANY,
        .permission_type = ACL_PERMISSION_ANY};
    const struct delete_acls_request revoke = {.filters = &all, .n_filters = 1};
    (void)site_request(site, API_DELETE_ACLS, 3, &revoke);
}

TEST(test_acls__follow_on_request_except_those_of_the_cluster)
{
    begin_with(AUTHORIZER ";User:ANONYMOUS", AUTHORIZER);
    allow(&a, ACL_TOPIC, "t", "User:app");
    allow(&a, ACL_TOPIC, "*", "User:app");
    allow(&a, ACL_GROUP, "g", "User:app");
    allow(&a, ACL_TOPIC, "unrelated", "User:app");
    allow(&a, ACL_CLUSTER, ACL_CLUSTER_NAME, "User:app");
    allow(&b, ACL_TOPIC, "t", "User:local");
    link_up(FROM_A);
    const struct acls *acls = image_acls(site_image(&b));
    ck_assert_int_eq(acls->n, 1);
    site_link(&b, LINK_UPDATE, "sync.acls=true");
    EVENTUALLY(site_has_notice(&b, "acls", "1 ACL(s)"));
    ck_assert_int_eq(acls->n, 4);
    revoke_all(&a);
    several_rounds();
    ck_assert_int_eq(acls->n, 1);
    ck_assert_str_eq(acls->list->principal, "User:local");
}

TEST(test_acls__have_a_notice_after_many_about_topics)
{
    begin_with(AUTHORIZER ";User:ANONYMOUS", AUTHORIZER);
    allow(&b, ACL_TOPIC, "t", "User:local");
    for (int i = 0; i < LIMIT_LINK_NOTICES; i++) {
        char name[16];
        snprintf(name, sizeof name, "both-%d", i);
        site_create(&a, name, 1);
        site_create(&b, name, 1);
    }
    link_up(FROM_A "sync.acls=true");
    several_rounds();
    ck_assert(site_has_notice(&b, "acls", "1 ACL(s)"));
}

TEST(test_groups_that_the_source_may_hide__give_a_notice)
{
    begin_with(AUTHORIZER, "");
    allow(&a, ACL_TOPIC, "t", "User:ANONYMOUS");
    link_up(FROM_A);
    ck_assert(site_has_notice(&b, "groups", "may describe"));
    allow(&a, ACL_CLUSTER, ACL_CLUSTER_NAME, "User:ANONYMOUS");
    EVENTUALLY(site_status(&b)->n_notices == 0);
}

static void count_lines(void *arg, enum log_level level, const char *component,
                        const char *line)
{
    (void)level;
    (void)component;
    *(int *)arg += strstr(line, "no authorizer") != NULL;
    ck_assert_ptr_null(strstr(line, "hunter2"));
}

/* KAFKA-14781 */
TEST(test_source_without_authorizer__gives_one_notice)
{
    static int lines;
    begin_with("", "");
    log_set_sink(count_lines, &lines);
    link_up(FROM_A "sync.acls=true");
    several_rounds();
    ck_assert_int_eq(site_status(&b)->n_notices, 1);
    ck_assert_int_eq(lines, 1);
}

TEST(test_password__is_neither_described_nor_logged)
{
    static int lines;
    begin_with("", "");
    log_set_sink(count_lines, &lines);
    site_link(&b, LINK_CREATE,
              "sasl.password=hunter2 sasl.username=u sasl.mechanism=PLAIN "
              "security.protocol=SASL_PLAINTEXT " FROM_A);
    EVENTUALLY(site_link_is(&b, "unavailable", ""));
    const struct describe_links_response_config *c = site_status(&b)->configs;
    ck_assert(c[0].sensitive && c[0].value.n < 0);
    ck_assert(wire_str_is(c[1].value, "u"));
}

/* ---- promotion and failover ---------------------------------------------- */

TEST(test_promotion__waits_for_producers_and_survives_the_controller)
{
    begin();
    site_link(&b, LINK_PROMOTE, "");
    for (int i = 0; i < 5; i++) {
        ck_assert_int_eq(site_produce(&a, "t", 1), KAFKA_NONE);
        sim_run_for(link_sim, 1500 * SIM_MS);
    }
    ck_assert_int_eq(site_produce(&b, "t", 1), KAFKA_POLICY_VIOLATION);
    sim_node_crash(site_controller(&b)->node, SIM_KILL);
    site_create(&a, "late", 1);
    ck_assert_int_eq(site_produce(&a, "late", 3), KAFKA_NONE);
    site_commit(&a, "g", "t", 14, -1);
    EVENTUALLY(site_link_is(&b, "stopped", ""));
    ck_assert(site_mirror_is(&b, "late", "promoted", ""));
    ck_assert_int_eq(site_end(&b, "late"), 3);
    ck_assert_int_eq(site_end(&b, "t"), 15);
    ck_assert_int_eq(offset(&b, "g"), 14);
    ck_assert_int_eq(site_produce(&b, "t", 1), KAFKA_NONE);
    site_link(&b, LINK_DELETE, "");
}

TEST(test_promotion__does_not_take_an_outage_for_stopped_producers)
{
    begin();
    site_link(&b, LINK_PROMOTE, "");
    sim_run_for(link_sim, 1500 * SIM_MS);
    for (int i = 0; i < a.n * b.n; i++) {
        sim_net_cut_both(link_sim, a.units[i % a.n].node,
                         b.units[i / a.n].node);
    }
    EVENTUALLY(site_mirror_is(&b, "t", "promoting", "needs the source"));
    sim_net_heal_all(link_sim);
    while (site_mirror_is(&b, "t", "promoting", "needs the source")) {
        sim_run_for(link_sim, 50 * SIM_MS);
    }
    sim_run_for(link_sim, 1500 * SIM_MS);
    ck_assert_int_eq(site_produce(&a, "t", 1), KAFKA_NONE);
    EVENTUALLY(site_link_is(&b, "stopped", ""));
    ck_assert_int_eq(site_end(&b, "t"), site_end(&a, "t"));
}

TEST(test_promotion_of_a_topic__waits_for_its_consumers_and_the_source)
{
    begin();
    site_create(&a, "stays", 1);
    site_commit(&a, "g", "t", 4, -1);
    site_join(&a, "g", 10000);
    site_link(&b, LINK_PROMOTE, "t");
    several_rounds();
    ck_assert(site_mirror_is(&b, "t", "promoting", "Group g has members"));
    site_kill(&a);
    several_rounds();
    ck_assert(site_mirror_is(&b, "t", "promoting", "needs the source"));
    site_restart(&a);
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
    site_commit(&a, "g", "t", 8, -1);
    several_rounds();
    ck_assert_int_eq(offset(&b, "g"), 4);
    ck_assert(site_mirror_is(&b, "stays", "mirroring", ""));
}

TEST(test_failover__needs_neither_the_source_nor_the_same_controller)
{
    begin();
    for (int i = 0; i < b.n; i++) {
        sim_net_cut_both(link_sim, a.units[0].node, b.units[i].node);
    }
    several_rounds();
    const struct describe_links_response_partition *p =
        site_status(&b)->topics->partitions;
    ck_assert_int_eq(p->source_end_offset, 10);
    ck_assert_int_ge(p->source_age_ms, 3900);
    site_link(&b, LINK_FAILOVER, "");
    ck_assert_int_eq(site_topic(&b, "t")->mirror.state, MIRROR_FAILING_OVER);
    sim_node_crash(site_controller(&b)->node, SIM_KILL);
    EVENTUALLY(site_mirror_is(&b, "t", "failed-over", ""));
    ck_assert_int_eq(site_produce(&b, "t", 1), KAFKA_NONE);

    sim_net_heal_all(link_sim);
    site_create(&a, "afterwards", 1);
    several_rounds();
    ck_assert_ptr_null(site_topic(&b, "afterwards"));
}

/* The controller stops at different steps of a round, in each of which it waits
 * 300 ms for the source. It continues after the failover. */
TEST(test_failover__is_not_overwritten_by_a_paused_controller, 0, 20)
{
    bool is_whole_link = _i % 2 == 0;
    begin_with(AUTHORIZER ";User:ANONYMOUS", AUTHORIZER);
    link_up(FROM_A "sync.acls=true");
    EVENTUALLY(site_controller(&b) == &b.units[0]);
    sim_net_delay(link_sim, a.units[0].node, b.units[0].node, 300 * SIM_MS, 0);
    site_configure(&a, "t", "retention.ms", "3600000");
    allow(&a, ACL_TOPIC, "t", "User:app");
    sim_run_for(link_sim, (uint64_t)(_i / 2) * 250 * SIM_MS);
    uint64_t continues = sim_now_ns(link_sim) + 10 * SIM_S;
    sim_node_pause(b.units[0].node, continues);
    const struct acls *acls = image_acls(site_image(&b));
    EVENTUALLY(site_controller(&b) != &b.units[0]);
    EVENTUALLY(setting("retention.ms") != NULL && acls->n == 1);

    site_link(&b, LINK_FAILOVER, is_whole_link ? "" : "t");
    EVENTUALLY(site_topic(&b, "t")->mirror.state == MIRROR_FAILED_OVER);
    site_configure(&b, "t", "retention.ms", "-1");
    revoke_all(&b);
    ck_assert_uint_lt(sim_now_ns(link_sim), continues);
    sim_run_for(link_sim, 15 * SIM_S);
    ck_assert_str_eq(setting("retention.ms"), "-1");
    ck_assert(acls->n == 0 || !is_whole_link);
}

TEST(test_failover__rejects_offsets_that_the_link_sent_before_it)
{
    begin_queue();
    EVENTUALLY(offset(&b, "g") == 1);
    site_link(&b, LINK_FAILOVER, "t");
    EVENTUALLY(site_mirror_is(&b, "t", "failed-over", ""));
    b.as_broker = true;
    ck_assert_int_eq(site_try_commit(&b, "g", "t", 8, -1),
                     KAFKA_POLICY_VIOLATION);
    ck_assert(!try_reset(&b, 8));
    b.as_broker = false;
    ck_assert_int_eq(offset(&b, "g"), 1);
    ck_assert_int_eq(start_offset(&b), 4);
    ck_assert(try_reset(&b, 8));
}

static int64_t new_producer_id(void)
{
    const struct init_producer_id_request q = {.transactional_id =
                                                   WIRE_NULL_STR};
    const struct init_producer_id_response *r =
        site_request(&b, API_INIT_PRODUCER_ID, 1, &q);
    return r->producer_id;
}

TEST(test_cached_producer_ids__are_dropped_with_the_first_link)
{
    /* Start below LEVEL_LINKS. From that level on, even the first block of
     * producer ids is in the cluster's own range. */
    static struct levels release = {LEVEL_OLDEST, LEVEL_LINKS - 1};
    b.levels = &release;
    begin_with("", "cluster.finalize.after.ms=15000\n");
    b.levels = NULL;
    site_kill(&b);
    release.newest = LEVEL_NEWEST;
    site_restart(&b);
    int64_t first = new_producer_id();
    EVENTUALLY(image_level(site_image(&b)) >= LEVEL_LINKS);
    ck_assert_int_eq(new_producer_id(), first + 1);
    link_up(FROM_A);
    ck_assert_int_gt(new_producer_id(), first + UINT32_MAX);
}

/* ---- failback ------------------------------------------------------------ */

TEST(test_failback__keeps_a_divergent_tail_and_reuses_other_logs)
{
    begin();
    site_create(&a, "clean", 2);
    ck_assert_int_eq(site_produce(&a, "clean", 4), KAFKA_NONE);
    EVENTUALLY(site_end(&b, "clean") == 4);
    struct uuid clean = site_topic(&a, "clean")->id;
    site_link(&b, LINK_FAILOVER, "");
    EVENTUALLY(site_produce(&b, "t", 2) == KAFKA_NONE);
    EVENTUALLY(site_produce(&b, "clean", 2) == KAFKA_NONE);
    site_commit(&b, "g", "t", 11, -1);
    ck_assert_int_eq(site_produce(&a, "t", 5), KAFKA_NONE);
    site_commit(&a, "g", "t", 15, -1);
    site_create(&a, "namesake", 1);
    site_create(&b, "namesake", 1);

    site_link(&a, LINK_CREATE, FAILBACK);
    EVENTUALLY(site_end(&a, "t") == 12 && site_end(&a, "clean") == 6);
    EVENTUALLY(offset(&a, "g") == 11);
    ck_assert_int_eq(site_end(&a, "t.diverged-1"), 15);
    ck_assert_pstr_eq(
        image_topic_config(site_topic(&a, "t.diverged-1"), "retention.ms"),
        "-1");
    ck_assert(uuid_equal(&site_topic(&a, "clean")->id, &clean));
    EVENTUALLY(site_has_notice(&a, "topic:namesake", "not mirrored from"));
    site_link(&a, LINK_PROMOTE, "t clean");
    EVENTUALLY(site_produce(&a, "clean", 1) == KAFKA_NONE);
}

TEST(test_failback_from_a_mirror__leaves_the_primary_alone)
{
    begin();
    site_link(&a, LINK_CREATE, FAILBACK);
    several_rounds();
    ck_assert(site_has_notice(&a, "topic:t", "Cannot fail back yet"));
    ck_assert_int_eq(site_produce(&a, "t", 1), KAFKA_NONE);
    EVENTUALLY(site_end(&b, "t") == 11);
}

TEST(test_promotion_of_topics__outlasts_a_fault_unless_it_is_cancelled, 0, 2)
{
    bool cancels = _i == 1;
    begin_with(AUTHORIZER, "");
    site_create(&a, "two", 1);
    allow(&a, ACL_TOPIC, "*", "User:ANONYMOUS");
    link_up(FROM_A);
    site_link(&b, LINK_PROMOTE, "t two");
    revoke_all(&a);
    allow(&a, ACL_TOPIC, "two", "User:ANONYMOUS");
    several_rounds();
    ck_assert(site_mirror_is(&b, "t", "faulted", "promotion stays pending"));
    ck_assert(site_mirror_is(&b, "two", "promoting", "topic:t:"));
    ck_assert(
        !mirror_fetches_from(site_image(&b), &site_topic(&b, "t")->mirror));
    if (cancels) {
        site_link(&b, LINK_RESUME, "");
        ck_assert_int_eq(site_topic(&b, "t")->mirror.state, MIRROR_FAULTED);
    }
    sim_node_crash(site_controller(&b)->node, SIM_KILL);
    ck_assert_int_eq(site_produce(&a, "t", 2), KAFKA_NONE);
    allow(&a, ACL_TOPIC, "t", "User:ANONYMOUS");
    EVENTUALLY(site_end(&b, "t") == 12);
    EVENTUALLY(site_mirror_is(&b, "t", cancels ? "mirroring" : "promoted", ""));
}

TEST(test_deleted_topic__is_not_mirrored_again_after_its_promotion)
{
    begin();
    site_link(&b, LINK_PROMOTE, "t");
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
    site_delete(&b, "t");
    site_create(&a, "two", 1);
    several_rounds();
    ck_assert_ptr_nonnull(site_topic(&b, "two"));
    ck_assert_ptr_null(site_topic(&b, "t"));

    site_create(&b, "t", 1);
    several_rounds();
    ck_assert_int_eq(site_status(&b)->n_notices, 0);
    ck_assert_int_eq(site_try_link(&b, LINK_REBUILD, "t"),
                     KAFKA_POLICY_VIOLATION);
    site_delete(&b, "t");
    site_link(&b, LINK_UPDATE, "topics.deleted=other");
    EVENTUALLY(site_end(&b, "t") == 10);
}

/* An environment keeps its largest table of timers, which is not a leak. */
static void enlarge_timer_table(struct env *env, void *arg)
{
    struct env_timer timers[500];
    for (size_t i = 0; i < sizeof timers / sizeof *timers; i++) {
        env_timer_init(env, &timers[i], NULL, arg);
        env_timer_start(&timers[i], 1000);
    }
    for (size_t i = 0; i < sizeof timers / sizeof *timers; i++) {
        env_timer_stop(&timers[i]);
    }
}

/* The broker stops at several points of the first sync round. */
TEST(test_stop_during_a_round__leaves_no_memory, 0, 8)
{
    site_start(&a, "a", 1, "");
    site_start(&b, "b", 1, "");
    site_create(&a, "t", 3);
    site_commit(&a, "g", "t", 0, -1);
    site_link(&b, LINK_CREATE, FROM_A);
    while (sim_net_connections(link_sim, b.units[0].node, a.units[0].node) ==
           0) {
        sim_run_for(link_sim, SIM_MS);
    }
    sim_run_for(link_sim, (uint64_t)(_i * _i) * SIM_MS);
    unit_broker_stop(&b.units[0]);
    EVENTUALLY(b.units[0].stopped);
    unit_broker_free(&b.units[0]);
    sim_run_for(link_sim, SIM_S);
    unit_broker_stop(&a.units[0]);
    EVENTUALLY(a.units[0].stopped);
    unit_broker_free(&a.units[0]);
    sim_run_for(link_sim, SIM_S);
    for (unsigned i = 0; i < a.units[0].n_shards; i++) {
        sim_node_call(a.units[0].node, i, enlarge_timer_table, NULL);
        sim_node_call(b.units[0].node, i, enlarge_timer_table, NULL);
    }
    /* The linked broker holds no more memory than the broker without a link.
     * Both keep only the fixture's configuration. */
    ck_assert_uint_eq(sim_node_bytes(b.units[0].node),
                      sim_node_bytes(a.units[0].node));
}

TEST(test_failback__copies_again_if_only_the_old_primary_compacts)
{
    begin();
    site_link(&b, LINK_FAILOVER, "");
    EVENTUALLY(site_produce(&b, "t", 2) == KAFKA_NONE);
    site_configure(&a, "t", "cleanup.policy", "compact");
    site_link(&a, LINK_CREATE, FAILBACK);
    EVENTUALLY(site_end(&a, "t") == 12);
    ck_assert_int_eq(site_end(&a, "t.diverged-1"), 10);
}

/* The divergence must be detected although both logs end at the same offset. */
TEST(test_restored_source__blocks_promotion_and_failback_in_place)
{
    begin();
    site_kill(&a);
    struct sim_disk_copy *disk = sim_disk_copy(a.units[0].node);
    site_restart(&a);
    EVENTUALLY(site_produce(&a, "t", 2) == KAFKA_NONE);
    EVENTUALLY(site_end(&b, "t") == 12);
    site_link(&b, LINK_PAUSE, "");
    site_kill(&a);
    sim_disk_restore(a.units[0].node, disk);
    sim_disk_copy_free(disk);
    site_restart(&a);
    EVENTUALLY(site_produce(&a, "t", 2) == KAFKA_NONE);
    site_link(&b, LINK_RESUME, "");
    site_link(&b, LINK_PROMOTE, "");
    for (int i = 0; i < b.n; i++) {
        several_rounds();
        sim_node_crash(b.units[i].node, SIM_KILL);
        EVENTUALLY(site_mirror_is(&b, "t", "faulted", "other records"));
        site_restart(&b);
    }
    site_link(&b, LINK_FAILOVER, "");
    site_link(&a, LINK_CREATE, FAILBACK);
    EVENTUALLY(site_end(&a, "t.diverged-1") == 12 && site_end(&a, "t") == 12);
}

TEST(test_failback__removes_only_the_grants_that_were_revoked)
{
    begin_with(AUTHORIZER ";User:ANONYMOUS", AUTHORIZER ";User:ANONYMOUS");
    allow(&a, ACL_TOPIC, "t", "User:leaver");
    link_up(FROM_A "sync.acls=true");
    EVENTUALLY(image_acls(site_image(&b))->n == 1);
    site_link(&b, LINK_FAILOVER, "");
    several_rounds();
    allow(&a, ACL_TOPIC, "t", "User:local");
    revoke_all(&b);
    site_kill(&b);
    site_restart(&b);
    site_link(&a, LINK_CREATE, FAILBACK " sync.acls=true");
    const struct acls *acls = image_acls(site_image(&a));
    EVENTUALLY(site_has_notice(&a, "acls", "1 ACL(s)"));
    ck_assert_int_eq(acls->n, 1);
    ck_assert_str_eq(acls->list->principal, "User:local");

    several_rounds();
    allow(&a, ACL_TOPIC, "t", "User:leaver");
    several_rounds();
    ck_assert_int_eq(acls->n, 2);
}

TEST(test_start_offsets__are_clamped_and_written_only_after_a_change)
{
    begin_queue();
    ck_assert(try_reset(&a, 50));
    EVENTUALLY(start_offset(&b) == 10);
    several_rounds();
    int64_t written = site_end(&b, "__consumer_offsets");
    ck_assert_int_gt(written, 0);
    several_rounds();
    ck_assert_int_eq(site_end(&b, "__consumer_offsets"), written);

    sim_node_crash(site_controller(&b)->node, SIM_KILL);
    ck_assert(try_reset(&a, 2));
    site_restart(&b);
    several_rounds();
    EVENTUALLY(start_offset(&b) == 2);
    /* The preferred controller returns, and writes the start offset once. */
    EVENTUALLY(site_controller(&b) == &b.units[0]);
    several_rounds();
    ck_assert(try_reset(&b, 7));
    EVENTUALLY(site_has_notice(&b, "group:q", "ahead"));
    ck_assert_int_eq(start_offset(&b), 7);
}

TEST(test_share_members__keep_their_state_and_do_not_block_a_promotion)
{
    begin_queue();
    join_queue(&b);
    ck_assert(try_reset(&a, 6));
    join_queue(&a);
    EVENTUALLY(site_has_notice(&b, "group:q", "has members"));
    site_link(&b, LINK_PROMOTE, "t");
    several_rounds();
    several_rounds();
    ck_assert(site_mirror_is(&b, "t", "promoted", ""));
    ck_assert_int_eq(start_offset(&b), 4);
}

TEST(test_share_group_with_a_taken_name__does_not_block_a_promotion)
{
    begin();
    site_commit(&b, "q", "t", 1, -1);
    site_commit(&a, "g", "t", 1, -1);
    EVENTUALLY(try_reset(&a, 4));
    EVENTUALLY(site_has_notice(&b, "group:q", "may be skipped"));
    site_link(&b, LINK_PROMOTE, "t");
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
}

TEST(test_start_offsets__stop_at_a_failover_and_return_in_a_failback)
{
    begin_queue();
    site_link(&b, LINK_FAILOVER, "t");
    EVENTUALLY(site_produce(&b, "t", 2) == KAFKA_NONE);
    ck_assert(try_reset(&a, 9));
    several_rounds();
    ck_assert_int_eq(start_offset(&b), 4);
    site_link(&a, LINK_CREATE, FAILBACK);
    EVENTUALLY(start_offset(&a) == 4);
    ck_assert_ptr_null(site_topic(&a, "t.diverged-1"));
}
