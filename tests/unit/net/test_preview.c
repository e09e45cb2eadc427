/* Previews against a model of a cluster whose responses can fail or lag. */
#include <time.h>

#include "metadata/security/roles.h"
#include "net/api/security/acl_wire.h"
#include "net/preview/from_request.h"
#include "net/preview/preview.h"
#include "schema/alter_configs.h"
#include "schema/apis.h"
#include "schema/delete_acls.h"
#include "schema/describe_configs.h"
#include "schema/describe_topic_usage.h"
#include "schema/list_partition_reassignments.h"
#include "tests/unit/support/runner/test.h"

#define N_BROKERS 2
#define DAY "86400000"
#define WEEK "604800000"
enum { SOURCE_TOPIC = 1, SOURCE_FILE = 4 };

static struct arena arena;
/* It has the topic t, with three replicas, and no share groups. */
static struct {
    struct acls acls;
    bool open;
    const char *own_retention, *default_retention[N_BROKERS];
    const char *writer; /* a user that writes to t */
    bool writer_is_super;
    const char *default_key; /* in which the default retention is set */
    int n_leaving;           /* replicas of t */
    const char *super_users;
    bool hides_brokers; /* the user may not describe their settings */
    int16_t failing_api;
    int32_t silent_broker;
    struct preview_options options;
} cluster;
static struct preview_changes_request request;
static const struct preview_changes_response *response;

static void setup(void)
{
    memset(&cluster, 0, sizeof cluster);
    cluster.default_retention[0] = cluster.default_retention[1] = WEEK;
    cluster.default_key = "log.retention.ms";
    cluster.options.has_roles = true;
    request = (struct preview_changes_request){
        .include_clients = true,
        .changes =
            arena_array(&arena, PREVIEW_CHANGES_MAX, sizeof *request.changes)};
}

static void teardown(void)
{
    acls_clear(&cluster.acls);
    arena_free(&arena);
}

/* ---- the cluster's responses --------------------------------------------- */
#define NEW(array, n) \
    ((array) = arena_array(&arena, (size_t)(n), sizeof *(array)))

static void describe_cluster(struct metadata_response *r)
{
    NEW(r->brokers, r->n_brokers = N_BROKERS);
    for (int i = 0; i < N_BROKERS; i++) {
        r->brokers[i].node_id = i + 1;
    }
    NEW(r->topics, r->n_topics = 1)->name = WIRE_STR("t");
    NEW(r->topics->partitions, r->topics->n_partitions = 1)->n_replica_nodes =
        3;
}

static void add_value(struct describe_configs_response_result *r,
                      const char *key, const char *value, int8_t source)
{
    struct describe_configs_response_config *c = &r->configs[r->n_configs++];
    c->name = wire_str_of(key);
    c->value = wire_str_of(value);
    NEW(c->synonyms, c->n_synonyms = 1);
    *c->synonyms =
        (struct describe_configs_response_synonym){c->name, c->value, source};
}

static void describe_configs(const struct describe_configs_request *in,
                             int broker, struct describe_configs_response *out)
{
    NEW(out->results, out->n_results = in->n_resources);
    for (int i = 0; i < in->n_resources; i++) {
        struct describe_configs_response_result *r = &out->results[i];
        r->resource_name = in->resources[i].resource_name;
        NEW(r->configs, 2);
        bool of_broker = in->resources[i].resource_type != ACL_TOPIC;
        if (of_broker && cluster.hides_brokers) {
            r->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        } else if (of_broker) {
            add_value(r, "super.users", cluster.super_users, SOURCE_FILE);
            add_value(r, "allow.everyone.if.no.acl.found",
                      cluster.open ? "true" : "false", SOURCE_FILE);
        } else if (wire_str_is(r->resource_name, "t")) {
            add_value(r, "retention.ms", cluster.default_retention[broker],
                      SOURCE_FILE);
            r->configs->synonyms->name = wire_str_of(cluster.default_key);
            add_value(r, "retention.ms", cluster.own_retention, SOURCE_TOPIC);
        } else {
            r->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        }
    }
}

