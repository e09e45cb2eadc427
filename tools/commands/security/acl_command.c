/* The requests use client_request. `acl test` fetches the ACLs and evaluates
 * them locally with the broker's own code (metadata/security/acl.h), so that it
 * can explain the result. */
#include "tools/commands/security/acl_command.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "metadata/security/acl_input.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "net/api/security/acl_wire.h"
#include "schema/create_acls.h"
#include "schema/delete_acls.h"
#include "schema/describe_acls.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/cli/output.h"
#include "tools/cli/row.h"
#include "tools/commands/security/user_command.h"
#include "tools/query/permissions.h"
#include "tools/query/risks.h"
#include "tools/query/role_support.h"

#define FROM_OPTION                                                            \
    {                                                                          \
        "from", 0, "ADDRESS",                                                  \
            "client address, or a network such as 10.0.0.0/8 (default *: any)" \
    }
const struct cli_option acl_options[] = {
    CLI_CLIENT_OPTIONS,
    FROM_OPTION,
    {"dry-run", 0, NULL, "show what would be added, and change nothing"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const struct cli_option acl_remove_options[] = {
    CLI_CLIENT_OPTIONS,
    FROM_OPTION,
    {"dry-run", 0, NULL, "show what would be removed, and change nothing"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const struct cli_option acl_list_options[] = {
    CLI_CLIENT_OPTIONS,
    {"user", 0, "NAME", "only ACLs of this user, or of Role:NAME"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const struct cli_option acl_test_options[] = {
    CLI_CLIENT_OPTIONS,
    FROM_OPTION,
    {"group", 0, "NAME", "a group in the user's OAuth token (repeatable)"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
#define OPERATIONS                                                 \
    "OPERATION is read, write, create, delete, alter, describe,\n" \
    "describe-configs, alter-configs, cluster-action"
#define RESOURCES                                             \
    "Kafka's spellings, such as DescribeConfigs, work too.\n" \
    "RESOURCE is topic:NAME, group:NAME, transactional-id:NAME or cluster.\n"
#define USERS \
    "USER is a name, Role:NAME for a role's members, or '*' for everyone.\n"
const char acl_more[] = USERS OPERATIONS
    ", idempotent-write or all;\n" RESOURCES
    "A NAME that ends with * is a prefix.\n"
    "A deny overrides any allow. If `acl list` shows two deny ACLs alike,\n"
    "`acl remove` removes only the one that has a warning.\n"
    "Examples:\n"
    "  flotilla acl allow alice write topic:orders\n"
    "  flotilla acl allow alice read 'group:shop-*' --from 10.0.0.0/8\n"
    "  flotilla acl allow Role:billing read 'topic:billing.*'\n"
    "  flotilla acl remove alice write topic:orders\n";
const char acl_test_more[] = USERS OPERATIONS
    " or idempotent-write;\n" RESOURCES
    "The exit status is 0 if the operation is allowed, and 1 if not.\n"
    "If a role decides, the result names it and the user's membership.\n"
    "Examples:\n"
    "  flotilla acl test alice write topic:orders --from 10.1.2.3\n"
    "  flotilla acl test alice read topic:billing.eu --group Finance\n";

/* ---- arguments ----------------------------------------------------------- */
/* Whether `text` spells `word`. Also accepts Kafka's spellings, such as
 * DescribeConfigs and DESCRIBE_CONFIGS. */
static bool spells(const char *word, const char *text, size_t n)
{
    const char *end = text + n;
    for (; *word != '\0'; word++) {
        if (*word == '-') {
            text += text < end && (*text == '-' || *text == '_');
        } else if (text == end || tolower((unsigned char)*text++) != *word) {
            return false;
        }
    }
    return text == end;
}

static int8_t number_of(const struct acl_word *words, const char *text,
                        size_t n)
{
    for (; words->text != NULL; words++) {
        if (spells(words->text, text, n)) {
            return words->number;
        }
    }
    return 0;
}

/* The ACL in the arguments, exactly as it was typed. */
static struct acl read_typed(const struct cli *cli, struct arena *arena)
{
    const char *operation = cli_argument(cli, 1), *text = cli_argument(cli, 2);
    size_t n = strcspn(text, ":");
    bool cluster = strcasecmp(text, "cluster") == 0;
    const char *name = cluster ? ACL_CLUSTER_NAME : text + n + (text[n] == ':');
    const struct acl acl = {
        .resource = (uint8_t)number_of(acl_resources, text, n),
        .pattern = ACL_LITERAL,
        .operation =
            (uint8_t)number_of(acl_operations, operation, strlen(operation)),
        .name = arena_strdup(arena, name),
        .principal = arena_strdup(arena, cli_argument(cli, 0)),
        .host = arena_strdup(arena, cli_value(cli, "from", "*"))};
    cli_output(cli);
    cli_once(cli, "from");
    if (acl.operation == 0) {
        cli_usage(cli,
                  "Unknown ACL operation \"%s\". Run `flotilla acl allow "
                  "--help` to see the operations.",
                  operation);
    }
    if (acl.resource == 0 || name[0] == '\0' || strlen(name) > ACL_TEXT_MAX) {
        cli_usage(cli,
                  "Invalid resource \"%s\": expected topic:NAME, group:NAME, "
                  "transactional-id:NAME or cluster.",
                  text);
    }
    if (strlen(acl.principal) > ACL_TEXT_MAX ||
        strlen(acl.host) > ACL_TEXT_MAX) {
        cli_usage(
            cli, "The user name or address is too long: the limit is %d bytes.",
            ACL_TEXT_MAX);
    }
    return acl;
}

static struct acl read_acl(const struct cli *cli, struct arena *arena)
{
    struct acl acl = read_typed(cli, arena);
    const char *why = acl_input_read(&acl, arena);
    if (why != NULL) {
        cli_usage(cli, "%s", why);
    }
    return acl;
}

/* ---- requests ------------------------------------------------------------ */
/* Uses the arena `answer` as admin_call does. */
static bool call(const struct cli *cli, int16_t api, const void *request,
                 struct arena *answer, void *response, int *status)
{
    return admin_call(cli, api, ACL_API_VERSION,
                      api == API_DESCRIBE_ACLS ? "The ACLs could not be listed"
                                               : "The ACLs were not changed",
                      request, answer, response, status);
}

static bool describe_all(const struct cli *cli, const char *principal,
                         struct describe_acls_response *response, int *status)
{
    const struct describe_acls_request request =
        acl_describe_request(principal);
    return call(cli, API_DESCRIBE_ACLS, &request, NULL, response, status);
}

static int print_rejection(const struct cli *cli, int16_t code,
                           struct wire_str message)
{
    return code == KAFKA_SECURITY_DISABLED
               ? cli_fail(cli, EXIT_FAILED,
                          "ACLs are disabled, so every operation is allowed "
                          "(SECURITY_DISABLED). Set authorizer.class.name on "
                          "the brokers to enable them.")
               : admin_rejected(cli, "The ACL request was rejected", code,
                                message);
}

/* ---- output -------------------------------------------------------------- */
json_t *acl_row(const struct acl *acl)
{
    struct arena arena = {0};
    const char *resource = acl_word(acl_resources, acl->resource);
    const char *warning = acl_warning(acl, &arena);
    const char *user = acl_user(acl);
    if (user[0] == '\0' ||
        strcmp(acl_input_principal(user, &arena), acl->principal) != 0) {
        user = acl->principal; /* `acl remove` would misread the short form */
    }
    if (acl->resource != ACL_CLUSTER) {
        resource = arena_printf(&arena, "%s:%s%s", resource, acl->name,
                                acl->pattern == ACL_PREFIXED ? "*" : "");
    }
    json_t *row = json_pack(
        "{s:o, s:s, s:s, s:o, s:o, s:o*}", "user", output_text(user),
        "permission", acl->permission == ACL_DENY ? "deny" : "allow",
        "operation", acl_word(acl_operations, acl->operation), "resource",
        output_text(resource), "from", output_text(acl->host), "warning",
        warning != NULL ? output_text(warning) : NULL);
    arena_free(&arena);
    return row;
}

void acl_print_rows(const struct cli *cli, json_t *rows)
{
    bool warns = false;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        warns |= json_object_get(json_array_get(rows, i), "warning") != NULL;
    }
    const struct output_column warning = {"WARNING", "warning", false, false};
    const struct output_column columns[] = {
        {"USER", "user", false, false},
        {"PERMISSION", "permission", false, false},
        {"OPERATION", "operation", false, false},
        {"RESOURCE", "resource", false, false},
        {"FROM", "from", false, false},
        warns ? warning : (struct output_column){0},
        {0}};
    output_rows_or(cli, rows, columns, "No matching ACLs.\n");
}

/* ---- allow, deny --------------------------------------------------------- */
/* Whether the cluster is known to have an ACL that matches, or else to have
 * none. */
static bool finds(const struct cli *cli, struct describe_acls_request filter,
                  bool some)
{
    struct acls found = {0};
    bool as_expected =
        role_try_acls(cli, filter, &found) && (found.n > 0) == some;
    acls_clear(&found);
    return as_expected;
}

static int check_role(const struct cli *cli, const struct acl *acl,
                      const char *role)
{
    const char *why_not;
    int status = role_support_query(cli, &why_not);
    if (status != EXIT_DONE) {
        return status;
    }
    if (why_not != NULL) {
        return cli_fail(cli, EXIT_DONE,
                        "Warning: The ACL applies to nobody. %s", why_not);
    }
    if (!finds(cli, role_memberships_filter(acl->principal, NULL), false)) {
        return EXIT_DONE;
    }
    return acl->permission == ACL_DENY
               ? cli_fail(cli, EXIT_DONE,
                          "Warning: Role %s has no members, so this ACL denies "
                          "nobody. Check the name with `flotilla role list`.",
                          role)
               : cli_fail(cli, EXIT_DONE, "Role %s has no members yet.", role);
}

/* Warns of a role's name without its prefix. A user without a password may
 * still exist, so a membership also counts as a sign of one. */
static void check_user(const struct cli *cli, const struct acl *acl,
                       struct arena *arena)
{
    const char *name = acl_user(acl);
    const char *role = arena_printf(arena, PRINCIPAL_ROLE "%s", name);
    if (strcmp(name, cli_argument(cli, 0)) == 0 &&
        (finds(cli, role_memberships_filter(role, NULL), true) ||
         finds(cli, acl_describe_request(role), true)) &&
        finds(cli, role_memberships_filter(NULL, acl->principal), false) &&
        user_is_absent(cli, name) && role_support_try(cli)) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: This ACL is for a user named %s, and not for the "
                 "role of that name. For the role, specify %s.",
                 name, role);
    }
}

static void warn_of_undenied_identity(const struct cli *cli,
                                      const struct acl *acl,
                                      struct arena *arena)
{
    struct acl_settings settings;
    (void)acl_try_settings(cli, &settings);
    mem_free(settings.super_users);
    const char *other = acl_other_identity(&settings, acl->principal, arena);
    if (other == NULL) {
        return;
    }
    struct acls acls = {0};
    struct acl same = *acl;
    same.principal = arena_printf(arena, PRINCIPAL_USER "%s", other);
    if (!role_try_acls(cli, acl_describe_request(same.principal), &acls) ||
        !acls_have(&acls, &same)) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: With single sign-on, the same person can be the "
                 "user %s, which this ACL does not deny. Repeat the command "
                 "for that user.",
                 other);
    }
    acls_clear(&acls);
}

static int create(const struct cli *cli, const struct acl *acl)
{
    struct create_acls_request_creation creation = acl_to_wire(acl);
    const struct create_acls_request in = {&creation, 1};
    struct create_acls_response r;
    int status;
    if (!call(cli, API_CREATE_ACLS, &in, NULL, &r, &status)) {
        return status;
    }
    if (r.n_results != 1) {
        return cli_fail(cli, EXIT_FAILED,
                        "The broker's CreateAcls response is incomplete. Check "
                        "the result with `flotilla acl list`.");
    }
    return r.results->error_code != 0
               ? print_rejection(cli, r.results->error_code,
                                 r.results->error_message)
               : EXIT_DONE;
}

/* Fails as `create` would without an authorizer, or without permission. */
static int dry_create(const struct cli *cli, const struct acl *acl)
{
    struct describe_acls_response r;
    int status;
    if (!describe_all(cli, acl->principal, &r, &status)) {
        return status;
    }
    return r.error_code == KAFKA_SECURITY_DISABLED
               ? print_rejection(cli, r.error_code, r.error_message)
               : permissions_to_alter(cli, EXIT_FAILED);
}

static int preview_and_create(const struct cli *cli, const struct acl *acl)
{
    struct risk_preview preview = {0};
    bool dry = cli_has(cli, "dry-run");
    if (acl->permission == ACL_DENY && acl->resource == ACL_TOPIC) {
        risks_add_acl(&preview, PREVIEW_ADD_ACL, acl);
        risks_show(cli, &preview);
    }
    int status = dry ? dry_create(cli, acl) : create(cli, acl);
    if (status == EXIT_DONE) {
        json_t *rows = json_pack("[o]", acl_row(acl));
        risks_attach_clients(json_array_get(rows, 0), preview.results);
        acl_print_rows(cli, rows);
        json_decref(rows);
    }
    if (status == EXIT_DONE && dry) {
        cli_fail(cli, EXIT_DONE, "Nothing was added (--dry-run).");
    }
    risks_free(&preview);
    return status;
}

static int add(struct cli *cli, enum acl_permission permission)
{
    struct arena arena = {0};
    struct acl acl = read_acl(cli, &arena);
    acl.permission = (uint8_t)permission;
    const char *role = principal_name(acl.principal, PRINCIPAL_ROLE);
    const char *warning = acl_warning(&acl, &arena);
    int status;
    if (warning != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "%s Use `flotilla acl test` to check the user's permissions.",
                 warning);
    }
    if (role != NULL) {
        status = check_role(cli, &acl, role);
    } else if (client_meet(cli, &status)) {
        check_user(cli, &acl, &arena);
    }
    if (status == EXIT_DONE) {
        status = preview_and_create(cli, &acl);
    }
    if (status == EXIT_DONE && permission == ACL_DENY && role == NULL) {
        warn_of_undenied_identity(cli, &acl, &arena);
    }
    arena_free(&arena);
    return status;
}

int acl_allow_run(struct cli *cli)
{
    return add(cli, ACL_ALLOW);
}

int acl_deny_run(struct cli *cli)
{
    return add(cli, ACL_DENY);
}

/* ---- remove -------------------------------------------------------------- */
struct removal {
    const struct cli *cli;
    struct arena arena;
    json_t *rows;
    struct risk_preview preview; /* of the current Allow, and of its Deny */
    bool removed_deny;
    int status;
};

static void note_removed(struct removal *x,
                         const struct delete_acls_response_filter_result *r)
{
    if (r->error_code != 0) {
        x->status = print_rejection(x->cli, r->error_code, r->error_message);
    }
    for (int i = 0; i < r->n_matching_acls; i++) {
        const struct delete_acls_response_matching_acl *m =
            &r->matching_acls[i];
        const struct create_acls_request_creation in = {
            .resource_type = m->resource_type,
            .resource_name = m->resource_name,
            .resource_pattern_type = m->pattern_type,
            .principal = m->principal,
            .host = m->host,
            .operation = m->operation,
            .permission_type = m->permission_type};
        const struct acl acl = acl_from_wire(&in, &x->arena);
        if (m->error_code != 0) {
            x->status =
                print_rejection(x->cli, m->error_code, m->error_message);
        } else {
            json_t *row = acl_row(&acl),
                   *risks =
                       risks_of_change(&x->preview, acl.permission == ACL_DENY);
            risks_warn(x->cli, risks);
            risks_attach(row, risks);
            if (acl.permission == ACL_ALLOW) {
                risks_attach_clients(row, x->preview.results);
            }
            json_array_append_new(x->rows, row);
            x->removed_deny |= acl.permission == ACL_DENY;
        }
    }
}

/* Notes the ACLs that the filter would remove. */
static void dry_remove(struct removal *x,
                       const struct delete_acls_request_filter *f,
                       struct arena *arena)
{
    struct describe_acls_request request = {
        .resource_type_filter = f->resource_type_filter,
        .resource_name_filter = f->resource_name_filter,
        .pattern_type_filter = f->pattern_type_filter,
        .principal_filter = f->principal_filter,
        .host_filter = f->host_filter,
        .operation = f->operation,
        .permission_type = f->permission_type};
    struct describe_acls_response r;
    if (!call(x->cli, API_DESCRIBE_ACLS, &request, arena, &r, &x->status)) {
        return;
    }
    x->status = r.error_code != 0
                    ? print_rejection(x->cli, r.error_code, r.error_message)
                    : permissions_to_alter(x->cli, EXIT_FAILED);
    for (int i = 0; x->status == EXIT_DONE && i < r.n_resources; i++) {
        const struct describe_acls_response_resource *of = &r.resources[i];
        for (int k = 0; k < of->n_acls; k++) {
            struct delete_acls_response_matching_acl match = {
                .resource_type = of->resource_type,
                .resource_name = of->resource_name,
                .pattern_type = of->pattern_type,
                .principal = of->acls[k].principal,
                .host = of->acls[k].host,
                .operation = of->acls[k].operation,
                .permission_type = of->acls[k].permission_type};
            note_removed(x, &(struct delete_acls_response_filter_result){
                                .matching_acls = &match, .n_matching_acls = 1});
        }
    }
}

static void preview_removal(struct removal *x,
                            const struct delete_acls_request_filter *f)
{
    for (int deny = 0; deny < (x->removed_deny ? 1 : 2); deny++) {
        const struct preview_changes_request_acl acl = {
            .resource_type = f->resource_type_filter,
            .resource_name = f->resource_name_filter,
            .resource_pattern_type = f->pattern_type_filter,
            .principal = f->principal_filter,
            .host = f->host_filter,
            .operation = f->operation,
            .permission_type = (int8_t)(deny ? ACL_DENY : ACL_ALLOW)};
        risks_add(&x->preview, PREVIEW_REMOVE_ACL, "")->acl =
            arena_copy(&x->preview.arena, &acl, sizeof acl);
    }
    risks_preview(x->cli, &x->preview);
}

/* Removes the matching allow ACL. Also removes the matching deny ACL, unless
 * this command has already removed a deny ACL. */
static void remove_acl(struct removal *x, const char *principal,
                       const struct acl *acl)
{
    struct delete_acls_request_filter filter = {
        .resource_type_filter = (int8_t)acl->resource,
        .resource_name_filter = wire_str_of(acl->name),
        .pattern_type_filter = (int8_t)acl->pattern,
        .principal_filter = wire_str_of(principal),
        .host_filter = wire_str_of(acl->host),
        .operation = (int8_t)acl->operation,
        .permission_type = x->removed_deny ? ACL_ALLOW : ACL_PERMISSION_ANY};
    struct delete_acls_request request = {.filters = &filter, .n_filters = 1};
    struct delete_acls_response response;
    struct arena arena = {0};
    if (!client_meet(x->cli, &x->status)) {
        return;
    }
    preview_removal(x, &filter);
    if (cli_has(x->cli, "dry-run")) {
        dry_remove(x, &filter, &arena);
    } else if (call(x->cli, API_DELETE_ACLS, &request, &arena, &response,
                    &x->status)) {
        if (response.n_filter_results != 1) {
            x->status =
                cli_fail(x->cli, EXIT_FAILED,
                         "The broker's DeleteAcls response is incomplete. "
                         "Check the result with `flotilla acl list`.");
        } else {
            note_removed(x, &response.filter_results[0]);
        }
    }
    risks_free(&x->preview);
    arena_free(&arena);
}

/* Other clients can store a principal or name literally, in a form that this
 * command would normalize. Such ACLs are removed first, so that removing a
 * literal deny ACL leaves the working, normalized deny ACL in place. */
int acl_remove_run(struct cli *cli)
{
    struct removal x = {.cli = cli, .rows = json_array()};
    struct acl typed = read_typed(cli, &x.arena), meant = typed;
    (void)acl_input_read(&meant, &x.arena);
    const struct acl *forms[] = {&meant, &typed};
    bool other_principal = strchr(typed.principal, ':') != NULL &&
                           strcmp(typed.principal, meant.principal) != 0;
    bool other_name = typed.pattern != meant.pattern;
    typed.permission = ACL_ALLOW;
    struct acl literal = typed;
    literal.principal = meant.principal;
    const char *no_roles = "";
    if (acl_is_membership(&typed) || acl_is_membership(&literal)) {
        x.status = role_support_query(cli, &no_roles);
    }
    if (no_roles == NULL) {
        cli_usage(cli,
                  "This is the membership of a role. Remove it with `flotilla "
                  "role remove`.");
    }
    for (int i = other_principal; i >= 0; i--) {
        for (int k = other_name; k >= 0 && x.status == EXIT_DONE; k--) {
            remove_acl(&x, forms[i]->principal, forms[k]);
        }
    }
    if (json_array_size(x.rows) > 0) {
        acl_print_rows(cli, x.rows);
        if (cli_has(cli, "dry-run")) {
            cli_fail(cli, EXIT_DONE, "Nothing was removed (--dry-run).");
        }
    } else if (x.status == EXIT_DONE) {
        x.status = cli_fail(
            cli, EXIT_NOT_FOUND,
            "No matching ACL exists. Run `flotilla acl list` to see the ACLs.");
    }
    json_decref(x.rows);
    arena_free(&x.arena);
    return x.status;
}

/* ---- list ---------------------------------------------------------------- */
static void add_acl(void *arg, const struct acl *acl)
{
    acls_add(arg, acl);
}

bool acl_read_all(const struct cli *cli, struct acls *out, int *status)
{
    struct describe_acls_response r;
    struct arena arena = {0};
    if (!describe_all(cli, NULL, &r, status)) {
        return false;
    }
    if (r.error_code != 0) {
        *status = print_rejection(cli, r.error_code, r.error_message);
        return false;
    }
    acl_each_described(&r, &arena, add_acl, out);
    arena_free(&arena);
    return true;
}

struct listing {
    json_t *all, *ordinary; /* the latter has no memberships */
};

static void add_row(void *arg, const struct acl *acl)
{
    const struct listing *rows = arg;
    json_t *row = acl_row(acl);
    if (!acl_is_membership(acl)) {
        json_array_append(rows->ordinary, row);
    }
    json_array_append_new(rows->all, row);
}

/* In a cluster without roles, a membership is an ordinary ACL. */
static int print_list(const struct cli *cli,
                      const struct describe_acls_response *r,
                      struct arena *arena)
{
    json_t *all = json_array(), *ordinary = json_array();
    const char *no_roles = NULL;
    int status = EXIT_DONE;
    acl_each_described(r, arena, add_row, &(struct listing){all, ordinary});
    if (json_array_size(all) > json_array_size(ordinary)) {
        status = role_support_query(cli, &no_roles);
    }
    if (status == EXIT_DONE) {
        acl_print_rows(cli, no_roles != NULL ? all : ordinary);
    }
    json_decref(all);
    json_decref(ordinary);
    return status;
}

int acl_list_run(struct cli *cli)
{
    struct arena arena = {0};
    const char *user = cli_value(cli, "user", NULL);
    struct describe_acls_response response;
    int status;
    cli_output(cli);
    cli_once(cli, "user");
    if (user != NULL && strlen(user) > ACL_TEXT_MAX) {
        cli_usage(cli, "--user: the limit is %d bytes.", ACL_TEXT_MAX);
    }
    if (describe_all(cli,
                     user == NULL ? NULL : acl_input_principal(user, &arena),
                     &response, &status)) {
        if (response.error_code != 0) {
            status = print_rejection(cli, response.error_code,
                                     response.error_message);
        } else {
            status = print_list(cli, &response, &arena);
        }
    }
    arena_free(&arena);
    return status;
}

/* ---- test ---------------------------------------------------------------- */
static json_t *why(const struct acl_decision *d, bool super, bool of_cluster)
{
    if (super) {
        return json_string("the user is a super user (" ACL_SUPER_KEY ")");
    }
    if (d->by == NULL && of_cluster) {
        return json_string("the cluster has no ACLs (" ACL_OPEN_KEY ")");
    }
    if (d->by == NULL) {
        return json_string(d->about ? "no ACL allows the operation"
                           : d->allowed
                               ? "the resource has no ACLs (" ACL_OPEN_KEY ")"
                               : "the resource has no ACLs");
    }
    return acl_row(d->by);
}

/* Prints a line such as "no: deny bob write topic:a from *". */
static void print_decision(const struct cli *cli, json_t *result)
{
    const json_t *because = json_object_get(result, "why"),
                 *through = json_object_get(result, "through");
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(result);
        return;
    }
    printf("%s: ",
           json_is_true(json_object_get(result, "allowed")) ? "yes" : "no");
    if (json_is_string(because)) {
        cli_print(stdout, "%s", json_string_value(because));
    } else {
        cli_print(stdout, "%s %s %s %s from %s",
                  row_text(because, "permission"), row_text(because, "user"),
                  row_text(because, "operation"), row_text(because, "resource"),
                  row_text(because, "from"));
    }
    putchar('\n');
    for (size_t i = 0; i < json_array_size(through); i++) {
        cli_print(stdout, "%s is a member of role %s.",
                  json_string_value(json_array_get(through, i)),
                  row_text(result, "role"));
        putchar('\n');
    }
}

/* Whether the ACL would apply to a client at the ACL's own host. */
static bool applies_at_its_host(const struct acl *acl, struct acl_question q)
{
    struct acls one = {0};
    acls_add(&one, acl);
    q.host = acl->host;
    bool counts = acls_decide(&one, &q).by != NULL;
    acls_clear(&one);
    return counts;
}

/* Warns about host-specific ACLs, which a test without an address ignores. */
static void warn_of_host_acls(const struct cli *cli, const struct acls *acls,
                              const struct acl_question *q)
{
    int n = 0;
    const struct acl *first = NULL;
    for (int i = 0; i < acls->n; i++) {
        if (!acls->list[i].any_host &&
            applies_at_its_host(&acls->list[i], *q)) {
            first = n++ == 0 ? &acls->list[i] : first;
        }
    }
    if (first != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "%d host-specific ACL%s %s ignored, such as one that %s this "
                 "operation from %s. Use --from ADDRESS to test a client at "
                 "that address.",
                 n, n == 1 ? "" : "s", n == 1 ? "was" : "were",
                 first->permission == ACL_DENY ? "denies" : "allows",
                 first->host);
    }
}

