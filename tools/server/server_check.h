/* `flotilla server --check`: predicts whether the broker would start. */
#ifndef TOOLS_SERVER_SERVER_CHECK_H
#define TOOLS_SERVER_SERVER_CHECK_H

#include "tools/cli/cli.h"

/* Prints every problem, or else the settings and their sources. Starts nothing
 * and writes nothing. Ports are opened and closed again, unless a broker is
 * running on the same data. Returns the exit status. */
int server_check(const struct cli *cli);

#endif
