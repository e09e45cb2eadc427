/* Which brokers the partitions that a user names are to have, and what speaks
 * against that. Rows are those of partition_named. */
#ifndef TOOLS_COMMANDS_PARTITION_PARTITION_TARGET_H
#define TOOLS_COMMANDS_PARTITION_PARTITION_TARGET_H

#include <jansson.h>

#include "tools/query/nodes.h"

/* Each gives the exit status; where that is not 0, a sentence was printed. */

/* Sets "to": without broker `off` (-1: any), and `factor` replicas (0: as many
 * as now). */
int partition_target_place(const struct cli *cli, json_t *rows, int32_t off,
                           int factor);
/* Sets "to": the same brokers with `leader` first (-1: the next one in sync
 * beside the one that leads). */
int partition_target_lead(const struct cli *cli, json_t *rows, int32_t leader);
/* What the cluster would refuse of "to". */
int partition_target_check(const struct cli *cli, const json_t *rows);

/* What is told of a row's partition; NULL: it is gone. */
const struct metadata_response_partition *partition_of_row(
    const struct nodes *nodes, const json_t *row);

#endif