/* Decides as a broker does: Create or Delete permission on the cluster applies
 * to every topic. */
static struct acl_decision decide_as_brokers(const struct acls *acls,
                                             struct acl_question q,
                                             bool *of_cluster)
{
    struct acl_decision d = acls_decide(acls, &q);
    if (d.allowed || q.resource != ACL_TOPIC ||
        (q.operation != ACL_CREATE && q.operation != ACL_DELETE)) {
        return d;
    }
    q.resource = ACL_CLUSTER;
    q.name = WIRE_STR(ACL_CLUSTER_NAME);
    struct acl_decision wider = acls_decide(acls, &q);
    *of_cluster = wider.allowed;
    return wider.allowed ? wider : d;
}

/* The user that is tested, with its groups and roles. */
struct subject {
    const char *principal;
    struct name_list groups, roles;
};

static struct name_list read_groups(const struct cli *cli, struct arena *arena)
{
    struct buffer names = {0};
    const char *text;
    for (int i = 0; (text = cli_value_at(cli, "group", i)) != NULL; i++) {
        const char *name = principal_name(text, PRINCIPAL_GROUP);
        name = name != NULL ? name : text;
        if (name[0] == '\0') {
            cli_usage(cli, "--group: the name must not be empty.");
        }
        if (!name_list_has(name_list_of(&names), name)) {
            name_list_append(&names, name);
        }
    }
    struct name_list groups = name_list_copy(arena, name_list_of(&names));
    buffer_free(&names);
    return groups;
}

