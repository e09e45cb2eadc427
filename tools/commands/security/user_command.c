/* Passwords never leave this process. As with Kafka's tools, the cluster
 * receives only a salted hash. */
#include "tools/commands/security/user_command.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "auth/scram.h"
#include "base/mem.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "net/api/security/acl_wire.h"
#include "schema/alter_user_scram_credentials.h"
#include "schema/describe_user_scram_credentials.h"
#include "tools/client/request.h"
#include "tools/cli/input.h"
#include "tools/cli/output.h"
#include "tools/commands/security/acl_command.h"
#include "tools/query/permissions.h"
#include "tools/query/risks.h"

#define MECHANISMS 2 /* numbered consecutively from SCRAM_SHA_256 */
#define PASSWORD_MAX USER_PASSWORD_MAX
#define NOT_CHANGED "The user was not changed"

const char user_create_more[] =
    "Prompts for the password, or reads the first line of standard input. An\n"
    "existing user gets the new password. Users authenticate on SASL\n"
    "listeners with SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN.\n"
    "Example:\n"
    "  pwgen 24 1 | tee alice.password | flotilla user create alice\n";
const char user_delete_more[] =
    "The user's open connections, ACLs and roles are not affected. A new user\n"
    "with the same name gets those ACLs and roles.\n";

/* ---- the password -------------------------------------------------------- */
/* Reads a line without its terminator. False if it is missing, empty or too
 * long. */
static bool read_line(char out[PASSWORD_MAX])
{
    if (fgets(out, PASSWORD_MAX, stdin) == NULL) {
        return false;
    }
    size_t n = strcspn(out, "\r\n");
    bool whole = out[n] != '\0' || feof(stdin);
    out[n] = '\0';
    return whole && n > 0;
}

