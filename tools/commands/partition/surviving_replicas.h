/* Shows how much each surviving replica holds, for partitions that may have
 * lost their majority. */
#ifndef TOOLS_COMMANDS_PARTITION_SURVIVING_REPLICAS_H
#define TOOLS_COMMANDS_PARTITION_SURVIVING_REPLICAS_H

#include <jansson.h>

#include "partition/partition.h"
#include "tools/cli/cli.h"

/* Queries the brokers, and adds to each row {topic, partition, from}:
 * - "left": the surviving replicas, best first, as {node, term, end, committed,
 *   last_record, address, leads, condition, problem, bytes, stranded_end}
 * - "state", "why": the predicted result of a forced recovery
 * - "goes_on": the broker that would become the leader
 * - "lost_from": the first offset that would be lost
 * - "lost_since": the timestamp of the last surviving record
 * The last three are null if they are unknown or the partition has a leader. */
void survivors_add(const struct cli *cli, json_t *rows);
/* The same, and adds "lost_replicas": the number of replicas that were on a
 * disk that has been replaced. Older releases report none. */
void survivors_add_losses(const struct cli *cli, json_t *rows);
/* `replica` is an element of "left". Older releases report no condition. */
bool survivor_is(const json_t *replica, enum replica_condition condition);
/* Prints a table with one row per surviving replica. */
void survivors_print(const struct cli *cli, const json_t *rows);

#endif
