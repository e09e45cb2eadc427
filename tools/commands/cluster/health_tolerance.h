/* Presents a broker's verdict on whether the cluster would survive the loss of
 * a broker or a rack (broker/fault_tolerance.h). Kafka and older releases give
 * none. The warnings of broker/self_check.h come with it. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_TOLERANCE_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_TOLERANCE_H

#include "tools/commands/cluster/health_warnings.h"

/* Adds the warnings, and sets "survives_broker_loss" and "survives_rack_loss"
 * in `report`, to null where there is no verdict. */
void tolerance_check_health(const struct health_check *check, json_t *report);
/* Prints the verdicts in `report` as one line, if it has any. */
void tolerance_print(const json_t *report);

#endif
