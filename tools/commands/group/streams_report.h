/* What `group describe` and `group explain` show of a streams group besides its
 * committed offsets. `group` comes from membership_describe. Blocking. */
#ifndef TOOLS_COMMANDS_GROUP_STREAMS_REPORT_H
#define TOOLS_COMMANDS_GROUP_STREAMS_REPORT_H

#include "tools/client/client.h"

/* Adds `missing_topics` to the group, and drops the inputs that do not exist.
 * On failure, prints an error, sets *status and returns false. */
bool streams_report_add(const struct cli *cli, json_t *group, int *status);
void streams_report_print(const struct cli *cli, json_t *group);
/* Prints why a group is NotReady, and nothing for any other group. */
void streams_report_print_problem(const json_t *group);

#endif
