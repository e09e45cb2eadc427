/* Sets dynamic configuration of one broker or of all, on behalf of another
 * command. */
#ifndef TOOLS_COMMANDS_CONFIG_BROKER_CONFIG_SET_H
#define TOOLS_COMMANDS_CONFIG_BROKER_CONFIG_SET_H

#include "tools/cli/cli.h"

struct broker_setting {
    const char *key, *value; /* a NULL value deletes the key */
};
/* `broker` is an id, or -1 for all. Returns the exit status, and prints an
 * error if the change is rejected (EXIT_REFUSED) or no broker responds. With
 * --dry-run the cluster only validates the change. */
int broker_set(const struct cli *cli, int broker,
               const struct broker_setting *settings, int n);

#endif
