/* Restores ACLs and the members of roles. */
#include "metadata/security/roles.h"
#include "net/api/security/acl_wire.h"
#include "tools/commands/backup/restore.h"
#include "tools/query/role_support.h"

/* Denials and the members to whom they apply come before grants, so an
 * interruption allows nothing extra. ACLs of the cluster come last, because
 * they may lock this command out. */
enum rank {
    RANK_DENIAL,
    RANK_MEMBER,
    RANK_GRANT,
    RANK_CLUSTER_DENIAL,
    RANK_CLUSTER_GRANT,
    /* An ACL on a role that was not a membership when the snapshot was taken.
     * It had no effect, and is not restored. */
    RANK_SKIPPED
};

static enum rank rank_of(const struct backup_manifest *m, const struct acl *acl)
{
    bool allows = acl->permission == ACL_ALLOW;
    if (acl_is_membership(acl)) {
        return m->has_members ? RANK_MEMBER : RANK_SKIPPED;
    }
    if (membership_problem(acl) != NULL) {
        return RANK_SKIPPED;
    }
    if (acl->resource == ACL_CLUSTER) {
        return allows ? RANK_CLUSTER_GRANT : RANK_CLUSTER_DENIAL;
    }
    return allows ? RANK_GRANT : RANK_DENIAL;
}

/* Counts the ACLs of one kind. */
struct tally {
    int n;
    struct acl first;
};

static void count(struct tally *tally, const struct acl *acl)
{
    if (tally->n++ == 0) {
        tally->first = *acl;
    }
}

static void warn_of_changed_meaning(struct restore *r)
{
    const struct backup_manifest *m = &r->manifest;
    struct tally skipped = {0}, of_roles = {0};
    struct arena texts = {0};
    for (int32_t i = 0; i < m->n_acls; i++) {
        const struct acl acl = manifest_acl(&m->acls[i], &texts);
        if (rank_of(m, &acl) == RANK_SKIPPED) {
            count(&skipped, &acl);
        } else if (principal_name(acl.principal, PRINCIPAL_ROLE) != NULL) {
            count(&of_roles, &acl);
        }
    }
    if (skipped.n > 0) {
        cli_fail(r->brokers.cli, EXIT_DONE,
                 "Warning: %d ACL(s), such as one for %s on user:%s, are not "
                 "restored. They had no effect, and names that begin with "
                 "\"Role:\" are now reserved for the members of roles.",
                 skipped.n, skipped.first.principal, skipped.first.name);
    }
    if (of_roles.n > 0 && !m->has_members) {
        cli_fail(r->brokers.cli, EXIT_DONE,
                 "Warning: %d ACL(s) name a role, such as %s, but the snapshot "
                 "has no members of roles. These ACLs will apply to the roles' "
                 "members in this cluster. Check them with `flotilla role "
                 "list`.",
                 of_roles.n, of_roles.first.principal);
    }
    arena_free(&texts);
}

bool restore_check_roles(struct restore *r)
{
    if (r->manifest.has_members &&
        brokers_level(&r->brokers) < LEVEL_ACL_ROLES) {
        return brokers_fail(
            &r->brokers, EXIT_REFUSED,
            "The snapshot has roles, which need feature level %d "
            "(UNSUPPORTED_VERSION). Upgrade all brokers and run `flotilla "
            "cluster finalize`, or restore topics without ACLs with --topic.",
            (int)LEVEL_ACL_ROLES);
    }
    warn_of_changed_meaning(r);
    return true;
}

/* Warns of each role in `joined` that has ACLs only in the cluster. The preview
 * covers the roles that have no members there. */
