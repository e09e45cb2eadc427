/* `flotilla top`: the busiest clients, topics or brokers. */
#ifndef TOOLS_COMMANDS_TOP_TOP_H
#define TOOLS_COMMANDS_TOP_TOP_H

#include "tools/cli/cli.h"

extern const struct cli_option top_options[];
extern const char top_more[];
int top_run(struct cli *cli);

#endif
