/* A membership is stored as an ACL (metadata/security/roles.h), so these
 * commands send Kafka's ACL requests. */
#include "tools/commands/security/role_command.h"

#include <sys/param.h>

#include "base/mem.h"
#include "metadata/limits.h"
#include "metadata/security/acl_input.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "net/api/security/acl_wire.h"
#include "schema/delete_acls.h"
#include "tools/cli/row.h"
#include "tools/client/bearer.h"
#include "tools/client/request.h"
#include "tools/commands/security/access_trial.h"
#include "tools/query/permissions.h"
#include "tools/query/risks.h"
#include "tools/query/role_support.h"

#define NOT_CHANGED "The role was not changed"

const struct cli_option role_member_options[] = {CLI_CLIENT_OPTIONS,
                                                 CLI_CONFIRM_OPTIONS,
                                                 CLI_OUTPUT_OPTION,
                                                 CLI_WAIT_OPTION,
                                                 {0}};
#define MEMBERS                                                              \
    "A MEMBER is a user (NAME or User:NAME), or a group in an OAuth token\n" \
    "(Group:NAME). The change also applies to open connections. It needs\n"  \
    "confirmation only if it may take away your permission to change roles.\n"
const char role_add_more[] = MEMBERS
    "Members get the ACLs of Role:ROLE, which this command shows.\n"
    "Examples:\n"
    "  flotilla acl allow Role:billing read 'topic:billing.*'\n"
    "  flotilla role add billing alice Group:Finance\n";
const char role_remove_more[] = MEMBERS
    "The role keeps its ACLs. The exit status is 3 if none of the names is a\n"
    "member, and 5 if only some are.\n"
    "Example:\n"
    "  flotilla role remove billing alice\n";
const char role_delete_more[] =
    "Removes the role's members and ACLs. It does not change super.users.\n"
    "A large role is deleted in parts: its allows, then its members, then its\n"
    "denies. If the command is interrupted, run it again.\n";

/* The state of a command for one role. */
struct role_call {
    const struct cli *cli;
    struct arena arena;
    const char *name;
    struct acls stored;    /* all that the cluster has */
    struct buffer changes; /* of struct acl: to create, or to delete */
    struct risk_preview preview;
};

static void call_free(struct role_call *c)
{
    risks_free(&c->preview);
    buffer_free(&c->changes);
    acls_clear(&c->stored);
    arena_free(&c->arena);
}

static int n_changes(const struct role_call *c)
{
    return (int)(c->changes.size / sizeof(struct acl));
}

static struct acl *change_at(const struct role_call *c, int i)
{
    return (struct acl *)(void *)c->changes.data + i;
}

/* The role that an ACL or a membership belongs to, or NULL. */
static const char *role_of(const struct acl *acl)
{
    return acl_is_membership(acl)
               ? membership_role(acl)
               : principal_name(acl->principal, PRINCIPAL_ROLE);
}

static bool is_of_role(const struct acl *acl, const char *role)
{
    return role_of(acl) != NULL && strcmp(role_of(acl), role) == 0;
}

/* ---- arguments ----------------------------------------------------------- */
static struct role_call call_begin(const struct cli *cli)
{
    cli_output(cli);
    return (struct role_call){.cli = cli,
                              .name = acl_input_role(cli_argument(cli, 0))};
}

/* Reads the members into `changes`, each once. Those in `stored` are valid. */
static void read_members(struct role_call *c)
{
    struct acls seen = {0};
    int n = cli_n_arguments(c->cli);
    if (n < 2 || n > LIMIT_METADATA_ITEMS + 1) {
        cli_usage(c->cli, "Specify a role, and 1 to %d members.",
                  LIMIT_METADATA_ITEMS);
    }
    for (int i = 1; i < n; i++) {
        struct acl acl;
        const char *why = acl_input_member(
            cli_argument(c->cli, 0), cli_argument(c->cli, i), &acl, &c->arena);
        if (why != NULL &&
            !(acl_is_membership(&acl) && acls_have(&c->stored, &acl))) {
            cli_usage(c->cli, "%s", why);
        }
        if (acls_add(&seen, &acl)) {
            buffer_append(&c->changes, &acl, sizeof acl);
        }
    }
    acls_clear(&seen);
}

/* ---- requests ------------------------------------------------------------ */
static int check_result(const struct role_call *c, int status, int16_t code,
                        struct wire_str message)
{
    return status != EXIT_DONE || code == KAFKA_NONE
               ? status
               : admin_rejected(c->cli, "The request was rejected", code,
                                message);
}

