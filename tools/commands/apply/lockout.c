#include "tools/commands/apply/lockout.h"

#include <strings.h>

#include "base/mem.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "tools/client/bearer.h"
#include "tools/client/properties.h"
#include "tools/commands/apply/access_order.h"
#include "tools/commands/security/acl_command.h"

/* The ACLs before the first request, and after each of those that change them.
 */
#define STATES (DIFF_ACLS_END - DIFF_ACLS_BEGIN + 1)
#define IN_TWO_RUNS \
    "Change the members of roles in one run, and their ACLs in another."

/* The client knows neither the address that brokers see, nor the user and the
 * groups to which they map a certificate or token. So each identity that an ACL
 * on the cluster or a membership names is tried. */
struct trial {
    const char *user; /* NULL if it is unknown */
    bool has_groups;  /* the caller has a token, and some role has a group */
    struct acl_settings settings;
    /* Only the ACLs on the cluster, and the memberships that matter to them. */
    struct acls states[STATES];
    bool some_lose, some_keep;
    bool lose_at_end; /* not only between two requests */
};

/* The operations on the cluster that applying a file needs. */
static const enum acl_operation needed[] = {ACL_ALTER, ACL_DESCRIBE,
                                            ACL_DESCRIBE_CONFIGS};
#define N_NEEDED (sizeof needed / sizeof *needed)
#define ALL_NEEDED ((1U << N_NEEDED) - 1)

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

struct identity {
    const char *user, *host;
    struct name_list groups;
};

/* One bit for each needed operation. */
struct access {
    unsigned allowed, denied; /* denied: by a Deny ACL */
    bool super;
};

static bool is_super(const struct trial *t, struct wire_str user,
                     struct name_list roles)
{
    return t->settings.super_users != NULL &&
           authorizer_is_super(t->settings.super_users, user, roles);
}

static struct access access_of(const struct trial *t, const struct acls *acls,
                               const struct identity *who)
{
    struct arena arena = {0};
    struct acl_question q = {.user = wire_str_of(who->user),
                             .host = who->host,
                             .resource = ACL_CLUSTER,
                             .name = WIRE_STR(ACL_CLUSTER_NAME),
                             .allow_without = t->settings.allow_without};
    q.roles = roles_resolve(acls, q.user, who->groups, &arena);
    struct access a = {.super = is_super(t, q.user, q.roles)};
    for (size_t i = 0; i < N_NEEDED; i++) {
        q.operation = needed[i];
        const struct acl_decision d = acls_decide(acls, &q);
        a.allowed |= (unsigned)(a.super || d.allowed) << i;
        a.denied |= (unsigned)(!a.super && !d.allowed && d.by != NULL) << i;
    }
    arena_free(&arena);
    return a;
}

/* A token's other groups may supply what an identity lacks, or deny what it
 * has. So with groups, every loss of a part counts. */
static bool loses(const struct trial *t, struct access from, struct access to)
{
    return t->has_groups
               ? (from.allowed & ~to.allowed) != 0 ||
                     (to.denied & ~from.denied) != 0 ||
                     (from.super && !to.super)
               : from.allowed == ALL_NEEDED && to.allowed != ALL_NEEDED;
}

/* A role's own principal stands for a user that no ACL names. */
static void try_identity(struct trial *t, const char *principal,
                         const char *network)
{
    char host[INET6_ADDRSTRLEN];
    const char *user = principal_name(principal, PRINCIPAL_USER);
    const char *group = principal_name(principal, PRINCIPAL_GROUP);
    struct identity who = {.user = t->user != NULL ? t->user
                                   : user != NULL  ? user
                                                   : "*",
                           .host = host};
    snprintf(host, sizeof host, "%.*s", (int)strcspn(network, "/"), network);
    if (t->has_groups && group != NULL && group[0] != '\0') {
        who.groups = (struct name_list){group, strlen(group) + 1};
    }
    const struct access first = access_of(t, &t->states[0], &who);
    bool lost = false, lost_last = false;
    for (int i = 1; i < STATES; i++) {
        lost_last = loses(t, first, access_of(t, &t->states[i], &who));
        lost |= lost_last;
    }
    t->some_lose |= lost;
    t->lose_at_end |= lost_last;
    t->some_keep |= !lost && first.allowed == ALL_NEEDED;
}

static void try_members(struct trial *t, const char *network)
{
    for (int state = 0; t->user == NULL && state < STATES;
         state += STATES - 1) {
        const struct memberships *all = &t->states[state].memberships;
        for (int i = 0; i < all->n; i++) {
            try_identity(t, all->list[i].member, network);
        }
    }
}

static void try_identities(struct trial *t)
{
    json_t *hosts = json_object();
    try_identity(t, "User:*", "*");
    for (int state = 0; state < STATES; state += STATES - 1) {
        for (int i = 0; i < t->states[state].n; i++) {
            const struct acl *acl = &t->states[state].list[i];
            try_identity(t, acl->principal, acl->host);
            if (json_object_get(hosts, acl->host) == NULL) {
                json_object_set_new_nocheck(hosts, acl->host, json_true());
                try_members(t, acl->host);
            }
        }
    }
    json_decref(hosts);
}

