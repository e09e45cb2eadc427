/* What a group's coordinator would refuse of a change, for --dry-run. Each
 * gives the exit status that the change would have, with a sentence unless it
 * is 0.
 */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_DRY_RUN_H
#define TOOLS_COMMANDS_GROUP_GROUP_DRY_RUN_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

int group_foresee_delete(const struct cli *cli, const char *group);
/* Offsets of the list are set, or else deleted. What is refused of single
 * partitions is put into their `err`. */
int group_foresee_offsets(const struct cli *cli, const char *group, bool set,
                          rd_kafka_topic_partition_list_t *list);

#endif
