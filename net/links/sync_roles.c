/* Decides which members of roles a link copies, and which Allow ACLs it holds
 * back because a role has other members here than on the source.
 *
 * The link copies the members of each role that has an ACL in its scope, unless
 * the role is local: it is in super.users, or has an ACL here that the link
 * would not have copied. Otherwise the source could decide who has permissions
 * beyond the link's resources. The Deny ACLs of a local role reach its missing
 * members through a deny role, which has only those ACLs and members. */
#include <utlist.h>

#include "base/assert.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "net/front.h"
#include "net/links/sync_acls.h"

/* The principal of a placeholder ACL. It matches no client. */
#define PLACEHOLDER "Link:held-back"
#define DENY_ROLE PRINCIPAL_ROLE "link-deny."

struct synced_role {
    char *principal;
    /* From the source's ACLs that are in scope. */
    bool is_selected, denies;
    /* From the ACLs of this cluster. */
    bool is_super, is_in_scope_here, denies_here, denies_out_of_scope;
    bool allows;              /* here or on the source */
    bool has_revoked_grant;   /* which this round removes */
    bool has_revoked_member;  /* which this round removes */
    const char *local_acl;    /* the first that makes the role local */
    const char *local_member; /* the first that the source does not have */
    /* The source's members that cannot be copied. */
    int n_missing;
    const char *first_missing;
    bool misses_group;
    const struct synced_role *deny_role; /* NULL: it has none */
    bool deny_role_is_incomplete;
    /* The Allow ACLs that are held back because of this role. */
    struct held_acls {
        int n;
        const char *first;
    } for_denial, for_member;
    UT_hash_handle hh;
};

/* One of the source's Deny ACLs for a role. */
struct role_denial {
    struct acl acl;
    struct synced_role *role;
    struct role_denial *next;
};

/* ---- the table of roles -------------------------------------------------- */
static struct synced_role *find_role(const struct survey *s,
                                     const char *principal)
{
    struct synced_role *role;
    HASH_FIND(hh, s->acls->roles.by_principal, principal, strlen(principal),
              role);
    return role;
}

/* Returns NULL if the principal is not a role. */
static struct synced_role *add_role(struct survey *s, const char *principal)
{
    const char *name = principal_name(principal, PRINCIPAL_ROLE);
    struct synced_role *role = name != NULL ? find_role(s, principal) : NULL;
    if (name != NULL && role == NULL) {
        role = arena_zalloc(&s->round.arena, sizeof *role);
        role->principal = arena_strdup(&s->round.arena, principal);
        role->is_super =
            name[0] != '\0' &&
            authorizer_has_super(front_authorizer(s->round.shard->broker),
                                 WIRE_NULL_STR,
                                 (struct name_list){name, strlen(name) + 1});
        HASH_ADD_KEYPTR(hh, s->acls->roles.by_principal, role->principal,
                        strlen(role->principal), role);
    }
    return role;
}

void roles_free(struct acl_sync *acls)
{
    HASH_CLEAR(hh, acls->roles.by_principal);
    arena_free(&acls->roles.last_local_texts);
}

static struct acl copy_acl(const struct acl *acl, struct arena *arena)
{
    struct acl copy = *acl;
    copy.name = arena_strdup(arena, acl->name);
    copy.principal = arena_strdup(arena, acl->principal);
    copy.host = arena_strdup(arena, acl->host);
    return copy;
}

static const char *acl_text(struct survey *s, const struct acl *acl)
{
    return survey_text(s, "%s %.50s %s %s:%.50s%s",
                       acl->permission == ACL_ALLOW ? "allow" : "deny",
                       acl->principal, acl_word(acl_operations, acl->operation),
                       acl_word(acl_resources, acl->resource), acl->name,
                       acl->pattern == ACL_PREFIXED ? "*" : "");
}

void roles_note_source_acl(struct survey *s, const struct acl *acl)
{
    struct synced_role *role = add_role(s, acl->principal);
    if (role == NULL) {
        return;
    }
    role->is_selected = true;
    role->allows |= acl->permission == ACL_ALLOW;
    if (acl->permission == ACL_DENY) {
        struct role_denial *d = arena_alloc(&s->round.arena, sizeof *d);
        *d = (struct role_denial){copy_acl(acl, &s->round.arena), role, NULL};
        LL_PREPEND(s->acls->roles.denials, d);
        role->denies = true;
    }
}

