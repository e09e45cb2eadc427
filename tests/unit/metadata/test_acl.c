/* Tests ACLs: authorization decisions, hosts, filters, and storage in the
 * metadata image. */
#include <stdio.h>
#include <time.h>

#include "base/arena.h"
#include "base/mem.h"
#include "jepsen/support/random.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "tests/unit/support/runner/test.h"

static struct acls acls;

/* Parses "allow write topic orders* User:alice 10.0.0.0/8". A trailing * makes
 * the name a prefix, and "*" alone is the wildcard. */
static struct acl acl_of(const char *line, char name[64], char principal[64],
                         char host[64])
{
    static const char *const kinds[] = {"topic", "group", "cluster", "txn"};
    static const char *const operations[] = {
        "all",       "read",     "write",   "create",           "delete",
        "alter",     "describe", "cluster", "describe_configs", "alter_configs",
        "idempotent"};
    char permission[16], operation[32], kind[16];
    struct acl acl = {.name = name, .principal = principal, .host = host};
    int n = sscanf(line, "%15s %31s %15s %63s %63s %63s", permission, operation,
                   kind, name, principal, host);
    ck_assert_int_ge(n, 5);
    if (n == 5) {
        snprintf(host, 64, "*");
    }
    acl.permission = strcmp(permission, "deny") == 0 ? ACL_DENY : ACL_ALLOW;
    for (int i = 0; i < 11; i++) {
        if (strcmp(operations[i], operation) == 0) {
            acl.operation = (uint8_t)(ACL_ALL + i);
        }
    }
    for (int i = 0; i < 4; i++) {
        if (strcmp(kinds[i], kind) == 0) {
            acl.resource = (uint8_t)(ACL_TOPIC + i);
        }
    }
    size_t size = strlen(name);
    acl.pattern = ACL_LITERAL;
    if (size > 1 && name[size - 1] == '*') {
        name[size - 1] = '\0';
        acl.pattern = ACL_PREFIXED;
    }
    ck_assert(acl_is_whole(&acl));
    return acl;
}

static void add(const char *line)
{
    char name[64], principal[64], host[64];
    const struct acl acl = acl_of(line, name, principal, host);
    ck_assert(acls_add(&acls, &acl));
    ck_assert(!acls_add(&acls, &acl)); /* a duplicate is not added */
    ck_assert(acls_have(&acls, &acl));
}

/* Replaces all ACLs with the NULL-terminated `lines`. */
static void set(const char *const *lines)
{
    acls_clear(&acls);
    for (; *lines != NULL; lines++) {
        add(*lines);
    }
}

/* Parses a line such as "write topic orders alice 10.1.2.3". */
static struct acl_question question(const char *line, char name[64],
                                    char user[64], char host[64])
{
    char whole[256];
    snprintf(whole, sizeof whole, "allow %s", line);
    const struct acl acl = acl_of(whole, name, user, host);
    return (struct acl_question){.user = wire_str_of(user),
                                 .host = host,
                                 .operation = (enum acl_operation)acl.operation,
                                 .resource = (enum acl_resource)acl.resource,
                                 .name = wire_str_of(name)};
}

static bool may(const char *line)
{
    char name[64], user[64], host[64];
    const struct acl_question q = question(line, name, user, host);
    return acls_decide(&acls, &q).allowed;
}

TEST_CASE("acl", .timeout = 60);

