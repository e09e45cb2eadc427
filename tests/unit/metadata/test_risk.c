/* What a change would delete or expose. */
#include "metadata/risk/risk.h"
#include "metadata/security/roles.h"
#include "tests/unit/support/runner/test.h"

static struct arena arena;
static struct risks found;

static void teardown(void)
{
    arena_free(&arena);
}

static struct risks *fresh(void)
{
    found = (struct risks){.arena = &arena};
    return &found;
}

static bool reports(const char *text)
{
    const struct risk *r = found.first;
    while (r != NULL && strstr(r->message, text) == NULL) {
        r = r->next;
    }
    return r != NULL;
}

struct setting {
    enum risk_source source;
    const char *key, *value;
};

static void assess(struct risk_settings before, struct setting change)
{
    struct risk_settings after = before;
    risk_settings_set(&after, change.source, change.key, change.value, &arena);
    risk_of_settings(fresh(), &before, &after);
}

TEST_CASE("risk", .teardown = teardown);

TEST(test_every_key__declares_whether_it_can_delete_data, CONFIG_TOPIC,
     CONFIG_USER + 1)
{
    const struct config_key *keys;
    for (int i = 0, n = config_keys((enum config_scope)_i, &keys); i < n; i++) {
        ck_assert_msg(risk_declaration(&keys[i]) != RISK_UNDECLARED,
                      "Declare %s in metadata/risk/risk_keys.c, or give it a "
                      "rule in risk_settings.c.",
                      keys[i].name);
    }
    const struct config_key new_key = {.name = "new.key",
                                       .scope = CONFIG_BROKER};
    ck_assert_int_eq(risk_declaration(&new_key), RISK_UNDECLARED);
}

#define OWN(key, value)      \
    {                        \
        RISK_OWN, key, value \
    }
#define COMPACTED OWN("cleanup.policy", "compact")
#define DEAD_LETTERS "errors.deadletterqueue.topic.name"
#define COPIES "errors.deadletterqueue.copy.record.enable"
static const struct {
    struct setting before[2], change;
    const char *message; /* NULL: no risk */
    bool drops_jobs;
} cases[] = {
    {{{0}}, OWN("retention.ms", " +7200000"), "older than 2 hours will", true},
    {{{0}}, OWN("retention.ms", "0"), "older than 0 ms", true},
    {{{0}}, OWN("retention.ms", "604800000"), NULL, false},
    {{{0}}, OWN("retention.ms", "-1"), NULL, false},
    {{{0}}, OWN("retention.ms", "soon"), NULL, false},
    {{{0}}, OWN("retention.bytes", "5"), "(retention.bytes: -1 -> 5)", true},
    {{{0}}, OWN("local.retention.ms", "1"), NULL, false},
    {{COMPACTED}, OWN("retention.ms", "1"), NULL, false},
    {{OWN("retention.ms", "-1")}, OWN("retention.ms", NULL), "7 days", true},
    {{OWN("retention.ms", "5"), {RISK_FILE, "log.retention.ms", "4"}},
     OWN("retention.ms", NULL),
     "5 -> 4",
     true},
    {{OWN("retention.ms", "5")}, OWN("retention.ms", NULL), NULL, false},
    {{{0}}, {RISK_CLUSTER, "log.retention.ms", "1000"}, "1 second will", true},
    {{OWN("retention.ms", "-1")},
     {RISK_CLUSTER, "log.retention.ms", "1"},
     NULL,
     false},
    {{{RISK_BROKER, "log.retention.ms", "9"}},
     {RISK_CLUSTER, "log.retention.ms", "1"},
     NULL,
     false},
    {{{RISK_BROKER, "log.retention.ms", "9"},
      {RISK_CLUSTER, "log.retention.ms", "1"}},
     {RISK_BROKER, "log.retention.ms", NULL},
     "9 -> 1",
     true},
    {{{0}},
     OWN("cleanup.policy", "delete, compact"),
     "latest of each key",
     true},
    {{COMPACTED}, OWN("cleanup.policy", NULL), "retention limits", true},
    {{OWN("cleanup.policy", "compact,delete")}, COMPACTED, NULL, false},
    {{{0}}, OWN("delete.retention.ms", "1"), NULL, false},
    {{COMPACTED}, OWN("delete.retention.ms", "1"), "Tombstones", false},
    {{COMPACTED, OWN("min.compaction.lag.ms", "9")},
     OWN("min.compaction.lag.ms", NULL),
     "Superseded",
     true},
    {{{0}}, OWN("remote.storage.enable", "true"), NULL, false},
    {{OWN("remote.storage.enable", "True")},
     OWN("remote.storage.enable", "FALSE"),
     "object store",
     true},
    {{OWN("remote.storage.enable", "true")},
     OWN("remote.storage.enable", NULL),
     "object store",
     true},
    {{OWN(DEAD_LETTERS, "dlq.a")}, OWN(DEAD_LETTERS, ""), "discarded", false},
    {{OWN(DEAD_LETTERS, "dlq.a")}, OWN(DEAD_LETTERS, "dlq.b"), NULL, false},
    {{OWN(COPIES, "true")}, OWN(COPIES, NULL), "no copy", false},
    {{{0}}, OWN("share.delivery.count.limit", "2"), NULL, true},
    {{OWN(DEAD_LETTERS, "dlq.a")},
     OWN("share.delivery.count.limit", "2"),
     NULL,
     false},
    {{OWN("append.conditions", "required")},
     OWN("append.conditions", NULL),
     "ignored",
     false},
    {{OWN("append.conditions", "required")},
     OWN("append.conditions", "optional"),
     NULL,
     false},
    {{{0}}, {RISK_CLUSTER, "tier.adopt", "a"}, "another cluster", false},
    {{{0}}, {RISK_CLUSTER, "tier.adopt.discard", "a"}, "only copy", false},
};

