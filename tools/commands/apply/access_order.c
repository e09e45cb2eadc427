#include "tools/commands/apply/access_order.h"

#include <stdlib.h>

enum role_fact {
    HAS_DENY, /* at the start or at the end */
    GAINS_MEMBER,
    LOSES_MEMBER,
    GAINS_ALLOW,
    LOSES_ALLOW,
    ROLE_FACTS
};

/* For each fact, the sorted names of the roles for which it is true. */
struct role_facts {
    struct buffer roles[ROLE_FACTS];
};

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void note(struct role_facts *f, enum role_fact fact,
                 const struct spec_item *item)
{
    const char *role = spec_role(item);
    if (role != NULL) {
        buffer_append(&f->roles[fact], (const void *)&role, sizeof role);
    }
}

static bool holds(const struct role_facts *f, enum role_fact fact,
                  const struct spec_item *item)
{
    const char *role = spec_role(item);
    const struct buffer *b = &f->roles[fact];
    return role != NULL && b->size > 0 &&
           bsearch((const void *)&role, b->data, b->size / sizeof role,
                   sizeof role, by_name) != NULL;
}

static void note_denials(struct role_facts *f, const struct spec *s)
{
    for (size_t i = 0; i < spec_count(s, SPEC_ACL); i++) {
        if (spec_at(s, SPEC_ACL, i)->acl.permission == ACL_DENY) {
            note(f, HAS_DENY, spec_at(s, SPEC_ACL, i));
        }
    }
}

static void note_steps(struct role_facts *f, const struct diff *d,
                       enum diff_action action, enum role_fact of_member,
                       enum role_fact of_allow)
{
    for (size_t i = 0; i < diff_count(d, action); i++) {
        const struct spec_item *item = diff_at(d, action, i)->item;
        if (item->acl.permission == ACL_ALLOW) {
            note(f, item->kind == SPEC_ROLE ? of_member : of_allow, item);
        }
    }
}

static void collect(struct role_facts *f, const struct diff *d)
{
    note_denials(f, d->current);
    note_denials(f, d->wanted);
    note_steps(f, d, DIFF_CREATE_ACL, GAINS_MEMBER, GAINS_ALLOW);
    note_steps(f, d, DIFF_DELETE_ACL, LOSES_MEMBER, LOSES_ALLOW);
    for (enum role_fact fact = 0; fact < ROLE_FACTS; fact++) {
        if (f->roles[fact].size > 0) {
            qsort(f->roles[fact].data, f->roles[fact].size / sizeof(char *),
                  sizeof(char *), by_name);
        }
    }
}

/* Of a membership and an Allow that must not coexist, the membership moves,
 * which leaves the role's other members undisturbed. If the role has a Deny,
 * the member must stay subject to it, so the Allow moves instead. */
static bool must_move(const struct role_facts *f, const struct diff_step *step)
{
    const struct spec_item *item = step->item;
    bool creates = step->wanted != NULL;
    if (item->kind == SPEC_ROLE) {
        return !holds(f, HAS_DENY, item) &&
               holds(f, creates ? LOSES_ALLOW : GAINS_ALLOW, item);
    }
    return item->acl.permission == ACL_ALLOW && holds(f, HAS_DENY, item) &&
           holds(f, creates ? LOSES_MEMBER : GAINS_MEMBER, item);
}

/* If the steps need several requests, restrictions are created first and
 * deleted last. */
enum rank { DENY, RESTRICTED_MEMBER, MEMBER, ALLOW, RANKS };

static int rank_of(const struct role_facts *f, const struct diff_step *step)
{
    const struct spec_item *item = step->item;
    int rank = item->acl.permission == ACL_DENY ? DENY
               : item->kind == SPEC_ACL         ? ALLOW
               : holds(f, HAS_DENY, item)       ? RESTRICTED_MEMBER
                                                : MEMBER;
    return step->wanted != NULL ? rank : RANKS - 1 - rank;
}

