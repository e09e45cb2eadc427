/* Reads --command-config, a client properties file in Java's or librdkafka's
 * dialect. */
#ifndef TOOLS_CLIENT_COMMAND_CONFIG_H
#define TOOLS_CLIENT_COMMAND_CONFIG_H

#include "base/buffer.h"
#include "tools/cli/cli.h"

/* Adds the files' properties as if they were the first -X options. Exits with
 * EXIT_USAGE if a file is unreadable or invalid. */
void command_config_read(struct cli *cli);
/* Reads one file as it is, and exits in the same way. */
void command_config_read_file(const struct cli *cli, const char *path,
                              struct buffer *out);
/* The option that names the files. It is --source-config in the options for a
 * link's source cluster, which have no --command-config. */
const char *command_config_option(const struct cli *cli);
/* Whether these are the options for a link's source, and not the command's. */
bool command_config_is_source(const struct cli *cli);
/* How many of the leading -X values came from the files. */
int command_config_properties(void);
/* The contents of the `i`th file, or NULL after the last one. */
const struct buffer *command_config_text(int i);
/* Returns an inheritable descriptor of a copy of the `i`th file, which may have
 * been a pipe. Passing the descriptor keeps secrets off a child's command line.
 * Negative after the last file, or on an error. */
int command_config_copy(int i);

#endif