static const int ending[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
static struct termios before; /* the terminal's settings before the prompt */

static void on_fatal_signal(int signo)
{
    tcsetattr(STDIN_FILENO, TCSADRAIN, &before);
    raise(signo); /* the handler was reset, so this ends the process */
}

/* Restores the terminal if a signal ends the process during the prompt. */
static void guard_terminal(bool guarded)
{
    struct sigaction act = {.sa_handler = guarded ? on_fatal_signal : SIG_DFL,
                            .sa_flags = (int)SA_RESETHAND};
    for (size_t i = 0; i < sizeof ending / sizeof ending[0]; i++) {
        sigaction(ending[i], &act, NULL);
    }
}

/* Prompts on the terminal, without echo. */
static bool prompt_password(const char *what, const char *user,
                            char out[PASSWORD_MAX])
{
    if (tcgetattr(STDIN_FILENO, &before) != 0) {
        return false;
    }
    struct termios silent = before;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    guard_terminal(true);
    /* Turn off echo before prompting, because TCSAFLUSH discards pending
     * input. */
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
    cli_print(stderr, "%s for %s: ", what, user);
    bool given = read_line(out);
    tcsetattr(STDIN_FILENO, TCSADRAIN, &before);
    guard_terminal(false);
    fprintf(stderr, "\n");
    return given;
}

/* Reads the first line of standard input, which may be in a Windows format. */
static bool read_from_stdin(char out[PASSWORD_MAX])
{
    struct input in;
    char *line;
    size_t n = 0;
    bool given = input_open(&in, NULL, NULL) && input_line(&in, &line, &n) &&
                 n > 0 && n < PASSWORD_MAX && memchr(line, '\0', n) == NULL;
    if (given) {
        memcpy(out, line, n);
        out[n] = '\0';
    }
    input_close(&in);
    return given;
}

bool user_read_login(const char *user, char out[USER_PASSWORD_MAX])
{
    return isatty(STDIN_FILENO) ? prompt_password("Password", user, out)
                                : read_from_stdin(out);
}

static bool read_password(const struct cli *cli, const char *user,
                          char out[PASSWORD_MAX])
{
    char again[PASSWORD_MAX];
    if (!isatty(STDIN_FILENO)) {
        return read_from_stdin(out) ||
               cli_fail(cli, EXIT_FAILED,
                        "Cannot read the password of user %s: the first line "
                        "of standard input must be 1 to %d bytes of text.",
                        user, PASSWORD_MAX - 1) == EXIT_DONE;
    }
    if (!prompt_password("Password", user, out) ||
        !prompt_password("Repeat the password", user, again)) {
        return cli_fail(cli, EXIT_FAILED,
                        "The password must be 1 to %d bytes long. User %s was "
                        "not changed.",
                        PASSWORD_MAX - 2, user) == EXIT_DONE;
    }
    return strcmp(out, again) == 0 ||
           cli_fail(cli, EXIT_FAILED,
                    "The passwords do not match. User %s was not changed.",
                    user) == EXIT_DONE;
}

/* ---- roles --------------------------------------------------------------- */
/* The roles that name the user. Finds none if they cannot be read. */
static struct name_list try_roles(const struct cli *cli, const char *user,
                                  struct arena *arena)
{
    struct acls memberships = {0};
    const char *member = arena_printf(arena, PRINCIPAL_USER "%s", user);
    (void)role_try_acls(cli, role_memberships_filter(NULL, member),
                        &memberships);
    const struct name_list none = {0},
                           roles = roles_resolve(
                               &memberships, wire_str_of(user), none, arena);
    acls_clear(&memberships);
    return roles.size > 0 && role_support_try(cli) ? roles : none;
}

/* `state` says how the user relates to the roles, such as "remains". */
static void warn_of_roles(const struct cli *cli, const char *user,
                          struct name_list roles, const char *state,
                          struct arena *arena)
{
    const char *member = arena_printf(arena, PRINCIPAL_USER "%s", user);
    struct acl_settings settings = {0};
    if (roles.size > 0) {
        (void)acl_try_settings(cli, &settings);
    }
    for (const char *r = NULL; (r = name_list_next(roles, r)) != NULL;) {
        bool super = settings.super_users != NULL &&
                     authorizer_is_super(settings.super_users, WIRE_NULL_STR,
                                         (struct name_list){r, strlen(r) + 1});
        bool plain = r[0] != '-' && strchr(r, ':') == NULL;
        const char *role =
            plain ? r : arena_printf(arena, PRINCIPAL_ROLE "%s", r);
        cli_fail(cli, EXIT_DONE,
                 "Warning: %s %s a member of role %s%s. To remove the "
                 "membership, run `flotilla role remove %s %s`.",
                 member, state, r, super ? ", which is in super.users" : "",
                 output_word(arena, role), output_word(arena, member));
    }
    mem_free(settings.super_users);
}

bool user_is_absent(const struct cli *cli, const char *name)
{
    const struct client_request call = {
        .cli = cli,
        .timeout_ms = client_lookup_ms(cli),
        .api = API_DESCRIBE_USER_SCRAM_CREDENTIALS};
    struct describe_user_scram_credentials_request_user user = {
        wire_str_of(name)};
    const struct describe_user_scram_credentials_request in = {&user, 1};
    struct describe_user_scram_credentials_response r;
    return client_request(&call, &in, NULL, &r) && r.error_code == KAFKA_NONE &&
           (r.n_results != 1 || r.results->n_credential_infos == 0);
}

/* ---- create -------------------------------------------------------------- */
static void check_name(const struct cli *cli, const char *name)
{
    if (name[0] == '\0') {
        cli_usage(cli, "The user name must not be empty.");
    }
    if (strlen(name) > SCRAM_USER_MAX) {
        cli_usage(
            cli,
            "The user name is too long: it has %zu bytes, and the limit is %d.",
            strlen(name), SCRAM_USER_MAX);
    }
}

/* Sends the request, and checks each user's result. */
static int change(const struct cli *cli,
                  const struct alter_user_scram_credentials_request *request)
{
    struct alter_user_scram_credentials_response response;
    int status;
    if (admin_call(cli, API_ALTER_USER_SCRAM_CREDENTIALS, 0, NOT_CHANGED,
                   request, NULL, &response, &status)) {
        for (int i = 0; i < response.n_results; i++) {
            if (response.results[i].error_code != 0) {
                status = admin_rejected(cli, NOT_CHANGED,
                                        response.results[i].error_code,
                                        response.results[i].error_message);
            }
        }
    }
    return status;
}

struct alter_user_scram_credentials_request_upsertion user_upsertion(
    const char *user, enum scram_mechanism m, const char *password,
    struct arena *a)
{
    uint8_t *salt = arena_alloc(a, SCRAM_SALT_MAX);
    uint8_t *salted = arena_alloc(a, DIGEST_MAX);
    size_t salt_size = scram_salt_new(salt);
    digest_password(scram_digest(m), password, strlen(password), salt,
                    salt_size, SCRAM_ITERATIONS_OURS, salted);
    return (struct alter_user_scram_credentials_request_upsertion){
        .name = wire_str_of(user),
        .mechanism = (int8_t)m,
        .iterations = SCRAM_ITERATIONS_OURS,
        .salt = {salt, (int32_t)salt_size},
        .salted_password = {salted, (int32_t)digest_size(scram_digest(m))}};
}

int user_create_run(struct cli *cli)
{
    struct alter_user_scram_credentials_request_upsertion set[MECHANISMS];
    struct arena arena = {0};
    char password[PASSWORD_MAX];
    const char *user = cli_argument(cli, 0);
    check_name(cli, user);
    if (strncmp(user, "User:", 5) == 0) { /* this prefix is only for ACLs */
        cli_usage(cli, "%s: specify the user name without the User: prefix.",
                  user);
    }
    cli_output(cli);
    if (!read_password(cli, user, password)) {
        return EXIT_FAILED;
    }
    for (int i = 0; i < MECHANISMS; i++) {
        enum scram_mechanism m = (enum scram_mechanism)(SCRAM_SHA_256 + i);
        set[i] = user_upsertion(user, m, password, &arena);
    }
    const struct alter_user_scram_credentials_request request = {
        .upsertions = set, .n_upsertions = MECHANISMS};
    int status;
    if (client_meet(cli, &status)) {
        const struct name_list roles = try_roles(cli, user, &arena);
        bool inherits = roles.size > 0 && user_is_absent(cli, user);
        status = change(cli, &request);
        if (status == EXIT_DONE && inherits) {
            warn_of_roles(cli, user, roles, "is a new user, but already",
                          &arena);
        }
    }
    arena_free(&arena);
    if (status == EXIT_DONE && cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:o, s:b}", "user", output_text(user),
                                  "created", true));
    } else if (status == EXIT_DONE) {
        cli_print(stdout, "%s", user);
        printf(": password set.\n");
    }
    return status;
}