/* ---- the roles of this cluster ------------------------------------------- */
static void note_local_acl(struct survey *s, const struct acl *acl)
{
    struct synced_role *role = add_role(s, acl->principal);
    if (role == NULL) {
        return;
    }
    bool in_scope = acl_is_in_scope(s, acl);
    bool denies = acl->permission == ACL_DENY;
    bool is_extra_grant = !denies && !acls_have(&s->acls->source, acl);
    bool is_copied = acls_have(&s->task->copied_acls, acl);
    role->is_in_scope_here |= in_scope;
    role->denies_here |= denies;
    role->allows |= !denies;
    role->denies_out_of_scope |= denies && !in_scope;
    role->has_revoked_grant |= in_scope && is_extra_grant && is_copied;
    if (role->local_acl == NULL &&
        (!in_scope || (is_extra_grant && !is_copied))) {
        role->local_acl = acl_text(s, acl);
    }
}

static void note_local_member(struct survey *s, struct synced_role *role,
                              const struct acl *membership)
{
    if (role != NULL && role->local_member == NULL) {
        role->local_member = survey_text(s, "%.60s", membership->principal);
    }
}

static void note_local_membership(struct survey *s, const struct acl *acl)
{
    /* roles_remove_member handles the copied ones. */
    if (!s->acls->source_has_roles ||
        (!acls_have(&s->acls->source, acl) &&
         !acls_have(&s->task->copied_acls, acl))) {
        note_local_member(s, find_role(s, acl->name), acl);
    }
}

/* The image can change between steps, and no ACL may be missed. So the stage
 * continues after the ACL that it saw last, or starts again if that is gone. */
bool stage_read_local_roles(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct acls *local = image_acls(survey_image(s));
    if (s->acls == NULL || !s->acls->has_roles) {
        return false;
    }
    struct acl *last = &s->acls->roles.last_local;
    int at = last->name != NULL && acls_have(local, last)
                 ? acls_index(local, last) + 1
                 : 0;
    for (int n = 0; n < LIMIT_METADATA_PART && at < local->n; n++, at++) {
        if (acl_is_membership(&local->list[at])) {
            note_local_membership(s, &local->list[at]);
        } else {
            note_local_acl(s, &local->list[at]);
        }
    }
    round->work += LIMIT_METADATA_PART;
    if (at == local->n) {
        return false;
    }
    arena_free(&s->acls->roles.last_local_texts);
    *last = copy_acl(&local->list[at - 1], &s->acls->roles.last_local_texts);
    return true;
}

/* ---- members ------------------------------------------------------------- */
static bool copies_members(const struct survey *s,
                           const struct synced_role *role)
{
    return s->acls->has_roles && !role->is_super && role->local_acl == NULL;
}

/* A removal must not lift a Deny ACL beyond the link's resources. */
static bool removes_members(const struct synced_role *role)
{
    return !role->is_super && !role->denies_out_of_scope;
}

bool roles_remove_member(struct survey *s, const struct acl *membership)
{
    struct synced_role *role = add_role(s, membership->name);
    ASSERT(role != NULL);
    if (!removes_members(role)) {
        note_local_member(s, role, membership);
        return false;
    }
    bool is_denied = role->denies || role->denies_here;
    role->has_revoked_member |= is_denied;
    (void)acls_add(&s->acls->changes[is_denied ? PHASE_REMOVE_DENIED_MEMBERS
                                               : PHASE_REMOVE_MEMBERS],
                   membership);
    return true;
}

bool roles_membership_is_in_scope(struct survey *s, const struct acl *acl)
{
    const struct synced_role *role = s->acls->source_has_roles &&
                                             s->acls->has_roles &&
                                             acl_is_membership(acl)
                                         ? find_role(s, acl->name)
                                         : NULL;
    return role != NULL && (role->is_selected || role->is_in_scope_here);
}

static bool is_member_here(const struct survey *s, const struct acl *membership)
{
    return s->acls->has_roles &&
           acls_have(image_acls(survey_image(s)), membership);
}

static bool has_deny_role(const struct synced_role *role)
{
    return role->deny_role != NULL && !role->deny_role_is_incomplete;
}

static void plan_member(struct survey *s, struct synced_role *role,
                        const struct acl *membership)
{
    struct acl_sync *acls = s->acls;
    if (copies_members(s, role)) {
        (void)acls_add(&s->task->copied_acls, membership);
    }
    if (is_member_here(s, membership)) {
        return;
    }
    if (copies_members(s, role)) {
        (void)acls_add(&acls->changes[role->denies ? PHASE_ADD_DENIED_MEMBERS
                                                   : PHASE_ADD_MEMBERS],
                       membership);
        /* The new member must not get what the role has lost on the source. */
        acls->only_restricts |= role->has_revoked_grant;
        return;
    }
    if (role->n_missing++ == 0) {
        role->first_missing = survey_text(s, "%.60s", membership->principal);
    }
    role->misses_group |=
        principal_name(membership->principal, PRINCIPAL_GROUP) != NULL;
    acls->roles.lacks_denied_members |= role->denies && !has_deny_role(role);
}

