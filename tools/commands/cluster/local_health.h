/* `flotilla cluster health --local` queries a broker on this machine through
 * the socket in its data directory. It suits probes: it needs no address or
 * credentials, and takes a few milliseconds. */
#ifndef TOOLS_COMMANDS_CLUSTER_LOCAL_HEALTH_H
#define TOOLS_COMMANDS_CLUSTER_LOCAL_HEALTH_H

#include <sys/types.h>

#include "base/buffer.h"
#include "base/limits.h"
#include "tools/cli/cli.h"

int local_health_run(const struct cli *cli);

/* Finds a running local broker's data directory from --config, -D and the
 * environment, or else among the defaults. If none responds, returns false with
 * errno set and the expected directory in `data`. */
bool local_find(const struct cli *cli, char data[LIMIT_PATH]);
/* Sends a GET for `path` to the admin socket. Stores the response from its
 * status code on, NUL-terminated. False if no response arrives in time. */
bool local_get(const char *data, const char *path, struct buffer *answer);
/* Whether the broker responds that it has no contact with a controller. */
bool local_lacks_controller(const char *data);
/* For when no broker responds: a broker that starts without a controller does
 * not open its listeners. Prints the remedy if the local one is such. */
void local_explain_silence(const struct cli *cli);
/* The broker's process id, or 0 if it is unknown, as in another container. */
pid_t local_process(const char *data);

/* The configured data directory or, in the image, the only default one that has
 * a broker's data. NULL if there is none. The caller frees it. */
char *local_data_directory(const struct cli *cli);

#endif
