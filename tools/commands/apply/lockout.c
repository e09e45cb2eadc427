#include "tools/commands/apply/lockout.h"

#include <strings.h>

#include "base/mem.h"
#include "metadata/security/acl_input.h"
#include "net/api/authorizer.h"
#include "tools/client/properties.h"
#include "tools/commands/security/acl_command.h"

/* The client knows neither the address that brokers see, nor the user to which
 * they map a certificate or token. So each identity that an ACL on the cluster
 * names is tried. */
struct trial {
    const char *user; /* NULL if it is unknown */
    struct acl_settings settings;
    struct acls before, after;
    bool some_lose, some_keep;
};

/* The name of a PLAIN or SCRAM login, or NULL. */
static const char *login_name(const struct cli *cli)
{
    const char *mechanism = client_mechanism(cli);
    return strcasecmp(mechanism, "PLAIN") == 0 ||
                   strncasecmp(mechanism, "SCRAM", 5) == 0
               ? client_property(cli, "sasl.username", NULL)
               : NULL;
}

static void check_login(const struct cli *cli, struct diff_step *step)
{
    for (int i = 0; i < step->n_edits; i++) {
        const struct diff_edit *e = &step->edits[i];
        if (step->wanted == NULL ||
            (e->to == NULL && strcasecmp(e->key, client_mechanism(cli)) == 0)) {
            step->error =
                "This would lock you out: the command logs in with this "
                "credential. Add it to the file, or apply the file as another "
                "user.";
        } else if (e->from != NULL && e->to != NULL &&
                   strcmp(step->wanted->password,
                          client_property(cli, "sasl.password", "")) != 0) {
            risk_add(
                &step->risks, RISK_ACCESS, NULL,
                "This changes your own password. Later commands need the new "
                "one.");
            return;
        }
    }
}

static bool can_apply(const struct trial *t, const struct acls *acls,
                      const char *user, const char *host)
{
    static const enum acl_operation needed[] = {ACL_ALTER, ACL_DESCRIBE,
                                                ACL_DESCRIBE_CONFIGS};
    struct acl_question q = {.user = wire_str_of(user),
                             .host = host,
                             .resource = ACL_CLUSTER,
                             .name = WIRE_STR(ACL_CLUSTER_NAME),
                             .allow_without = t->settings.allow_without};
    bool allowed = true;
    for (size_t i = 0; allowed && i < sizeof needed / sizeof *needed; i++) {
        q.operation = needed[i];
        allowed = acls_decide(acls, &q).allowed;
    }
    return allowed ||
           (t->settings.super_users != NULL &&
            authorizer_is_super(t->settings.super_users, q.user, q.roles));
}

static void try_identity(struct trial *t, const char *user, const char *network)
{
    char host[INET6_ADDRSTRLEN];
    snprintf(host, sizeof host, "%.*s", (int)strcspn(network, "/"), network);
    user = t->user != NULL ? t->user : user;
    if (can_apply(t, &t->before, user, host)) {
        bool keeps = can_apply(t, &t->after, user, host);
        t->some_keep |= keeps;
        t->some_lose |= !keeps;
    }
}

static void try_identities(struct trial *t, const struct acls *acls)
{
    for (int i = 0; i < acls->n; i++) {
        try_identity(t, acl_user(&acls->list[i]), acls->list[i].host);
    }
}

/* Collects the ACLs on the cluster, and returns the last step that changes one.
 */
static struct diff_step *collect(struct trial *t, const struct diff *d)
{
    struct diff_step *last = NULL;
    for (size_t i = 0; i < spec_count(d->current, SPEC_ACL); i++) {
        const struct acl *acl = &spec_at(d->current, SPEC_ACL, i)->acl;
        if (acl->resource == ACL_CLUSTER) {
            acls_add(&t->before, acl);
            acls_add(&t->after, acl);
        }
    }
    for (enum diff_action action = DIFF_CREATE_ACL; action <= DIFF_DELETE_ACL;
         action++) {
        for (size_t i = 0; i < diff_count(d, action); i++) {
            struct diff_step *step = diff_at(d, action, i);
            if (step->item->acl.resource == ACL_CLUSTER &&
                step->error == NULL) {
                (action == DIFF_CREATE_ACL ? acls_add : acls_remove)(
                    &t->after, &step->item->acl);
                last = step;
            }
        }
    }
    return last;
}

int lockout_check(const struct cli *cli, struct diff *d)
{
    const char *login = login_name(cli);
    struct trial t = {.user = client_uses_sasl(cli) || client_uses_tls(cli)
                                  ? login
                                  : "ANONYMOUS"};
    int status = EXIT_DONE;
    for (size_t i = 0; login != NULL && i < diff_count(d, DIFF_SET_USER); i++) {
        if (strcmp(diff_at(d, DIFF_SET_USER, i)->item->name, login) == 0) {
            check_login(cli, diff_at(d, DIFF_SET_USER, i));
        }
    }
    struct diff_step *step = collect(&t, d);
    if (step != NULL && acl_read_settings(cli, &t.settings, &status)) {
        try_identity(&t, "*", "*");
        try_identities(&t, &t.before);
        try_identities(&t, &t.after);
        if (t.some_lose && !t.some_keep && t.user != NULL) {
            step->error = arena_printf(
                &d->arena,
                "The changes to ACLs on the cluster would lock you out. Allow "
                "%s alter and describe-configs on the cluster, "
                "or apply the file as a super user.",
                t.user);
        } else if (t.some_lose) {
            risk_add(
                &step->risks, RISK_ACCESS, NULL,
                "The changes to ACLs on the cluster lock out an administrator, "
                "who may be you.");
        }
    }
    mem_free(t.settings.super_users);
    acls_clear(&t.before);
    acls_clear(&t.after);
    return status;
}
