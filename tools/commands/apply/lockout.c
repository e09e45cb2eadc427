#include "tools/commands/apply/lockout.h"

#include <strings.h>

#include "metadata/security/roles.h"
#include "tools/client/bearer.h"
#include "tools/client/properties.h"
#include "tools/commands/apply/access_order.h"
#include "tools/commands/security/access_trial.h"

/* The ACLs before the first request, and after each of those that change them.
 */
#define STATES (DIFF_ACLS_END - DIFF_ACLS_BEGIN + 1)
#define IN_TWO_RUNS \
    "Change the members of roles in one run, and their ACLs in another."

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

static bool matters(const struct access_trial *t, const struct diff *d,
                    const json_t *cluster_roles, const struct spec_item *item)
{
    if (item->kind == SPEC_ACL) {
        return item->acl.resource == ACL_CLUSTER;
    }
    const char *role = spec_role(item);
    return d->current->no_roles == NULL &&
           (json_object_get(cluster_roles, role) != NULL ||
            access_trial_is_super(t, role));
}

/* Adds or removes the item from the state `first` on. */
static void change_states(struct access_trial *t, int first,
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
static struct diff_step *collect(struct access_trial *t, const struct diff *d)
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

static void judge(const struct access_trial *t, struct diff *d,
                  struct diff_step *step)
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

static void check_access(const struct cli *cli, struct access_trial *t,
                         struct diff *d)
{
    struct diff_step *step = collect(t, d);
    t->has_groups &= bearer_is_configured(cli);
    if (step != NULL) {
        access_trial_run(t);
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
    const char *login = access_trial_login(cli);
    struct access_trial t = access_trial_new(cli, PURPOSE_APPLY, STATES);
    int status = EXIT_DONE;
    for (size_t i = 0; login != NULL && i < diff_count(d, DIFF_SET_USER); i++) {
        if (strcmp(diff_at(d, DIFF_SET_USER, i)->item->name, login) == 0) {
            check_login(cli, diff_at(d, DIFF_SET_USER, i));
        }
    }
    if (may_lock_out(d) && acl_read_settings(cli, &t.settings, &status)) {
        check_access(cli, &t, d);
    }
    access_trial_free(&t);
    return status;
}