/* The next of the source's ACLs, or NULL. A stage for roles has nothing to do
 * if no ACL names one. */
static const struct acl *next_of_source(struct survey *s)
{
    return s->acls != NULL && s->acls->roles.by_principal != NULL &&
                   s->round.cursor < s->acls->source.n
               ? &s->acls->source.list[s->round.cursor++]
               : NULL;
}

bool stage_plan_members(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct acl *acl = next_of_source(s);
    if (acl != NULL && s->acls->source_has_roles && acl_is_membership(acl)) {
        struct synced_role *role = find_role(s, acl->name);
        if (role != NULL && role->is_selected) {
            plan_member(s, role, acl);
        }
    }
    return acl != NULL;
}

/* ---- deny roles ---------------------------------------------------------- */
/* Syncs a restriction as if the source had it, so that it goes when it is no
 * longer needed. Returns false if there are too many. */
static bool add_restriction(struct survey *s, const struct acl *acl)
{
    (void)acls_add(&s->acls->restrictions, acl);
    (void)acls_add(&s->task->copied_acls, acl);
    if (!acls_have(image_acls(survey_image(s)), acl)) {
        (void)acls_add(&s->acls->changes[PHASE_ADD_DENIALS], acl);
    }
    return acls_have(&s->acls->restrictions, acl);
}

/* Returns NULL if a member of the deny role would gain something. */
static const struct synced_role *deny_role_of(struct survey *s,
                                              const struct synced_role *role)
{
    const char *principal =
        arena_printf(&s->round.arena, DENY_ROLE "%s",
                     principal_name(role->principal, PRINCIPAL_ROLE));
    const struct synced_role *deny_role = add_role(s, principal);
    return deny_role->allows || deny_role->is_super ||
                   strlen(principal) > ACL_TEXT_MAX
               ? NULL
               : deny_role;
}

bool stage_plan_deny_members(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct acl *acl = next_of_source(s);
    if (acl == NULL || !s->acls->source_has_roles || !s->acls->has_roles ||
        !acl_is_membership(acl) || is_member_here(s, acl)) {
        return acl != NULL;
    }
    struct synced_role *role = find_role(s, acl->name);
    if (role == NULL || !role->denies || copies_members(s, role)) {
        return true;
    }
    if (role->deny_role == NULL && !role->deny_role_is_incomplete) {
        role->deny_role = deny_role_of(s, role);
    }
    struct acl member = *acl;
    if (role->deny_role != NULL) {
        member.name = role->deny_role->principal;
    }
    role->deny_role_is_incomplete |=
        role->deny_role == NULL || !add_restriction(s, &member);
    return true;
}

bool stage_plan_deny_acls(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct acl *acl = next_of_source(s);
    struct synced_role *role = acl != NULL && acl->permission == ACL_DENY
                                   ? find_role(s, acl->principal)
                                   : NULL;
    if (role != NULL && role->deny_role != NULL && acl_is_in_scope(s, acl)) {
        struct acl denial = *acl;
        denial.principal = role->deny_role->principal;
        role->deny_role_is_incomplete |= !add_restriction(s, &denial);
    }
    return acl != NULL;
}

/* ---- Allow ACLs that are held back --------------------------------------- */
/* Whether the Allow ACL can apply to a member of the role who is missing here.
 * Any user can be in a group. */
static bool can_reach_missing(const struct survey *s,
                              const struct synced_role *role,
                              const struct acl *grant)
{
    const char *user = principal_name(grant->principal, PRINCIPAL_USER);
    if (user == NULL) {
        return s->acls->has_roles && find_role(s, grant->principal) != NULL &&
               strcmp(grant->principal, role->principal) != 0;
    }
    if (role->misses_group || strcmp(user, "*") == 0) {
        return true;
    }
    struct arena arena = {0};
    const struct acl membership =
        role_membership(principal_name(role->principal, PRINCIPAL_ROLE),
                        grant->principal, &arena);
    bool is_missing = acls_have(&s->acls->source, &membership) &&
                      !is_member_here(s, &membership);
    arena_free(&arena);
    return is_missing;
}

/* A role whose Deny ACL limits `grant` on the source, but would not here. */
static struct synced_role *find_unenforced_denial(struct survey *s,
                                                  const struct acl *grant)
{
    const struct role_denial *d =
        s->acls->roles.lacks_denied_members ? s->acls->roles.denials : NULL;
    for (int n = 1; d != NULL; d = d->next, n++) {
        s->round.work += n % 64 == 0;
        if (d->role->n_missing > 0 && !has_deny_role(d->role) &&
            plan_denial_limits(&d->acl, grant) &&
            can_reach_missing(s, d->role, grant)) {
            return d->role;
        }
    }
    return NULL;
}

