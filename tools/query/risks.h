/* Collects the facts for metadata/risk/risk.h from a cluster, and presents the
 * results. Blocking. A row is {kind, resource, name, key, message}. */
#ifndef TOOLS_QUERY_RISKS_H
#define TOOLS_QUERY_RISKS_H

#include "metadata/risk/risk.h"
#include "schema/incremental_alter_configs.h"
#include "tools/cli/output.h"

/* Appends a row for each risk. `resource` is a noun such as "topic". */
void risks_append(json_t *rows, const char *resource, const char *name,
                  const struct risks *risks);
/* Prints the rows as warnings on standard error. */
void risks_warn(const struct cli *cli, const json_t *rows);
/* Sets the field `risks` of a command's result, unless there are none. Takes
 * over `rows`. */
void risks_attach(json_t *result, json_t *rows);

/* Returns the rows for a change that has not been sent yet. It sets and deletes
 * keys only. What cannot be read counts as the worst case. */
json_t *risks_of_configs(
    const struct cli *cli,
    const struct incremental_alter_configs_request_resource *change);
/* False if the brokers are known to deny access to resources without ACLs. */
bool risks_open_without_acls(const struct cli *cli);

#endif
