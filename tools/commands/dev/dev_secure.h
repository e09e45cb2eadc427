/* What `flotilla dev --secure` puts beside the data: certificates, a password,
 * and files that clients log in by. */
#ifndef TOOLS_COMMANDS_DEV_DEV_SECURE_H
#define TOOLS_COMMANDS_DEV_DEV_SECURE_H

#include <stdio.h>

#include "tools/cli/cli.h"

/* Makes what is not there yet, and writes the clients' files; from now on -X of
 * `cli` is how to log in. False: a sentence was printed. */
bool dev_secure_prepare(struct cli *cli, const char *dir,
                        const char *bootstrap);
/* Lines of server.properties, but for `listeners`. */
void dev_secure_put(FILE *f, const struct cli *cli, const char *dir);
/* A line of it, whatever the path has in it. */
void dev_put_path(FILE *f, const char *key, const char *dir, const char *file);

#endif
