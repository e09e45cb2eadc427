/* The user's permissions as the cluster reports them, for dry runs of requests
 * that have no validate-only mode. If the cluster reports none, everything
 * counts as allowed. */
#ifndef TOOLS_QUERY_PERMISSIONS_H
#define TOOLS_QUERY_PERMISSIONS_H

#include "metadata/security/acl.h"
#include "tools/cli/cli.h"

/* `operations` is the authorized operations bit field of a response. */
bool permissions_allow(int32_t operations, enum acl_operation operation);
bool permissions_on_topic(const struct cli *cli, const char *topic,
                          enum acl_operation operation);
bool permissions_on_cluster(const struct cli *cli,
                            enum acl_operation operation);
/* Brokers never report DELETE on the cluster. A user with all reported cluster
 * permissions is assumed to have DELETE too. */
bool permissions_to_delete_topic(const struct cli *cli, const char *topic);
/* Whether the user may not describe an arbitrary transactional id. */
bool permissions_hide_transactions(const struct cli *cli);
/* Prints which permission is missing, and returns `status`. `name` is NULL for
 * the cluster. */
int permissions_lacking(const struct cli *cli, int status,
                        enum acl_operation operation, enum acl_resource kind,
                        const char *name);
/* EXIT_DONE if the user may alter the cluster, or else permissions_lacking. */
int permissions_to_alter(const struct cli *cli, int status);

#endif
