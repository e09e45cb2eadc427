/* flotilla partition describe: a row for each replica. */
#ifndef TOOLS_COMMANDS_PARTITION_PARTITION_DESCRIBE_H
#define TOOLS_COMMANDS_PARTITION_PARTITION_DESCRIBE_H

#include "tools/cli/cli.h"

extern const char partition_describe_more[];
int partition_describe_run(struct cli *cli);

#endif
