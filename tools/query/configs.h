/* Reads the configuration of many topics with one request. */
#ifndef TOOLS_QUERY_CONFIGS_H
#define TOOLS_QUERY_CONFIGS_H

#include "schema/describe_configs.h"
#include "tools/cli/cli.h"

/* `key` selects one key, or is NULL for all keys. Errors and memory are as in
 * admin_call. */
bool configs_of_topics(const struct cli *cli, const char *const *names, int n,
                       const char *key, struct arena *arena,
                       struct describe_configs_response *out, int *status);

#endif
