/* `flotilla group explain`: why a group is behind. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_EXPLAIN_H
#define TOOLS_COMMANDS_GROUP_GROUP_EXPLAIN_H

#include <jansson.h>

#include "tools/cli/cli.h"

extern const struct cli_option group_explain_options[];
extern const char group_explain_more[];
int group_explain_run(struct cli *cli);
/* Adds "seconds", the age of the oldest unread record, to the group's offset
 * rows. It is null if unknown, as with older brokers. */
void group_explained(const struct cli *cli, json_t *group);

#endif
