/* `flotilla acl allow|deny|remove|list|test`. */
#ifndef TOOLS_COMMANDS_SECURITY_ACL_COMMAND_H
#define TOOLS_COMMANDS_SECURITY_ACL_COMMAND_H

#include "tools/cli/cli.h"

extern const struct cli_option acl_options[];
extern const struct cli_option acl_remove_options[];
extern const struct cli_option acl_list_options[];
extern const char acl_more[];
extern const char acl_test_more[];
int acl_allow_run(struct cli *cli);
int acl_deny_run(struct cli *cli);
int acl_remove_run(struct cli *cli);
int acl_list_run(struct cli *cli);
int acl_test_run(struct cli *cli);

/* The broker settings that authorization depends on, besides the ACLs. */
struct acl_settings {
    char *super_users;  /* may be NULL; the caller frees it */
    bool allow_without; /* allow.everyone.if.no.acl.found */
};
/* On failure, prints an error and sets *status. */
bool acl_read_settings(const struct cli *cli, struct acl_settings *out,
                       int *status);

#endif
