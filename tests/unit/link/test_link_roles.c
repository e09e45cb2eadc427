/* The roles of a link with sync.acls, from the simulated cluster `a` to `b`. */
#include <stdio.h>

#include "metadata/security/roles.h"
#include "net/api/security/acl_wire.h"
#include "schema/delete_acls.h"
#include "tests/unit/support/link_world.h"
#include "tests/unit/support/runner/test.h"

#define SYNC "sync.interval.ms=500 sync.acls=true"
#define AUTHORIZER                                                \
    "authorizer.class.name=org.apache.kafka.metadata.authorizer." \
    "StandardAuthorizer\nsuper.users=User:admin;User:ANONYMOUS"
#define OPEN "\nallow.everyone.if.no.acl.found=true"

static struct site a, b;
static struct arena arena;
static bool is_open;

static void end(void)
{
    link_world_end();
    arena_free(&arena);
}

static void begin(const char *of_b)
{
    is_open = strstr(of_b, OPEN) != NULL;
    site_start(&a, "a", 1, AUTHORIZER);
    site_start(&b, "b", 1, arena_printf(&arena, AUTHORIZER "%s", of_b));
    site_create(&a, "t", 1);
    site_create(&a, "t2", 1);
    site_link(&b, LINK_CREATE, "bootstrap.servers=a0:9092 " SYNC);
    EVENTUALLY(site_topic(&b, "t2") != NULL && site_link_is(&b, "active", ""));
}

static void several_rounds(void)
{
    sim_run_for(link_sim, 2 * SIM_S);
}

/* A name that ends with + is a prefix. */
static struct acl rule(int permission, const char *principal, int operation,
                       const char *topic)
{
    int n = (int)strcspn(topic, "+");
    return (struct acl){.resource = ACL_TOPIC,
                        .pattern = topic[n] == '+' ? ACL_PREFIXED : ACL_LITERAL,
                        .operation = (uint8_t)operation,
                        .permission = (uint8_t)permission,
                        .name = arena_printf(&arena, "%.*s", n, topic),
                        .principal = arena_strdup(&arena, principal),
                        .host = arena_strdup(&arena, "*")};
}

#define ALLOW(principal, topic) rule(ACL_ALLOW, principal, ACL_READ, topic)
#define DENY(principal, topic) rule(ACL_DENY, principal, ACL_READ, topic)
#define MEMBER(role, member) role_membership(role, member, &arena)

static bool has(struct site *site, struct acl acl)
{
    return acls_have(image_acls(site_image(site)), &acl);
}

static void add(struct site *site, struct acl acl)
{
    struct create_acls_request_creation creation = acl_to_wire(&acl);
    const struct create_acls_request q = {.creations = &creation,
                                          .n_creations = 1};
    (void)site_request(site, API_CREATE_ACLS, 3, &q);
    EVENTUALLY(has(site, acl));
}

static void drop(struct site *site, struct acl acl)
{
    struct delete_acls_request_filter filter = acl_exact_filter(&acl);
    const struct delete_acls_request q = {.filters = &filter, .n_filters = 1};
    (void)site_request(site, API_DELETE_ACLS, 3, &q);
    EVENTUALLY(!has(site, acl));
}

/* `group` may be empty. */
static bool may(struct site *site, const char *user, const char *group,
                enum acl_operation operation, const char *topic)
{
    const struct acls *acls = image_acls(site_image(site));
    const struct name_list groups = {group,
                                     group[0] != '\0' ? strlen(group) + 1 : 0};
    struct arena roles = {0};
    const struct acl_question q = {
        .user = wire_str_of(user),
        .roles = roles_resolve(acls, wire_str_of(user), groups, &roles),
        .host = "192.0.2.1",
        .operation = operation,
        .resource = ACL_TOPIC,
        .name = wire_str_of(topic),
        .allow_without = is_open};
    bool allowed = acls_decide(acls, &q).allowed;
    arena_free(&roles);
    return allowed;
}