static int check_count(const struct role_call *c, int n_results, int n)
{
    return n_results == n
               ? EXIT_DONE
               : cli_fail(c->cli, EXIT_FAILED,
                          "The broker's response is incomplete. Check the "
                          "result with `flotilla role describe`.");
}

static int create_all(struct role_call *c)
{
    int status, n = n_changes(c);
    const struct create_acls_request in = {
        arena_array(&c->arena, (size_t)n, sizeof *in.creations), n};
    struct create_acls_response out;
    for (int i = 0; i < n; i++) {
        in.creations[i] = acl_to_wire(change_at(c, i));
    }
    if (!admin_call(c->cli, API_CREATE_ACLS, ACL_API_VERSION, NOT_CHANGED, &in,
                    NULL, &out, &status)) {
        return status;
    }
    status = check_count(c, out.n_results, n);
    for (int i = 0; i < out.n_results; i++) {
        status = check_result(c, status, out.results[i].error_code,
                              out.results[i].error_message);
    }
    return status;
}

static int delete_batch(struct role_call *c, int first, int n)
{
    const struct delete_acls_request in = {
        arena_array(&c->arena, (size_t)n, sizeof *in.filters), n};
    struct delete_acls_response out;
    int status;
    for (int i = 0; i < n; i++) {
        in.filters[i] = acl_exact_filter(change_at(c, first + i));
    }
    if (!admin_call(c->cli, API_DELETE_ACLS, ACL_API_VERSION, NOT_CHANGED, &in,
                    NULL, &out, &status)) {
        return status;
    }
    status = check_count(c, out.n_filter_results, n);
    for (int i = 0; i < out.n_filter_results; i++) {
        const struct delete_acls_response_filter_result *r =
            &out.filter_results[i];
        status = check_result(c, status, r->error_code, r->error_message);
        for (int k = 0; k < r->n_matching_acls; k++) {
            status = check_result(c, status, r->matching_acls[k].error_code,
                                  r->matching_acls[k].error_message);
        }
    }
    return status;
}

static int delete_all(struct role_call *c)
{
    int status = EXIT_DONE;
    for (int i = 0; i < n_changes(c) && status == EXIT_DONE;
         i += LIMIT_METADATA_ITEMS) {
        status =
            delete_batch(c, i, MIN(n_changes(c) - i, LIMIT_METADATA_ITEMS));
    }
    return status;
}

static void show_risks(struct role_call *c, enum preview_operation operation)
{
    for (int i = 0; i < n_changes(c); i++) {
        risks_add_acl(&c->preview, operation, change_at(c, i));
    }
    risks_show(c->cli, &c->preview);
}

static int execute(struct role_call *c, int (*send)(struct role_call *c))
{
    return cli_has(c->cli, "dry-run")
               ? permissions_to_alter(c->cli, EXIT_FAILED)
               : send(c);
}

/* ---- lockouts ------------------------------------------------------------ */
static bool is_group(const struct acl *acl)
{
    return acl_is_membership(acl) &&
           principal_name(acl->principal, PRINCIPAL_GROUP) != NULL;
}

/* `cluster_roles` is the set of the roles that have an ACL on the cluster. */
static bool matters(const struct access_trial *t, const json_t *cluster_roles,
                    const struct acl *acl)
{
    return acl_is_membership(acl)
               ? json_object_get(cluster_roles, acl->name) != NULL ||
                     access_trial_is_super(t, membership_role(acl))
               : acl->resource == ACL_CLUSTER;
}

/* Returns false if no change matters to the permissions on the cluster. */
static bool fill_states(const struct role_call *c, bool adds,
                        struct access_trial *t)
{
    json_t *roles = json_object();
    bool changes = false;
    for (int i = 0; i < c->stored.n; i++) {
        if (c->stored.list[i].resource == ACL_CLUSTER) {
            json_object_set_new_nocheck(roles, c->stored.list[i].principal,
                                        json_true());
        }
    }
    for (int i = 0; i < c->stored.n; i++) {
        const struct acl *acl = &c->stored.list[i];
        if (matters(t, roles, acl)) {
            acls_add(&t->states[0], acl);
            acls_add(&t->states[1], acl);
            t->has_groups |= is_group(acl);
        }
    }
    for (int i = n_changes(c) - 1; i >= 0; i--) {
        if (matters(t, roles, change_at(c, i))) {
            changes |=
                (adds ? acls_add : acls_remove)(&t->states[1], change_at(c, i));
            t->has_groups |= is_group(change_at(c, i));
        }
    }
    t->has_groups &= bearer_is_configured(c->cli);
    json_decref(roles);
    return changes;
}

