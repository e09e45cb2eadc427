/* Finds misspelt keys in --command-config. The file is often an application's,
 * so an unknown key is reported only if it resembles a known one. */
#ifndef TOOLS_CLIENT_COMMAND_CONFIG_KEYS_H
#define TOOLS_CLIENT_COMMAND_CONFIG_KEYS_H

#include "config/properties.h"
#include "tools/cli/cli.h"

/* Warns if the line's key, which the tool ignores, resembles a known key. */
void command_config_warn_ignored(const struct cli *cli,
                                 const struct properties_line *line);

#endif
