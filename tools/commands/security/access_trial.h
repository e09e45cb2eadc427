/* Finds out whether changes to ACLs and roles lock out the command's user.
 *
 * The client knows neither the address that brokers see, nor the user and the
 * groups to which they map a certificate or token. So each identity that an ACL
 * on the cluster or a membership names is tried. */
#ifndef TOOLS_COMMANDS_SECURITY_ACCESS_TRIAL_H
#define TOOLS_COMMANDS_SECURITY_ACCESS_TRIAL_H

#include "tools/commands/security/acl_command.h"

/* The value is the number of operations on the cluster that the user needs. */
enum access_purpose {
    PURPOSE_CHANGE_ROLES = 2, /* alter and describe */
    PURPOSE_APPLY = 3         /* also describe-configs */
};

struct access_trial {
    const char *user; /* NULL if it is unknown */
    enum access_purpose purpose;
    int n_states;

    /* The caller fills these. */
    bool has_groups; /* the caller has a token, and some role has a group */
    struct acl_settings settings;
    /* The ACLs on the cluster, and the memberships that matter to them: before
     * the first request, and after each one. */
    struct acls *states;

    /* The result. */
    bool some_lose, some_keep;
    bool lose_at_end; /* not only between two requests */
};

struct access_trial access_trial_new(const struct cli *cli,
                                     enum access_purpose purpose, int n_states);
void access_trial_run(struct access_trial *t);
void access_trial_free(struct access_trial *t);
/* Whether super.users in `settings` lists the role. */
bool access_trial_is_super(const struct access_trial *t, const char *role);
/* The name of a PLAIN or SCRAM login, or NULL. */
const char *access_trial_login(const struct cli *cli);

#endif