/* Returns whether it has warned. A user who may not read super.users is no
 * super user, so the check also works without the brokers' settings. */
static bool warn_of_lockout(const struct role_call *c, bool adds)
{
    struct access_trial t = access_trial_new(c->cli, PURPOSE_CHANGE_ROLES, 2);
    (void)acl_try_settings(c->cli, &t.settings);
    if (fill_states(c, adds, &t)) {
        access_trial_run(&t);
    }
    bool warns = t.some_lose && role_support_try(c->cli);
    if (warns && !t.some_keep && t.user != NULL) {
        cli_fail(c->cli, EXIT_DONE,
                 "Warning: This locks you out: user %s can then no longer "
                 "change roles or ACLs.",
                 t.user);
    } else if (warns) {
        cli_fail(
            c->cli, EXIT_DONE,
            "Warning: This may lock out an administrator, who may be you.");
    }
    access_trial_free(&t);
    return warns;
}

static int change_members(struct role_call *c, bool adds)
{
    show_risks(c, adds ? PREVIEW_ADD_ACL : PREVIEW_REMOVE_ACL);
    if (warn_of_lockout(c, adds) &&
        !cli_confirmed(c->cli, "Change the members of role %s?", c->name)) {
        return EXIT_REFUSED;
    }
    return execute(c, adds ? create_all : delete_all);
}

/* ---- output -------------------------------------------------------------- */
static json_t *acl_rows(const struct role_call *c)
{
    json_t *rows = json_array();
    for (int i = 0; i < c->stored.n; i++) {
        const struct acl *acl = &c->stored.list[i];
        if (is_of_role(acl, c->name) && !acl_is_membership(acl)) {
            json_array_append_new(rows, acl_row(acl));
        }
    }
    return rows;
}

static json_t *member_names(const struct role_call *c)
{
    json_t *names = json_array();
    for (int i = 0; i < c->stored.n; i++) {
        const struct acl *acl = &c->stored.list[i];
        if (is_of_role(acl, c->name) && acl_is_membership(acl)) {
            json_array_append_new(names, output_text(acl->principal));
        }
    }
    return names;
}

/* Null if the user may not read the brokers' configuration. */
static json_t *is_super(const struct role_call *c)
{
    struct acl_settings settings;
    if (!acl_try_settings(c->cli, &settings)) {
        return json_null();
    }
    const struct name_list role = {c->name, strlen(c->name) + 1};
    bool super = settings.super_users != NULL &&
                 authorizer_is_super(settings.super_users, WIRE_NULL_STR, role);
    mem_free(settings.super_users);
    return json_boolean(super);
}

/* Adds what the role's members may do to the result. */
static void add_access(const struct role_call *c, json_t *result)
{
    json_object_set_new(result, "acls", acl_rows(c));
    json_object_set_new(result, "super_user", is_super(c));
}

static void print_access(const struct role_call *c, const json_t *result)
{
    json_t *acls = json_object_get(result, "acls");
    putchar('\n');
    if (json_is_true(json_object_get(result, "super_user"))) {
        printf("The role is in super.users, so its members may do anything.\n");
    }
    if (json_array_size(acls) > 0) {
        acl_print_rows(c->cli, acls);
    } else {
        printf("The role has no ACLs.\n");
    }
}

/* `verb` is "added" or "removed". */
static json_t *member_result(const struct role_call *c, const char *verb,
                             bool adds)
{
    json_t *rows = json_array();
    for (int i = 0; i < n_changes(c); i++) {
        const struct acl *acl = change_at(c, i);
        bool existed = acls_have(&c->stored, acl);
        json_t *row = json_pack(
            "{s:o, s:b, s:b}", "member", output_text(acl->principal), "existed",
            existed, verb, existed != adds && !cli_has(c->cli, "dry-run"));
        risks_attach(row, risks_of_change(&c->preview, (size_t)i));
        risks_attach_clients(row, &c->preview.results[i]);
        json_array_append_new(rows, row);
    }
    return json_pack("{s:o, s:o}", "role", output_text(c->name), "members",
                     rows);
}

static void print_member(const struct role_call *c, const struct acl *acl,
                         const char *text)
{
    cli_print(stdout, "%s %s role %s.", acl->principal, text, c->name);
    putchar('\n');
}

/* Memberships that were stored before an upgrade, or in Kafka, do nothing. */
static int warn_if_ignored(const struct cli *cli)
{
    const char *why_not;
    int status = role_support_query(cli, &why_not);
    return status != EXIT_DONE || why_not == NULL
               ? status
               : cli_fail(cli, EXIT_DONE, "Warning: %s", why_not);
}

