/* flotilla txn list|describe|abort. */
#ifndef TOOLS_COMMANDS_TXN_TXN_COMMAND_H
#define TOOLS_COMMANDS_TXN_TXN_COMMAND_H

#include "tools/cli/cli.h"

extern const struct cli_option txn_list_options[];
extern const struct cli_option txn_abort_options[];
extern const char txn_list_more[];
extern const char txn_abort_more[];
int txn_list_run(struct cli *cli);
int txn_describe_run(struct cli *cli);
int txn_abort_run(struct cli *cli);

#endif
