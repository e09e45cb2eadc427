/* The files that `flotilla dev --secure` creates beside the data: certificates,
 * a password, and client configurations. */
#ifndef TOOLS_COMMANDS_DEV_DEV_SECURE_H
#define TOOLS_COMMANDS_DEV_DEV_SECURE_H

#include <stdio.h>

#include "tools/cli/cli.h"

/* Creates any missing files, writes the client configurations, and adds the
 * login properties to `cli`. On failure, prints an error and returns false. */
bool dev_secure_prepare(struct cli *cli, const char *dir,
                        const char *bootstrap);
/* Writes the security settings of server.properties, except `listeners`. */
void dev_secure_put(FILE *f, const struct cli *cli, const char *dir);
/* Writes a property whose value is a path, with escaping. */
void dev_put_path(FILE *f, const char *key, const char *dir, const char *file);

#endif
