/* The broker settings that authorization depends on, besides the ACLs. */
#ifndef TOOLS_COMMANDS_SECURITY_ACL_SETTINGS_H
#define TOOLS_COMMANDS_SECURITY_ACL_SETTINGS_H

#include "metadata/security/acl.h"
#include "tools/cli/cli.h"

#define ACL_SUPER_KEY "super.users"
#define ACL_OPEN_KEY "allow.everyone.if.no.acl.found"

struct acl_settings {
    char *super_users;  /* may be NULL; the caller frees it */
    bool allow_without; /* allow.everyone.if.no.acl.found */
    /* The prefix of the console's single sign-on users; empty without it. */
    char sso_prefix[ACL_TEXT_MAX + 1];
};
/* On failure, prints an error and sets *status. */
bool acl_read_settings(const struct cli *cli, struct acl_settings *out,
                       int *status);
/* The same, for a user who may lack the permission, which is no error. */
bool acl_try_settings(const struct cli *cli, struct acl_settings *out);
/* A person has one name in the console's single sign-on, and another with a
 * token or a password. Returns the other name, or NULL. */
const char *acl_other_identity(const struct acl_settings *settings,
                               const char *principal, struct arena *arena);

#endif
