/* `flotilla partition explain`: measures partitions, and prints a diagnosis. */
#ifndef TOOLS_COMMANDS_PARTITION_PARTITION_EXPLAIN_H
#define TOOLS_COMMANDS_PARTITION_PARTITION_EXPLAIN_H

#include "tools/cli/cli.h"

extern const struct cli_option partition_explain_options[];
extern const char partition_explain_more[];
int partition_explain_run(struct cli *cli);

#endif