TEST(test_settings__are_risky_if_the_effective_value_keeps_less, 0,
     sizeof cases / sizeof *cases)
{
    struct risk_settings before = {0};
    for (int i = 0; i < 2 && cases[_i].before[i].key != NULL; i++) {
        const struct setting *s = &cases[_i].before[i];
        risk_settings_set(&before, s->source, s->key, s->value, &arena);
    }
    assess(before, cases[_i].change);
    ck_assert(cases[_i].message != NULL ? reports(cases[_i].message)
                                        : found.first == NULL);
    ck_assert_int_eq(found.jobs_key != NULL, cases[_i].drops_jobs);
}

TEST(test_unknown_defaults_and_topics__count_as_the_worst_case)
{
    struct risk_settings s = {.unknown_defaults = true};
    risk_settings_set(&s, RISK_OWN, "retention.ms", "1", &arena);
    assess(s, (struct setting)OWN("retention.ms", "2"));
    ck_assert_ptr_null(found.first);
    assess(s, (struct setting)OWN("retention.ms", NULL));
    ck_assert(reports("older than the brokers' default"));
    assess(
        (struct risk_settings){.any_topic = true},
        (struct setting){RISK_BROKER, "log.cleaner.delete.retention.ms", "1"});
    ck_assert(reports("in topics that use the default"));
}

TEST(test_jobs__are_summed_up_to_the_cut)
{
    const struct risk_jobs jobs[] = {{"a", "t", 0, 10, 5, 3, 12},
                                     {"a", "t", 1, 10, 5, 4, INT64_MAX},
                                     {"a", "u", 0, 10, 5, 9, 0},
                                     {"b", "u", 0, -1, 5, 0, 10},
                                     {"c", "u", 0, 0, 1, 0, 10}};
    risk_of_dead_letter_originals(fresh(), jobs, 2);
    ck_assert(reports("up to 7 dead letters"));
    risk_of_dead_letter_originals(fresh(), jobs + 2, 1);
    ck_assert_ptr_null(found.first);
    risk_of_jobs(fresh(), jobs, 5);
    ck_assert(reports("group a can lose up to 7 pending jobs in topic t."));
    ck_assert(reports("group c can lose up to 1 pending job in topic u."));
    ck_assert_ptr_null(found.first->next->next);
}

static struct acl on_topic(enum acl_pattern pattern, const char *name)
{
    return (struct acl){.resource = ACL_TOPIC,
                        .pattern = (uint8_t)pattern,
                        .operation = ACL_READ,
                        .permission = ACL_ALLOW,
                        .name = arena_strdup(&arena, name),
                        .principal = arena_strdup(&arena, "User:a"),
                        .host = arena_strdup(&arena, "*")};
}

static bool exposes(struct acl removed, struct acl kept)
{
    struct acls remaining = {0};
    acls_add(&remaining, &kept);
    risk_of_acl_removal(fresh(), &removed, NULL, &remaining);
    acls_clear(&remaining);
    return found.first != NULL;
}

