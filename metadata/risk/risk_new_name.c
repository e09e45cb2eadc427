/* Who gains access when a topic's records return under another name. */
#include "metadata/risk/risk.h"
#include "metadata/security/roles.h"

/* With more ACLs on the two names, more kinds of users, or more pairs of
 * decisions to compare, the users are not listed. */
#define RELEVANT_MAX 64
#define SUBJECTS_MAX (2 * RELEVANT_MAX)
#define COMPARISONS_MAX 8192
#define USERS_SHOWN 5

/* The users or groups that the relevant ACLs cannot tell apart. */
struct subject {
    const char *principal; /* of the first one */
    const char *user;      /* empty unless a relevant ACL names the user */
    uint64_t roles;        /* a bit for each of renaming.roles */
    bool is_group;
    int n;
};

struct renaming {
    const char *from, *to;
    bool open;
    /* Those that may apply to one of the names. It borrows their strings. */
    struct acls relevant;
    /* One of each kind that the ACLs tell apart. The first is any other. */
    struct subject subjects[SUBJECTS_MAX];
    const char *hosts[RELEVANT_MAX + 1];
    const char *roles[RELEVANT_MAX];
    int n_subjects, n_hosts, n_roles;
    uint64_t denied_roles;
};

static bool begins_with(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* Returns `n` if the list lacks the text. */
static int index_of(const char *const *list, int n, const char *text)
{
    int i = 0;
    while (i < n && strcmp(list[i], text) != 0) {
        i++;
    }
    return i;
}

static int add_distinct(const char **list, int *n, const char *text)
{
    int i = index_of(list, *n, text);
    if (i == *n) {
        list[(*n)++] = text;
    }
    return i;
}

static struct subject *find_named(struct renaming *r, const char *principal)
{
    for (int i = 1; i < r->n_subjects; i++) {
        if (strcmp(r->subjects[i].principal, principal) == 0) {
            return &r->subjects[i];
        }
    }
    return NULL;
}

static void add_principal(struct renaming *r, const struct acl *acl)
{
    const char *user = principal_name(acl->principal, PRINCIPAL_USER);
    const char *role = principal_name(acl->principal, PRINCIPAL_ROLE);
    if (role != NULL) {
        uint64_t bit = (uint64_t)1 << add_distinct(r->roles, &r->n_roles, role);
        r->denied_roles |= acl->permission == ACL_DENY ? bit : 0;
    } else if (user != NULL && strcmp(user, "*") != 0 &&
               find_named(r, acl->principal) == NULL) {
        r->subjects[r->n_subjects++] =
            (struct subject){.principal = acl->principal, .user = user, .n = 1};
    }
}

/* Returns false if there are too many. Wildcard ACLs do not make the names
 * differ, so any number of them is no reason for a warning. */
static bool collect(struct renaming *r, const struct acls *acls,
                    struct arena *arena, bool *may_differ)
{
    bool fits = true;
    for (int i = 0; i < acls->n; i++) {
        const struct acl *acl = &acls->list[i];
        bool named =
            acl->resource == ACL_TOPIC &&
            (begins_with(r->from, acl->name) || begins_with(r->to, acl->name));
        if (!named &&
            (acl->resource != ACL_TOPIC || strcmp(acl->name, "*") != 0)) {
            continue;
        }
        *may_differ |= named;
        fits = r->relevant.n < RELEVANT_MAX;
        if (!fits) {
            continue;
        }
        r->relevant.list[r->relevant.n++] = *acl;
        add_principal(r, acl);
        (void)add_distinct(
            r->hosts, &r->n_hosts,
            arena_printf(arena, "%.*s", (int)strcspn(acl->host, "/"),
                         acl->host));
    }
    return fits;
}

/* Returns false if there are too many subjects. */
static bool add_member(struct renaming *r, const char *member, uint64_t roles)
{
    bool is_group = begins_with(member, PRINCIPAL_GROUP);
    struct subject *s = find_named(r, member);
    if (s != NULL) {
        s->roles = roles;
        return true;
    }
    for (s = &r->subjects[1]; s < r->subjects + r->n_subjects; s++) {
        if (s->user[0] == '\0' && s->roles == roles &&
            s->is_group == is_group) {
            s->n++;
            return true;
        }
    }
    if (r->n_subjects == SUBJECTS_MAX) {
        return false;
    }
    r->subjects[r->n_subjects++] =
        (struct subject){member, "", roles, is_group, 1};
    return true;
}

static bool collect_members(struct renaming *r, const struct memberships *all)
{
    uint64_t roles = 0;
    for (int i = 0; r->n_roles > 0 && i < all->n; i++) {
        const struct role_member *m = &all->list[i];
        int bit = index_of(r->roles, r->n_roles, m->role);
        roles |= bit < r->n_roles ? (uint64_t)1 << bit : 0;
        bool is_last = i + 1 == all->n || strcmp(m->member, m[1].member) != 0;
        if (is_last && roles != 0) {
            if (!add_member(r, m->member, roles)) {
                return false;
            }
            roles = 0;
        }
    }
    return true;
}

static bool is_denied_group(const struct renaming *r, const struct subject *s)
{
    return s->is_group && (s->roles & r->denied_roles) != 0;
}

static bool is_affordable(const struct renaming *r)
{
    int n = 1;
    for (int i = 0; i < r->n_subjects; i++) {
        n += is_denied_group(r, &r->subjects[i]);
    }
    return n * r->n_subjects * r->n_hosts <= COMPARISONS_MAX;
}

static bool gains_as(const struct renaming *r, const char *user, uint64_t roles)
{
    struct buffer names = {0};
    bool gains = false;
    for (int i = 0; i < r->n_roles; i++) {
        if ((roles >> i & 1) != 0) {
            name_list_append(&names, r->roles[i]);
        }
    }
    for (int i = 0; i < r->n_hosts && !gains; i++) {
        struct acl_question q = {.user = wire_str_of(user),
                                 .roles = name_list_of(&names),
                                 .host = r->hosts[i],
                                 .operation = ACL_READ,
                                 .resource = ACL_TOPIC,
                                 .name = wire_str_of(r->from),
                                 .allow_without = r->open};
        bool before = acls_decide(&r->relevant, &q).allowed;
        q.name = wire_str_of(r->to);
        gains = !before && acls_decide(&r->relevant, &q).allowed;
    }
    buffer_free(&names);
    return gains;
}

/* Any user's token can have any groups. So a group that is denied the old name
 * gains access if some other subject may read the new one. */
static bool gains_access(const struct renaming *r, const struct subject *s)
{
    bool gains = gains_as(r, s->user, s->roles);
    for (int i = 1; !gains && is_denied_group(r, s) && i < r->n_subjects; i++) {
        const struct subject *other = &r->subjects[i];
        gains = gains_as(r, other->user, other->roles | s->roles) &&
                !gains_as(r, other->user, other->roles);
    }
    return gains;
}

/* NULL if nobody gains access. */
static const char *list_gainers(const struct renaming *r, struct arena *arena)
{
    const char *list = NULL;
    int n = 0, n_shown = 0;
    for (int i = 1; i < r->n_subjects; i++) {
        const struct subject *s = &r->subjects[i];
        if (!gains_access(r, s)) {
            continue;
        }
        if (n_shown < USERS_SHOWN) {
            list = arena_printf(arena, "%s%s%s", n > 0 ? list : "",
                                n > 0 ? ", " : "", s->principal);
            n_shown++;
        }
        n += s->n;
    }
    if (n > n_shown) {
        list = arena_printf(arena, "%s and %d more", list, n - n_shown);
    }
    if (gains_access(r, &r->subjects[0])) {
        list = arena_printf(arena, "%s%sll users that no ACL names",
                            n > 0 ? list : "", n > 0 ? " and a" : "A");
    }
    return list;
}

void risk_of_new_name(struct risks *out, const struct acls *acls, bool open,
                      const char *from, const char *to)
{
    struct acl list[RELEVANT_MAX];
    struct renaming r = {.from = from,
                         .to = to,
                         .open = open,
                         .relevant = {.list = list, .capacity = RELEVANT_MAX},
                         .subjects = {{.principal = "", .user = ""}},
                         .hosts = {"*"},
                         .n_subjects = 1,
                         .n_hosts = 1};
    bool may_differ = acls == NULL;
    const char *who = "Users";
    if (acls != NULL && collect(&r, acls, out->arena, &may_differ) &&
        collect_members(&r, &acls->memberships) && is_affordable(&r)) {
        who = list_gainers(&r, out->arena);
        if (who != NULL) {
            risk_add(out, RISK_ACCESS, NULL,
                     arena_printf(out->arena,
                                  "%s may not read topic %s, but can read its "
                                  "records under the new name. Deny access to "
                                  "%s first.",
                                  who, from, to));
        }
    } else if (may_differ) {
        risk_add(out, RISK_ACCESS, NULL,
                 arena_printf(out->arena,
                              "%s who may not read topic %s may be able to "
                              "read its records under the new name. Compare "
                              "the ACLs of both names first.",
                              who, from));
    }
}
