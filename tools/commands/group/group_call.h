/* One admin request about one group. While its coordinator moves or loads, it
 * is asked again, as long as --wait lets it. */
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

/* True: call->event has the answer, client_call_end is the caller's. False:
 * the group as a whole was refused; *status, a sentence was printed. */
bool group_call(const struct cli *cli, rd_kafka_t *rk,
                const struct group_call *wanted, struct client_call *call,
                int *status);
/* Prints why the request failed, and returns the exit status. `text` is the
 * broker's message, or NULL. */
int group_call_fail(const struct cli *cli, const struct group_call *wanted,
                    rd_kafka_resp_err_t err, const char *text);
/* The partitions of the answer, each with an error of its own; for requests
 * about offsets. */
const rd_kafka_topic_partition_list_t *group_call_partitions(
    const struct client_call *call);
/* The groups of all brokers, {group, state, type}, as `gather` gives them;
 * fills `g`. */
json_t *group_call_list(const struct cli *cli, struct gather *g, int *status);
/* What the group has committed, in order. NULL: *status, a sentence was
 * printed. */
rd_kafka_topic_partition_list_t *group_committed(const struct cli *cli,
                                                 rd_kafka_t *rk,
                                                 const char *group,
                                                 int *status);

#endif
