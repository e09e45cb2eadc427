/* One admin request about one consumer group. It is retried while the
 * coordinator moves or loads, until --wait expires. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_CALL_H
#define TOOLS_COMMANDS_GROUP_GROUP_CALL_H

#include "tools/client/client_call.h"
#include "tools/query/merged_list.h"

struct group_call {
    rd_kafka_admin_op_t op; /* DESCRIBECONSUMERGROUPS and the like */
    const char *group;
    /* what to alter or delete; NULL for the others */
    const rd_kafka_topic_partition_list_t *offsets;
};

/* On success, call->event has the result, and the caller calls client_call_end.
 * On a group-level error, prints it, sets *status and returns false. */
bool group_call(const struct cli *cli, rd_kafka_t *rk,
                const struct group_call *wanted, struct client_call *call,
                int *status);
/* Prints why the request failed, and returns the exit status. `text` is the
 * broker's message, or NULL. */
int group_call_fail(const struct cli *cli, const struct group_call *wanted,
                    rd_kafka_resp_err_t err, const char *text);
/* For offset requests: the partitions in the result, each with its own
 * error. */
const rd_kafka_topic_partition_list_t *group_call_partitions(
    const struct client_call *call);
/* The groups of all brokers, {group, state, type}, as `gather` gives them;
 * fills `g`. */
json_t *group_call_list(const struct cli *cli, struct gather *g, int *status);
/* The group's committed offsets, sorted. On failure, prints an error, sets
 * *status and returns NULL. */
rd_kafka_topic_partition_list_t *group_committed(const struct cli *cli,
                                                 rd_kafka_t *rk,
                                                 const char *group,
                                                 int *status);

#endif