TEST(test_decision__table)
{
    static const struct {
        const char *acls[6];
        const char *question;
        bool allowed;
    } table[] = {
        {{NULL}, "read topic a alice 1.1.1.1", false},
        {{"allow read topic a User:alice"}, "read topic a alice 1.1.1.1", true},
        {{"allow read topic a User:alice"}, "read topic a bob 1.1.1.1", false},
        {{"allow read topic a User:alice"},
         "read topic ab alice 1.1.1.1",
         false},
        {{"allow read topic a User:alice"},
         "read group a alice 1.1.1.1",
         false},
        {{"allow read topic a User:*"}, "read topic a bob 1.1.1.1", true},
        {{"allow read topic a Group:bob"}, "read topic a bob 1.1.1.1", false},
        {{"allow read topic * User:bob"}, "read topic any bob 1.1.1.1", true},
        {{"allow read topic or* User:bob"}, "read topic or bob 1.1.1.1", true},
        {{"allow read topic or* User:bob"},
         "read topic orders bob 1.1.1.1",
         true},
        {{"allow read topic or* User:bob"}, "read topic o bob 1.1.1.1", false},
        /* with other ACLs sorted between and after */
        {{"allow read topic or* User:bob", "allow read topic ora* User:eve",
          "allow read topic ord* User:eve", "allow read topic orders User:eve",
          "allow read topic os* User:eve"},
         "read topic orders bob 1.1.1.1",
         true},
        {{"allow read topic o* User:bob", "allow read topic orb* User:eve",
          "allow read topic or* User:eve"},
         "read topic orders bob 1.1.1.1",
         true},
        /* deny takes precedence, in any position */
        {{"allow all topic a User:bob", "deny read topic * User:bob"},
         "read topic a bob 1.1.1.1",
         false},
        {{"allow all topic * User:bob", "deny read topic a* User:*"},
         "read topic abc bob 1.1.1.1",
         false},
        {{"allow all topic * User:bob", "deny read topic a* User:*"},
         "write topic abc bob 1.1.1.1",
         true},
        /* only allow ACLs imply other operations */
        {{"allow read topic a User:bob"}, "describe topic a bob 1.1.1.1", true},
        {{"allow write topic a User:bob"},
         "describe topic a bob 1.1.1.1",
         true},
        {{"allow delete topic a User:bob"},
         "describe topic a bob 1.1.1.1",
         true},
        {{"allow alter topic a User:bob"},
         "describe topic a bob 1.1.1.1",
         true},
        {{"allow create topic a User:bob"},
         "describe topic a bob 1.1.1.1",
         false},
        {{"allow alter_configs topic a User:bob"},
         "describe_configs topic a bob 1.1.1.1",
         true},
        {{"allow alter_configs topic a User:bob"},
         "describe topic a bob 1.1.1.1",
         false},
        {{"allow describe topic a User:bob"},
         "read topic a bob 1.1.1.1",
         false},
        {{"allow describe topic a User:bob", "deny read topic a User:bob"},
         "describe topic a bob 1.1.1.1",
         true},
        {{"allow read topic a User:bob", "deny all topic a User:bob"},
         "describe topic a bob 1.1.1.1",
         false},
        /* hosts */
        {{"allow read topic a User:bob 10.0.0.1"},
         "read topic a bob 10.0.0.1",
         true},
        {{"allow read topic a User:bob 10.0.0.1"},
         "read topic a bob 10.0.0.2",
         false},
        {{"allow read topic a User:bob 10.4.0.0/14"},
         "read topic a bob 10.7.255.9",
         true},
        {{"allow read topic a User:bob 10.4.0.0/14"},
         "read topic a bob 10.8.0.0",
         false},
        {{"allow read topic a User:bob 0.0.0.0/0"},
         "read topic a bob 9.8.7.6",
         true},
        {{"allow read topic a User:bob 0.0.0.0/0"},
         "read topic a bob fd00::1",
         false},
        {{"allow read topic a User:bob fd00::/8"},
         "read topic a bob fd01::1",
         true},
        {{"allow read topic a User:bob 0:0:0:0:0:0:0:1"},
         "read topic a bob ::1",
         true},
        {{"allow read topic a User:bob example.org"},
         "read topic a bob 1.1.1.1",
         false},
        {{"allow all topic a User:bob", "deny all topic a User:* 10.0.0.0/8"},
         "read topic a bob 10.0.0.1",
         false},
    };
    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        set(table[i].acls);
        ck_assert_msg(may(table[i].question) == table[i].allowed,
                      "case %zu: %s", i, table[i].question);
    }
    acls_clear(&acls);
}

TEST(test_decision__without_acls)
{
    static const char *const some[] = {"allow read topic a User:eve",
                                       "allow read topic or* User:eve", NULL};
    static const char *const any[] = {"allow read topic * User:eve", NULL};
    char name[64], user[64], host[64];
    struct acl_question q =
        question("read topic b bob 1.1.1.1", name, user, host);
    q.allow_without = true;
    set(some);
    ck_assert(acls_decide(&acls, &q).allowed);
    q.name = WIRE_STR("a");
    ck_assert(!acls_decide(&acls, &q).allowed);
    q.name = WIRE_STR("orders");
    ck_assert(!acls_decide(&acls, &q).allowed);
    set(any);
    q.name = WIRE_STR("b");
    ck_assert(!acls_decide(&acls, &q).allowed);
    acls_clear(&acls);
}

