/* Finds why partitions of one topic are slow, from two samples of the brokers'
 * statistics that were requested with `partitions_of`. Pure. */
#ifndef TOOLS_COMMANDS_PARTITION_DIAGNOSIS_H
#define TOOLS_COMMANDS_PARTITION_DIAGNOSIS_H

#include <jansson.h>

#include "tools/query/statistics.h"

/* Sorts the samples' partitions. The samples must outlive the result, which is
 * freed with mem_free. */
struct diagnosis *diagnosis_new(struct statistics *before,
                                struct statistics *after);
/* The partition's leader, rates, latency and replicas, and its "findings":
 * objects with cause, evidence and remedy, the most serious first. */
json_t *diagnosis_of(const struct diagnosis *diagnosis, int32_t partition);

#endif
