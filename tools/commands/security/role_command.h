/* `flotilla role add|remove|list|describe|delete`. */
#ifndef TOOLS_COMMANDS_SECURITY_ROLE_COMMAND_H
#define TOOLS_COMMANDS_SECURITY_ROLE_COMMAND_H

#include "tools/cli/cli.h"

extern const struct cli_option role_member_options[];
extern const char role_add_more[];
extern const char role_remove_more[];
extern const char role_delete_more[];
int role_add_run(struct cli *cli);
int role_remove_run(struct cli *cli);
int role_list_run(struct cli *cli);
int role_describe_run(struct cli *cli);
int role_delete_run(struct cli *cli);

#endif
