/* Which resources the ACLs single out. Pure. acl.c implements it. */
#ifndef METADATA_SECURITY_ACL_NAMES_H
#define METADATA_SECURITY_ACL_NAMES_H

#include "metadata/security/acl.h"

/* Whether an ACL of any user matches the question's resource by its name or by
 * a prefix. An ACL for "*" does not count. */
bool acls_name_resource(const struct acls *acls, const struct acl_question *q);

#endif
