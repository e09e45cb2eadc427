/* `flotilla apply` and `flotilla export`. */
#ifndef TOOLS_COMMANDS_APPLY_APPLY_H
#define TOOLS_COMMANDS_APPLY_APPLY_H

#include "tools/cli/cli.h"

extern const struct cli_option apply_options[], export_options[];
extern const char apply_more[], export_more[];
int apply_run(struct cli *cli);
int export_run(struct cli *cli);

#endif