static int not_found(const struct role_call *c)
{
    return cli_fail(c->cli, EXIT_NOT_FOUND,
                    "Role %s has no members and no ACLs. Run `flotilla role "
                    "list` to see the roles.",
                    c->name);
}

/* ---- add ----------------------------------------------------------------- */
static void print_added(const struct role_call *c)
{
    json_t *result = member_result(c, "added", true);
    add_access(c, result);
    if (cli_output(c->cli) == OUTPUT_JSON) {
        output_json_new(result);
        return;
    }
    for (int i = 0; i < n_changes(c); i++) {
        print_member(c, change_at(c, i),
                     acls_have(&c->stored, change_at(c, i))
                         ? "is already a member of"
                     : cli_has(c->cli, "dry-run") ? "would be added to"
                                                  : "was added to");
    }
    print_access(c, result);
    json_decref(result);
}

static int add_members(struct role_call *c)
{
    const char *why_not;
    int status = role_support_query(c->cli, &why_not);
    if (status == EXIT_DONE && why_not != NULL) {
        return cli_fail(c->cli, EXIT_FAILED, "%s Nothing was changed.",
                        why_not);
    }
    if (status != EXIT_DONE || !acl_read_all(c->cli, &c->stored, &status)) {
        return status;
    }
    bool has_groups = false;
    for (int i = 0; i < n_changes(c); i++) {
        const char *warning = acl_warning(change_at(c, i), &c->arena);
        has_groups |= is_group(change_at(c, i));
        if (warning != NULL) {
            cli_fail(c->cli, EXIT_DONE, "Warning: %s", warning);
        }
    }
    if (has_groups) {
        role_warn_of_groups(c->cli);
    }
    /* Existing members are sent too, because the broker's list may be stale. */
    status = change_members(c, true);
    if (status == EXIT_DONE) {
        print_added(c);
    }
    return status;
}

int role_add_run(struct cli *cli)
{
    struct role_call c = call_begin(cli);
    read_members(&c);
    int status = add_members(&c);
    call_free(&c);
    return status;
}

/* ---- remove -------------------------------------------------------------- */
static int print_removed(const struct role_call *c)
{
    int n_absent = 0;
    bool json = cli_output(c->cli) == OUTPUT_JSON;
    for (int i = 0; i < n_changes(c); i++) {
        const struct acl *acl = change_at(c, i);
        if (!acls_have(&c->stored, acl)) {
            n_absent++;
            cli_fail(c->cli, EXIT_DONE, "%s is not a member of role %s.",
                     acl->principal, c->name);
        } else if (!json) {
            print_member(c, acl,
                         cli_has(c->cli, "dry-run") ? "would be removed from"
                                                    : "was removed from");
        }
    }
    if (json) {
        output_json_new(member_result(c, "removed", false));
    }
    return n_absent == 0              ? EXIT_DONE
           : n_absent == n_changes(c) ? EXIT_NOT_FOUND
                                      : EXIT_PARTLY;
}

/* Reads the cluster first, because Kafka's tools can store a name that `role
 * add` rejects, and it must be possible to remove that member. */
int role_remove_run(struct cli *cli)
{
    struct role_call c = call_begin(cli);
    int status;
    if (acl_read_all(cli, &c.stored, &status)) {
        read_members(&c);
        status = change_members(&c, false);
        status = status == EXIT_DONE ? print_removed(&c) : status;
    }
    call_free(&c);
    return status;
}

/* ---- list ---------------------------------------------------------------- */
static json_t *role_rows(const struct acls *acls)
{
    json_t *by_name = json_object(), *rows = json_array();
    for (int i = 0; i < acls->n; i++) {
        const struct acl *acl = &acls->list[i];
        const char *role = role_of(acl);
        if (role == NULL) {
            continue;
        }
        json_t *row = json_object_get(by_name, role);
        if (row == NULL) {
            row = json_pack("{s:o, s:i, s:[]}", "role", output_text(role),
                            "acl_count", 0, "members");
            json_object_set_new_nocheck(by_name, role, row);
            json_array_append(rows, row);
        }
        if (acl_is_membership(acl)) {
            json_array_append_new(json_object_get(row, "members"),
                                  output_text(acl->principal));
        } else {
            row_set_number(row, "acl_count", row_number(row, "acl_count") + 1);
        }
    }
    json_decref(by_name);
    return output_sorted(rows, "role");
}

