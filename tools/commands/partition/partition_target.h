/* Computes and validates the target replicas of the partitions that a user
 * names. The rows come from partition_named. */
#ifndef TOOLS_COMMANDS_PARTITION_PARTITION_TARGET_H
#define TOOLS_COMMANDS_PARTITION_PARTITION_TARGET_H

#include <jansson.h>

#include "tools/query/nodes.h"

/* Each function returns the exit status, and prints an error unless the status
 * is 0. */

/* Sets each row's "to" to `factor` brokers (0: as many as now), excluding
 * broker `off` (-1: none). */
int partition_target_place(const struct cli *cli, json_t *rows, int32_t off,
                           int factor);
/* Sets "to" to the same brokers with `leader` first (-1: the next in-sync
 * follower). */
int partition_target_lead(const struct cli *cli, json_t *rows, int32_t leader);
/* For a dry run: fails if the cluster would reject a row's target replicas
 * ("to"). */
int partition_target_check(const struct cli *cli, const json_t *rows);

/* The metadata of a row's partition, or NULL if it no longer exists. */
const struct metadata_response_partition *partition_of_row(
    const struct nodes *nodes, const json_t *row);
/* Warns if the rows make partitions depend on one rack. */
void partition_target_warn_of_racks(const struct cli *cli, const json_t *rows);

#endif