/* Reference implementation that scans every ACL. */
static bool may_slowly(const struct acl_question *q)
{
    bool allowed = false;
    const char *name = q->name.p;
    for (int i = 0; i < acls.n; i++) {
        const struct acl *a = &acls.list[i];
        bool about =
            a->pattern == ACL_PREFIXED
                ? strncmp(name, a->name, strlen(a->name)) == 0
                : strcmp(a->name, "*") == 0 || strcmp(a->name, name) == 0;
        if (about && a->permission == ACL_DENY) {
            return false;
        }
        allowed = allowed || about;
    }
    return allowed;
}

static void random_name(struct prng *random, char out[8])
{
    size_t n = 1 + prng_below(random, 4);
    for (size_t i = 0; i < n; i++) {
        out[i] = (char)('a' + prng_below(random, 2));
    }
    out[n] = '\0';
}

TEST(test_decision__as_one_by_one)
{
    struct prng random;
    int n_allowed = 0;
    prng_seed(&random, 1);
    for (int round = 0; round < 2000; round++) {
        char name[8], principal[] = "User:bob", host[] = "*";
        for (uint64_t i = prng_below(&random, 8); i > 0; i--) {
            random_name(&random, name);
            struct acl acl = {.resource = ACL_TOPIC,
                              .operation = ACL_READ,
                              .name = name,
                              .principal = principal,
                              .host = host};
            acl.pattern = prng_below(&random, 2) ? ACL_LITERAL : ACL_PREFIXED;
            acl.permission = prng_below(&random, 4) ? ACL_ALLOW : ACL_DENY;
            acls_add(&acls, &acl);
        }
        for (int i = 0; i < 10; i++) {
            random_name(&random, name);
            const struct acl_question q = {.user = WIRE_STR("bob"),
                                           .host = "1.1.1.1",
                                           .operation = ACL_READ,
                                           .resource = ACL_TOPIC,
                                           .name = wire_str_of(name)};
            bool allowed = acls_decide(&acls, &q).allowed;
            ck_assert(allowed == may_slowly(&q));
            n_allowed += allowed;
        }
        acls_clear(&acls);
    }
    ck_assert_int_gt(n_allowed, 1000);
    ck_assert_int_lt(n_allowed, 19000);
}

/* Principals that sort around "User:*" and around each other. */
TEST(test_decision__finds_its_user_among_others)
{
    static const char *const principals[] = {
        "Group:a", "User",    "User:",  "User:!",        "User:*", "User:*a",
        "User:a",  "User:aa", "User:b", "User:\xc3\xa4", "Users:a"};
    enum { N = sizeof principals / sizeof *principals };
    struct prng random;
    prng_seed(&random, 2);
    for (int round = 0; round < 500; round++) {
        uint64_t kinds[N]; /* 0: allow, 1: deny, else no ACL */
        char line[128];
        add("allow read topic s User:*");
        add("allow read topic u User:*");
        for (int i = 0; i < N; i++) {
            kinds[i] = prng_below(&random, 4);
            snprintf(line, sizeof line, "%s read topic t %s",
                     kinds[i] == 0 ? "allow" : "deny", principals[i]);
            if (kinds[i] < 2) {
                add(line);
            }
        }
        for (int i = 3; i < N - 1; i++) {
            snprintf(line, sizeof line, "read topic t %s 1.1.1.1",
                     principals[i] + 5);
            ck_assert_msg(may(line) == (kinds[i] != 1 && kinds[4] != 1 &&
                                        (kinds[i] == 0 || kinds[4] == 0)),
                          "%s", line);
        }
        acls_clear(&acls);
    }
}

/* The clock of the whole process advances only by scheduler ticks while a CPU
 * time limit is set. */
static int64_t thread_cpu_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (int64_t)used.tv_sec * 1000000000 + used.tv_nsec;
}

/* CPU time of 2,000 decisions with ACLs for `n_users` users on one topic. The
 * cheapest of several runs counts, because a virtual machine can be paused. */