static bool reads(const char *user, const char *topic)
{
    return may(&b, user, "", ACL_READ, topic);
}

TEST_CASE("all", .timeout = 120, .setup = link_world_begin, .teardown = end);

TEST(test_members__follow_for_the_roles_of_synced_acls)
{
    begin("");
    add(&a, MEMBER("other", "User:ann"));
    add(&a, ALLOW("Role:other", "unrelated"));
    add(&a, MEMBER("billing", "User:ann"));
    add(&a, MEMBER("billing", "Group:Finance"));
    add(&a, ALLOW("Role:billing", "t"));
    EVENTUALLY(reads("ann", "t") && may(&b, "bob", "Finance", ACL_READ, "t"));
    drop(&a, MEMBER("billing", "User:ann"));
    EVENTUALLY(!reads("ann", "t"));
    several_rounds();
    ck_assert_int_eq(image_acls(site_image(&b))->n, 2);
    ck_assert_int_eq(site_status(&b)->n_notices, 0);

    /* The last member goes although its role has left the link's scope. */
    drop(&a, ALLOW("Role:billing", "t"));
    several_rounds();
    drop(&a, MEMBER("billing", "Group:Finance"));
    EVENTUALLY(image_acls(site_image(&b))->n == 0);
}

TEST(test_local_role__neither_gains_nor_loses_members, 0, 4)
{
    static const char *const reasons[] = {
        "super.users", "(allow Role:ops read topic:own)",
        "(deny Role:ops read topic:own)", "(allow Role:ops read topic:t2)"};
    begin(_i == 0 ? ";Role:ops" : "");
    if (_i > 0) {
        add(&b, (_i == 1   ? ALLOW("Role:ops", "own")
                 : _i == 2 ? DENY("Role:ops", "own")
                           : ALLOW("Role:ops", "t2")));
    }
    add(&b, MEMBER("ops", "User:both"));
    /* The same ACL on the source does not make the resource the link's. */
    add(&a, ALLOW("Role:ops", "own"));
    add(&a, MEMBER("ops", "User:both"));
    add(&a, MEMBER("ops", "User:remote"));
    add(&a, ALLOW("Role:ops", "t"));
    EVENTUALLY(site_has_notice(&b, "role:ops", reasons[_i]));
    ck_assert(site_has_notice(&b, "role:ops", "1 member(s), such as User:rem"));
    ck_assert(has(&b, ALLOW("Role:ops", "t")));
    drop(&a, MEMBER("ops", "User:both"));
    several_rounds();
    ck_assert(has(&b, MEMBER("ops", "User:both")));
    ck_assert(!has(&b, MEMBER("ops", "User:remote")));
}

TEST(test_copied_member__is_removed_unless_that_lifts_a_local_denial, 0, 2)
{
    begin("");
    add(&a, MEMBER("r", "User:ann"));
    add(&a, ALLOW("Role:r", "t"));
    EVENTUALLY(reads("ann", "t"));
    add(&b, _i == 0 ? ALLOW("Role:r", "own") : DENY("Role:r", "own"));
    drop(&a, MEMBER("r", "User:ann"));
    several_rounds();
    ck_assert_int_eq(has(&b, MEMBER("r", "User:ann")), _i);
    ck_assert_int_eq(site_has_notice(&b, "acls", "User:ann in role r"), _i);
}

TEST(test_local_member__holds_back_the_grants_of_its_role)
{
    begin("");
    add(&b, MEMBER("r", "User:local"));
    add(&a, MEMBER("r", "User:ann"));
    add(&a, ALLOW("Role:r", "t"));
    EVENTUALLY(site_has_notice(&b, "role:r", "User:local is a member only"));
    site_link(&b, LINK_PROMOTE, "");
    sim_run_for(link_sim, 5 * SIM_S);
    ck_assert(site_mirror_is(&b, "t", "promoting", "held back"));
    ck_assert(!reads("local", "t"));
    drop(&b, MEMBER("r", "User:local"));
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
    ck_assert(reads("ann", "t"));
}

