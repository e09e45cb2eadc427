/* Roles. An ACL whose principal is Role:NAME applies to the role's members,
 * which are users and the groups in an OAuth token. Roles do not nest. Pure.
 *
 * A membership is itself an ACL, which allows the member to act as the role:
 * it allows User:NAME or Group:NAME the operation ALL, from any host, on the
 * literal resource Role:NAME of the type USER. So Kafka's ACL requests manage
 * memberships, and a set of ACLs is the whole input of a decision.
 *
 * Below LEVEL_ACL_ROLES, and in Kafka, such an ACL has no meaning. The
 * functions here do not check the feature level.
 *
 * Role and group names are without their prefix, except in a `member`. */
#ifndef METADATA_SECURITY_ROLES_H
#define METADATA_SECURITY_ROLES_H

#include "metadata/security/acl.h"

#define PRINCIPAL_USER "User:"
#define PRINCIPAL_GROUP "Group:"
#define PRINCIPAL_ROLE "Role:"

/* Returns what follows `type`, such as PRINCIPAL_ROLE, or NULL if the principal
 * has another type. */
static inline const char *principal_name(const char *principal,
                                         const char *type)
{
    size_t n = strlen(type);
    return strncmp(principal, type, n) == 0 ? principal + n : NULL;
}

/* ---- memberships --------------------------------------------------------- */
bool acl_is_membership(const struct acl *acl);
/* The ACL that makes `member`, User:NAME or Group:NAME, a member of `role`. */
struct acl role_membership(const char *role, const char *member,
                           struct arena *arena);
/* The role of a membership. The member is acl->principal. */
const char *membership_role(const struct acl *acl);
/* For an ACL whose resource is a role, returns why it is not a valid
 * membership. Returns NULL for a membership, and for every other ACL. */
const char *membership_problem(const struct acl *acl);

/* ---- a caller's roles ---------------------------------------------------- */
/* The roles that name the user or one of the groups, sorted and unique. */
struct name_list roles_resolve(const struct acls *acls, struct wire_str user,
                               struct name_list groups, struct arena *arena);
/* Those of the groups that some role names, in their order. */
struct name_list roles_named_groups(const struct acls *acls,
                                    struct name_list groups,
                                    struct arena *arena);

/* The roles of one caller, resolved again after any membership has changed.
 * All zero is an empty cache. */
struct role_cache {
    const struct acls *acls; /* NULL: nothing is cached */
    uint64_t version;
    struct buffer roles;
};
/* As roles_resolve. The result is valid until the cache is next used. */
struct name_list role_cache_get(struct role_cache *cache,
                                const struct acls *acls, struct wire_str user,
                                struct name_list groups);
/* Frees and empties the cache. Call it when the user or the groups change. */
void role_cache_clear(struct role_cache *cache);

/* ---- the index, for acl.c ------------------------------------------------ */
/* These skip the ACLs of `list` that are not memberships. The strings of the
 * others must stay allocated until they are removed again. */
void memberships_add(struct memberships *all, const struct acl *list, int n);
void memberships_remove(struct memberships *all, const struct acl *list, int n);
void memberships_clear(struct memberships *all);
void memberships_check(const struct acls *acls);

#endif
