/* Plans `flotilla schema import --from-topic`: adds the schemas in a copy of a
 * schemas topic to a registry that has schemas of its own. */
#ifndef TOOLS_COMMANDS_SCHEMA_IMPORT_TOPIC_H
#define TOOLS_COMMANDS_SCHEMA_IMPORT_TOPIC_H

#include "tools/commands/schema/import_plan.h"
#include "tools/commands/schema/migration_report.h"

/* The caller sets plan->to. Prints errors, and returns an exit status.
 * EXIT_PARTLY: the plan is valid, but some ids name other schemas. */
int import_plan_from_topic(struct import_plan *plan, const char *topic,
                           struct migration_report *report);

#endif
