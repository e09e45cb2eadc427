/* `flotilla node replace-disk`. */
#ifndef TOOLS_COMMANDS_NODE_NODE_REPLACE_DISK_H
#define TOOLS_COMMANDS_NODE_NODE_REPLACE_DISK_H

#include "tools/cli/cli.h"

extern const struct cli_option node_replace_disk_options[];
extern const char node_replace_disk_more[];
int node_replace_disk_run(struct cli *cli);

#endif
