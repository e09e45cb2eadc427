/* Lists the partition reassignments in progress. */
#ifndef TOOLS_QUERY_MOVE_LIST_H
#define TOOLS_QUERY_MOVE_LIST_H

#include <jansson.h>

#include "tools/cli/cli.h"

/* Returns a row for each reassignment: topic, partition, from, to, and the
 * state "moving". On failure, returns NULL with the broker's code in *error. If
 * no broker responded, *error is 0 and client_why has the reason. */
json_t *move_list_query(const struct cli *cli, int timeout_ms, int16_t *error);

#endif
