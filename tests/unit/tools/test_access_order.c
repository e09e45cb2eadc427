/* The order of the steps of `flotilla apply` for ACLs and roles, on random
 * pairs of states. */
#include <stdlib.h>

#include "metadata/security/roles.h"
#include "tests/unit/support/runner/test.h"
#include "tools/commands/apply/access_order.h"

#define ROUNDS 1000
#define COUNT(list) (sizeof(list) / sizeof *(list))

static const char *const members[] = {"User:a", "User:b", "Group:g"};
static char *const principals[] = {"Role:r", "Role:s", "User:a"};
static const struct {
    char *name;
    uint8_t pattern;
} patterns[] = {{"t", ACL_PREFIXED}, {"t1", ACL_LITERAL}, {"u", ACL_LITERAL}};
static const char *const topics[] = {"t1", "t2", "u"};

static bool chance(unsigned *seed, int one_in)
{
    return rand_r(seed) / 16 % one_in == 0;
}

static void add_member(struct spec *s, const char *role, const char *member)
{
    spec_add(
        s, (struct spec_item){.kind = SPEC_ROLE,
                              .acl = role_membership(role, member, &s->arena)});
}

static void add_acl(struct spec *s, char *principal, size_t pattern,
                    enum acl_permission permission)
{
    const struct acl acl = {.resource = ACL_TOPIC,
                            .pattern = patterns[pattern].pattern,
                            .operation = ACL_READ,
                            .permission = (uint8_t)permission,
                            .name = patterns[pattern].name,
                            .principal = principal,
                            .host = "*"};
    spec_add(s, (struct spec_item){.kind = SPEC_ACL, .acl = acl});
}

static void fill(struct spec *s, unsigned *seed)
{
    s->has_section[SPEC_ACL] = true;
    for (size_t i = 0; i < 2 * COUNT(members); i++) {
        if (chance(seed, 2)) {
            add_member(s, i % 2 == 0 ? "r" : "s", members[i / 2]);
        }
    }
    for (size_t i = 0; i < COUNT(principals); i++) {
        for (size_t k = 0; k < COUNT(patterns); k++) {
            if (chance(seed, 4)) {
                add_acl(s, principals[i], k, ACL_ALLOW);
            }
            if (chance(seed, 10)) {
                add_acl(s, principals[i], k, ACL_DENY);
            }
        }
    }
    spec_sort(s);
}

static struct acls acls_of(const struct spec *s)
{
    struct acls acls = {0};
    for (enum spec_kind kind = SPEC_ACL; kind <= SPEC_ROLE; kind++) {
        for (size_t i = 0; i < spec_count(s, kind); i++) {
            acls_add(&acls, &spec_at(s, kind, i)->acl);
        }
    }
    return acls;
}

/* One bit for each caller and topic. */
static unsigned allowed(const struct acls *acls, bool open)
{
    struct arena arena = {0};
    unsigned bits = 0;
    for (size_t i = 0; i < 4 * COUNT(topics); i++) {
        struct acl_question q = {.user = wire_str_of(i & 1 ? "a" : "b"),
                                 .host = "10.0.0.1",
                                 .operation = ACL_READ,
                                 .resource = ACL_TOPIC,
                                 .name = wire_str_of(topics[i / 4]),
                                 .allow_without = open};
        q.roles = roles_resolve(acls, q.user,
                                (struct name_list){"g", i & 2 ? 2 : 0}, &arena);
        bits |= (unsigned)acls_decide(acls, &q).allowed << i;
    }
    arena_free(&arena);
    return bits;
}

/* Makes the steps, and returns all that was allowed after some request. */
static unsigned run(const struct diff *d, struct acls *acls, bool open)
{
    unsigned ever = 0;
    for (enum diff_action a = DIFF_ACLS_BEGIN; a < DIFF_ACLS_END; a++) {
        for (size_t i = 0; i < diff_count(d, a); i++) {
            const struct diff_step *step = diff_at(d, a, i);
            bool creates = a == DIFF_CREATE_ACL || a == DIFF_CREATE_ACL_LAST;
            ck_assert(
                (creates ? acls_add : acls_remove)(acls, &step->item->acl));
        }
        ever |= allowed(acls, open);
    }
    return ever;
}

static const struct diff_prune prune = {
    .kinds = {[SPEC_ACL] = true, [SPEC_ROLE] = true}, .prefix = ""};

TEST_CASE("all", .timeout = 120);

TEST(test_access_order__no_state_allows_more_than_the_ends, 0, 2)
{
    const bool open = _i == 1;
    int n_rejected = 0;
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned seed = round;
        struct spec current = {0}, wanted = {0};
        fill(&current, &seed);
        fill(&wanted, &seed);
        struct diff d = {
            .wanted = &wanted, .current = &current, .prune = &prune};
        diff_compute(&d);
        struct acls acls = acls_of(&current), end = acls_of(&wanted);
        unsigned ends = allowed(&acls, open) | allowed(&end, open);
        unsigned excess = run(&d, &acls, open) & ~ends;
        if (open && access_order_uncovered(&d) != NULL) {
            n_rejected++;
        } else {
            ck_assert_msg(excess == 0, "round %u allows %x", round, excess);
        }
        ck_assert_int_eq(acls.n, end.n);
        for (int i = 0; i < end.n; i++) {
            ck_assert(acls_have(&acls, &end.list[i]));
        }
        acls_clear(&acls);
        acls_clear(&end);
        diff_free(&d);
        spec_free(&current);
        spec_free(&wanted);
    }
    ck_assert_int_lt(n_rejected, ROUNDS / 4);
}

/* The role's literal ACL becomes a prefix, while b joins and the group leaves.
 */
TEST(test_access_order__a_remaining_member_keeps_its_access)
{
    struct spec current = {.has_section[SPEC_ACL] = true}, wanted = {0};
    add_acl(&current, "Role:r", 1, ACL_ALLOW);
    add_member(&current, "r", "User:a");
    add_member(&current, "r", "Group:g");
    add_acl(&wanted, "Role:r", 0, ACL_ALLOW);
    add_member(&wanted, "r", "User:a");
    add_member(&wanted, "r", "User:b");
    spec_sort(&current);
    spec_sort(&wanted);
    struct diff d = {.wanted = &wanted, .current = &current, .prune = &prune};
    diff_compute(&d);
    static const char *const order[] = {"Group:g", "Role:r", "Role:r",
                                        "User:b"};
    for (enum diff_action a = DIFF_ACLS_BEGIN; a < DIFF_ACLS_END; a++) {
        ck_assert_uint_eq(diff_count(&d, a), 1);
        ck_assert_str_eq(diff_at(&d, a, 0)->item->acl.principal,
                         order[a - DIFF_ACLS_BEGIN]);
    }
    diff_free(&d);
    spec_free(&current);
    spec_free(&wanted);
}
