/* Finds records that read_committed consumers cannot read yet. For them, a
 * partition ends where its oldest open transaction begins. */
#ifndef TOOLS_COMMANDS_RECORDS_UNCOMMITTED_RECORDS_H
#define TOOLS_COMMANDS_RECORDS_UNCOMMITTED_RECORDS_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

struct uncommitted {
    int n; /* partitions; the rest is of one of them */
    char topic[256];
    int32_t partition;
    int64_t offset;
};

/* Those of the list whose offset is where an open transaction begins, and below
 * `wanted`. The list is in the order of topics. A leader that does not answer
 * soon is passed over. */
struct uncommitted uncommitted_find(const struct cli *cli, rd_kafka_t *rk,
                                    const rd_kafka_topic_partition_list_t *ends,
                                    int64_t wanted);
/* Where a partition ends, and where for readers of committed records; -1: its
 * leader did not tell soon. */
struct uncommitted_end {
    int64_t written, stable;
};
/* One for each of the list, which is in the order of topics; to be freed. */
struct uncommitted_end *uncommitted_ends(
    const struct cli *cli, rd_kafka_t *rk,
    const rd_kafka_topic_partition_list_t *list);
/* A sentence on standard error, if there are any. */
void uncommitted_report(const struct cli *cli, const struct uncommitted *held);

#endif
