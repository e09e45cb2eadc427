/* Brokers that are unfit to lead, in `cluster health`. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_FITNESS_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_FITNESS_H

#include "tools/commands/cluster/health_warnings.h"

/* A present fault goes to the front of `reasons`, as it may explain the others.
 * A broker that only waits for its backoff is a warning. */
void health_fitness_check(const struct health_check *check, json_t *reasons);

#endif
