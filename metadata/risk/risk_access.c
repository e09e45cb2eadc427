/* The changes that grant access without an ACL that says so. */
#include "metadata/risk/risk.h"

#include "metadata/security/roles.h"

/* ---- roles --------------------------------------------------------------- */
const char *risk_role_named_by(const struct acl *acl)
{
    if (acl_is_membership(acl)) {
        return acl->name;
    }
    return principal_name(acl->principal, PRINCIPAL_ROLE) != NULL
               ? acl->principal
               : NULL;
}

static void count_acl(struct risk_acls *list, const struct acl *acl)
{
    if (list->n < RISK_ACLS_SHOWN) {
        list->first[list->n] = acl;
    }
    list->n++;
}

void risk_role_count(struct risk_role *role, const struct acl *acl)
{
    if (acl_is_membership(acl)) {
        role->n_members++;
        return;
    }
    count_acl(&role->acls, acl);
    if (acl->permission == ACL_DENY) {
        count_acl(&role->denies, acl);
    }
}

struct risk_role risk_role_of(const struct acls *acls, const char *principal)
{
    struct risk_role role = {.principal = principal};
    for (int i = 0; i < acls->n; i++) {
        const char *named = risk_role_named_by(&acls->list[i]);
        if (named != NULL && strcmp(named, principal) == 0) {
            risk_role_count(&role, &acls->list[i]);
        }
    }
    return role;
}

/* "allow read topic:pay.*, deny write topic:pay and 2 more" */
static const char *list_acls(const struct risk_acls *acls, struct arena *arena)
{
    const char *list = "";
    for (int i = 0; i < acls->n && i < RISK_ACLS_SHOWN; i++) {
        const struct acl *acl = acls->first[i];
        bool named = acl->resource != ACL_CLUSTER;
        list = arena_printf(
            arena, "%s%s%s %s %s%s%s%s", list, i > 0 ? ", " : "",
            acl->permission == ACL_DENY ? "deny" : "allow",
            acl_word(acl_operations, acl->operation),
            acl_word(acl_resources, acl->resource), named ? ":" : "",
            named ? acl->name : "", acl->pattern == ACL_PREFIXED ? "*" : "");
    }
    return acls->n > RISK_ACLS_SHOWN
               ? arena_printf(arena, "%s and %d more", list,
                              acls->n - RISK_ACLS_SHOWN)
               : list;
}

void risk_of_super_member(struct risks *out, const struct acl *membership)
{
    bool is_group =
        principal_name(membership->principal, PRINCIPAL_GROUP) != NULL;
    risk_add(out, RISK_ACCESS, NULL,
             arena_printf(out->arena,
                          "This makes %s%s a super user, because super.users "
                          "lists the role %s.",
                          is_group ? "everyone in " : "", membership->principal,
                          membership_role(membership)));
}

void risk_of_first_member(struct risks *out, const struct acl *membership,
                          const struct risk_role *role)
{
    if (role->n_members == 0 && role->acls.n > 0) {
        risk_add(
            out, RISK_ACCESS, NULL,
            arena_printf(out->arena,
                         "%s is the first member of the role %s, so the "
                         "role's stored ACLs begin to apply: %s.",
                         membership->principal, membership_role(membership),
                         list_acls(&role->acls, out->arena)));
    }
}

static void assess_member_removal(struct risks *out,
                                  const struct acl *membership,
                                  const struct risk_role *role)
{
    if (role != NULL && role->denies.n > 0) {
        risk_add(
            out, RISK_ACCESS, NULL,
            arena_printf(out->arena,
                         "This removes %s from the role %s, which has a "
                         "Deny (%s). That grants the permission at once, "
                         "if another ACL allows it.",
                         membership->principal, membership_role(membership),
                         list_acls(&role->denies, out->arena)));
    }
}

static void assess_role_deny_removal(struct risks *out,
                                     const struct risk_role *role)
{
    if (role->n_members > 0) {
        risk_add(out, RISK_ACCESS, NULL,
                 arena_printf(out->arena,
                              "Removing a Deny grants this permission to the "
                              "members of the role %s at once, if another ACL "
                              "allows it.",
                              principal_name(role->principal, PRINCIPAL_ROLE)));
    }
}

/* ---- removed ACLs -------------------------------------------------------- */
/* Whether a resource that the ACL matches is left without ACLs. A pattern is
 * tested with a name that no narrower ACL is likely to match. */
static bool uncovers(const struct acl *acl, const struct acls *remaining,
                     struct arena *arena)
{
    bool prefixed = acl->pattern == ACL_PREFIXED;
    const char *name = prefixed ? arena_printf(arena, "%s\1", acl->name)
                       : strcmp(acl->name, "*") == 0 ? "\1"
                                                     : acl->name;
    const struct acl_question q = {.user = WIRE_STR(""),
                                   .host = "",
                                   .operation = ACL_DESCRIBE,
                                   .resource = acl->resource,
                                   .name = wire_str_of(name)};
    return !acls_decide(remaining, &q).about;
}

static void report_deny_removal(struct risks *out)
{
    risk_add(out, RISK_ACCESS, NULL,
             "Removing a Deny grants this permission at once, if another ACL "
             "allows it.");
}

void risk_of_unread_acl_removal(struct risks *out, bool may_be_deny, bool open)
{
    if (may_be_deny) {
        report_deny_removal(out);
    }
    if (open) {
        risk_add(out, RISK_ACCESS, NULL,
                 "This may be the resource's last ACL. With "
                 "allow.everyone.if.no.acl.found=true, every user then gets "
                 "full access to it.");
    }
}

void risk_of_acl_removal(struct risks *out, const struct acl *acl,
                         const struct risk_role *role,
                         const struct acls *remaining)
{
    if (acl_is_membership(acl)) {
        assess_member_removal(out, acl, role);
        return;
    }
    if (acl->permission == ACL_DENY && role != NULL) {
        assess_role_deny_removal(out, role);
    } else if (acl->permission == ACL_DENY) {
        report_deny_removal(out);
    }
    if (remaining != NULL && uncovers(acl, remaining, out->arena)) {
        risk_add(out, RISK_ACCESS, NULL,
                 "The resource is left without ACLs. With "
                 "allow.everyone.if.no.acl.found=true, every user gets full "
                 "access to it.");
    }
}
