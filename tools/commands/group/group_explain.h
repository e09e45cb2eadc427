/* `flotilla group explain`: why a group is behind. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_EXPLAIN_H
#define TOOLS_COMMANDS_GROUP_GROUP_EXPLAIN_H

#include <jansson.h>

#include "tools/cli/cli.h"

extern const struct cli_option group_explain_options[];
extern const char group_explain_more[];
int group_explain_run(struct cli *cli);
/* Adds to the rows of what a group has committed how old the oldest record is
 * that it has not read, as "seconds"; null: not known, as with brokers of an
 * older release. */
void group_explained(const struct cli *cli, json_t *group);

#endif
