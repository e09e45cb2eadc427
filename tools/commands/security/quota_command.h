/* `flotilla quota get|set`. */
#ifndef TOOLS_COMMANDS_SECURITY_QUOTA_COMMAND_H
#define TOOLS_COMMANDS_SECURITY_QUOTA_COMMAND_H

#include "tools/cli/cli.h"

extern const struct cli_option quota_get_options[];
extern const struct cli_option quota_set_options[];
extern const char quota_get_more[];
extern const char quota_set_more[];
int quota_get_run(struct cli *cli);
int quota_set_run(struct cli *cli);

#endif