/* Commas are normal in a name with "=", and in one that a role has. */
static void warn_of_groups(const struct cli *cli, const struct acls *acls,
                           struct name_list groups, struct arena *arena)
{
    const struct name_list named = roles_named_groups(acls, groups, arena);
    for (const char *g = NULL; (g = name_list_next(groups, g)) != NULL;) {
        if (strchr(g, ',') != NULL && strchr(g, '=') == NULL &&
            !name_list_has(named, g)) {
            cli_fail(cli, EXIT_DONE,
                     "Warning: \"%s\" is tested as one group. Repeat --group "
                     "for each group.",
                     g);
        }
    }
    if (groups.size > 0) {
        role_warn_of_groups(cli);
    }
}

/* Role:NAME stands for a member that has no ACLs of its own. */
static int resolve_roles(const struct cli *cli, const struct acls *acls,
                         struct wire_str user, struct subject *s,
                         struct arena *arena)
{
    const char *own = principal_name(s->principal, PRINCIPAL_ROLE), *why_not;
    s->roles = own != NULL ? (struct name_list){own, strlen(own) + 1}
                           : roles_resolve(acls, user, s->groups, arena);
    if (s->roles.size == 0) {
        return EXIT_DONE;
    }
    int status = role_support_query(cli, &why_not);
    if (status == EXIT_DONE && why_not != NULL) {
        s->roles = (struct name_list){0};
        cli_fail(cli, EXIT_DONE, "Warning: %s", why_not);
    }
    return status;
}

