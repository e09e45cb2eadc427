/* flotilla cluster health --local: what a broker on this machine says of
 * itself, by the socket in its data directory. For probes: no address, no
 * credentials, a few milliseconds. */
#ifndef TOOLS_COMMANDS_CLUSTER_LOCAL_HEALTH_H
#define TOOLS_COMMANDS_CLUSTER_LOCAL_HEALTH_H

#include "base/buffer.h"
#include "base/limits.h"
#include "tools/cli/cli.h"

int local_health_run(const struct cli *cli);

/* Finds the data of a broker that runs on this machine: where --config, -D and
 * the environment say, else where it usually is. False: none answers; `data` is
 * where one should, errno says why. */
bool local_find(const struct cli *cli, char data[LIMIT_PATH]);
/* What its admin port answers to a GET of `path`: the status and all behind it,
 * ended by \0. False: nothing in time. */
bool local_get(const char *data, const char *path, struct buffer *answer);

#endif
