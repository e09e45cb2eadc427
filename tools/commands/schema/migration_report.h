/* What `schema adopt` and `schema import` report about the schemas and settings
 * that behave differently here. */
#ifndef TOOLS_COMMANDS_SCHEMA_MIGRATION_REPORT_H
#define TOOLS_COMMANDS_SCHEMA_MIGRATION_REPORT_H

#include "registry/store/state.h"
#include "tools/cli/output.h"

/* A zeroed struct with `cli` set is ready for use. */
struct migration_report {
    const struct cli *cli;
    json_t *rows; /* NULL if there is no difference */
    bool ignores_settings;
};

/* `scope` is empty for the whole registry, and `version` may be 0. */
void migration_report_add(struct migration_report *report, const char *kind,
                          struct wire_str scope, int32_t version,
                          const char *message);
/* Adds the differences of these schemas, and perhaps of the settings. */
void migration_report_check(struct migration_report *report,
                            const struct registry_state *state,
                            bool with_settings);
/* Moves the differences to the member "differences" of the command's JSON
 * output. If `result` is NULL, it prints them, and frees them. */
void migration_report_end(struct migration_report *report, json_t *result);

#endif
