/* flotilla partition describe: a row for each replica. */
#ifndef TOOLS_PARTITION_DESCRIBE_H
#define TOOLS_PARTITION_DESCRIBE_H

#include "tools/cli.h"

extern const char partition_describe_more[];
int partition_describe_run(struct cli *cli);

#endif