TEST(test_denial_without_its_members__holds_back_what_it_limits, 0, 2)
{
    static struct levels release = {LEVEL_OLDEST, LEVEL_ACL_ROLES - 1};
    b.levels = &release;
    begin(_i == 0 ? "\ncluster.finalize.after.ms=1000"
                  : "\ncluster.finalize.after.ms=1000" OPEN);
    add(&a, ALLOW("User:*", "t+"));
    add(&a, ALLOW("User:eve", "t"));
    add(&a, ALLOW("User:ann", "t"));
    add(&a, rule(ACL_ALLOW, "User:eve", ACL_WRITE, "t"));
    EVENTUALLY(reads("bob", "t2") && image_acls(site_image(&b))->n == 4);
    add(&a, MEMBER("banned", "User:eve"));
    add(&a, DENY("Role:banned", "t"));
    EVENTUALLY(site_has_notice(&b, "role:banned", "2 ACL(s)"));
    ck_assert(site_has_notice(&b, "role:banned", "cluster finalize"));
    ck_assert(!reads("eve", "t") && !reads("bob", "t2"));
    ck_assert(reads("ann", "t") && may(&b, "eve", "", ACL_WRITE, "t"));
    add(&a, MEMBER("banned", "Group:Contractors"));
    EVENTUALLY(!reads("ann", "t"));
    several_rounds();
    log_index settled = image_version(site_image(&b));
    several_rounds();
    ck_assert_uint_eq(image_version(site_image(&b)).v, settled.v);

    site_kill(&b);
    release.newest = LEVEL_NEWEST;
    site_restart(&b);
    EVENTUALLY(reads("bob", "t") && !reads("eve", "t"));
    several_rounds();
    ck_assert_int_eq(site_status(&b)->n_notices, 0);
    ck_assert_int_eq(image_acls(site_image(&b))->n,
                     image_acls(site_image(&a))->n);
}

TEST(test_denial_of_a_local_role__costs_no_other_team_its_access)
{
    begin("");
    add(&b, ALLOW("Role:ops", "own"));
    add(&a, ALLOW("Role:team", "t+"));
    add(&a, MEMBER("team", "Group:Team"));
    add(&a, DENY("Role:ops", "t"));
    EVENTUALLY(may(&b, "eve", "Team", ACL_READ, "t"));
    add(&a, MEMBER("ops", "User:eve"));
    EVENTUALLY(site_has_notice(&b, "role:ops", "link-deny.ops"));
    several_rounds();
    ck_assert(may(&b, "ann", "Team", ACL_READ, "t"));
    ck_assert(may(&b, "eve", "Team", ACL_READ, "t2"));
    ck_assert(!may(&b, "eve", "Team", ACL_READ, "t") && !reads("eve", "own"));
    log_index settled = image_version(site_image(&b));
    several_rounds();
    ck_assert_uint_eq(image_version(site_image(&b)).v, settled.v);

    /* The deny role must never grant anything. */
    add(&b, ALLOW("Role:link-deny.ops", "own"));
    add(&a, MEMBER("ops", "User:bob"));
    EVENTUALLY(!may(&b, "bob", "Team", ACL_READ, "t"));
    several_rounds();
    ck_assert(!reads("bob", "own") && !may(&b, "eve", "Team", ACL_READ, "t"));
    drop(&b, ALLOW("Role:link-deny.ops", "own"));
    drop(&a, MEMBER("ops", "User:eve"));
    drop(&a, MEMBER("ops", "User:bob"));
    EVENTUALLY(may(&b, "eve", "Team", ACL_READ, "t"));
    EVENTUALLY(image_acls(site_image(&b))->n == 4);
}

