/* Finds partitions that reject acks=all writes because they have fewer in-sync
 * replicas than min.insync.replicas. */
#ifndef TOOLS_COMMANDS_CLUSTER_MIN_ISR_H
#define TOOLS_COMMANDS_CLUSTER_MIN_ISR_H

#include "schema/metadata.h"
#include "tools/cli/cli.h"

/* Returns min.insync.replicas for each topic in `m`, or 0 if all its replicas
 * are in sync or the value is unavailable. Free the array with mem_free. */
int *min_isr_find(const struct cli *cli, const struct metadata_response *m);

#endif
