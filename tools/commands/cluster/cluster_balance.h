/* `flotilla cluster balance`. */
#ifndef TOOLS_COMMANDS_CLUSTER_CLUSTER_BALANCE_H
#define TOOLS_COMMANDS_CLUSTER_CLUSTER_BALANCE_H

#include "tools/cli/cli.h"

extern const struct cli_option cluster_balance_options[];
extern const char cluster_balance_more[];
int cluster_balance_run(struct cli *cli);
/* Starts or cancels the balancing, and returns the exit status. */
int cluster_balance_request(const struct cli *cli, bool cancel);

#endif
