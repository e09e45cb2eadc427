/* `flotilla partition force-recover` and `flotilla cluster force-recover`:
 * resume from the surviving replicas after the loss of a majority. */
#ifndef TOOLS_COMMANDS_PARTITION_FORCE_RECOVER_H
#define TOOLS_COMMANDS_PARTITION_FORCE_RECOVER_H

#include "tools/cli/cli.h"

extern const struct cli_option partition_recover_options[];
extern const char partition_recover_more[];
int partition_recover_run(struct cli *cli);
extern const struct cli_option cluster_recover_options[];
extern const char cluster_recover_more[];
int cluster_recover_run(struct cli *cli);

#endif
