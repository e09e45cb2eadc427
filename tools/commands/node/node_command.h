/* `flotilla node`: the brokers, and taking them out of service. */
#ifndef TOOLS_COMMANDS_NODE_NODE_COMMAND_H
#define TOOLS_COMMANDS_NODE_NODE_COMMAND_H

#include "tools/query/nodes.h"

extern const struct cli_option node_list_options[];
extern const char node_list_more[];
int node_list_run(struct cli *cli);
extern const struct cli_option node_drain_options[];
extern const char node_drain_more[];
int node_drain_run(struct cli *cli);
extern const struct cli_option node_undrain_options[];
int node_undrain_run(struct cli *cli);
extern const struct cli_option node_remove_options[];
extern const char node_remove_more[];
int node_remove_run(struct cli *cli);
/* `node replace` */
extern const struct cli_option node_succeed_options[];
extern const char node_succeed_more[];
int node_succeed_run(struct cli *cli);

/* The broker that the first argument names; ends the process if it is none. */
int32_t node_given_id(const struct cli *cli);
/* What there is. False: *status, and a sentence was printed. */
bool node_ask(const struct cli *cli, struct nodes *out, int *status);
/* With what moves, as nodes_ask_moves. */
bool node_ask_moves(const struct cli *cli, struct nodes *out, int *status);
/* For verbs that judge by all that a broker has: to who may not describe its
 * topics it looks empty. False: *status, and a sentence was printed. */
bool node_sees_all(const struct cli *cli, int *status);
/* For those that only show it: a sentence, if it is not all. */
void node_tell_hidden(const struct cli *cli);
/* Says that there is no such broker; the exit status. */
int node_unknown(const struct cli *cli, int32_t id);
/* What there is and moves, that broker among it. False: *status, and a sentence
 * was printed. */
bool node_ask_about(const struct cli *cli, int32_t id, struct nodes *out,
                    int *status);

#endif
