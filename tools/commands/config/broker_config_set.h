/* Sets dynamic configuration of one broker or of all, on behalf of another
 * command. */
#ifndef TOOLS_COMMANDS_CONFIG_BROKER_CONFIG_SET_H
#define TOOLS_COMMANDS_CONFIG_BROKER_CONFIG_SET_H

#include "tools/cli/cli.h"

struct broker_setting {
    const char *key, *value; /* NULL: not set any more */
};
/* `broker`: its id, -1 for all. Gives the exit status; a sentence was printed
 * where it was refused (EXIT_REFUSED) or nobody answers. With --dry-run the
 * cluster only checks it. */
int broker_set(const struct cli *cli, int broker,
               const struct broker_setting *settings, int n);

#endif