/* The first of the roles that super.users lists, or NULL. */
static const char *super_role(const char *super_users, struct name_list roles)
{
    const char *role = name_list_next(roles, NULL);
    while (role != NULL &&
           !authorizer_is_super(super_users, WIRE_NULL_STR,
                                (struct name_list){role, strlen(role) + 1})) {
        role = name_list_next(roles, role);
    }
    return role;
}

static void add_if_member(json_t *members, const struct acls *acls,
                          const char *role, const char *member)
{
    struct arena arena = {0};
    const struct acl membership = role_membership(role, member, &arena);
    if (acls_have(acls, &membership)) {
        json_array_append_new(members, output_text(member));
    }
    arena_free(&arena);
}

/* Adds the subject's roles to the result, and the role that decided (or NULL)
 * with the memberships through which the subject has it. */
static void add_roles(json_t *result, const struct acls *acls,
                      const struct subject *s, const char *role,
                      struct arena *arena)
{
    if (s->roles.size == 0) {
        return;
    }
    json_t *roles = json_array();
    for (const char *r = NULL; (r = name_list_next(s->roles, r)) != NULL;) {
        json_array_append_new(roles, output_text(r));
    }
    json_object_set_new(result, "roles", roles);
    if (role == NULL) {
        return;
    }
    json_t *through = json_array();
    add_if_member(through, acls, role, s->principal);
    for (const char *g = NULL; (g = name_list_next(s->groups, g)) != NULL;) {
        add_if_member(through, acls, role,
                      arena_printf(arena, PRINCIPAL_GROUP "%s", g));
    }
    json_object_set_new(result, "role", output_text(role));
    json_object_set_new(result, "through", through);
}

