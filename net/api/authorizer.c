#include "net/api/authorizer.h"

#include <stdio.h>

#include "base/mem.h"

struct authorizer {
    char *super_users;
    bool allow_without;
};

struct authorizer *authorizer_new(const struct broker_config *config)
{
    const char *class = broker_config_get(config, "authorizer.class.name");
    if (class == NULL || class[0] == '\0') {
        return NULL;
    }
    struct authorizer *a = mem_zalloc(sizeof *a);
    const char *users = broker_config_get(config, "super.users");
    a->super_users = mem_strdup(users == NULL ? "" : users);
    a->allow_without =
        broker_config_bool(config, "allow.everyone.if.no.acl.found");
    return a;
}

void authorizer_free(struct authorizer *a)
{
    if (a != NULL) {
        mem_free(a->super_users);
        mem_free(a);
    }
}

struct name_list authorizer_roles(const struct image *image,
                                  struct role_cache *cache,
                                  struct wire_str user, struct name_list groups)
{
    const struct acls *acls = image_acls(image);
    return acls->memberships.n == 0 || image_level(image) < LEVEL_ACL_ROLES
               ? (struct name_list){0}
               : role_cache_get(cache, acls, user, groups);
}

/* Whether the entry of super.users is `type` followed by `name`. */
static bool entry_is(struct wire_str entry, const char *type,
                     struct wire_str name)
{
    int32_t n = (int32_t)strlen(type);
    return entry.n >= n && memcmp(entry.p, type, (size_t)n) == 0 &&
           wire_str_equal(name, (struct wire_str){entry.p + n, entry.n - n});
}

static bool entry_matches(struct wire_str entry, struct wire_str user,
                          struct name_list roles)
{
    const char *role = name_list_next(roles, NULL);
    while (role != NULL &&
           !entry_is(entry, PRINCIPAL_ROLE, wire_str_of(role))) {
        role = name_list_next(roles, role);
    }
    return role != NULL || entry_is(entry, PRINCIPAL_USER, user);
}

static bool is_blank(char c)
{
    return (unsigned char)c <= ' ';
}

bool authorizer_is_super(const char *super_users, struct wire_str user,
                         struct name_list roles)
{
    const char *at = super_users;
    while (*at != '\0') {
        const char *end = at + strcspn(at, ";");
        const char *next = *end == ';' ? end + 1 : end;
        while (at < end && is_blank(*at)) {
            at++;
        }
        while (at < end && is_blank(end[-1])) {
            end--;
        }
        if (entry_matches((struct wire_str){at, (int32_t)(end - at)}, user,
                          roles)) {
            return true;
        }
        at = next;
    }
    return false;
}

bool authorizer_has_super(const struct authorizer *a, struct wire_str user,
                          struct name_list roles)
{
    return authorizer_is_super(a->super_users, user, roles);
}

bool authorizer_allows(const struct authorizer *a, const struct acls *acls,
                       struct acl_question *q)
{
    q->allow_without = a->allow_without;
    return authorizer_is_super(a->super_users, q->user, q->roles) ||
           acls_decide(acls, q).allowed;
}

/* Like Kafka, first authorizes a dummy resource name. That check allows super
 * users. It allows everyone if allow.everyone.if.no.acl.found is set and no ACL
 * matches that name. */
bool authorizer_allows_any(const struct authorizer *a, const struct acls *acls,
                           struct acl_question *q)
{
    q->name = WIRE_STR("hardcode");
    return authorizer_allows(a, acls, q) || acls_allow_any(acls, q);
}

/* Tries one name for each pattern, and one that matches only the wildcard. No
 * topic has a '*' in its name, so PREFIX* matches no longer pattern. */
bool authorizer_find_denied(const struct authorizer *a, const struct acls *acls,
                            struct acl_question q, char name[ACL_TEXT_MAX + 2])
{
    snprintf(name, ACL_TEXT_MAX + 2, "*");
    q.name = wire_str_of(name);
    bool allowed = authorizer_allows(a, acls, &q);
    for (int i = 0; allowed && i < acls->n; i++) {
        const struct acl *acl = &acls->list[i];
        bool repeats = i > 0 && acl[-1].resource == acl->resource &&
                       acl[-1].pattern == acl->pattern &&
                       strcmp(acl[-1].name, acl->name) == 0;
        if (acl->resource == q.resource && !repeats) {
            snprintf(name, ACL_TEXT_MAX + 2, "%s%s", acl->name,
                     acl->pattern == ACL_PREFIXED ? "*" : "");
            q.name = wire_str_of(name);
            allowed = authorizer_allows(a, acls, &q);
        }
    }
    return !allowed;
}
