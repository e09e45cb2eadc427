/* Partitions that take no records with acks=all, since fewer of their replicas
 * are in sync than min.insync.replicas wants. */
#ifndef TOOLS_COMMANDS_CLUSTER_MIN_ISR_H
#define TOOLS_COMMANDS_CLUSTER_MIN_ISR_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

/* min.insync.replicas of each topic of the metadata; 0 for those whose replicas
 * are all in sync, and where nobody tells it. mem_free is the caller's. */
int *min_isr_find(const struct cli *cli, rd_kafka_t *rk,
                  const struct rd_kafka_metadata *m);
/* Whether the partition of such a topic is below it. */
bool min_isr_lacks(int min_isr, const struct rd_kafka_metadata_partition *p);

#endif
