/* Warnings about replication factor 2. A partition needs a majority of its
 * replicas, so two replicas tolerate no failure, unlike in Kafka. */
#ifndef TOOLS_COMMANDS_CLUSTER_TWO_REPLICAS_H
#define TOOLS_COMMANDS_CLUSTER_TWO_REPLICAS_H

#include "tools/commands/cluster/health_warnings.h"
#include "tools/query/nodes.h"

void two_replicas_check_health(const struct health_check *check);
/* After `topic create`: warns if the topic has two replicas, by --replicas or
 * by the broker's default. */
void two_replicas_warn_created(const struct cli *cli, const char *topic);
/* `moves`: rows with "topic", "partition" and the target brokers in "to". */
void two_replicas_warn_moves(const struct cli *cli, const json_t *moves);
/* Warns of replicated partitions that have no in-sync majority without
 * `broker`, because they have two replicas or have already lost a replica. */
void two_replicas_warn_drain(const struct cli *cli, const struct nodes *nodes,
                             int32_t broker);

#endif
