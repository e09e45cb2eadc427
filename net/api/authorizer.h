/* What the configuration says of who may do what, beside the ACLs in the
 * metadata (metadata/security/acl.h). net/api/access.h asks here. */
#ifndef NET_API_AUTHORIZER_H
#define NET_API_AUTHORIZER_H

#include "config/keys.h"
#include "metadata/security/acl.h"

/* Never changed once made, for all threads. */
struct authorizer;
/* NULL: there is none, everybody may do everything. */
struct authorizer *authorizer_new(const struct broker_config *config);
void authorizer_free(struct authorizer *authorizer);

/* Of `super.users`; "User:" and its name, as the certificate or the password
 * had it. */
bool authorizer_is_super(const char *super_users, struct wire_str user);
bool authorizer_allows(const struct authorizer *authorizer,
                       const struct acls *acls, struct acl_question *question);
/* The same for any resource of the kind. */
bool authorizer_allows_any(const struct authorizer *authorizer,
                           const struct acls *acls,
                           struct acl_question *question);

#endif
