/* flotilla group list|describe. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_VERBS_H
#define TOOLS_COMMANDS_GROUP_GROUP_VERBS_H

#include <jansson.h>

#include "tools/cli/cli.h"

extern const struct cli_option group_describe_options[];
int group_list_run(struct cli *cli);
int group_describe_run(struct cli *cli);
/* What `group describe` tells of the group that is the first argument. NULL:
 * *status, and a sentence was printed. For `stuck_ms`, see group_lag_add. */
json_t *group_told(const struct cli *cli, int64_t stuck_ms, int *status);

#endif