static int64_t decision_cost(int n_users)
{
    char line[128], name[64], user[64], host[64];
    acls_clear(&acls);
    for (int i = 0; i < n_users; i++) {
        snprintf(line, sizeof line, "allow write topic t User:u%05d", i);
        const struct acl acl = acl_of(line, name, user, host);
        (void)acls_add(&acls, &acl);
    }
    const struct acl_question q =
        question("write topic t u00007 1.1.1.1", name, user, host);
    int64_t least = INT64_MAX;
    for (int run = 0; run < 9; run++) {
        int allowed = 0;
        int64_t begun = thread_cpu_ns();
        for (int i = 0; i < 2000; i++) {
            allowed += acls_decide(&acls, &q).allowed;
        }
        int64_t cost = thread_cpu_ns() - begun;
        ck_assert_int_eq(allowed, 2000);
        least = cost < least ? cost : least;
    }
    return least;
}

TEST(test_decision__cost_does_not_grow_with_other_users)
{
    int64_t few = decision_cost(20);
    ck_assert_int_lt(decision_cost(20000), 30 * few);
}

static bool bob_reads(const char *topic, bool allow_without)
{
    const struct acl_question q = {.user = WIRE_STR("bob"),
                                   .host = "::1",
                                   .operation = ACL_READ,
                                   .resource = ACL_TOPIC,
                                   .name = wire_str_of(topic),
                                   .allow_without = allow_without};
    return acls_decide(&acls, &q).allowed;
}

TEST(test_diverged_topic__is_restricted_like_its_former_name)
{
    set((const char *[]){"allow read topic a User:alice",
                         "allow read topic b User:bob", NULL});
    ck_assert(!bob_reads("a.diverged-1", true));
    ck_assert(bob_reads("b.diverged-1", true));
    ck_assert(!bob_reads("b.diverged-1", false));

    set((const char *[]){"allow read topic * User:bob",
                         "deny read topic a User:bob", NULL});
    ck_assert(!bob_reads("a.diverged-12", false));
    ck_assert(!bob_reads("a.diverged-1.diverged-1", false));
    ck_assert(bob_reads("ab.diverged-1", false));
    ck_assert(bob_reads("a.diverged-", false));

    char name[TOPIC_NAME_MAX + 1] = "", cut[sizeof name];
    memset(name, 'x', TOPIC_NAME_MAX);
    snprintf(cut, sizeof cut, "%.*s.diverged-77", DIVERGED_STEM_MAX, name);
    ck_assert(bob_reads(cut, false));
    struct acl denial = acls.list[1];
    denial.name = name;
    ck_assert(acls_add(&acls, &denial));
    ck_assert(!bob_reads(cut, false));
    acls_clear(&acls);
}

TEST(test_any_resource)
{
    static const struct {
        const char *acls[5];
        bool allowed;
    } table[] = {
        {{NULL}, false},
        {{"allow write topic a User:bob"}, true},
        {{"allow read topic a User:bob"}, false},
        {{"allow write group a User:bob"}, false},
        {{"allow write topic a User:eve"}, false},
        {{"allow all topic a* User:bob"}, true},
        {{"allow write topic a User:bob", "deny write topic a User:bob"},
         false},
        {{"allow write topic a User:bob", "deny write topic * User:bob"},
         false},
        {{"allow write topic ab User:bob", "deny all topic a* User:*"}, false},
        {{"allow write topic a* User:bob", "deny all topic ab* User:*"}, true},
        {{"allow write topic a* User:bob", "deny write topic a User:*"}, true},
        {{"allow write topic a* User:bob", "deny write topic a* User:*"},
         false},
        {{"allow write topic * User:bob", "deny write topic a* User:*"}, true},
    };
    char name[64], user[64], host[64];
    const struct acl_question q =
        question("write topic x bob 1.1.1.1", name, user, host);
    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        set(table[i].acls);
        ck_assert_msg(acls_allow_any(&acls, &q) == table[i].allowed, "case %zu",
                      i);
    }
    acls_clear(&acls);
}

TEST(test_super_users)
{
    const char *users = "User:admin; User:CN=a b,O=x ;Group:eve;User:";
    ck_assert(
        authorizer_is_super(users, WIRE_STR("admin"), (struct name_list){0}));
    ck_assert(authorizer_is_super(users, WIRE_STR("CN=a b,O=x"),
                                  (struct name_list){0}));
    ck_assert(authorizer_is_super(users, WIRE_STR(""), (struct name_list){0}));
    ck_assert(
        !authorizer_is_super(users, WIRE_STR("eve"), (struct name_list){0}));
    ck_assert(
        !authorizer_is_super(users, WIRE_STR("adm"), (struct name_list){0}));
    ck_assert(
        !authorizer_is_super(users, WIRE_STR("admin2"), (struct name_list){0}));
    ck_assert(!authorizer_is_super("", WIRE_STR(""), (struct name_list){0}));
}