TEST(test_acls__expose_by_a_removed_deny_or_the_last_acl)
{
    struct acl acl = on_topic(ACL_LITERAL, "shop");
    const struct acl prefix = on_topic(ACL_PREFIXED, "shop"),
                     all = on_topic(ACL_LITERAL, "*");
    ck_assert(!exposes(acl, prefix) && !exposes(prefix, all));
    ck_assert(exposes(prefix, acl) && exposes(all, prefix));
    risk_of_acl_removal(fresh(), &acl, NULL, NULL);
    ck_assert_ptr_null(found.first);
    acl.permission = ACL_DENY;
    risk_of_acl_removal(fresh(), &acl, NULL, NULL);
    ck_assert(reports("Deny") && found.first->kind == RISK_ACCESS);
}

static void add_rule(struct acls *acls, enum acl_permission permission,
                     const char *principal, const char *host, const char *name)
{
    size_t n = strlen(name);
    bool prefix = n > 1 && name[n - 1] == '*';
    struct acl acl = on_topic(prefix ? ACL_PREFIXED : ACL_LITERAL, name);
    acl.name[n - prefix] = '\0';
    acl.permission = (uint8_t)permission;
    acl.principal = arena_strdup(&arena, principal);
    acl.host = arena_strdup(&arena, host);
    ck_assert(acls_add(acls, &acl));
}

TEST(test_a_new_name__names_the_users_that_gain_access)
{
    struct acls acls = {0};
    add_rule(&acls, ACL_ALLOW, "User:ann", "*", "pay");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert_ptr_null(found.first);
    risk_of_new_name(fresh(), &acls, true, "pay", "old");
    ck_assert(reports("All users that no ACL names may not read topic pay"));

    add_rule(&acls, ACL_ALLOW, "User:bob", "*", "o*");
    add_rule(&acls, ACL_ALLOW, "User:eve", "*", "*");
    add_rule(&acls, ACL_DENY, "User:*", "10.1.0.0/16", "pay*");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert(reports("User:bob") && reports("User:eve") && !reports("ann"));
    risk_of_new_name(fresh(), &acls, false, "pay", "pay-old");
    ck_assert_ptr_null(found.first);

    for (int i = 0; i < 100; i++) {
        add_rule(&acls, ACL_ALLOW, arena_printf(&arena, "User:%d", i), "*",
                 "*");
    }
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert(reports("Compare the ACLs"));
    risk_of_new_name(fresh(), &acls, false, "a", "b");
    ck_assert_ptr_null(found.first);
    risk_of_new_name(fresh(), NULL, false, "a", "b");
    ck_assert(reports("Compare the ACLs"));
    acls_clear(&acls);
}

static void add_member(struct acls *acls, const char *role, const char *member)
{
    const struct acl acl = role_membership(role, member, &arena);
    ck_assert(acls_add(acls, &acl));
}

TEST(test_a_new_name__resolves_roles)
{
    struct acls acls = {0};
    add_rule(&acls, ACL_ALLOW, "Role:old", "*", "old");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert_ptr_null(found.first);
    add_member(&acls, "old", "User:ann");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert(reports("User:ann may not read topic pay"));

    add_rule(&acls, ACL_ALLOW, "User:bob", "*", "old");
    add_rule(&acls, ACL_ALLOW, "Role:pay", "*", "pay");
    add_member(&acls, "pay", "User:ann");
    add_member(&acls, "pay", "User:bob");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert_ptr_null(found.first);
    for (int i = 0; i < 1000; i++) {
        add_member(&acls, "old", arena_printf(&arena, "Group:%d", i));
    }
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert(reports("Group:0 and 999 more may not read topic pay"));
    acls_clear(&acls);
}

TEST(test_a_new_name__combines_the_groups_of_a_token)
{
    struct acls acls = {0};
    add_rule(&acls, ACL_ALLOW, "Role:staff", "*", "*");
    add_rule(&acls, ACL_DENY, "Role:guests", "*", "pay");
    add_member(&acls, "staff", "Group:Staff");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert_ptr_null(found.first);
    add_member(&acls, "guests", "Group:Guests");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert(reports("Group:Guests may not read") && !reports("Staff"));
    add_rule(&acls, ACL_DENY, "Role:guests", "*", "old");
    risk_of_new_name(fresh(), &acls, false, "pay", "old");
    ck_assert_ptr_null(found.first);
    acls_clear(&acls);
}
