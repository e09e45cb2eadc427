/* Finds out within seconds that the cluster has no metadata quorum, so that a
 * command need not wait out its default timeout. A --wait that the user gave
 * is always honored in full. */
#ifndef TOOLS_CLIENT_QUORUM_CHECK_H
#define TOOLS_CLIENT_QUORUM_CHECK_H

#include "tools/cli/cli.h"

/* Call before the first metadata change of a command. False: a broker responds
 * but no controller has a majority; the error was printed and *status is set.
 * Requests that follow go first to the broker that confirmed the quorum. */
bool quorum_require(const struct cli *cli, int *status);
/* Shortens the timeout if there is no metadata quorum. For commands that need
 * only a partition's leader, which may still work without that quorum. */
void quorum_shorten_wait(const struct cli *cli);

#endif
