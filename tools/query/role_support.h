/* Finds out whether a cluster has roles. Kafka, and releases up to 0.5.0, would
 * store a membership and ignore it, so commands check first. */
#ifndef TOOLS_QUERY_ROLE_SUPPORT_H
#define TOOLS_QUERY_ROLE_SUPPORT_H

#include "tools/cli/cli.h"

/* Sets *why_not to NULL if the cluster has roles, or else to a static sentence.
 * Returns an exit status, and prints an error if no broker responds. */
int role_support_query(const struct cli *cli, const char **why_not);

#endif
