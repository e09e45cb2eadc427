/* One round's state of the ACL sync, shared by sync_acls.c and sync_roles.c. */
#ifndef NET_LINKS_SYNC_ACLS_H
#define NET_LINKS_SYNC_ACLS_H

#include "net/links/sync_impl.h"
#include "schema/describe_acls.h"
#include "schema/describe_audit.h"

/* The order of a round's changes. It keeps the states in between from allowing
 * what the source denies both before and after its own changes. Allow ACLs are
 * added before others are removed, because allow.everyone.if.no.acl.found would
 * open a resource that has none. */
enum acl_phase {
    PHASE_ADD_DENIALS,
    PHASE_WITHDRAW_GRANTS,    /* those that a role's Deny cannot limit here */
    PHASE_ADD_DENIED_MEMBERS, /* the members of roles that have a Deny ACL */
    PHASE_REMOVE_MEMBERS,
    PHASE_ADD_GRANTS,
    PHASE_REMOVE_GRANTS,
    PHASE_ADD_MEMBERS,
    PHASE_REMOVE_DENIED_MEMBERS,
    PHASE_REMOVE_DENIALS,
    ACL_PHASES
};

struct acl_sync {
    bool source_has_roles, has_roles; /* by the two clusters' feature levels */
    const struct describe_acls_response *response;
    int next;           /* index of the next ACL within the current resource */
    struct acls source; /* all ACLs in the response */
    /* The link's own: deny roles, and placeholders for held back ACLs. */
    struct acls restrictions;

    struct acls changes[ACL_PHASES];
    enum acl_phase phase;
    /* Either skips the phases that can grant access, until the next round. */
    bool only_restricts, has_failed;

    struct {
        struct synced_role *by_principal; /* uthash */
        struct synced_role *next;         /* a stage's position */
        struct acl last_local;            /* a stage's position in the image */
        struct arena last_local_texts;
        struct role_denial *denials;
        bool lacks_denied_members;
    } roles;

    int n_local_only;
    const char *first_local_only;
    bool has_local_member;
    struct acls grants; /* the local-only ACLs that allow access */
    uint64_t grants_fingerprint;
    const struct describe_audit_response *audit; /* The source's audit log. */
};

/* ---- sync_acls.c ---- */
/* Whether the ACL is on a resource of the link. False for a membership. */
bool acl_is_in_scope(struct survey *s, const struct acl *acl);
/* Notes that a change is left to the next round, which then follows soon. */
void acl_sync_defer(struct survey *s);

/* ---- sync_roles.c ---- */
/* Call for each of the source's ACLs that is in scope. */
void roles_note_source_acl(struct survey *s, const struct acl *acl);
/* Plans the removal of a copied membership that the source no longer has.
 * Returns false if the link may not remove it. */
bool roles_remove_member(struct survey *s, const struct acl *membership);
/* Whether the ACL is a membership of a role that has an ACL in scope. */
bool roles_membership_is_in_scope(struct survey *s, const struct acl *acl);
void roles_free(struct acl_sync *acls);

#endif