/* ---- the states ---------------------------------------------------------- */
/* Adds the roles that have an ACL on the cluster to a set. */
static void add_cluster_roles(json_t *roles, const struct spec *s)
{
    for (size_t i = 0; i < spec_count(s, SPEC_ACL); i++) {
        const struct spec_item *item = spec_at(s, SPEC_ACL, i);
        if (item->acl.resource == ACL_CLUSTER && spec_role(item) != NULL) {
            json_object_set_new_nocheck(roles, spec_role(item), json_true());
        }
    }
}

static bool matters(const struct trial *t, const struct diff *d,
                    const json_t *cluster_roles, const struct spec_item *item)
{
    if (item->kind == SPEC_ACL) {
        return item->acl.resource == ACL_CLUSTER;
    }
    const char *role = spec_role(item);
    return d->current->no_roles == NULL &&
           (json_object_get(cluster_roles, role) != NULL ||
            is_super(t, WIRE_NULL_STR,
                     (struct name_list){role, strlen(role) + 1}));
}

/* Adds or removes the item from the state `first` on. */
static void change_states(struct trial *t, int first,
                          const struct spec_item *item, bool adds)
{
    for (int i = first; i < STATES; i++) {
        (adds ? acls_add : acls_remove)(&t->states[i], &item->acl);
    }
    t->has_groups |=
        item->kind == SPEC_ROLE &&
        principal_name(item->acl.principal, PRINCIPAL_GROUP) != NULL;
}

/* Builds the states, and returns the last step that changes one. */
static struct diff_step *collect(struct trial *t, const struct diff *d)
{
    struct diff_step *last = NULL;
    json_t *roles = json_object();
    add_cluster_roles(roles, d->current);
    add_cluster_roles(roles, d->wanted);
    for (enum spec_kind kind = SPEC_ACL; kind <= SPEC_ROLE; kind++) {
        for (size_t i = 0; i < spec_count(d->current, kind); i++) {
            if (matters(t, d, roles, spec_at(d->current, kind, i))) {
                change_states(t, 0, spec_at(d->current, kind, i), true);
            }
        }
    }
    for (enum diff_action a = DIFF_ACLS_BEGIN; a < DIFF_ACLS_END; a++) {
        for (size_t i = 0; i < diff_count(d, a); i++) {
            struct diff_step *step = diff_at(d, a, i);
            if (step->error == NULL && matters(t, d, roles, step->item)) {
                change_states(t, (int)a - DIFF_ACLS_BEGIN + 1, step->item,
                              step->wanted != NULL);
                last = step;
            }
        }
    }
    json_decref(roles);
    return last;
}

/* Any role may be in super.users, so every membership counts here. */
static bool may_lock_out(const struct diff *d)
{
    for (enum diff_action a = DIFF_ACLS_BEGIN; a < DIFF_ACLS_END; a++) {
        for (size_t i = 0; i < diff_count(d, a); i++) {
            const struct diff_step *step = diff_at(d, a, i);
            if (step->error == NULL &&
                (step->item->kind == SPEC_ROLE ||
                 step->item->acl.resource == ACL_CLUSTER)) {
                return true;
            }
        }
    }
    return false;
}

static void judge(const struct trial *t, struct diff *d, struct diff_step *step)
{
    const char *changes = d->changes_members
                              ? "The changes to roles and ACLs"
                              : "The changes to ACLs on the cluster";
    if (t->some_lose && !t->some_keep && t->user != NULL) {
        step->error =
            t->lose_at_end
                ? arena_printf(&d->arena,
                               "%s would lock you out. Allow %s alter and "
                               "describe-configs on the cluster, or apply the "
                               "file as a super user.",
                               changes, t->user)
                : arena_printf(&d->arena,
                               "%s would lock you out before the last of them "
                               "is made. " IN_TWO_RUNS,
                               changes);
    } else if (t->some_lose) {
        risk_add(&step->risks, RISK_ACCESS, NULL,
                 arena_printf(&d->arena,
                              "%s %slock out an administrator, who may be you.",
                              changes, t->has_groups ? "may " : ""));
    }
}

static void check_access(const struct cli *cli, struct trial *t, struct diff *d)
{
    struct diff_step *step = collect(t, d);
    t->has_groups &= bearer_is_configured(cli);
    if (step != NULL) {
        try_identities(t);
        judge(t, d, step);
    }
    step = t->settings.allow_without ? access_order_uncovered(d) : NULL;
    if (step != NULL && step->error == NULL) {
        step->error =
            "The resource would have no ACL for a moment, and so be open to "
            "everyone (allow.everyone.if.no.acl.found). " IN_TWO_RUNS;
    }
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
    if (may_lock_out(d) && acl_read_settings(cli, &t.settings, &status)) {
        check_access(cli, &t, d);
    }
    mem_free(t.settings.super_users);
    for (int i = 0; i < STATES; i++) {
        acls_clear(&t.states[i]);
    }
    return status;
}
