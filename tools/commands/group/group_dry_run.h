/* Predicts, for --dry-run, whether the group coordinator would reject a change.
 * Each function returns the exit status that the change would have, and prints
 * the reason unless the status is 0. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_DRY_RUN_H
#define TOOLS_COMMANDS_GROUP_GROUP_DRY_RUN_H

#include "tools/cli/cli.h"
#include "tools/cli/offset_list.h"

int group_dry_run_delete(const struct cli *cli, const char *group);
/* Checks setting (`set`) or deleting the listed offsets. Errors of single
 * partitions are stored in their `error`. */
int group_dry_run_offsets(const struct cli *cli, const char *group, bool set,
                          struct offset_list *list);

#endif
