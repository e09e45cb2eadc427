/* Findings of `cluster health` that do not make the cluster unhealthy. They
 * never change the exit status. To add one, write a health_check_fn and list
 * it in health_warnings.c. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_WARNINGS_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_WARNINGS_H

#include <jansson.h>

#include "schema/metadata.h"
#include "tools/cli/cli.h"

struct health_check {
    const struct cli *cli;
    const struct metadata_response *metadata; /* of all topics */
    int timeout_ms;                           /* for one request */
    json_t *warnings;                         /* array of strings */
};
typedef void (*health_check_fn)(const struct health_check *check);

/* Runs every check. */
void health_warnings_find(const struct health_check *check);
/* Adds a warning, in complete sentences. */
void health_warn(const struct health_check *check, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Prints the warnings on standard error. */
void health_warnings_print(const struct cli *cli, const json_t *warnings);

#endif
