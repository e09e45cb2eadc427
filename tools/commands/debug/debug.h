/* flotilla debug bundle: what a bug report needs, in one archive. */
#ifndef TOOLS_COMMANDS_DEBUG_DEBUG_H
#define TOOLS_COMMANDS_DEBUG_DEBUG_H

#include "tools/cli/cli.h"

extern const struct cli_option debug_bundle_options[];
extern const char debug_bundle_more[];
int debug_bundle_run(struct cli *cli);

#endif
