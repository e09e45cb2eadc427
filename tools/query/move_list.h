/* The partitions that move now, as a broker lists them. */
#ifndef TOOLS_QUERY_MOVE_LIST_H
#define TOOLS_QUERY_MOVE_LIST_H

#include <jansson.h>

#include "tools/cli/cli.h"

/* A row for each: topic, partition, from, to, and the state "moving". NULL:
 * refused with *error, or that is 0 and `why` says why nobody answers. */
json_t *move_list_query(const struct cli *cli, const char *addresses,
                        int timeout_ms, int16_t *error, char *why,
                        size_t why_size);

#endif