/* ---- list ---------------------------------------------------------------- */
static json_t *row_of(
    const struct describe_user_scram_credentials_response_result *user)
{
    json_t *mechanisms = json_array();
    for (int i = 0; i < user->n_credential_infos; i++) {
        const char *name = scram_name(
            (enum scram_mechanism)user->credential_infos[i].mechanism);
        json_array_append_new(mechanisms,
                              json_string(name == NULL ? "unknown" : name));
    }
    return json_pack("{s:o, s:o}", "user", output_wire(user->user),
                     "mechanisms", mechanisms);
}

static void add_membership(void *acls, const struct acl *acl)
{
    if (acl_is_membership(acl)) {
        acls_add(acls, acl);
    }
}

/* Finds none in a cluster without ACLs. False: there is no response. */
static bool read_memberships(const struct cli *cli, struct acls *out)
{
    const struct client_request call = {.cli = cli,
                                        .api = API_DESCRIBE_ACLS,
                                        .version = ACL_API_VERSION,
                                        .patient = true};
    struct describe_acls_request in = acl_describe_request(NULL);
    struct describe_acls_response response;
    struct arena arena = {0};
    in.resource_type_filter = ACL_USER;
    bool responded = client_request(&call, &in, &arena, &response);
    if (responded) {
        acl_each_described(&response, &arena, add_membership, out);
    }
    arena_free(&arena);
    return responded || client_error() == KAFKA_UNSUPPORTED_VERSION;
}

static json_t *roles_of(const struct acls *memberships, struct wire_str user)
{
    struct arena arena = {0};
    json_t *names = json_array();
    const struct name_list roles =
        roles_resolve(memberships, user, (struct name_list){0}, &arena);
    for (const char *r = NULL; (r = name_list_next(roles, r)) != NULL;) {
        json_array_append_new(names, output_text(r));
    }
    arena_free(&arena);
    return names;
}

