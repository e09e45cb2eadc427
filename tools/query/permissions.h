/* The user's permissions as the cluster reports them, for dry runs of requests
 * that have no validate-only mode. If the cluster reports none, everything
 * counts as allowed. */
#ifndef TOOLS_QUERY_PERMISSIONS_H
#define TOOLS_QUERY_PERMISSIONS_H

#include "metadata/security/acl.h"
#include "tools/cli/cli.h"

/* `operations`: as answers have them, a bit each. */
bool permissions_allow(int32_t operations, enum acl_operation operation);
bool permissions_on_topic(const struct cli *cli, const char *topic,
                          enum acl_operation operation);
bool permissions_on_cluster(const struct cli *cli,
                            enum acl_operation operation);
/* DELETE on the cluster is never told; who has all that are is taken to have
 * it, too. */
bool permissions_to_delete_topic(const struct cli *cli, const char *topic);
/* Says which right is lacking; `name` NULL: on the cluster. Gives `status`. */
int permissions_lacking(const struct cli *cli, int status,
                        enum acl_operation operation, enum acl_resource kind,
                        const char *name);
/* EXIT_DONE with the right to alter the cluster, else permissions_lacking. */
int permissions_to_alter(const struct cli *cli, int status);

#endif