TEST(test_networks)
{
    static const char *const bad[] = {
        "",       "a",         "1.2.3",   "1.2.3.4/", "1.2.3.4/33",
        "::/129", "1.2.3.4/x", "::1/1/1", "/8",       "1.2.3.4/-1"};
    struct acl_network n;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        ck_assert_msg(!acl_network_read(bad[i], &n), "%s", bad[i]);
    }
    ck_assert(acl_network_read("::/0", &n));
    ck_assert_uint_eq(n.bits, 0);
    ck_assert(acl_network_read("1.2.3.4/32", &n));
    ck_assert_uint_eq(n.bits, 128);
}

static int taken(struct acl_filter f)
{
    int n = 0;
    for (int i = 0; i < acls.n; i++) {
        n += acl_filter_takes(&f, &acls.list[i]);
    }
    return n;
}

TEST(test_filters)
{
    static const char *const lines[] = {"allow read topic orders User:bob",
                                        "deny write topic or* User:eve",
                                        "allow all topic * User:bob 1.1.1.1",
                                        "allow read group orders User:bob",
                                        "allow read topic other User:bob",
                                        NULL};
    struct acl_filter f = {ACL_RESOURCE_ANY,  ACL_PATTERN_ANY,
                           ACL_OPERATION_ANY, ACL_PERMISSION_ANY,
                           WIRE_NULL_STR,     WIRE_NULL_STR,
                           WIRE_NULL_STR,     false};
    set(lines);
    ck_assert_int_eq(taken(f), 5);
    f.resource = ACL_TOPIC;
    ck_assert_int_eq(taken(f), 4);
    f.name = WIRE_STR("orders");
    ck_assert_int_eq(taken(f), 1);
    f.pattern = ACL_MATCH;
    ck_assert_int_eq(taken(f), 3);
    f.pattern = ACL_PREFIXED;
    ck_assert_int_eq(taken(f), 0);
    f.name = WIRE_STR("or");
    ck_assert_int_eq(taken(f), 1);
    f.name = WIRE_NULL_STR;
    f.pattern = ACL_PATTERN_ANY;
    f.principal = WIRE_STR("User:bob");
    ck_assert_int_eq(taken(f), 3);
    f.host = WIRE_STR("1.1.1.1");
    ck_assert_int_eq(taken(f), 1);
    f.permission = ACL_DENY;
    ck_assert_int_eq(taken(f), 0);
    acls_clear(&acls);
}

/* ---- many ACLs ----------------------------------------------------------- */
static struct arena texts;
static struct prng dice;

#define PICK(array) \
    ((array)[prng_below(&dice, sizeof(array) / sizeof *(array))])

static struct acl random_acl(void)
{
    static char *const names[] = {"!", "*", "a", "ab", "abc", "ac", "b"};
    static char *const users[] = {"User:a", "User:ab", "Group:a"};
    static char *const hosts[] = {"*", "10.0.0.1"};
    static const uint8_t resources[] = {ACL_TOPIC, ACL_GROUP, ACL_USER};
    if (prng_below(&dice, 4) == 0) {
        return role_membership(PICK(names), PICK(users), &texts);
    }
    return (struct acl){
        .resource = PICK(resources),
        .pattern = prng_below(&dice, 2) ? ACL_LITERAL : ACL_PREFIXED,
        .operation = ACL_READ,
        .permission = prng_below(&dice, 2) ? ACL_ALLOW : ACL_DENY,
        .name = PICK(names),
        .principal = PICK(users),
        .host = PICK(hosts)};
}

static struct acl_filter filter_for(const struct acl *acl)
{
    return (struct acl_filter){.resource = (int8_t)acl->resource,
                               .pattern = (int8_t)acl->pattern,
                               .operation = (int8_t)acl->operation,
                               .permission = (int8_t)acl->permission,
                               .name = wire_str_of(acl->name),
                               .principal = wire_str_of(acl->principal),
                               .host = wire_str_of(acl->host)};
}