/* The rows have roles only if some role has a member. */
static void print_users(
    const struct cli *cli,
    const struct describe_user_scram_credentials_response *response)
{
    struct acls memberships = {0};
    json_t *rows = json_array();
    if (response->n_results > 0 && !read_memberships(cli, &memberships)) {
        cli_fail(cli, EXIT_DONE, "Warning: The roles could not be listed: %s.",
                 client_why());
    }
    for (int i = 0; i < response->n_results; i++) {
        json_t *row = row_of(&response->results[i]);
        if (memberships.n > 0) {
            json_object_set_new(
                row, "roles",
                roles_of(&memberships, response->results[i].user));
        }
        json_array_append_new(rows, row);
    }
    const struct output_column roles = {"ROLES", "roles", false, false};
    const struct output_column columns[] = {
        {"USER", "user", false, false},
        {"MECHANISMS", "mechanisms", false, false},
        memberships.n > 0 ? roles : (struct output_column){0},
        {0}};
    if (cli_output(cli) != OUTPUT_JSON) {
        output_lists_as_words(rows, "roles");
    }
    output_rows_or(cli, rows, columns, "The cluster has no SCRAM users.\n");
    json_decref(rows);
    acls_clear(&memberships);
}

int user_list_run(struct cli *cli)
{
    const struct describe_user_scram_credentials_request all = {.n_users = -1};
    struct describe_user_scram_credentials_response response;
    struct arena arena;
    int status;
    cli_output(cli);
    if (admin_call(cli, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
                   "The users could not be listed", &all, &arena, &response,
                   &status)) {
        if (response.error_code != 0) {
            status =
                admin_rejected(cli, "The users could not be listed",
                               response.error_code, response.error_message);
        } else {
            print_users(cli, &response);
        }
    }
    arena_free(&arena);
    return status;
}

/* ---- delete -------------------------------------------------------------- */
/* Finds the mechanisms for which the user has a credential. Returns their
 * number, or -1 with *status set. */
static int find_user(const struct cli *cli, const char *name,
                     int8_t mechanisms[MECHANISMS], int *status)
{
    struct describe_user_scram_credentials_request_user user = {
        wire_str_of(name)};
    const struct describe_user_scram_credentials_request one = {.users = &user,
                                                                .n_users = 1};
    struct describe_user_scram_credentials_response response;
    int n = -1;
    if (admin_call(cli, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, NOT_CHANGED,
                   &one, NULL, &response, status)) {
        if (response.error_code != 0) {
            *status = admin_rejected(cli, NOT_CHANGED, response.error_code,
                                     response.error_message);
        } else if (response.n_results != 1 ||
                   response.results[0].n_credential_infos == 0) {
            *status = cli_fail(cli, EXIT_NOT_FOUND,
                               "User %s does not exist. Run `flotilla user "
                               "list` to see the users.",
                               name);
        } else {
            for (n = 0;
                 n < MECHANISMS && n < response.results[0].n_credential_infos;
                 n++) {
                mechanisms[n] =
                    response.results[0].credential_infos[n].mechanism;
            }
        }
    }
    return n;
}

int user_delete_run(struct cli *cli)
{
    struct alter_user_scram_credentials_request_deletion gone[MECHANISMS];
    int8_t mechanisms[MECHANISMS];
    const char *name = cli_argument(cli, 0);
    int status;
    check_name(cli, name);
    cli_output(cli);
    int n = find_user(cli, name, mechanisms, &status);
    if (n < 0) {
        return status;
    }
    struct risk_preview preview = {0};
    if (risks_are_needed(cli, &status)) {
        risks_add(&preview, PREVIEW_DELETE_USER, name);
        risks_show(cli, &preview);
        struct arena arena = {0};
        warn_of_roles(cli, name, try_roles(cli, name, &arena), "remains",
                      &arena);
        arena_free(&arena);
    }
    if (!cli_confirmed(cli, "Delete user %s?", name)) {
        risks_free(&preview);
        return EXIT_REFUSED;
    }
    for (int i = 0; i < n; i++) {
        gone[i] = (struct alter_user_scram_credentials_request_deletion){
            wire_str_of(name), mechanisms[i]};
    }
    const struct alter_user_scram_credentials_request request = {
        .deletions = gone, .n_deletions = n};
    bool dry = cli_has(cli, "dry-run");
    status =
        dry ? permissions_to_alter(cli, EXIT_FAILED) : change(cli, &request);
    if (status == EXIT_DONE) {
        json_t *rows = json_array();
        output_deleted(rows, "user", name, !dry);
        risks_attach_clients(json_array_get(rows, 0), preview.results);
        output_deletions(cli, rows, "user");
        json_decref(rows);
    }
    risks_free(&preview);
    return status;
}
