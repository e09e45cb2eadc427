#include "tools/commands/security/access_trial.h"

#include <strings.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "tools/client/properties.h"

/* A purpose needs the first few of these operations on the cluster. */
static const enum acl_operation needed[] = {ACL_ALTER, ACL_DESCRIBE,
                                            ACL_DESCRIBE_CONFIGS};

static unsigned all_needed(const struct access_trial *t)
{
    return (1U << t->purpose) - 1;
}

const char *access_trial_login(const struct cli *cli)
{
    const char *mechanism = client_mechanism(cli);
    return strcasecmp(mechanism, "PLAIN") == 0 ||
                   strncasecmp(mechanism, "SCRAM", 5) == 0
               ? client_property(cli, "sasl.username", NULL)
               : NULL;
}

struct access_trial access_trial_new(const struct cli *cli,
                                     enum access_purpose purpose, int n_states)
{
    ASSERT(n_states >= 2);
    return (struct access_trial){
        .user = client_uses_sasl(cli) || client_uses_tls(cli)
                    ? access_trial_login(cli)
                    : "ANONYMOUS",
        .purpose = purpose,
        .states = mem_zalloc((size_t)n_states * sizeof(struct acls)),
        .n_states = n_states};
}

void access_trial_free(struct access_trial *t)
{
    for (int i = 0; i < t->n_states; i++) {
        acls_clear(&t->states[i]);
    }
    mem_free(t->states);
    mem_free(t->settings.super_users);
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

static bool is_super(const struct access_trial *t, struct wire_str user,
                     struct name_list roles)
{
    return t->settings.super_users != NULL &&
           authorizer_is_super(t->settings.super_users, user, roles);
}

static struct access access_of(const struct access_trial *t,
                               const struct acls *acls,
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
    for (int i = 0; i < (int)t->purpose; i++) {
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
static bool loses(const struct access_trial *t, struct access from,
                  struct access to)
{
    return t->has_groups
               ? (from.allowed & ~to.allowed) != 0 ||
                     (to.denied & ~from.denied) != 0 ||
                     (from.super && !to.super)
               : from.allowed == all_needed(t) && to.allowed != all_needed(t);
}

/* A role's own principal stands for a user that no ACL names. */
static void try_identity(struct access_trial *t, const char *principal,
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
    for (int i = 1; i < t->n_states; i++) {
        lost_last = loses(t, first, access_of(t, &t->states[i], &who));
        lost |= lost_last;
    }
    t->some_lose |= lost;
    t->lose_at_end |= lost_last;
    t->some_keep |= !lost && first.allowed == all_needed(t);
}

static void try_members(struct access_trial *t, const char *network)
{
    for (int state = 0; t->user == NULL && state < t->n_states;
         state += t->n_states - 1) {
        const struct memberships *all = &t->states[state].memberships;
        for (int i = 0; i < all->n; i++) {
            try_identity(t, all->list[i].member, network);
        }
    }
}

void access_trial_run(struct access_trial *t)
{
    json_t *hosts = json_object();
    try_identity(t, "User:*", "*");
    for (int state = 0; state < t->n_states; state += t->n_states - 1) {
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

bool access_trial_is_super(const struct access_trial *t, const char *role)
{
    return is_super(t, WIRE_NULL_STR,
                    (struct name_list){role, strlen(role) + 1});
}
