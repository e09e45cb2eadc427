#include "tools/commands/apply/capacity.h"

#include "metadata/limits.h"
#include "tools/commands/apply/load.h"

/* The actions whose steps share a limit, in the order in which they run. */
struct capacity {
    const char *what;
    size_t limit;
    enum diff_action actions[5]; /* ended by DIFF_ACTIONS */
};

static const struct capacity acls = {
    "ACLs",
    LIMIT_ACLS,
    {DIFF_DELETE_ACL_FIRST, DIFF_CREATE_ACL, DIFF_DELETE_ACL,
     DIFF_CREATE_ACL_LAST, DIFF_ACTIONS}};
static const struct capacity configured = {
    "groups, quotas and users with settings",
    LIMIT_CONFIG_RESOURCES,
    {DIFF_CONFIGURE_GROUP, DIFF_SET_QUOTA, DIFF_SET_USER, DIFF_ACTIONS}};

/* Returns the first step that exceeds the limit, or NULL. */
static const struct diff_step *first_excess(const struct diff *d,
                                            const struct capacity *c,
                                            size_t used)
{
    for (const enum diff_action *a = c->actions; *a != DIFF_ACTIONS; a++) {
        for (size_t i = 0; i < diff_count(d, *a); i++) {
            const struct diff_step *step = diff_at(d, *a, i);
            if (step->wanted == NULL) {
                used--;
            } else if (step->current == NULL && ++used > c->limit) {
                return step;
            }
        }
    }
    return NULL;
}

static bool creates_any(const struct diff *d, const struct capacity *c)
{
    for (const enum diff_action *a = c->actions; *a != DIFF_ACTIONS; a++) {
        for (size_t i = 0; i < diff_count(d, *a); i++) {
            if (diff_at(d, *a, i)->current == NULL) {
                return true;
            }
        }
    }
    return false;
}

static int check(const struct cli *cli, const struct diff *d,
                 const struct capacity *c, size_t used)
{
    char why[256];
    const struct diff_step *step = first_excess(d, c, used);
    if (step == NULL) {
        return EXIT_DONE;
    }
    snprintf(why, sizeof why,
             "A cluster can have at most %zu %s, and this one has %zu. Delete "
             "unused ones first, because creations run before pruning.",
             c->limit, c->what, used);
    return spec_fail(cli, EXIT_FAILED, step->item, why);
}

int capacity_check(const struct cli *cli, const struct diff *d)
{
    size_t used = 0;
    int status = check(
        cli, d, &acls,
        spec_count(d->current, SPEC_ACL) + spec_count(d->current, SPEC_ROLE));
    if (status != EXIT_DONE || !creates_any(d, &configured)) {
        return status;
    }
    status = spec_count_configured(cli, d->current, &used);
    return status == EXIT_DONE ? check(cli, d, &configured, used) : status;
}
