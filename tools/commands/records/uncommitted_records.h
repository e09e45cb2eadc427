/* Records that are written, but that readers of committed ones do not get yet:
 * for these a partition ends where its oldest open transaction begins. */
#ifndef TOOLS_COMMANDS_RECORDS_UNCOMMITTED_RECORDS_H
#define TOOLS_COMMANDS_RECORDS_UNCOMMITTED_RECORDS_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

struct held_back {
    int n; /* partitions; the rest is of one of them */
    char topic[256];
    int32_t partition;
    int64_t offset;
};

/* Those of the list whose offset is where an open transaction begins, and below
 * `wanted`. The list is in the order of topics. A leader that does not answer
 * soon is passed over. */
struct held_back held_back_find(const struct cli *cli, rd_kafka_t *rk,
                                const rd_kafka_topic_partition_list_t *ends,
                                int64_t wanted);
/* Where a partition ends, and where for readers of committed records; -1: its
 * leader did not tell soon. */
struct held_back_end {
    int64_t written, stable;
};
/* One for each of the list, which is in the order of topics; to be freed. */
struct held_back_end *held_back_ends(
    const struct cli *cli, rd_kafka_t *rk,
    const rd_kafka_topic_partition_list_t *list);
/* A sentence on standard error, if there are any. */
void held_back_tell(const struct cli *cli, const struct held_back *held);

#endif
