/* The requests that the link subcommands share. Blocks the calling thread. */
#ifndef TOOLS_COMMANDS_LINK_LINK_CALL_H
#define TOOLS_COMMANDS_LINK_LINK_CALL_H

#include <jansson.h>

#include "metadata/links/link_change.h"
#include "tools/cli/cli.h"

#define LINK_TOPIC_OPTION                                          \
    {                                                              \
        "topic", 't', "TOPIC", "only this topic (may be repeated)" \
    }

/* Exits with EXIT_USAGE for an invalid -o, or a name that is too long. */
void link_check_usage(const struct cli *cli);
/* Sends AlterLink for the link in the first argument, with --topic and
 * --dry-run. `settings` is NULL or maps keys to strings; null removes a key.
 * Returns an exit status, after printing the reason if it is not 0. */
int link_alter(const struct cli *cli, enum link_action action,
               json_t *settings);
/* Prints that the action was carried out, or would be. */
void link_print_done(const struct cli *cli, enum link_action action);
/* Pauses briefly, restarts the timeout, and calls links_selected. */
json_t *link_poll(const struct cli *cli, int *status);

#endif