static void check_random_filter(void)
{
    static const int8_t patterns[] = {ACL_PATTERN_ANY, ACL_MATCH, ACL_MATCH,
                                      ACL_LITERAL, ACL_PREFIXED};
    const struct acl acl = random_acl();
    struct acl_filter f = filter_for(&acl);
    struct buffer found = {0}, expected = {0};
    f.pattern = PICK(patterns);
    f.resource = prng_below(&dice, 2) ? f.resource : (int8_t)ACL_RESOURCE_ANY;
    f.name = prng_below(&dice, 4) ? f.name : WIRE_NULL_STR;
    f.principal = prng_below(&dice, 2) ? f.principal : WIRE_NULL_STR;
    f.host = prng_below(&dice, 2) ? f.host : WIRE_NULL_STR;
    f.skips_memberships = prng_below(&dice, 4) == 0;
    for (int i = 0; i < acls.n; i++) {
        if (acl_filter_takes(&f, &acls.list[i])) {
            buffer_append(&expected, &i, sizeof i);
        }
    }
    (void)acls_select(&acls, &f, &found);
    ck_assert(found.size == expected.size &&
              (found.size == 0 ||
               memcmp(found.data, expected.data, found.size) == 0));
    buffer_free(&found);
    buffer_free(&expected);
}

TEST(test_many__are_changed_and_selected_as_one_by_one)
{
    struct acls model = {0};
    acls_clear(&acls);
    prng_seed(&dice, 1);
    for (int round = 0; round < 200; round++) {
        struct acl batch[40];
        int n = (int)prng_below(&dice, 41), n_changed = 0;
        bool adds = prng_below(&dice, 2);
        for (int i = 0; i < n; i++) {
            batch[i] = random_acl();
            n_changed += (adds ? acls_add : acls_remove)(&model, &batch[i]);
        }
        ck_assert_int_eq(
            (adds ? acls_add_all : acls_remove_all)(&acls, batch, n),
            n_changed);
        acls_check(&acls);
        bool same = acls.n == model.n;
        for (int i = 0; i < model.n; i++) {
            same &= acls_have(&acls, &model.list[i]);
        }
        ck_assert(same);
        for (int i = 0; i < 10; i++) {
            check_random_filter();
        }
    }
    acls_clear(&model);
    acls_clear(&acls);
    arena_free(&texts);
}

static struct acl numbered_member(int i)
{
    return role_membership("r", arena_printf(&texts, "User:u%05d", i), &texts);
}

TEST(test_many__fill_the_set_in_order_and_are_found_without_a_scan)
{
    static const int8_t patterns[] = {ACL_LITERAL, ACL_PATTERN_ANY, ACL_MATCH};
    const int n = LIMIT_ACLS + 2;
    struct acl *list = arena_array(&texts, (size_t)n, sizeof *list);
    for (int i = 0; i < n; i++) {
        list[i] = numbered_member(n - i);
    }
    list[1] = list[0];
    acls_clear(&acls);
    ck_assert_int_eq(acls_add_all(&acls, list, n), LIMIT_ACLS);
    ck_assert(acls_have(&acls, &list[n - 2]));
    ck_assert(!acls_have(&acls, &list[n - 1]));
    for (size_t i = 0; i < sizeof patterns; i++) {
        struct buffer found = {0};
        struct acl_filter f = filter_for(&list[n / 2]);
        f.pattern = patterns[i];
        ck_assert_int_lt(acls_select(&acls, &f, &found), 100);
        ck_assert_uint_eq(found.size, sizeof(int));
        buffer_free(&found);
    }
    acls_clear(&acls);
    arena_free(&texts);
}

/* ---- in the metadata ----------------------------------------------------- */
static struct image *image;
static uint64_t version;

static void apply(const uint8_t *record, size_t size)
{
    ck_assert_int_eq(
        image_apply(image, (log_index){++version}, record, size, NULL, NULL),
        ERR_OK);
}

static void rise(unsigned level)
{
    struct buffer b;
    buffer_init(&b);
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, (uint16_t)level, 0);
    apply(b.data, b.size);
    buffer_free(&b);
}

