/* The `cluster health` warning for a broker that is alone by mistake. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_SEEDS_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_SEEDS_H

#include "tools/commands/cluster/health_warnings.h"

/* Adds the warning of config/lone_broker.h, if the cluster has one broker and
 * the warning applies to it. */
void seeds_check_health(const struct health_check *check);

#endif
