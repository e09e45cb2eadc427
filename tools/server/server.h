/* One broker in the foreground. */
#ifndef TOOLS_SERVER_SERVER_H
#define TOOLS_SERVER_SERVER_H

#include "tools/cli/cli.h"

extern const struct cli_option server_options[];
int server_run(struct cli *cli);
/* Gives the number of shards, and sets what is not configured so that it fits
 * what this process may use of its machine. */
struct env;
struct broker_config;
unsigned server_fit(struct env *env, struct broker_config *config);

#endif
