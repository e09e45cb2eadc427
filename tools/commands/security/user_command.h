/* `flotilla user create|list|delete`: SCRAM users. */
#ifndef TOOLS_COMMANDS_SECURITY_USER_COMMAND_H
#define TOOLS_COMMANDS_SECURITY_USER_COMMAND_H

#include "tools/cli/cli.h"

extern const struct cli_option user_options[];
extern const struct cli_option user_delete_options[];
extern const char user_create_more[];
extern const char user_delete_more[];
int user_create_run(struct cli *cli);
int user_list_run(struct cli *cli);
int user_delete_run(struct cli *cli);

#endif