static int decide(const struct cli *cli, const struct acls *acls,
                  const char *super_users, const struct acl_question *q,
                  const struct subject *s)
{
    struct arena arena = {0};
    bool of_cluster = false;
    const struct acl_decision d = decide_as_brokers(acls, *q, &of_cluster);
    bool super =
        authorizer_is_super(super_users, q->user, (struct name_list){0});
    const char *role = super ? NULL : super_role(super_users, q->roles);
    json_t *because =
        role != NULL
            ? json_string("the role is a super user (" ACL_SUPER_KEY ")")
            : why(&d, super, of_cluster);
    super |= role != NULL;
    if (!super && d.by != NULL) {
        role = principal_name(d.by->principal, PRINCIPAL_ROLE);
    }
    json_t *result =
        json_pack("{s:b, s:o}", "allowed", super || d.allowed, "why", because);
    add_roles(result, acls, s, role, &arena);
    print_decision(cli, result);
    json_decref(result);
    if (!super && strcmp(q->host, "*") == 0) {
        warn_of_host_acls(cli, acls, q);
    }
    arena_free(&arena);
    return super || d.allowed ? EXIT_DONE : EXIT_FAILED;
}

/* Call after a denial. The other identity has the same groups. */
static void warn_of_allowed_identity(const struct cli *cli,
                                     const struct acls *acls,
                                     const struct acl_settings *settings,
                                     struct acl_question q, struct subject s)
{
    struct arena arena = {0};
    bool of_cluster;
    const char *other = acl_other_identity(settings, s.principal, &arena);
    if (other != NULL) {
        q.user = wire_str_of(other);
        q.roles = roles_resolve(acls, q.user, s.groups, &arena);
    }
    if (other != NULL &&
        (decide_as_brokers(acls, q, &of_cluster).allowed ||
         (settings->super_users != NULL &&
          authorizer_is_super(settings->super_users, q.user, q.roles)))) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: With single sign-on, the same person can be the "
                 "user %s, which is allowed.",
                 other);
    } else if (other != NULL && s.groups.size == 0) {
        cli_fail(cli, EXIT_DONE,
                 "With single sign-on, the same person can be the user %s. "
                 "Test that user too, with --group for the person's groups.",
                 other);
    }
    arena_free(&arena);
}