TEST(test_failback__removes_the_members_that_were_removed)
{
    begin("");
    add(&a, MEMBER("r", "User:leaver"));
    add(&a, ALLOW("Role:r", "t"));
    EVENTUALLY(reads("leaver", "t"));
    site_link(&b, LINK_FAILOVER, "");
    EVENTUALLY(site_mirror_is(&b, "t", "failed-over", ""));
    ck_assert(reads("leaver", "t"));
    add(&a, MEMBER("r", "User:local"));
    drop(&b, MEMBER("r", "User:leaver"));
    add(&b, MEMBER("r", "User:joiner"));
    site_link(&a, LINK_CREATE, "bootstrap.servers=b0:9092 failback=true " SYNC);
    EVENTUALLY(!has(&a, MEMBER("r", "User:leaver")));
    EVENTUALLY(has(&a, MEMBER("r", "User:joiner")));
    EVENTUALLY(site_has_notice(&a, "acls", "User:local in role r"));
}

/* ---- random changes ------------------------------------------------------ */
static const char *const users[] = {"u1", "u2", "u3"};
static const char *const groups[] = {"", "g"};
static const char *const topics[] = {"t", "t2"};
static const enum acl_operation operations[] = {ACL_READ, ACL_DESCRIBE};

/* One bit for each combination of user, group, topic and operation. */
static uint32_t permissions(struct site *site)
{
    uint32_t bits = 0;
    for (unsigned i = 0; i < 24; i++) {
        bits |= (uint32_t)may(site, users[i / 8], groups[i / 4 % 2],
                              operations[i / 2 % 2], topics[i % 2])
                << i;
    }
    return bits;
}

static unsigned seed;
#define PICK(...)                                                            \
    ((const char *[]){__VA_ARGS__})[(size_t)rand_r(&seed) %                  \
                                    (sizeof((const char *[]){__VA_ARGS__}) / \
                                     sizeof(char *))]

static void change_at_random(void)
{
    const struct acls *acls = image_acls(site_image(&a));
    int kind = rand_r(&seed) % 16;
    if (kind < acls->n) {
        struct acl acl = acls->list[rand_r(&seed) % acls->n];
        acl.name = arena_strdup(&arena, acl.name);
        acl.principal = arena_strdup(&arena, acl.principal);
        acl.host = arena_strdup(&arena, acl.host);
        drop(&a, acl);
    } else if (rand_r(&seed) % 5 < 2) {
        const char *role = PICK("r1", "r2", "r3");
        add(&a, MEMBER(role, PICK("User:u1", "User:u2", "Group:g")));
    } else {
        int permission = rand_r(&seed) % 3 == 0 ? ACL_DENY : ACL_ALLOW;
        int operation = (int)operations[rand_r(&seed) % 4 == 0];
        const char *principal =
            PICK("Role:r1", "Role:r2", "Role:r3", "User:u1", "User:*");
        add(&a,
            rule(permission, principal, operation, PICK("t", "t2", "t+", "*")));
    }
}

/* The source changes while the link is paused. No state on the way may then
 * allow what the source denies both before and after. The members of r3 cannot
 * be copied in half of the cases. */
TEST(test_random_changes__never_allow_what_the_source_denies, 0, 4)
{
    static const char *const of_b[] = {"", OPEN, ";Role:r3", (";Role:r3" OPEN)};
    begin(of_b[_i % 4]);
    seed = (unsigned)_i + 1;
    for (int step = 0; step < 50; step++) {
        uint32_t before = permissions(&a);
        site_link(&b, LINK_PAUSE, "");
        sim_run_for(link_sim, 100 * SIM_MS);
        for (int i = 0; i < 8; i++) {
            change_at_random();
        }
        uint32_t after = permissions(&a);
        site_link(&b, LINK_RESUME, "");
        uint64_t until = sim_now_ns(link_sim) + SIM_S, seen = 0;
        while (sim_now_ns(link_sim) < until && sim_step(link_sim)) {
            if (image_version(site_image(&b)).v != seen) {
                seen = image_version(site_image(&b)).v;
                ck_assert_msg((permissions(&b) & ~(before | after)) == 0,
                              "step %d", step);
            }
        }
        ck_assert_uint_eq(permissions(&b) & ~after, 0);
        ck_assert(_i % 4 >= 2 || permissions(&b) == after);
    }
}
