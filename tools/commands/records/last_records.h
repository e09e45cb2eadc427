/* Where the last records of a partition begin. Offsets do not tell: some are
 * markers of transactions, aborted, or compacted away. */
#ifndef TOOLS_COMMANDS_RECORDS_LAST_RECORDS_H
#define TOOLS_COMMANDS_RECORDS_LAST_RECORDS_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"
#include "tools/commands/records/key_filter.h"

/* Moves each offset of the sorted list back over `n` matching records, at most
 * to where its partition begins. Reads them for that, by a client of its own.
 * Gives an exit status; a sentence was printed then. */
int last_records_find(const struct cli *cli, const struct key_filter *filter,
                      int64_t n, rd_kafka_topic_partition_list_t *list);

#endif
