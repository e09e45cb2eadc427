/* The cluster's pending replica changes, derived from its settings (drained
 * brokers, balancing, pause) and the reassignments in progress. */
#ifndef TOOLS_COMMANDS_PLAN_PLANS_H
#define TOOLS_COMMANDS_PLAN_PLANS_H

#include <jansson.h>

#include "tools/query/nodes.h"

/* Returns an object for each plan:
 *
 *   plan        its name: drain-2, remove-2, balance, moves (individual or
 *               automatic ones), or sync-2 (existing replicas that are behind)
 *   state       moving, waits or paused
 *   partitions  how many are unfinished
 *   moving      how many of those are in progress
 *   bytes       still to copy
 *   rate        bytes per second; null: unknown
 *   seconds     remaining time; null: unknown
 *   waits       what blocks it
 *   rows        its partitions, as in node_plan and move_state
 *
 * With `rates`, measuring takes up to five seconds. On failure, prints an
 * error, sets *status and returns NULL. */
json_t *plans_query(const struct cli *cli, bool rates, int *status);
/* A row for each of the broker's out-of-sync replicas. */
json_t *plans_behind(const struct nodes *nodes, int32_t id);
/* The plan with this name, or NULL. */
json_t *plans_find(json_t *plans, const char *name);

#endif
