/* The `cluster health` warning for dedicated controllers, which are in no list
 * of brokers. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_CONTROLLERS_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_CONTROLLERS_H

#include "tools/commands/cluster/health_warnings.h"

/* Warns of each dedicated controller that the metadata leader has not heard
 * from lately. */
void controllers_check_health(const struct health_check *check);

#endif
