/* flotilla tier adopt. */
#ifndef TOOLS_COMMANDS_TIER_TIER_ADOPT_H
#define TOOLS_COMMANDS_TIER_TIER_ADOPT_H

#include "tools/cli/cli.h"

extern const struct cli_option tier_adopt_options[];
extern const char tier_adopt_more[];
int tier_adopt_run(struct cli *cli);

#endif
