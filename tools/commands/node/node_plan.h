/* Predicts where a broker's replicas would move and which cannot, with the
 * cluster's own placement code (metadata/placement/placement.h). */
#ifndef TOOLS_COMMANDS_NODE_NODE_PLAN_H
#define TOOLS_COMMANDS_NODE_NODE_PLAN_H

#include <jansson.h>

#include "tools/query/nodes.h"

/* Returns a row for each partition with a replica on broker `id`: "topic",
 * "partition", "from" and "to". If the replica cannot move now, "to" is null
 * and "why" has the reason. A move in progress also has "state". */
json_t *node_plan(const struct nodes *nodes, int32_t id);
/* Changes "to" so that broker `with` replaces `id`, in the rows that allow it
 * and are not moving yet. Returns those rows. */
json_t *node_plan_substitute(json_t *rows, int32_t id, int32_t with);
/* As node_plan, for the partitions that the broker leads and their next
 * leaders. */
json_t *node_plan_leaders(const struct nodes *nodes, int32_t id);
/* Sets "to" and "why" in the caller's rows. Each target excludes broker `off`
 * (-1: none) and has `factor` replicas (0: as many as now). */
void node_plan_named(const struct nodes *nodes, json_t *rows, int32_t off,
                     int factor);
/* The moves that would balance the cluster, besides those in progress. */
json_t *node_plan_balance(const struct nodes *nodes);
/* Prints the rows of a plan. A dry run also shows the bytes to copy. */
void node_plan_print(const struct cli *cli, json_t *rows);
/* Warns if the plan that empties broker `id` (-1: none) makes partitions or the
 * cluster depend on one rack. */
void node_plan_warn_of_racks(const struct cli *cli, const struct nodes *nodes,
                             int32_t id, const json_t *rows);
/* The broker that would lead the partition instead of `id`, or -1. */
int32_t node_plan_successor(const struct nodes *nodes,
                            const struct metadata_response_partition *p,
                            int32_t id);
/* Counts the rows without a destination, and sets *first to the first such
 * row. */
int node_plan_stuck(const json_t *rows, const json_t **first);
/* Writes advice for a node_plan row without a destination. */
void node_plan_remedy(const json_t *row, char *out, size_t size);

#endif