static void describe_acls(int version, struct describe_acls_response *out)
{
    NEW(out->resources, cluster.acls.n);
    for (int i = 0; i < cluster.acls.n; i++) {
        const struct create_acls_request_creation a =
            acl_to_wire(&cluster.acls.list[i]);
        if (a.resource_type == ACL_USER && version < ACL_USER_VERSION) {
            continue;
        }
        struct describe_acls_response_resource *r =
            &out->resources[out->n_resources++];
        r->resource_type = a.resource_type;
        r->resource_name = a.resource_name;
        r->pattern_type = a.resource_pattern_type;
        *NEW(r->acls, r->n_acls = 1) = (struct describe_acls_response_acl){
            a.principal, a.host, a.operation, a.permission_type};
    }
}

static void describe_usage(struct describe_topic_usage_response *out)
{
    out->clients_coverage.complete_ms = INT64_MAX;
    out->n_clients = cluster.writer != NULL;
    *NEW(out->clients, 1) = (struct describe_topic_usage_response_client){
        .topic = WIRE_STR("t"),
        .role = WIRE_STR("writes"),
        .user = wire_str_of(cluster.writer),
        .super_user = cluster.writer_is_super,
        .host = WIRE_STR("10.0.0.1")};
}

static void list_moves(struct list_partition_reassignments_response *out)
{
    NEW(out->topics, out->n_topics = 1)->name = WIRE_STR("t");
    NEW(out->topics->partitions, out->topics->n_partitions = 1)->n_replicas = 3;
    out->topics->partitions->n_removing_replicas = cluster.n_leaving;
}

