/* Shows how much each surviving replica holds, for partitions that may have
 * lost their majority. */
#ifndef TOOLS_COMMANDS_PARTITION_SURVIVING_REPLICAS_H
#define TOOLS_COMMANDS_PARTITION_SURVIVING_REPLICAS_H

#include <jansson.h>

#include "partition/partition.h"
#include "tools/cli/cli.h"

/* Adds to each row (topic, partition, from): "left", a list of {node, term,
 * end, committed, last_record, address, leads, condition, problem, bytes,
 * stranded_end}, the one that would go on first; "goes_on", its node;
 * "lost_from", the offset from which on all is lost that only others had, and
 * "lost_since", when the record before that was written. null: nobody says, or
 * nothing is lost since somebody leads. Sets "state" and "why" to what would
 * come of asking for it. */
void survivors_add(const struct cli *cli, json_t *rows);
/* For an element of "left". Older releases report no condition. */
bool survivor_is(const json_t *replica, enum replica_condition condition);
/* A table with a line for each replica that is left. */
void survivors_print(const struct cli *cli, const json_t *rows);

#endif
