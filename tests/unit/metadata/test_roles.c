/* Tests roles: decisions against a model without roles, the cache of a caller's
 * roles, and memberships in the metadata. */
#include <stdio.h>

#include "jepsen/support/random.h"
#include "metadata/controller/decide.h"
#include "metadata/controller/feature_update.h"
#include "metadata/image/record.h"
#include "net/api/authorizer.h"
#include "tests/unit/support/runner/test.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NAMES(text) ((struct name_list){text, sizeof(text)})
#define NO_NAMES ((struct name_list){0})

static struct acls acls;
static struct arena arena;
static struct prng prng;

static void teardown(void)
{
    acls_clear(&acls);
    arena_free(&arena);
}

static void set_member(const char *role, const char *member, bool there)
{
    const struct acl acl = role_membership(role, member, &arena);
    (void)(there ? acls_add(&acls, &acl) : acls_remove(&acls, &acl));
}

/* ---- the model ----------------------------------------------------------- */
/* Users, groups and roles share names, and some are prefixes of others. */
static const char *const names[] = {"a", "a:b", "aa", "b", "\xc3\xa4", "!"};
enum { N = COUNT(names) };
static bool users_in[N][N], groups_in[N][N]; /* [role][member] */

#define PICK(array) ((array)[prng_below(&prng, COUNT(array))])
static const char *const topics[] = {"t", "tt", "tu", "t.diverged-1", "*"};
static const uint8_t operations[] = {ACL_ALL, ACL_READ, ACL_WRITE,
                                     ACL_DESCRIBE};

static void change_members(void)
{
    for (int i = 0; i < 12; i++) {
        uint64_t role = prng_below(&prng, N), member = prng_below(&prng, N);
        bool user = prng_below(&prng, 2), there = prng_below(&prng, 3) == 0;
        (user ? users_in : groups_in)[role][member] = there;
        set_member(names[role],
                   arena_printf(&arena, "%s:%s", user ? "User" : "Group",
                                names[member]),
                   there);
    }
}

static void replace_topic_acls(void)
{
    static const char *const types[] = {"Role:", "Role:", "User:", "Group:"};
    static const char *const hosts[] = {"*", "*", "10.0.0.0/8", "11.0.0.1"};
    while (acls.n > 0 && acls.list[0].resource == ACL_TOPIC) {
        ck_assert(acls_remove(&acls, &acls.list[0]));
    }
    for (uint64_t i = prng_below(&prng, 14); i > 0; i--) {
        const char *type = PICK(types);
        const char *name = prng_below(&prng, 12) == 0 ? "*" : PICK(names);
        struct acl acl = {.resource = ACL_TOPIC};
        acl.pattern = prng_below(&prng, 2) ? ACL_LITERAL : ACL_PREFIXED;
        acl.operation = PICK(operations);
        acl.permission = prng_below(&prng, 4) ? ACL_ALLOW : ACL_DENY;
        acl.name = arena_strdup(&arena, PICK(topics));
        acl.principal = arena_printf(&arena, "%s%s", type, name);
        acl.host = arena_strdup(&arena, PICK(hosts));
        (void)acls_add(&acls, &acl);
    }
}

/* The topics' ACLs, and a copy for the user of each ACL of its roles. */
static void copy_to_member(int user, const bool has_group[N], struct acls *out)
{
    for (int i = 0; i < acls.n && acls.list[i].resource == ACL_TOPIC; i++) {
        struct acl acl = acls.list[i];
        (void)acls_add(out, &acl);
        for (int role = 0; role < N; role++) {
            bool member = users_in[role][user];
            for (int group = 0; group < N; group++) {
                member = member || (has_group[group] && groups_in[role][group]);
            }
            if (member &&
                strcmp(acls.list[i].principal,
                       arena_printf(&arena, "Role:%s", names[role])) == 0) {
                acl.principal = arena_printf(&arena, "User:%s", names[user]);
                (void)acls_add(out, &acl);
            }
        }
    }
}

TEST_CASE("roles", .timeout = 60, .teardown = teardown);

TEST(test_decision__equals_acls_copied_to_the_members)
{
    int by_role[2] = {0}; /* denied, allowed */
    prng_seed(&prng, 1);
    for (int round = 0; round < 4000; round++) {
        struct acls copied = {0};
        struct buffer groups = {0};
        bool has_group[N];
        int user = (int)prng_below(&prng, N);
        change_members();
        replace_topic_acls();
        acls_check(&acls);
        for (int i = N - 1; i >= 0; i--) {
            has_group[i] = prng_below(&prng, 4) == 0;
            name_list_append(&groups, has_group[i] ? names[i] : "");
        }
        copy_to_member(user, has_group, &copied);
        struct acl_question plain = {.user = wire_str_of(names[user]),
                                     .host = "10.1.1.1",
                                     .resource = ACL_TOPIC};
        struct name_list roles =
            roles_resolve(&acls, plain.user, name_list_of(&groups), &arena);
        for (int i = 0; i < 8; i++) {
            plain.name = wire_str_of(PICK(topics));
            plain.operation = (enum acl_operation)PICK(operations);
            plain.allow_without = prng_below(&prng, 2);
            struct acl_question q = plain;
            q.roles = roles;
            struct acl_decision got = acls_decide(&acls, &q);
            if (got.allowed != acls_decide(&copied, &plain).allowed ||
                acls_allow_any(&acls, &q) != acls_allow_any(&copied, &plain)) {
                ck_abort_msg("round %d, question %d", round, i);
            }
            by_role[got.allowed] +=
                got.by != NULL && got.by->principal[0] == 'R';
        }
        acls_clear(&copied);
        buffer_free(&groups);
        arena_free(&arena);
    }
    ck_assert_int_gt(by_role[false], 1000);
    ck_assert_int_gt(by_role[true], 1000);
}