static void warn_of_other_acls(const struct cli *cli, json_t *joined,
                               const struct acls *stored,
                               const struct acls *restored)
{
    struct arena arena = {0};
    for (int i = 0; i < stored->n; i++) {
        const struct acl *acl = &stored->list[i];
        if (json_object_get(joined, acl->principal) == NULL ||
            acls_have(restored, acl)) {
            continue;
        }
        json_object_del(joined, acl->principal);
        if (risk_role_of(stored, acl->principal).n_members > 0) {
            cli_fail(cli, EXIT_DONE,
                     "Warning: The restored members of role %s also get its "
                     "ACLs in this cluster, which differ from the snapshot's. "
                     "See `flotilla role describe %s`.",
                     principal_name(acl->principal, PRINCIPAL_ROLE),
                     output_word(&arena, acl->principal));
        }
    }
    arena_free(&arena);
}

void restore_show_member_risks(struct restore *r)
{
    const struct cli *cli = r->brokers.cli;
    const struct backup_manifest *m = &r->manifest;
    struct acls stored = {0}, restored = {0};
    bool has_groups = false;
    if (!m->has_members) {
        return;
    }
    json_t *joined = json_object();
    client_restart_timeout();
    (void)role_try_acls(cli, acl_describe_request(NULL), &stored);
    for (int32_t i = 0; i < m->n_acls; i++) {
        const struct acl acl = manifest_acl(&m->acls[i], &r->arena);
        acls_add(&restored, &acl);
        if (rank_of(m, &acl) == RANK_MEMBER && !acls_have(&stored, &acl)) {
            risks_add_acl(&r->member_risks, PREVIEW_ADD_ACL, &acl);
            json_object_set_new_nocheck(joined, acl.name, json_true());
            has_groups |=
                principal_name(acl.principal, PRINCIPAL_GROUP) != NULL;
        }
    }
    risks_show(cli, &r->member_risks);
    warn_of_other_acls(cli, joined, &stored, &restored);
    if (has_groups) {
        role_warn_of_groups(cli);
    }
    json_decref(joined);
    acls_clear(&stored);
    acls_clear(&restored);
}

/* Returns the number of ACLs in `out`, and of the memberships among them in
 * `n_members`. */
static int32_t order_acls(struct restore *r,
                          struct create_acls_request_creation *out,
                          int32_t *n_members)
{
    const struct backup_manifest *m = &r->manifest;
    struct acl *all = arena_array(&r->arena, (size_t)m->n_acls, sizeof *all);
    int32_t n = 0;
    for (int32_t i = 0; i < m->n_acls; i++) {
        all[i] = manifest_acl(&m->acls[i], &r->arena);
    }
    *n_members = 0;
    for (enum rank rank = 0; rank < RANK_SKIPPED; rank++) {
        for (int32_t i = 0; i < m->n_acls; i++) {
            if (rank_of(m, &all[i]) == rank) {
                out[n++] = acl_to_wire(&all[i]);
                *n_members += rank == RANK_MEMBER;
            }
        }
    }
    return n;
}

bool restore_acls(struct restore *r)
{
    struct create_acls_request in = {
        .creations = arena_array(&r->arena, (size_t)r->manifest.n_acls,
                                 sizeof *in.creations)};
    struct create_acls_response out;
    const struct exchange x = {API_CREATE_ACLS, 3, &in, &out};
    int32_t n_members;
    int32_t n = order_acls(r, in.creations, &n_members);
    for (int32_t left = n; left > 0; left -= in.n_creations) {
        in.creations += in.n_creations;
        in.n_creations = (left - 1) % LIMIT_METADATA_ITEMS +
                         1; /* only the first request may be short */
        int16_t error = brokers_request(&r->brokers, WIRE_NULL_STR, &x);
        if (error == KAFKA_SECURITY_DISABLED) {
            r->incomplete = true;
            cli_fail(r->brokers.cli, EXIT_PARTLY,
                     "The ACLs were not restored, because the cluster has no "
                     "authorizer (SECURITY_DISABLED). Set "
                     "authorizer.class.name, and run the command again.");
            return true;
        }
        if (!brokers_check(&r->brokers, error, WIRE_NULL_STR,
                           "restore the ACLs")) {
            return false;
        }
    }
    r->acls = n - n_members;
    r->role_members = n_members;
    return true;
}