static void distribute(const struct role_facts *f, struct diff *d,
                       enum diff_action action, enum diff_action moved)
{
    struct buffer kept = {0};
    for (int rank = 0; rank < RANKS; rank++) {
        for (size_t i = 0; i < diff_count(d, action); i++) {
            const struct diff_step *step = diff_at(d, action, i);
            if (rank_of(f, step) == rank) {
                buffer_append(must_move(f, step) ? &d->steps[moved] : &kept,
                              step, sizeof *step);
            }
        }
    }
    buffer_free(&d->steps[action]);
    d->steps[action] = kept;
}

void access_order_steps(struct diff *d)
{
    struct role_facts f = {0};
    collect(&f, d);
    d->changes_members =
        f.roles[GAINS_MEMBER].size > 0 || f.roles[LOSES_MEMBER].size > 0;
    if (d->changes_members) {
        distribute(&f, d, DIFF_CREATE_ACL, DIFF_CREATE_ACL_LAST);
        distribute(&f, d, DIFF_DELETE_ACL, DIFF_DELETE_ACL_FIRST);
    }
    for (enum role_fact fact = 0; fact < ROLE_FACTS; fact++) {
        buffer_free(&f.roles[fact]);
    }
}

/* ---- resources without an ACL -------------------------------------------- */
/* A step, and the states in which its resource has an ACL, one bit for each. */
struct coverage {
    struct diff_step *step;
    unsigned states;
};

/* A prefix stands for a name that no longer pattern matches. */
static bool is_covered(const struct acls *acls, const struct acl *acl)
{
    char name[ACL_TEXT_MAX + 2];
    snprintf(name, sizeof name, "%s%s", acl->name,
             acl->pattern == ACL_PREFIXED ? "\x01" : "");
    const struct acl_question q = {.user = WIRE_STR("*"),
                                   .host = "*",
                                   .operation = ACL_DESCRIBE,
                                   .resource = (enum acl_resource)acl->resource,
                                   .name = wire_str_of(name)};
    return acls_decide(acls, &q).about;
}

static void note_state(const struct acls *acls, struct coverage *all, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        all[i].states =
            all[i].states << 1 | is_covered(acls, &all[i].step->item->acl);
    }
}

struct diff_step *access_order_uncovered(const struct diff *d)
{
    if (diff_count(d, DIFF_DELETE_ACL_FIRST) == 0 &&
        diff_count(d, DIFF_CREATE_ACL_LAST) == 0) {
        return NULL;
    }
    struct buffer steps = {0};
    struct acls acls = {0};
    for (enum diff_action a = DIFF_ACLS_BEGIN; a < DIFF_ACLS_END; a++) {
        for (size_t i = 0; i < diff_count(d, a); i++) {
            const struct coverage c = {diff_at(d, a, i), 0};
            if (c.step->item->kind == SPEC_ACL) {
                buffer_append(&steps, &c, sizeof c);
            }
        }
    }
    struct coverage *all = (void *)steps.data;
    size_t n = steps.size / sizeof *all;
    for (size_t i = 0; i < spec_count(d->current, SPEC_ACL); i++) {
        acls_add(&acls, &spec_at(d->current, SPEC_ACL, i)->acl);
    }
    note_state(&acls, all, n);
    for (enum diff_action a = DIFF_ACLS_BEGIN; a < DIFF_ACLS_END; a++) {
        for (size_t i = 0; i < diff_count(d, a); i++) {
            const struct diff_step *step = diff_at(d, a, i);
            (step->wanted != NULL ? acls_add : acls_remove)(&acls,
                                                            &step->item->acl);
        }
        note_state(&acls, all, n);
    }
    const unsigned first = 1U << (DIFF_ACLS_END - DIFF_ACLS_BEGIN),
                   ends = first | 1, every = 2 * first - 1;
    struct diff_step *found = NULL;
    for (size_t i = 0; i < n && found == NULL; i++) {
        if ((all[i].states & ends) == ends && all[i].states != every) {
            found = all[i].step;
        }
    }
    acls_clear(&acls);
    buffer_free(&steps);
    return found;
}
