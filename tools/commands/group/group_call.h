/* The requests about consumer groups and their offsets. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_CALL_H
#define TOOLS_COMMANDS_GROUP_GROUP_CALL_H

#include "tools/client/request.h"
#include "tools/query/merged_list.h"

/* These print an error of the whole group, and return the exit status. */
int group_call_fail(const struct cli *cli, const char *group, int16_t api,
                    int16_t error);
int group_request(const struct cli *cli, struct coordinator_call *call);
int group_delete(const struct cli *cli, const char *group);
/* These also sort the list, and set the `err` of each partition. */
int group_commit(const struct cli *cli, const char *group,
                 rd_kafka_topic_partition_list_t *list);
int group_delete_offsets(const struct cli *cli, const char *group,
                         rd_kafka_topic_partition_list_t *list);

/* A `partition` of -1 stands for all of the topic. */
void group_set_error(rd_kafka_topic_partition_list_t *list,
                     struct wire_str topic, int32_t partition, int16_t error);
/* The groups of all brokers, {group, state, type}, as `gather` gives them;
 * fills `g`. */
json_t *group_call_list(const struct cli *cli, struct gather *g, int *status);
/* The group's committed offsets, sorted. On failure, prints an error, sets
 * *status and returns NULL. */
rd_kafka_topic_partition_list_t *group_committed(const struct cli *cli,
                                                 const char *group,
                                                 int *status);

#endif