/* ---- a caller's roles ---------------------------------------------------- */

TEST(test_roles__are_sorted_and_unique)
{
    set_member("web", "User:bob", true);
    set_member("web", "Group:dev", true);
    set_member("billing", "Group:dev", true);
    set_member("audit", "Group:bob", true);
    set_member("other", "User:dev", true);
    struct name_list groups = NAMES("x\0dev\0dev");
    ck_assert(
        name_list_equal(roles_resolve(&acls, WIRE_STR("bob"), groups, &arena),
                        NAMES("billing\0web")));
    ck_assert(name_list_equal(
        roles_named_groups(&acls, NAMES("x\0dev\0de\0bob"), &arena),
        NAMES("dev\0bob")));
}

TEST(test_cache__follows_every_change)
{
    struct role_cache cache = {0};
#define CACHED() role_cache_get(&cache, &acls, WIRE_STR("bob"), NAMES("dev"))
    set_member("a", "User:bob", true);
    ck_assert(name_list_equal(CACHED(), NAMES("a")));
    /* A snapshot replaces the set with one of the same size. */
    acls_clear(&acls);
    set_member("b", "Group:dev", true);
    ck_assert(name_list_equal(CACHED(), NAMES("b")));
    set_member("b", "Group:dev", false);
    ck_assert(name_list_equal(CACHED(), NO_NAMES));
    role_cache_clear(&cache);
}

TEST(test_super_users__name_roles)
{
    const char *list = "User:admin; Role:ops ;Group:dev;Role:";
    ck_assert(authorizer_is_super(list, WIRE_STR("bob"), NAMES("a\0ops")));
    ck_assert(!authorizer_is_super(list, WIRE_STR("ops"), NO_NAMES));
    ck_assert(!authorizer_is_super(list, WIRE_STR("bob"),
                                   NAMES("admin\0dev\0op\0ops2")));
}

/* ---- in the metadata ----------------------------------------------------- */
static struct image *image;
static uint64_t version;

static void apply(struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
}

static void set_level(unsigned level)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, (uint16_t)level, 0);
    apply(&b);
    buffer_free(&b);
}

static enum kafka_error change(struct acl acl, bool there)
{
    const struct metadata_acl_change item = {.there = there, .acl = acl};
    const struct change c = {.kind = CHANGE_ACLS, .n = 1, .u.acls = &item};
    struct decide d;
    decide_init(&d, image, &prng);
    decide_change(&d, &c);
    if (d.records.size > 0) {
        apply(&d.records);
    }
    enum kafka_error error = d.answer.results[0].error;
    decide_free(&d);
    return error;
}

TEST(test_memberships__have_one_form)
{
    static const char *const members[] = {"User:*", "Group:*",
                                          "User:", "Role:b", "user:bob"};
    const struct acl good = role_membership("a", "Group:dev", &arena);
    struct acl bad[6 + COUNT(members)] = {
        role_membership("", "User:bob", &arena),
        role_membership("*", "User:bob", &arena),
        good,
        good,
        good,
        good};
    bad[2].permission = ACL_DENY;
    bad[3].pattern = ACL_PREFIXED;
    bad[4].operation = ACL_CREATE_TOKENS;
    bad[5].host = arena_strdup(&arena, "10.0.0.1");
    for (size_t i = 0; i < COUNT(members); i++) {
        bad[6 + i] = role_membership("a", members[i], &arena);
    }
    image = image_new();
    set_level(LEVEL_ACL_ROLES);
    for (size_t i = 0; i < COUNT(bad); i++) {
        ck_assert_msg(!acl_is_membership(&bad[i]), "%zu", i);
        ck_assert_int_eq(change(bad[i], true), KAFKA_INVALID_REQUEST);
    }
    ck_assert_int_eq(change(good, true), KAFKA_NONE);
    ck_assert_int_eq(image_acls(image)->memberships.n, 1);
    image_free(image);
}

/* As an earlier release could have stored it. */
static void store(const struct acl *acl)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_acl(&b, acl, true);
    apply(&b);
    buffer_free(&b);
}

TEST(test_memberships__do_not_begin_with_an_upgrade)
{
    char why[160];
    struct role_cache cache = {0};
    const struct acl acl = role_membership("ops", "User:bob", &arena);
    image = image_new();
    set_level(LEVEL_ACL_ROLES - 1);
    ck_assert_int_eq(change(acl, true), KAFKA_UNSUPPORTED_VERSION);
    store(&acl);
    ck_assert_uint_eq(
        authorizer_roles(image, &cache, WIRE_STR("bob"), NO_NAMES).size, 0);
    ck_assert(!features_level_is_supported(image, LEVEL_ACL_ROLES, NULL, NULL,
                                           why, sizeof why));
    ck_assert_ptr_nonnull(strstr(why, "User:bob on the user Role:ops"));
    ck_assert_int_eq(change(acl, false), KAFKA_NONE);
    ck_assert(features_level_is_supported(image, LEVEL_ACL_ROLES, NULL, NULL,
                                          why, sizeof why));
    set_level(LEVEL_ACL_ROLES);
    ck_assert_int_eq(change(acl, true), KAFKA_NONE);
    ck_assert(name_list_equal(
        authorizer_roles(image, &cache, WIRE_STR("bob"), NO_NAMES),
        NAMES("ops")));
    role_cache_clear(&cache);
    image_free(image);
}