static void respond(struct preview *p, const struct preview_query *q)
{
    int32_t broker = q->broker != NULL ? q->broker->node_id : 1;
    void *out =
        arena_zalloc(&arena, codec_api_find(q->api)->response->body->size);
    if (q->api == cluster.failing_api || broker == cluster.silent_broker) {
        preview_fail(p, KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    if (q->api == API_METADATA) {
        describe_cluster(out);
    } else if (q->api == API_DESCRIBE_CONFIGS) {
        describe_configs(q->request, broker - 1, out);
    } else if (q->api == API_DESCRIBE_ACLS) {
        describe_acls(q->version, out);
    } else if (q->api == API_DESCRIBE_TOPIC_USAGE) {
        describe_usage(out);
    } else if (q->api == API_LIST_PARTITION_REASSIGNMENTS) {
        list_moves(out);
    }
    preview_receive(p, out, &(struct arena){0});
}

/* ---- previewing ---------------------------------------------------------- */
static struct preview_changes_request_change *change(const char *operation,
                                                     const char *name)
{
    struct preview_changes_request_change *c =
        &request.changes[request.n_changes++];
    *c = (struct preview_changes_request_change){
        .operation = wire_str_of(operation), .name = wire_str_of(name)};
    return c;
}

static void set(const char *topic, const char *key, const char *value)
{
    struct preview_changes_request_change *c =
        change("alter-topic-config", topic);
    *NEW(c->configs, c->n_configs = 1) =
        (struct preview_changes_request_setting){wire_str_of(key),
                                                 wire_str_of(value)};
}

static struct acl on_t(enum acl_permission permission, const char *principal)
{
    return (struct acl){.resource = ACL_TOPIC,
                        .pattern = ACL_LITERAL,
                        .operation = ACL_WRITE,
                        .permission = (uint8_t)permission,
                        .name = arena_strdup(&arena, "t"),
                        .principal = arena_strdup(&arena, principal),
                        .host = arena_strdup(&arena, "*")};
}

static struct acl stored(struct acl acl)
{
    ck_assert(acls_add(&cluster.acls, &acl));
    return acl;
}

static struct preview_changes_request_acl *change_acl(const char *operation,
                                                      struct acl acl)
{
    const struct create_acls_request_creation a = acl_to_wire(&acl);
    struct preview_changes_request_change *c = change(operation, "");
    *NEW(c->acl, 1) = (struct preview_changes_request_acl){
        a.resource_type, a.resource_name, a.resource_pattern_type, a.principal,
        a.host,          a.operation,     a.permission_type};
    return c->acl;
}

/* Previews the changes so far, and returns the result of the last. */
static const struct preview_changes_response_result *run(void)
{
    struct preview *p = preview_new(&request, cluster.options, &arena);
    while (!preview_is_done(p)) {
        const struct preview_query *q = preview_step(p);
        if (q != NULL) {
            respond(p, q);
        }
    }
    response = preview_response(p);
    preview_free(p);
    request.n_changes = 0;
    return &response->results[response->n_results - 1];
}

static bool says(const struct preview_changes_response_result *r,
                 const char *text)
{
    for (int i = 0; i < r->n_risks; i++) {
        if (strstr(r->risks[i].message.p, text) != NULL) {
            return true;
        }
    }
    return false;
}

static bool is_safe(const struct preview_changes_response_result *r)
{
    return r->n_risks == 0 && !r->incomplete;
}

TEST_CASE("preview", .timeout = 60, .setup = setup, .teardown = teardown);

/* ---- what could not be checked ------------------------------------------- */

TEST(test_unread_acls__count_as_the_worst_case)
{
    const struct acl ann = stored(on_t(ACL_ALLOW, "User:ann"));
    stored(on_t(ACL_ALLOW, "User:bob"));
    cluster.open = true;
    change_acl("remove-acl", ann);
    ck_assert(is_safe(run()));
    cluster.failing_api = API_DESCRIBE_ACLS;
    change_acl("remove-acl", ann);
    ck_assert(says(run(), "may be the resource's last ACL"));
    cluster.open = false;
    change_acl("remove-acl", ann);
    ck_assert(is_safe(run()));
    change_acl("remove-acl", ann)->permission_type = ACL_PERMISSION_ANY;
    ck_assert(says(run(), "Removing a Deny"));
}

TEST(test_an_unread_default_for_resources_without_acls__counts_as_open, 0, 2)
{
    const struct acl ann = stored(on_t(ACL_ALLOW, "User:ann"));
    change_acl("remove-acl", ann);
    ck_assert(is_safe(run()));
    cluster.failing_api = _i == 0 ? API_METADATA : API_DESCRIBE_CONFIGS;
    change_acl("remove-acl", ann);
    ck_assert(says(run(), "left without ACLs"));
}

TEST(test_what_the_broker_does_not_know__is_incomplete_without_a_warning)
{
    set("new", "retention.ms", DAY);
    change("set-replication-factor", "new")->count = 1;
    change_acl("remove-acl", on_t(ACL_DENY, "User:eve"));
    /* Neither of these can be risky. */
    set("new", "segment.ms", DAY);
    change_acl("remove-acl", on_t(ACL_ALLOW, "User:eve"));
    run();
    for (int i = 0; i < response->n_results; i++) {
        ck_assert_int_eq(response->results[i].incomplete, i < 3);
        ck_assert_int_eq(response->results[i].n_risks, 0);
    }
    ck_assert_int_eq(response->n_gaps, 0);
}

TEST(test_unread_settings__are_incomplete)
{
    set("t", "remote.storage.enable", "false");
    ck_assert(is_safe(run()));
    cluster.failing_api = API_DESCRIBE_CONFIGS;
    set("t", "remote.storage.enable", "false");
    ck_assert(run()->incomplete);
}

TEST(test_the_default_of_a_silent_broker__counts_only_if_it_is_inherited, 0, 2)
{
    cluster.own_retention = WEEK;
    set("t", "retention.ms", NULL);
    ck_assert(is_safe(run()));
    cluster.default_retention[1] = DAY;
    set("t", "retention.ms", NULL);
    ck_assert(says(run(), "older than 1 day"));
    cluster.silent_broker = _i == 0 ? 2 : 0;
    cluster.failing_api = _i == 0 ? 0 : API_METADATA;
    set("t", "retention.ms", NULL);
    ck_assert(run()->incomplete);
    set("t", "retention.ms", "-1");
    ck_assert(is_safe(run()));
}

TEST(test_unread_share_groups__are_incomplete_but_hidden_ones_are_not)
{
    cluster.options.hides_groups = true;
    change("add-partitions", "t")->count = 2;
    ck_assert(is_safe(run()));
    ck_assert_int_eq(response->n_gaps, 1);
    cluster.failing_api = API_LIST_GROUPS;
    set("t", "segment.ms", DAY);
    change("add-partitions", "t")->count = 2;
    ck_assert(run()->incomplete && is_safe(&response->results[0]));
}

TEST(test_a_replication_factor__is_risky_if_it_may_be_lower)
{
    change("set-replication-factor", "t")->count = 3;
    ck_assert(is_safe(run()));
    change("set-replication-factor", "t")->count = 2;
    ck_assert(says(run(), "lower replication factor"));
    cluster.failing_api = API_METADATA;
    change("set-replication-factor", "t")->count = 3;
    ck_assert(says(run(), "lower replication factor"));
}

TEST(test_an_unread_disk_replacement__is_incomplete)
{
    cluster.failing_api = API_DESCRIBE_BROKER_IMPACT;
    change("replace-disk", "2");
    ck_assert(run()->incomplete);
}

TEST(test_risks_beyond_the_limit__leave_their_changes_incomplete)
{
    /* A command that computes the preview itself has no limit on changes. */
    const int n = 25001;
    NEW(request.changes, n);
    for (int i = 0; i < n; i++) {
        change("delete-schema", "s")->permanent = true;
    }
    const struct preview_changes_response_result *last = run();
    ck_assert(last->incomplete && last->n_risks == 0);
    ck_assert(!last[-1].incomplete && last[-1].n_risks == 2);
}

/* ---- settings and replicas ----------------------------------------------- */

/* ---- ACLs ---------------------------------------------------------------- */

TEST(test_acl_changes__are_judged_as_a_whole)
{
    const struct acl ann = stored(on_t(ACL_ALLOW, "User:ann"));
    cluster.open = true;
    change_acl("add-acl", on_t(ACL_ALLOW, "User:bob"));
    change_acl("remove-acl", ann);
    ck_assert(is_safe(run()));
    stored(on_t(ACL_ALLOW, "User:bob"));
    change_acl("remove-acl", ann)->principal = WIRE_NULL_STR;
    ck_assert(says(run(), "left without ACLs"));
}

TEST(test_a_client__is_affected_if_no_other_acl_allows_it)
{
    const struct acl ann = stored(on_t(ACL_ALLOW, "User:ann"));
    cluster.writer = "ann";
    change_acl("remove-acl", ann);
    ck_assert_int_eq(run()->n_clients, 1);
    stored(on_t(ACL_ALLOW, "User:*"));
    change_acl("remove-acl", ann);
    change_acl("remove-acl", on_t(ACL_ALLOW, "User:bob"));
    ck_assert_int_eq(run()[-1].n_clients, 0);
}

TEST(test_the_effect_of_an_acl_filter__is_that_of_its_own_result)
{
    struct delete_acls_response r = {0};
    NEW(r.filter_results, r.n_filter_results = 2);
    NEW(r.filter_results[1].matching_acls,
        r.filter_results[1].n_matching_acls = 1);
    change("remove-acl", "");
    change("remove-acl", "");
    ck_assert_int_eq(preview_effect_of(API_DELETE_ACLS, &r, &request, 0),
                     EFFECT_NONE);
    ck_assert_int_eq(preview_effect_of(API_DELETE_ACLS, &r, &request, 1),
                     EFFECT_SOME);
}

/* ---- roles --------------------------------------------------------------- */
static struct acl member(const char *role, const char *principal)
{
    return role_membership(role, principal, &arena);
}

TEST(test_a_removed_member__is_risky_only_if_the_role_has_a_deny)
{
    const struct acl ann = stored(member("r", "User:ann"));
    stored(on_t(ACL_ALLOW, "Role:r"));
    stored(on_t(ACL_DENY, "Role:other"));
    cluster.open = true; /* it is the last ACL on the resource Role:r */
    change_acl("remove-acl", ann);
    ck_assert(is_safe(run()));
    stored(on_t(ACL_DENY, "Role:r"));
    change_acl("remove-acl", ann);
    ck_assert(says(run(),
                   "removes User:ann from the role r, which has a Deny (deny "
                   "write topic:t)"));
    ck_assert(wire_str_is(response->results->risks->resource, "role"));
    change_acl("remove-acl", ann)->principal = WIRE_NULL_STR;
    ck_assert(says(run(), "removes User:ann"));
    cluster.options.skips_memberships = true;
    change_acl("remove-acl", ann)->principal = WIRE_NULL_STR;
    ck_assert(is_safe(run()));
}

TEST(test_a_removed_deny_of_a_role__is_risky_if_it_can_have_members)
{
    const struct acl deny = stored(on_t(ACL_DENY, "Role:r"));
    change_acl("remove-acl", deny);
    ck_assert(is_safe(run()));
    stored(member("r", "Group:g"));
    change_acl("remove-acl", deny);
    ck_assert(says(run(), "to the members of the role r"));
    /* In Kafka, a client's own principal can have any type. */
    cluster.options.has_roles = false;
    change_acl("remove-acl", deny);
    ck_assert(says(run(), "Removing a Deny"));
}

TEST(test_a_first_member__activates_the_acls_that_were_stored_before)
{
    change_acl("add-acl", on_t(ACL_ALLOW, "Role:r"));
    change_acl("add-acl", member("r", "User:ann"));
    ck_assert(is_safe(run()));
    stored(on_t(ACL_ALLOW, "Role:r"));
    change_acl("add-acl", member("r", "User:ann"));
    change_acl("add-acl", member("r", "User:bob"));
    ck_assert(is_safe(run()));
    ck_assert(says(response->results, "begin to apply: allow write topic:t."));
    stored(member("r", "User:bob"));
    change_acl("add-acl", member("r", "User:ann"));
    ck_assert(is_safe(run()));
}

TEST(test_a_new_member__can_become_a_super_user)
{
    cluster.super_users = "User:admin; Role:ops";
    change_acl("add-acl", member("op", "User:ann"));
    ck_assert(is_safe(run()));
    change_acl("add-acl", member("ops", "Group:g"));
    ck_assert(says(run(), "makes everyone in Group:g a super user"));
    change_acl("add-acl", stored(member("ops", "Group:g")));
    ck_assert(is_safe(run()));
}

static int64_t thread_cpu_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (int64_t)used.tv_sec * 1000000000 + used.tv_nsec;
}

/* CPU time to preview a replaced member in each of `n` roles. The cheapest of
 * two runs counts, because a virtual machine can be paused. */
static int64_t replacement_cost(int n)
{
    int64_t least = INT64_MAX;
    for (int round = 0; round < 2; round++) {
        acls_clear(&cluster.acls);
        for (int i = 0; i < n; i++) {
            const char *role = arena_printf(&arena, "r%05d", i);
            change_acl("add-acl", member(role, "User:bob"));
            change_acl("remove-acl", stored(member(role, "User:ann")))->host =
                WIRE_NULL_STR;
        }
        int64_t begin = thread_cpu_ns();
        ck_assert(is_safe(run()));
        int64_t cost = thread_cpu_ns() - begin;
        least = cost < least ? cost : least;
    }
    return least;
}

TEST(test_many_roles__cost_about_as_much_each_as_few)
{
    int64_t few = replacement_cost(100);
    ck_assert_int_lt(replacement_cost(4000), 40 * 5 * few);
}

TEST(test_unread_roles__are_incomplete, 0, 2)
{
    const struct acl bob = stored(member("r", "User:bob"));
    cluster.options.has_roles = _i != 0;
    cluster.failing_api = _i == 1 ? API_DESCRIBE_ACLS : 0;
    change_acl("remove-acl", bob);
    change_acl("add-acl", member("r", "User:ann"));
    ck_assert(run()->incomplete && response->results->incomplete);
}

TEST(test_unread_super_users__are_incomplete_unless_they_are_hidden)
{
    cluster.hides_brokers = true;
    change_acl("add-acl", member("r", "User:ann"));
    ck_assert(is_safe(run()) && response->n_gaps == 1);
    cluster.failing_api = API_DESCRIBE_CONFIGS;
    change_acl("add-acl", member("r", "User:ann"));
    ck_assert(run()->incomplete);
}

static int n_affected(const char *operation, struct acl acl)
{
    change_acl(operation, acl);
    return run()->n_clients;
}

TEST(test_a_client__is_affected_through_its_roles)
{
    const struct acl allow = stored(on_t(ACL_ALLOW, "Role:r")),
                     ann = stored(member("r", "User:ann"));
    stored(on_t(ACL_DENY, "Role:banned"));
    cluster.writer = "ann";
    ck_assert_int_eq(n_affected("remove-acl", allow), 1);
    ck_assert_int_eq(n_affected("remove-acl", ann), 1);
    ck_assert_int_eq(n_affected("add-acl", member("banned", "User:ann")), 1);
    ck_assert_int_eq(n_affected("add-acl", member("banned", "User:bob")), 0);
    ck_assert_int_eq(n_affected("add-acl", on_t(ACL_DENY, "Role:r")), 1);
    const struct acl own = stored(on_t(ACL_ALLOW, "User:ann"));
    ck_assert_int_eq(n_affected("remove-acl", ann), 0);
    ck_assert_int_eq(n_affected("remove-acl", own), 0);
    ck_assert_int_eq(n_affected("add-acl", on_t(ACL_DENY, "User:ann")), 1);
    ck_assert_int_eq(n_affected("add-acl", on_t(ACL_DENY, "User:*")), 1);
    ck_assert_int_eq(n_affected("add-acl", on_t(ACL_DENY, "User:bob")), 0);
    ck_assert_int_lt(response->clients_gap.n, 0);
    stored(member("r", "Group:g"));
    ck_assert_int_eq(n_affected("remove-acl", own), 0);
    ck_assert_ptr_nonnull(strstr(response->clients_gap.p, "through a group"));
}

TEST(test_a_super_user__is_affected_only_by_losing_that_role)
{
    const struct acl ann = stored(member("ops", "User:ann")),
                     own = stored(on_t(ACL_ALLOW, "User:ann"));
    cluster.super_users = "Role:ops";
    cluster.writer = "ann";
    cluster.writer_is_super = true;
    ck_assert_int_eq(n_affected("remove-acl", own), 0);
    ck_assert_int_eq(n_affected("remove-acl", ann), 0);
    ck_assert(acls_remove(&cluster.acls, &own));
    ck_assert_int_eq(n_affected("remove-acl", ann), 1);
    cluster.super_users = "Role:ops;User:ann";
    ck_assert_int_eq(n_affected("remove-acl", ann), 0);
    cluster.hides_brokers = true;
    stored(on_t(ACL_ALLOW, "User:bob"));
    ck_assert_int_eq(n_affected("remove-acl", stored(own)), 0);
}

TEST(test_the_effect_of_a_new_acl__is_that_of_its_own_result)
{
    struct create_acls_response r = {0};
    NEW(r.results, r.n_results = 2)->error_code = KAFKA_INVALID_REQUEST;
    change("add-acl", "");
    change("add-acl", "");
    ck_assert_int_eq(preview_effect_of(API_CREATE_ACLS, &r, &request, 0),
                     EFFECT_NONE);
    ck_assert_int_eq(preview_effect_of(API_CREATE_ACLS, &r, &request, 1),
                     EFFECT_SOME);
}

TEST(test_a_default_in_hours__is_compared_in_milliseconds)
{
    cluster.default_retention[0] = cluster.default_retention[1] = "48";
    cluster.default_key = "log.retention.hours";
    set("t", "retention.ms", DAY);
    ck_assert(says(run(), "172800000 -> " DAY));
}

TEST(test_a_shorter_retention__makes_the_share_groups_count)
{
    cluster.failing_api = API_LIST_GROUPS;
    set("t", "retention.ms", DAY);
    ck_assert(run()->incomplete);
}

TEST(test_alter_configs__removes_the_settings_that_it_leaves_out)
{
    struct alter_configs_request_resource t = {.resource_type = ACL_TOPIC,
                                               .resource_name = WIRE_STR("t")};
    const struct alter_configs_request in = {.resources = &t, .n_resources = 1};
    cluster.own_retention = "-1";
    ck_assert(preview_from_request(API_ALTER_CONFIGS, &in, &arena, &request));
    ck_assert(says(run(), "older than 7 days"));
}

TEST(test_replicas_that_are_leaving__do_not_count)
{
    cluster.n_leaving = 1;
    change("set-replication-factor", "t")->count = 2;
    ck_assert(is_safe(run()));
}

TEST(test_a_new_name__is_risky_if_the_acls_are_unread)
{
    change("undelete-topic", "t")->new_name = WIRE_STR("u");
    ck_assert(is_safe(run()));
    cluster.failing_api = API_DESCRIBE_ACLS;
    change("undelete-topic", "t")->new_name = WIRE_STR("u");
    ck_assert(says(run(), "Compare the ACLs"));
}
