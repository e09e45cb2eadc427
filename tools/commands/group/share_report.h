/* `group describe` and `group explain` for the share group named by the
 * command's first argument. `group` comes from membership_describe.
 * Blocking. */
#ifndef TOOLS_COMMANDS_GROUP_SHARE_REPORT_H
#define TOOLS_COMMANDS_GROUP_SHARE_REPORT_H

#include "tools/cli/output.h"

/* Adds `lag` and `offsets` to `group`. On failure, prints an error, sets
 * *status and returns false. For `stuck_ms`, see group_lag_add. */
bool share_report_add(const struct cli *cli, json_t *group, int64_t stuck_ms,
                      int *status);
/* Prints the group as tables. */
void share_report_print(const struct cli *cli, json_t *group);
/* Prints the state of each partition, as a table or JSON. */
void share_report_explain(const struct cli *cli, json_t *group);

#endif
