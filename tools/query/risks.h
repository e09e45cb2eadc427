/* Collects the facts for metadata/risk/risk.h from a cluster, and presents the
 * results. Blocking. A row is {kind, resource, name, key, message}. */
#ifndef TOOLS_QUERY_RISKS_H
#define TOOLS_QUERY_RISKS_H

#include "metadata/risk/risk.h"
#include "schema/incremental_alter_configs.h"
#include "tools/cli/output.h"
#include "tools/query/pending_jobs.h"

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

/* The functions below are for commands that drop pending jobs. */
/* Counts the jobs of the groups or topics that the command's arguments name,
 * unless cli_confirmed is going to reject the command without a prompt. Returns
 * an exit status, which is an error only if no broker responds. */
int risks_count_jobs(const struct cli *cli, bool of_groups,
                     struct pending_jobs *out);
/* The rows for the jobs of a group, or else a topic or partition. NULL and -1
 * select all. */
json_t *risks_of_jobs(const struct pending_jobs *jobs, const char *group,
                      const char *topic, int32_t partition);
void risks_warn_of_jobs(const struct cli *cli, const struct pending_jobs *jobs);
/* Runs `run`, which adds rows with output_deleted, and prints them with their
 * risks. `kind` is "topic" or "group". Returns the exit status. */
int risks_report_deletions(const struct cli *cli,
                           const struct pending_jobs *jobs, const char *kind,
                           int (*run)(const struct cli *cli, json_t *rows));

/* The rows for an ACL that was removed. */
json_t *risks_of_removed_acl(const struct cli *cli, const struct acl *acl);
/* False if the brokers are known to deny access to resources without ACLs. */
bool risks_open_without_acls(const struct cli *cli);

#endif
