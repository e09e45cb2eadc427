/* The requests about consumer groups and their offsets. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_CALL_H
#define TOOLS_COMMANDS_GROUP_GROUP_CALL_H

#include "tools/cli/offset_list.h"
#include "tools/client/request.h"
#include "tools/query/merged_list.h"

/* These functions return the exit status, and print any error that concerns the
 * whole group. */
int group_call_fail(const struct cli *cli, const char *group, int16_t api,
                    int16_t error);
int group_request(const struct cli *cli, struct coordinator_call *call);
int group_delete(const struct cli *cli, const char *group);
/* Like the functions above, but also sort the list and set each partition's
 * `error`. */
int group_commit(const struct cli *cli, const char *group,
                 struct offset_list *list);
int group_delete_offsets(const struct cli *cli, const char *group,
                         struct offset_list *list);

/* A `partition` of -1 stands for all partitions of the topic. */
void group_set_error(struct offset_list *list, struct wire_str topic,
                     int32_t partition, int16_t error);
/* Lists the groups of all brokers as {group, state, type} rows. Fills in `g`
 * and passes it to `gather` (tools/query/merged_list.h). */
json_t *group_call_list(const struct cli *cli, struct gather *g, int *status);
/* The group's committed offsets, sorted. On failure, prints an error, sets
 * *status and returns NULL. */
struct offset_list *group_committed(const struct cli *cli, const char *group,
                                    int *status);

#endif
