/* A local cluster: n brokers on loopback, a process each. */
#ifndef TOOLS_COMMANDS_DEV_DEV_H
#define TOOLS_COMMANDS_DEV_DEV_H

#include "tools/cli/cli.h"

extern const struct cli_option dev_options[];
extern const char dev_more[];
int dev_run(struct cli *cli);

#endif
