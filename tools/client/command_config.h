/* --command-config: a file of client properties, as Java's tools or librdkafka
 * have them. */
#ifndef TOOLS_CLIENT_COMMAND_CONFIG_H
#define TOOLS_CLIENT_COMMAND_CONFIG_H

#include "tools/cli/cli.h"

/* What the files say counts as if it were given by -X before all others. Ends
 * the process with EXIT_USAGE for one that cannot be read or used. */
void command_config_read(struct cli *cli);
/* The option that names the files. It is --source-config in the options for a
 * link's source cluster, which have no --command-config. */
const char *command_config_option(const struct cli *cli);
/* How many of the first -X they came to. */
int command_config_properties(void);
/* For a child, whose command line everybody can read: a descriptor that it
 * inherits, of a copy of the `i`th file, which may have been a pipe. Negative:
 * there are no more, or there is no descriptor. */
int command_config_copy(int i);

#endif
