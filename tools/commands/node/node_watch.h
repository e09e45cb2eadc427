/* Shows a drain's progress until it is done: a line on stderr, or with -o json
 * one object per second. The cluster does the work, so it continues if the
 * command stops. */
#ifndef TOOLS_COMMANDS_NODE_NODE_WATCH_H
#define TOOLS_COMMANDS_NODE_NODE_WATCH_H

#include "tools/query/nodes.h"

/* `nodes` is the state at the start. Returns the exit status, and prints an
 * error if the drain did not finish. */
int node_watch(const struct cli *cli, const struct nodes *nodes, int32_t id,
               enum drain until);
/* Counts the partitions that the broker leads and another replica could
 * lead. */
int node_transferable_leaders(const struct nodes *nodes, int32_t id);

#endif
