/* What the cluster is about to change of its replicas, gathered from what is
 * set (drained brokers, balance, a pause) and from the partitions that move. */
#ifndef TOOLS_COMMANDS_PLAN_PLANS_H
#define TOOLS_COMMANDS_PLAN_PLANS_H

#include <jansson.h>

#include "tools/query/nodes.h"

/* An object for each plan: "plan", its name: drain-2, remove-2, balance, moves
 * (what was asked for one by one, or is done by itself), sync-2 (replicas that
 * are there and lack something); "state": moving, waits, paused; "partitions",
 * how many are not done, "moving", of these; "bytes" that are still to be
 * copied; "rate" of bytes a second and "seconds" left (null: not known);
 * "waits", for what; "rows", its partitions as node_plan and move_state have
 * them. Takes up to five seconds, to see how fast it goes, where `rates`. NULL:
 * *status, and a sentence was printed. */
json_t *plans_query(const struct cli *cli, bool rates, int *status);
/* A row for each replica that the broker has, but not all of. */
json_t *plans_behind(const struct nodes *nodes, int32_t id);
/* Of them the one of this name; NULL: there is none. */
json_t *plans_find(json_t *plans, const char *name);

#endif