/* With allow.everyone.if.no.acl.found, a resource whose only ACL is held back
 * would be open to everyone. An ACL that matches no client keeps it closed. */
static void keep_closed(struct survey *s, const struct acl *grant)
{
    static char principal[] = PLACEHOLDER, host[] = "*";
    const struct acl placeholder = {.resource = grant->resource,
                                    .pattern = grant->pattern,
                                    .operation = ACL_ALL,
                                    .permission = ACL_DENY,
                                    .name = grant->name,
                                    .principal = principal,
                                    .host = host};
    if (!broker_config_bool(broker_static_config(s->round.shard->broker),
                            "allow.everyone.if.no.acl.found")) {
        return;
    }
    (void)add_restriction(s, &placeholder);
    (void)acls_remove(&s->acls->changes[PHASE_REMOVE_DENIALS], &placeholder);
}

static void count_held(struct survey *s, struct held_acls *held,
                       const struct acl *grant)
{
    if (held->n++ == 0) {
        held->first = acl_text(s, grant);
    }
}

static void judge_grant(struct survey *s, const struct acl *grant)
{
    struct acls *changes = s->acls->changes;
    bool is_new = acls_have(&changes[PHASE_ADD_GRANTS], grant);
    struct synced_role *own = is_new ? find_role(s, grant->principal) : NULL;
    struct synced_role *denier = find_unenforced_denial(s, grant);
    if (denier != NULL && acl_is_in_scope(s, grant)) {
        count_held(s, &denier->for_denial, grant);
        if (!is_new) {
            (void)acls_add(&changes[PHASE_WITHDRAW_GRANTS], grant);
        }
    } else if (own != NULL && own->local_member != NULL) {
        count_held(s, &own->for_member, grant);
    } else if ((own != NULL && own->has_revoked_member) ||
               (is_new && s->acls->only_restricts)) {
        acl_sync_defer(s);
    } else {
        return;
    }
    (void)acls_remove(&changes[PHASE_ADD_GRANTS], grant);
    keep_closed(s, grant);
}

bool stage_hold_back_grants(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct acl *acl = next_of_source(s);
    if (acl != NULL && acl->permission == ACL_ALLOW &&
        acl->resource != ACL_USER) {
        judge_grant(s, acl);
    }
    return acl != NULL;
}

/* ---- notices ------------------------------------------------------------- */
static const char *why_not_copied(struct survey *s,
                                  const struct synced_role *role)
{
    if (!s->acls->has_roles) {
        return "this cluster's upgrade is not finalized. Run `flotilla cluster "
               "finalize`";
    }
    return survey_text(
        s, "%s. Add them with `flotilla role add`",
        role->is_super
            ? "the role is in this cluster's super.users"
            : survey_text(s, "the role has a local ACL (%s)", role->local_acl));
}

static void report_role(struct survey *s, const struct synced_role *role)
{
    const struct wire_str name =
        wire_str_of(principal_name(role->principal, PRINCIPAL_ROLE));
    if (role->n_missing > 0) {
        survey_notice(s, !s->acls->has_roles, "role", name,
                      "%d member(s), such as %s, are not copied, because %s.",
                      role->n_missing, role->first_missing,
                      why_not_copied(s, role));
    }
    if (has_deny_role(role)) {
        survey_notice(
            s, false, "role", name,
            "Its Deny ACLs apply to the missing members through the "
            "role %s.",
            principal_name(role->deny_role->principal, PRINCIPAL_ROLE));
    }
    if (role->for_denial.n > 0) {
        survey_notice(s, true, "role", name,
                      "%d ACL(s), such as `%s`, are held back, because a Deny "
                      "ACL of this role limits them, and members of the role "
                      "are missing here.",
                      role->for_denial.n, role->for_denial.first);
    }
    if (role->for_member.n > 0) {
        survey_notice(s, true, "role", name,
                      "%d ACL(s), such as `%s`, are held back, because %s is a "
                      "member only in this cluster. Remove that member, or "
                      "create the ACLs with `flotilla acl allow`.",
                      role->for_member.n, role->for_member.first,
                      role->local_member);
    }
}

bool stage_report_roles(struct round *round)
{
    struct survey *s = survey_of(round);
    if (s->acls == NULL) {
        return false;
    }
    struct synced_role *role = round->cursor++ == 0
                                   ? s->acls->roles.by_principal
                                   : s->acls->roles.next;
    if (role != NULL) {
        report_role(s, role);
        s->acls->roles.next = role->hh.next;
    }
    return role != NULL;
}
