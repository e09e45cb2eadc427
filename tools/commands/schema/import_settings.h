/* The configurations that `flotilla schema import` copies from the source's
 * API, and the check of everything that it would copy. */
#ifndef TOOLS_COMMANDS_SCHEMA_IMPORT_SETTINGS_H
#define TOOLS_COMMANDS_SCHEMA_IMPORT_SETTINGS_H

#include "tools/commands/schema/import_plan.h"
#include "tools/commands/schema/migration_report.h"

struct import_setting {
    const char *scope; /* NULL for the top level */
    struct json_in config;
    struct import_setting *next;
};

/* A function that returns an exit status prints its errors. */
/* Reads the source's configurations, the widest scope first. */
int import_settings_read(const struct import_plan *plan,
                         struct import_setting **out);
/* Reports what would behave differently after the import. */
void import_check(const struct import_plan *plan,
                  const struct import_setting *settings,
                  struct migration_report *report);
/* Copies those that differ, unless it is a dry run, and counts them.
 * EXIT_PARTLY: the registry has rejected one. */
int import_settings_copy(const struct import_plan *plan,
                         const struct import_setting *settings,
                         size_t *n_copied);

#endif
