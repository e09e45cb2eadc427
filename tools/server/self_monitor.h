/* Runs restart_check and certificate_survey on a worker every few seconds, and
 * gives the results to the broker (broker/self_check.h). Runs on shard 0. */
#ifndef TOOLS_SERVER_SELF_MONITOR_H
#define TOOLS_SERVER_SELF_MONITOR_H

#include "broker/broker.h"
#include "tools/cli/cli.h"

/* `cli` is NULL if the configuration cannot be read again. */
struct self_monitor *self_monitor_new(const struct cli *cli, struct env *env,
                                      struct broker *broker);
/* Checks now, or once more after the check in progress. */
void self_monitor_check(struct self_monitor *m);
/* Call before the broker stops. Calling it twice is fine. */
void self_monitor_stop(struct self_monitor *m);
/* Call after freeing the env. */
void self_monitor_free(struct self_monitor *m);

#endif
