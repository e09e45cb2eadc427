/* Queries the free space and replica sizes that a plan needs, with
 * DescribeLogDirs. The controller plans from its own, more exact reports. */
#ifndef TOOLS_COMMANDS_NODE_NODE_DISKS_H
#define TOOLS_COMMANDS_NODE_NODE_DISKS_H

#include "tools/query/nodes.h"

/* Sets each broker's `disk`, as it will be after the moves in progress. Call it
 * after nodes_query_moves. A broker that does not respond has space. */
void node_disks_query(const struct cli *cli, struct nodes *nodes);
/* The size of the partition's largest replica, or 0 if it is unknown. */
int64_t node_disks_size(const struct nodes *nodes, const char *topic,
                        int32_t partition);

#endif
