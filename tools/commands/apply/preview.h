/* Previews the steps of a diff, and gives them their risks. Blocking. */
#ifndef TOOLS_COMMANDS_APPLY_PREVIEW_H
#define TOOLS_COMMANDS_APPLY_PREVIEW_H

#include "tools/cli/cli.h"
#include "tools/commands/apply/diff.h"

void diff_preview(const struct cli *cli, struct diff *d);

#endif