static struct metadata_topic_result change(const char *line, bool there)
{
    char name[64], principal[64], host[64];
    const struct metadata_acl_change item = {
        .there = there, .acl = acl_of(line, name, principal, host)};
    const struct change c = {.kind = CHANGE_ACLS, .n = 1, .u.acls = &item};
    struct buffer bytes;
    struct change back;
    buffer_init(&bytes);
    change_encode(&bytes, &c);
    ck_assert_int_eq(change_decode(bytes.data, bytes.size, &back), ERR_OK);
    buffer_free(&bytes);
    struct prng random = {0};
    struct decide d;
    decide_init(&d, image, &random);
    decide_change(&d, &back);
    if (d.records.size > 0) {
        apply(d.records.data, d.records.size);
    }
    const struct metadata_topic_result result = d.answer.results[0];
    change_free(&back);
    decide_free(&d);
    return result;
}

static void copy_record(void *arg, const uint8_t *record, size_t size)
{
    struct image *to = arg;
    ck_assert_int_eq(
        image_apply(to, (log_index){version}, record, size, NULL, NULL),
        ERR_OK);
}

TEST(test_metadata__keep_them)
{
    const char *line = "allow read topic orders User:bob";
    image = image_new();
    rise(LEVEL_ACLS - 1);
    ck_assert_int_eq(change(line, true).error, KAFKA_UNSUPPORTED_VERSION);
    ck_assert_int_eq(image_acls(image)->n, 0);
    rise(LEVEL_ACLS);
    ck_assert_int_eq(change(line, true).error, KAFKA_NONE);
    ck_assert_int_eq(change(line, true).error, KAFKA_NONE);
    ck_assert_int_eq(change("deny all group g* User:eve 1.0.0.0/8", true).error,
                     KAFKA_NONE);
    ck_assert_int_eq(change("allow read topic orders bob", true).error,
                     KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(change("allow alter cluster mine User:bob", true).error,
                     KAFKA_INVALID_REQUEST);
    ck_assert_int_eq(image_acls(image)->n, 2);
    struct image *copy = image_new();
    image_dump(image, copy_record, copy);
    ck_assert_int_eq(image_acls(copy)->n, 2);
    image_free(copy);
    ck_assert_int_eq(change(line, false).error, KAFKA_NONE);
    ck_assert_int_eq(change(line, false).error, KAFKA_NONE);
    ck_assert_int_eq(image_acls(image)->n, 1);
    ck_assert_str_eq(image_acls(image)->list[0].name, "g");
    image_free(image);
}

TEST(test_metadata__applies_the_records_of_a_batch_in_order)
{
    const struct acl a = numbered_member(1), b = numbered_member(2);
    struct buffer batch = {0};
    image = image_new();
    record_batch_begin(&batch);
    record_put_acl(&batch, &a, true);
    record_put_acl(&batch, &b, true);
    record_put_acl(&batch, &b, false);
    record_put_acl(&batch, &a, false);
    record_put_acl(&batch, &b, true);
    apply(batch.data, batch.size);
    ck_assert_int_eq(image_acls(image)->n, 1);
    ck_assert(acls_have(image_acls(image), &b));
    buffer_free(&batch);
    image_free(image);
    arena_free(&texts);
}

static void apply_members(int first, int n, bool there)
{
    struct buffer batch = {0};
    record_batch_begin(&batch);
    for (int i = first; i < first + n; i++) {
        const struct acl acl = numbered_member(i);
        record_put_acl(&batch, &acl, there);
    }
    apply(batch.data, batch.size);
    buffer_free(&batch);
}

/* CPU time to add and remove one part of a change, in front of other ACLs. */
static int64_t part_cost(int n_others)
{
    int64_t least = INT64_MAX;
    image = image_new();
    apply_members(LIMIT_METADATA_PART, n_others, true);
    for (int round = 0; round < 5; round++) {
        int64_t begin = thread_cpu_ns();
        apply_members(0, LIMIT_METADATA_PART, true);
        apply_members(0, LIMIT_METADATA_PART, false);
        int64_t cost = thread_cpu_ns() - begin;
        least = cost < least ? cost : least;
    }
    image_free(image);
    arena_free(&texts);
    return least;
}

TEST(test_metadata__a_batch_moves_the_other_acls_only_once)
{
    int64_t few = part_cost(200);
    ck_assert_int_lt(part_cost(LIMIT_ACLS - LIMIT_METADATA_PART), 8 * few);
}
