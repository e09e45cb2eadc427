/* The rules for ACLs that people type, on the command line, over REST and in
 * the console. Kafka's CreateAcls stores an ACL exactly as it is sent, so
 * stored ACLs get warnings instead. Pure; results are static or in the arena.
 */
#ifndef METADATA_SECURITY_ACL_INPUT_H
#define METADATA_SECURITY_ACL_INPUT_H

#include "base/arena.h"
#include "metadata/security/acl.h"

/* The principal without "User:". */
const char *acl_user(const struct acl *acl);
/* Prepends "User:" to `user`, unless it begins with "User:" or "Role:". */
char *acl_input_principal(const char *user, struct arena *a);
/* Turns typed text into the ACL that it means: the principal is a user or a
 * role, and a name that ends with * is a prefix. Returns NULL, or a sentence
 * that says why this ACL must not be created. */
const char *acl_input_read(struct acl *acl, struct arena *a);
/* The name of a role that was typed as NAME or Role:NAME. */
const char *acl_input_role(const char *role);
/* Turns a typed role and member (NAME, User:NAME or Group:NAME) into a
 * membership. Returns NULL, or a sentence that says why it must not be created.
 */
const char *acl_input_member(const char *role, const char *member,
                             struct acl *out, struct arena *a);
/* Returns a warning if the ACL matches nothing, or probably not what its author
 * meant. Otherwise returns NULL. */
const char *acl_warning(const struct acl *acl, struct arena *a);

#endif
