/* The changes that grant access without an ACL that says so. */
#include "metadata/risk/risk.h"

/* With more ACLs on the two names, the users are not listed. */
#define RELEVANT_MAX 64
#define USERS_SHOWN 5

/* Whether a resource that the ACL matches is left without ACLs. A pattern is
 * tested with a name that no narrower ACL is likely to match. */
static bool uncovers(const struct acl *acl, const struct acls *remaining,
                     struct arena *arena)
{
    bool prefixed = acl->pattern == ACL_PREFIXED;
    const char *name = prefixed ? arena_printf(arena, "%s\1", acl->name)
                       : strcmp(acl->name, "*") == 0 ? "\1"
                                                     : acl->name;
    const struct acl_question q = {.user = WIRE_STR(""),
                                   .host = "",
                                   .operation = ACL_DESCRIBE,
                                   .resource = acl->resource,
                                   .name = wire_str_of(name)};
    return !acls_decide(remaining, &q).about;
}

static void report_deny_removal(struct risks *out)
{
    risk_add(out, RISK_ACCESS, NULL,
             "Removing a Deny grants this permission at once, if another ACL "
             "allows it.");
}

void risk_of_unread_acl_removal(struct risks *out, bool may_be_deny, bool open)
{
    if (may_be_deny) {
        report_deny_removal(out);
    }
    if (open) {
        risk_add(out, RISK_ACCESS, NULL,
                 "This may be the resource's last ACL. With "
                 "allow.everyone.if.no.acl.found=true, every user then gets "
                 "full access to it.");
    }
}

void risk_of_acl_removal(struct risks *out, const struct acl *acl,
                         const struct acls *remaining)
{
    if (acl->permission == ACL_DENY) {
        report_deny_removal(out);
    }
    if (remaining != NULL && uncovers(acl, remaining, out->arena)) {
        risk_add(out, RISK_ACCESS, NULL,
                 "The resource is left without ACLs. With "
                 "allow.everyone.if.no.acl.found=true, every user gets full "
                 "access to it.");
    }
}

/* ---- a new name ---------------------------------------------------------- */
struct renaming {
    const char *from, *to;
    bool open;
    /* Those that may apply to one of the names. It borrows their strings. */
    struct acls relevant;
    /* One of each kind that the ACLs tell apart. The first is any other. */
    const char *users[RELEVANT_MAX + 1], *hosts[RELEVANT_MAX + 1];
    int n_users, n_hosts;
};

static bool begins_with(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static void add_distinct(const char **list, int *n, const char *text)
{
    for (int i = 0; i < *n; i++) {
        if (strcmp(list[i], text) == 0) {
            return;
        }
    }
    list[(*n)++] = text;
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
        if (begins_with(acl->principal, "User:") &&
            strcmp(acl->principal, "User:*") != 0) {
            add_distinct(r->users, &r->n_users,
                         acl->principal + strlen("User:"));
        }
        add_distinct(r->hosts, &r->n_hosts,
                     arena_printf(arena, "%.*s", (int)strcspn(acl->host, "/"),
                                  acl->host));
    }
    return fits;
}

static bool gains_access(const struct renaming *r, const char *user)
{
    for (int i = 0; i < r->n_hosts; i++) {
        struct acl_question q = {.user = wire_str_of(user),
                                 .host = r->hosts[i],
                                 .operation = ACL_READ,
                                 .resource = ACL_TOPIC,
                                 .name = wire_str_of(r->from),
                                 .allow_without = r->open};
        bool before = acls_decide(&r->relevant, &q).allowed;
        q.name = wire_str_of(r->to);
        if (!before && acls_decide(&r->relevant, &q).allowed) {
            return true;
        }
    }
    return false;
}

/* NULL if nobody gains access. */
static const char *list_gainers(const struct renaming *r, struct arena *arena)
{
    const char *list = NULL;
    int n = 0;
    for (int i = 1; i < r->n_users; i++) {
        if (gains_access(r, r->users[i]) && ++n <= USERS_SHOWN) {
            list = arena_printf(arena, "%s%sUser:%s", n > 1 ? list : "",
                                n > 1 ? ", " : "", r->users[i]);
        }
    }
    if (n > USERS_SHOWN) {
        list = arena_printf(arena, "%s and %d more", list, n - USERS_SHOWN);
    }
    if (gains_access(r, r->users[0])) {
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
                         .users = {""},
                         .hosts = {"*"},
                         .n_users = 1,
                         .n_hosts = 1};
    bool may_differ = acls == NULL;
    const char *who = "Users";
    if (acls != NULL && collect(&r, acls, out->arena, &may_differ)) {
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
