/* Where the replicas of a broker would go, by the function that decides it in
 * the cluster (metadata/placement/placement.h), and what cannot go anywhere. */
#ifndef TOOLS_COMMANDS_NODE_NODE_PLAN_H
#define TOOLS_COMMANDS_NODE_NODE_PLAN_H

#include <jansson.h>

#include "tools/query/nodes.h"

/* A row for each partition that has a replica on broker `id`: topic, partition,
 * from, to (null where it cannot go now) and why that is; "state" where it is
 * on its way. */
json_t *node_plan(const struct nodes *nodes, int32_t id);
/* Of such rows those that can have broker `with` in place of `id`, and do not
 * move yet: their "to" is changed so. */
json_t *node_plan_give(json_t *rows, int32_t id, int32_t with);
/* As node_plan of what it leads: its leaderships, and who takes them over. */
json_t *node_plan_leaders(const struct nodes *nodes, int32_t id);
/* Sets "to" and "why" in rows that are given: off broker `off` (-1: none), and
 * with `factor` replicas (0: as many as now). */
void node_plan_named(const struct nodes *nodes, json_t *rows, int32_t off,
                     int factor);
/* What would make the cluster even: a row for each partition that changes,
 * beyond those that move now. */
json_t *node_plan_balance(const struct nodes *nodes);
/* Prints such rows; in a dry run with the bytes to copy. */
void node_plan_print(const struct cli *cli, json_t *rows);
/* Who would lead the partition if broker `id` did not; -1: nobody can. */
int32_t node_plan_successor(const struct nodes *nodes,
                            const struct metadata_response_partition *p,
                            int32_t id);
/* Of these rows those without a way. */
int node_plan_stuck(const json_t *rows, const json_t **first);
/* What helps such a row of node_plan, in sentences. */
void node_plan_remedy(const json_t *row, char *out, size_t size);

#endif
