/* `flotilla server --check`: would a start go well? */
#ifndef TOOLS_SERVER_SERVER_CHECK_H
#define TOOLS_SERVER_SERVER_CHECK_H

#include "tools/cli/cli.h"

/* Tells every problem, else what is set and by whom. Starts nothing and writes
 * nothing; ports are opened and closed again, unless a broker runs on the same
 * data. Gives the exit status. */
int server_check(const struct cli *cli);

#endif
