/* Injects the faults of the schedule. */
#ifndef TOOLS_COMMANDS_CHAOS_FAULTS_H
#define TOOLS_COMMANDS_CHAOS_FAULTS_H

#include "tools/commands/chaos/runner.h"

/* Returns once the fault is over and the cluster has recovered or failed. */
void fault_inject(struct runner *r, const struct fault *f);

#endif
