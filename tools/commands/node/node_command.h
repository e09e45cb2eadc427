/* `flotilla node`: the brokers, and taking them out of service. */
#ifndef TOOLS_COMMANDS_NODE_NODE_COMMAND_H
#define TOOLS_COMMANDS_NODE_NODE_COMMAND_H

#include "tools/query/nodes.h"

extern const char node_list_more[];
int node_list_run(struct cli *cli);
extern const struct cli_option node_drain_options[];
extern const char node_drain_more[];
int node_drain_run(struct cli *cli);
int node_undrain_run(struct cli *cli);
extern const struct cli_option node_remove_options[];
extern const char node_remove_more[];
int node_remove_run(struct cli *cli);
extern const struct cli_option node_replace_options[];
extern const char node_replace_more[];
int node_replace_run(struct cli *cli);

/* Starts or ends a drain, and returns the exit status. A `for_ms` of 0 means no
 * time limit. With --dry-run the cluster only validates the change. */
int node_set_drain(const struct cli *cli, int32_t id, enum drain drain,
                   int64_t for_ms);
/* The broker id in the first argument. Exits if it is invalid. */
int32_t node_given_id(const struct cli *cli);
/* Fetches the brokers and their partitions. On failure, prints an error, sets
 * *status and returns false. */
bool node_query(const struct cli *cli, struct nodes *out, int *status);
/* As node_query, and also fetches the reassignments (see nodes_query_moves). */
bool node_query_moves(const struct cli *cli, struct nodes *out, int *status);
/* Checks that the user may describe all topics. Subcommands that act on all of
 * a broker's replicas need this check, or the broker could look empty. On
 * failure, prints an error, sets *status and returns false. */
bool node_sees_all(const struct cli *cli, int *status);
/* For read-only subcommands: warns if some topics are hidden from the user. */
void node_warn_hidden(const struct cli *cli);
/* Prints that the broker does not exist, and returns the exit status. */
int node_unknown(const struct cli *cli, int32_t id);
/* As node_query_moves, and also fails if broker `id` is not registered. */
bool node_query_broker(const struct cli *cli, int32_t id, struct nodes *out,
                       int *status);

#endif
