/* Finds dead brokers by connecting to each. Without a quorum no broker is
 * declared down, so Metadata responses still name dead brokers as leaders and
 * as in sync. */
#ifndef TOOLS_COMMANDS_CLUSTER_UNREACHABLE_BROKERS_H
#define TOOLS_COMMANDS_CLUSTER_UNREACHABLE_BROKERS_H

#include <jansson.h>

#include "schema/metadata.h"
#include "tools/cli/cli.h"

/* If no controller responds, removes the unreachable brokers from the leaders
 * and ISRs in `m`. A partition that is left without a majority loses its leader
 * too. Returns the ids of the unreachable brokers. */
json_t *unreachable_brokers_remove(const struct cli *cli,
                                   const struct metadata_response *m);
/* As unreachable_brokers_remove, and warns if any broker is unreachable. */
json_t *unreachable_brokers_report(const struct cli *cli,
                                   const struct metadata_response *m);

#endif
