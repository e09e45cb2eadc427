/* The lag of the consumer or streams group named by the command's first
 * argument, as its coordinator reports it. For Apache Kafka and earlier
 * releases, the command collects the offsets and applies the broker's rule
 * (broker/lag.h). Blocking. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_LAG_H
#define TOOLS_COMMANDS_GROUP_GROUP_LAG_H

#include "tools/client/client.h"

#define GROUP_LAG_ONLY (-1)

/* Adds `lag`, `unknown_partitions` and `offsets`, and the fields of `group
 * explain` unless `stuck_ms` is GROUP_LAG_ONLY. Returns an exit status. */
int group_lag_add(const struct cli *cli, json_t *group, int64_t stuck_ms);
/* Ends a summary line with the total lag of a group of any type. */
void group_lag_print(const json_t *group);

#endif
