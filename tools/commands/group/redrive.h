/* `flotilla group redrive`: reads a share group's dead-letter topic, and
 * redrives its records by the rules of client/redrive.h. */
#ifndef TOOLS_COMMANDS_GROUP_REDRIVE_H
#define TOOLS_COMMANDS_GROUP_REDRIVE_H

#include "tools/cli/cli.h"

extern const struct cli_option redrive_options[];
extern const char redrive_more[];
int redrive_run(struct cli *cli);

#endif
