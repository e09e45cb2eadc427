/* What draining a broker or replacing its disk would do, as the rows that the
 * commands print. A broker works it out (DescribeBrokerImpact). If it predates
 * that API, denies it or does not respond, the same rules for each partition
 * (metadata/placement) are applied to `nodes` instead. */
#ifndef TOOLS_COMMANDS_NODE_NODE_IMPACT_H
#define TOOLS_COMMANDS_NODE_NODE_IMPACT_H

#include "metadata/placement/replace_disk.h"
#include "tools/query/nodes.h"

/* The rows of node_plan. Disk space counts if node_disks_query was called. */
json_t *node_impact_moves(const struct cli *cli, const struct nodes *nodes,
                          int32_t id);
/* The rows of node_plan_leaders. */
json_t *node_impact_leaders(const struct cli *cli, const struct nodes *nodes,
                            int32_t id);
/* "topic", "partition" and "why" for each partition that needs the disk. */
json_t *node_impact_disk_loss(const struct cli *cli, const struct nodes *nodes,
                              int32_t id);
/* The same for one partition, from `nodes` alone. */
enum disk_loss node_impact_estimate_loss(
    const struct nodes *nodes, const struct metadata_response_partition *p,
    int32_t id);

#endif
