/* What the cluster says that this user may do, for dry runs of requests that
 * cannot be sent only to be checked. Where it does not say, all is allowed. */
#ifndef TOOLS_QUERY_PERMISSIONS_H
#define TOOLS_QUERY_PERMISSIONS_H

#include "metadata/security/acl.h"
#include "tools/cli/cli.h"

/* `operations`: as answers have them, a bit each. */
bool rights_allow(int32_t operations, enum acl_operation operation);
bool rights_on_topic(const struct cli *cli, const char *topic,
                     enum acl_operation operation);
bool rights_on_cluster(const struct cli *cli, enum acl_operation operation);
/* DELETE on the cluster is never told; who has all that are is taken to have
 * it, too. */
bool rights_to_delete_topic(const struct cli *cli, const char *topic);
/* Says which right is lacking; `name` NULL: on the cluster. Gives `status`. */
int rights_lacking(const struct cli *cli, int status,
                   enum acl_operation operation, enum acl_resource kind,
                   const char *name);
/* EXIT_DONE with the right to alter the cluster, else rights_lacking. */
int rights_to_alter(const struct cli *cli, int status);

#endif
