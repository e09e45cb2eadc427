/* Counts the pending jobs of share groups, for warnings. Blocking. It takes at
 * most a quarter of what is left of --wait, and never fails a command: it
 * prints a warning if the count is incomplete. */
#ifndef TOOLS_QUERY_PENDING_JOBS_H
#define TOOLS_QUERY_PENDING_JOBS_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

#include "metadata/risk/risk.h"
#include "tools/cli/cli.h"

/* The partitions that have pending jobs. Each has the largest `cut`. */
struct pending_jobs {
    struct risk_jobs *list;
    size_t n;
    struct arena arena;
};

/* `groups` and `topics` are objects whose keys are the selected names. NULL
 * selects all that the user may describe. */
void pending_jobs_query(const struct cli *cli, const json_t *groups,
                        const json_t *topics, struct pending_jobs *out);
/* Limits the change to the offsets below those in the list. It affects no other
 * partition, and all offsets of a partition that has an error. */
void pending_jobs_cut(struct pending_jobs *jobs,
                      const rd_kafka_topic_partition_list_t *list);
void pending_jobs_free(struct pending_jobs *jobs);
/* Calls risk_of_jobs for one group, topic or partition. NULL and -1 select all.
 */
void pending_jobs_assess(const struct pending_jobs *jobs, const char *group,
                         const char *topic, int32_t partition,
                         struct risks *out);

#endif
