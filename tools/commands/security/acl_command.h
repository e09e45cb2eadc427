/* `flotilla acl allow|deny|remove|list|test`. */
#ifndef TOOLS_COMMANDS_SECURITY_ACL_COMMAND_H
#define TOOLS_COMMANDS_SECURITY_ACL_COMMAND_H

#include "tools/cli/cli.h"

extern const struct cli_option acl_options[];
extern const struct cli_option acl_list_options[];
extern const char acl_more[];
extern const char acl_test_more[];
int acl_allow_run(struct cli *cli);
int acl_deny_run(struct cli *cli);
int acl_remove_run(struct cli *cli);
int acl_list_run(struct cli *cli);
int acl_test_run(struct cli *cli);

#endif
