/* Previews a command's changes, and presents their risks. Blocking. A row is
 * {kind, resource, name, key, message}. */
#ifndef TOOLS_QUERY_RISKS_H
#define TOOLS_QUERY_RISKS_H

#include "base/buffer.h"
#include "metadata/risk/risk.h"
#include "net/preview/operations.h"
#include "schema/preview_changes.h"
#include "tools/cli/offset_list.h"
#include "tools/cli/output.h"

/* A zeroed struct has no changes. */
struct risk_preview {
    struct arena arena;
    struct buffer changes;
    /* One for each change; NULL until risks_preview. */
    const struct preview_changes_response_result *results;
    bool showed_clients_gap; /* survives risks_free, for the next preview */
};
/* The change is valid until the next one is added. It does not copy `name`. */
struct preview_changes_request_change *risks_add(
    struct risk_preview *p, enum preview_operation operation, const char *name);
/* Adds PREVIEW_ADD_ACL or PREVIEW_REMOVE_ACL. It does not copy the strings. */
void risks_add_acl(struct risk_preview *p, enum preview_operation operation,
                   const struct acl *acl);
/* Limits the change to the offsets below those in the list. It affects all
 * offsets of a partition that has an error. */
void risks_limit(struct risk_preview *p,
                 struct preview_changes_request_change *change,
                 const struct offset_list *list);
/* Gets the risks. It takes at most half of what is left of --wait, and never
 * fails a command: it prints a warning of what could not be checked. It also
 * prints the clients that the changes would break. */
void risks_preview(const struct cli *cli, struct risk_preview *p);
/* Does that, and prints the risks as warnings on standard error. */
void risks_show(const struct cli *cli, struct risk_preview *p);
/* Whether a command that needs confirmation should preview its changes: it is
 * not going to be rejected without a prompt, and a broker responds. Otherwise
 * *status may be an error. */
bool risks_are_needed(const struct cli *cli, int *status);
void risks_free(struct risk_preview *p);

/* These return the rows of the change at an index, or none without a preview.
 */
json_t *risks_of_change(const struct risk_preview *p, size_t index);
json_t *risks_of_partition(const struct risk_preview *p, size_t index,
                           const char *topic, int32_t partition);
/* The rows of all changes. */
json_t *risks_of_all(const struct risk_preview *p);
/* Runs `run`, which adds rows with output_deleted, and prints them with the
 * risks of the changes of the same names. `kind` is "topic" or "group". Returns
 * the exit status. */
int risks_report_deletions(const struct cli *cli, const struct risk_preview *p,
                           const char *kind,
                           int (*run)(const struct cli *cli, json_t *rows));

/* Appends a row for each risk. `resource` is a noun such as "topic". */
void risks_append(json_t *rows, const char *resource, const char *name,
                  const struct risks *risks);
/* Prints the rows as warnings on standard error. */
void risks_warn(const struct cli *cli, const json_t *rows);
/* Sets the field `risks` of a command's result, unless there are none. Takes
 * over `rows`. */
void risks_attach(json_t *result, json_t *rows);
/* Sets the field `clients` of a row, if the change affects any. `result` may be
 * NULL. */
void risks_attach_clients(json_t *row,
                          const struct preview_changes_response_result *result);

#endif
