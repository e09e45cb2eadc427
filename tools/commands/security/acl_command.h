/* `flotilla acl allow|deny|remove|list|test`. */
#ifndef TOOLS_COMMANDS_SECURITY_ACL_COMMAND_H
#define TOOLS_COMMANDS_SECURITY_ACL_COMMAND_H

#include "metadata/security/acl.h"
#include "tools/cli/output.h"
#include "tools/commands/security/acl_settings.h"
#include "tools/query/role_support.h"

extern const struct cli_option acl_options[];
extern const struct cli_option acl_remove_options[];
extern const struct cli_option acl_list_options[];
extern const struct cli_option acl_test_options[];
extern const char acl_more[];
extern const char acl_test_more[];
int acl_allow_run(struct cli *cli);
int acl_deny_run(struct cli *cli);
int acl_remove_run(struct cli *cli);
int acl_list_run(struct cli *cli);
int acl_test_run(struct cli *cli);

/* An ACL as `acl list` shows it, and a list of such rows. */
json_t *acl_row(const struct acl *acl);
void acl_print_rows(const struct cli *cli, json_t *rows);
/* Adds the cluster's ACLs and memberships to `out`. On failure, prints an error
 * and sets *status. */
bool acl_read_all(const struct cli *cli, struct acls *out, int *status);

#endif
