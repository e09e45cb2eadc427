/* `flotilla topic clients` and `topic list --unused`. */
#ifndef TOOLS_COMMANDS_TOPIC_TOPIC_CLIENTS_H
#define TOOLS_COMMANDS_TOPIC_TOPIC_CLIENTS_H

#include "tools/cli/cli.h"

extern const struct cli_option topic_clients_options[];
extern const char topic_clients_more[];
int topic_clients_run(struct cli *cli);

int topic_list_unused(const struct cli *cli);

#endif
