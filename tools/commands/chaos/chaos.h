/* `flotilla chaos`: runs an application against a temporary cluster under
 * faults. */
#ifndef TOOLS_COMMANDS_CHAOS_CHAOS_H
#define TOOLS_COMMANDS_CHAOS_CHAOS_H

#include "tools/cli/cli.h"

extern const struct cli_option chaos_options[];
extern const char chaos_more[];
int chaos_run(struct cli *cli);

#endif
