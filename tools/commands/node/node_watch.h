/* What is going on with a broker that is drained, until that is done: a line on
 * stderr, or with -o json an object a second. The cluster does the work; who
 * stops watching changes nothing of it. */
#ifndef TOOLS_COMMANDS_NODE_NODE_WATCH_H
#define TOOLS_COMMANDS_NODE_NODE_WATCH_H

#include "tools/query/nodes.h"

/* `nodes`: as they were when it began. Gives the exit status; where it is not
 * done, a sentence was printed. */
int node_watch(const struct cli *cli, const struct nodes *nodes, int32_t id,
               enum drain until);
/* Partitions that the broker leads though another replica could. */
int node_transferable_leaders(const struct nodes *nodes, int32_t id);

#endif
