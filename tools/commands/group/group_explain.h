/* `flotilla group explain`: why a group is behind. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_EXPLAIN_H
#define TOOLS_COMMANDS_GROUP_GROUP_EXPLAIN_H

#include "tools/cli/cli.h"

extern const struct cli_option group_explain_options[];
extern const char group_explain_more[];
int group_explain_run(struct cli *cli);

#endif
