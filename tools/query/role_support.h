/* Finds out whether a cluster has roles. Kafka, and releases up to 0.5.0, would
 * store a membership and ignore it, so commands check first. */
#ifndef TOOLS_QUERY_ROLE_SUPPORT_H
#define TOOLS_QUERY_ROLE_SUPPORT_H

#include "metadata/security/acl.h"
#include "schema/describe_acls.h"
#include "tools/cli/cli.h"

/* The first version of the ACL requests that has the memberships of roles. */
#define ACL_API_VERSION 3

/* Sets *why_not to NULL if the cluster has roles, or else to a static sentence.
 * Returns an exit status, and prints an error if no broker responds. */
int role_support_query(const struct cli *cli, const char **why_not);

/* Prints a warning if a listener ignores the groups in clients' tokens, or if
 * brokers disagree about the claim. It skips the brokers whose settings cannot
 * be read in a short time. */
void role_warn_of_groups(const struct cli *cli);

/* The rest serves warnings, so it prints nothing, and waits only briefly. */
/* False also if no broker responds. */
bool role_support_try(const struct cli *cli);
/* Adds the matching ACLs and memberships to `out`. Returns false if they cannot
 * be read. */
bool role_try_acls(const struct cli *cli, struct describe_acls_request filter,
                   struct acls *out);
/* The filter for the memberships of a role, such as Role:billing, or of a
 * member, such as User:alice. NULL matches any. */
struct describe_acls_request role_memberships_filter(const char *role,
                                                     const char *member);

#endif