int role_list_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"ROLE", "role", false, false},
        {"ACLS", "acl_count", true, false},
        {"MEMBERS", "members", false, false},
        {0}};
    struct acls acls = {0};
    int status;
    cli_output(cli);
    if (acl_read_all(cli, &acls, &status)) {
        json_t *rows = role_rows(&acls);
        if (cli_output(cli) != OUTPUT_JSON) {
            output_lists_as_words(rows, "members");
        }
        output_rows_or(cli, rows, columns, "The cluster has no roles.\n");
        json_decref(rows);
        status = warn_if_ignored(cli);
    }
    acls_clear(&acls);
    return status;
}

/* ---- describe ------------------------------------------------------------ */
static json_t *description(const struct role_call *c)
{
    return json_pack("{s:o, s:o}", "role", output_text(c->name), "members",
                     member_names(c));
}

static void print_description(const struct role_call *c, const json_t *role)
{
    static const struct output_column columns[] = {
        {"MEMBER", "member", false, false}, {0}};
    const json_t *members = json_object_get(role, "members");
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_array_append_new(
            rows, json_pack("{s:O}", "member", json_array_get(members, i)));
    }
    output_rows_or(c->cli, rows, columns, "The role has no members.\n");
    json_decref(rows);
    print_access(c, role);
}

/* Collects the role's members and ACLs, in the order in which to delete them.
 */
static bool find_role(struct role_call *c, int *status)
{
    if (!acl_read_all(c->cli, &c->stored, status)) {
        return false;
    }
    for (enum acl_deletion_rank rank = 0; rank < ACL_DELETION_RANKS; rank++) {
        for (int i = 0; i < c->stored.n; i++) {
            const struct acl *acl = &c->stored.list[i];
            if (is_of_role(acl, c->name) && acl_deletion_rank(acl) == rank) {
                buffer_append(&c->changes, acl, sizeof *acl);
            }
        }
    }
    *status = n_changes(c) > 0 ? EXIT_DONE : not_found(c);
    return *status == EXIT_DONE;
}

int role_describe_run(struct cli *cli)
{
    struct role_call c = call_begin(cli);
    int status;
    if (find_role(&c, &status)) {
        json_t *role = description(&c);
        add_access(&c, role);
        if (cli_output(cli) == OUTPUT_JSON) {
            output_json(role);
        } else {
            print_description(&c, role);
        }
        json_decref(role);
        status = warn_if_ignored(cli);
    }
    call_free(&c);
    return status;
}

/* ---- delete -------------------------------------------------------------- */
static void print_deleted(const struct role_call *c)
{
    json_t *rows = json_array(), *risks = json_array(), *clients = json_array();
    output_deleted(rows, "role", c->name, !cli_has(c->cli, "dry-run"));
    json_t *row = json_array_get(rows, 0);
    json_object_set_new(row, "members", member_names(c));
    json_object_set_new(row, "acls", acl_rows(c));
    for (int i = 0; c->preview.results != NULL && i < n_changes(c); i++) {
        json_t *own = risks_of_change(&c->preview, (size_t)i),
               *part = json_object();
        risks_attach_clients(part, &c->preview.results[i]);
        json_array_extend(risks, own);
        json_array_extend(clients, json_object_get(part, "clients"));
        json_decref(own);
        json_decref(part);
    }
    risks_attach(row, risks);
    if (json_array_size(clients) > 0) {
        json_object_set(row, "clients", clients);
    }
    output_deletions(c->cli, rows, "role");
    json_decref(clients);
    json_decref(rows);
}

static int delete_role(struct role_call *c)
{
    int status, n_members = 0;
    for (int i = 0; i < n_changes(c); i++) {
        n_members += acl_is_membership(change_at(c, i));
    }
    int n_acls = n_changes(c) - n_members;
    if (risks_are_needed(c->cli, &status)) {
        show_risks(c, PREVIEW_REMOVE_ACL);
    }
    (void)warn_of_lockout(c, false);
    if (!cli_confirmed(c->cli, "Delete role %s, with %d member%s and %d ACL%s?",
                       c->name, n_members, n_members == 1 ? "" : "s", n_acls,
                       n_acls == 1 ? "" : "s")) {
        return EXIT_REFUSED;
    }
    status = execute(c, delete_all);
    if (status == EXIT_DONE) {
        print_deleted(c);
    }
    return status;
}

int role_delete_run(struct cli *cli)
{
    struct role_call c = call_begin(cli);
    int status;
    if (find_role(&c, &status)) {
        status = delete_role(&c);
    }
    call_free(&c);
    return status;
}