int acl_test_run(struct cli *cli)
{
    struct arena arena = {0};
    struct acls acls = {0};
    struct acl_settings settings = {0};
    int status;
    const struct acl acl = read_acl(cli, &arena);
    struct subject s = {acl.principal, read_groups(cli, &arena), {0}};
    bool of_role = principal_name(acl.principal, PRINCIPAL_ROLE) != NULL;
    struct acl_question q = {
        .user = wire_str_of(of_role ? "*" : acl_user(&acl)),
        .host = acl.host,
        .operation = (enum acl_operation)acl.operation,
        .resource = (enum acl_resource)acl.resource,
        .name = wire_str_of(acl.name)};
    if (acl.pattern != ACL_LITERAL || acl.operation == ACL_ALL) {
        cli_usage(cli,
                  "Specify a single operation and a single resource, not `all` "
                  "or a prefix.");
    }
    if (of_role && s.groups.size > 0) {
        cli_usage(cli, "--group needs a user, because a role has no groups.");
    }
    if (principal_name(cli_argument(cli, 0), PRINCIPAL_GROUP) != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: %s is tested as a user name. To test a group, use "
                 "--group.",
                 cli_argument(cli, 0));
    }
    if (acl_read_all(cli, &acls, &status) &&
        acl_read_settings(cli, &settings, &status)) {
        status = resolve_roles(cli, &acls, q.user, &s, &arena);
    }
    if (status == EXIT_DONE) {
        warn_of_groups(cli, &acls, s.groups, &arena);
        q.roles = s.roles;
        q.allow_without = settings.allow_without;
        status = decide(
            cli, &acls,
            settings.super_users != NULL ? settings.super_users : "", &q, &s);
        if (status == EXIT_FAILED) {
            warn_of_allowed_identity(cli, &acls, &settings, q, s);
        }
    }
    mem_free(settings.super_users);
    acls_clear(&acls);
    arena_free(&arena);
    return status;
}
