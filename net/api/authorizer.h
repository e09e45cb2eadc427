/* Combines the broker's authorization settings with the ACLs in the metadata
 * (metadata/security/acl.h). Used by net/api/access.h. */
#ifndef NET_API_AUTHORIZER_H
#define NET_API_AUTHORIZER_H

#include "config/keys.h"
#include "metadata/image/image.h"
#include "metadata/security/roles.h"

/* A broker's authorization settings. Immutable and thread-safe. */
struct authorizer;
/* Returns NULL if no authorizer is configured, which allows everything. */
struct authorizer *authorizer_new(const struct broker_config *config);
void authorizer_free(struct authorizer *authorizer);

/* A caller's roles in this image: none below LEVEL_ACL_ROLES. The result is
 * valid until `cache` is next used. */
struct name_list authorizer_roles(const struct image *image,
                                  struct role_cache *cache,
                                  struct wire_str user,
                                  struct name_list groups);

/* Whether `super.users` lists "User:" with exactly this authenticated name, or
 * "Role:" with one of the roles. */
bool authorizer_is_super(const char *super_users, struct wire_str user,
                         struct name_list roles);
bool authorizer_has_super(const struct authorizer *authorizer,
                          struct wire_str user, struct name_list roles);
bool authorizer_allows(const struct authorizer *authorizer,
                       const struct acls *acls, struct acl_question *question);
/* Whether the operation is allowed on at least one resource of the type. */
bool authorizer_allows_any(const struct authorizer *authorizer,
                           const struct acls *acls,
                           struct acl_question *question);
/* Whether the operation is denied on some name of the type, whether or not that
 * exists. If so, `name` is an example. */
bool authorizer_find_denied(const struct authorizer *authorizer,
                            const struct acls *acls,
                            struct acl_question question,
                            char name[ACL_TEXT_MAX + 2]);

#endif
