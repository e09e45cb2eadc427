/* `flotilla group redrive`: reads a share group's dead-letter topic up to the
 * end offsets that it had when the command started, so that records which fail
 * again cause no loop.
 *
 * Progress is stored as the offsets of the consumer group GROUP.redrive, and
 * only after the records were made available for delivery again. An interrupted
 * run skips nothing. */
#ifndef TOOLS_COMMANDS_GROUP_REDRIVE_H
#define TOOLS_COMMANDS_GROUP_REDRIVE_H

#include "tools/cli/cli.h"

extern const struct cli_option redrive_options[];
extern const char redrive_more[];
int redrive_run(struct cli *cli);

#endif
