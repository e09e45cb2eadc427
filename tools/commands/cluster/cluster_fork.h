/* `flotilla cluster fork`: gives a copied data directory a new cluster id. */
#ifndef TOOLS_COMMANDS_CLUSTER_CLUSTER_FORK_H
#define TOOLS_COMMANDS_CLUSTER_CLUSTER_FORK_H

#include "tools/cli/cli.h"

extern const struct cli_option cluster_fork_options[];
extern const char cluster_fork_more[];
int cluster_fork_run(struct cli *cli);

#endif
