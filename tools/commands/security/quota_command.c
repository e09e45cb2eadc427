#include "tools/commands/security/quota_command.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "config/keys.h"
#include "metadata/security/roles.h"
#include "schema/alter_client_quotas.h"
#include "schema/describe_client_quotas.h"
#include "tools/client/request.h"
#include "tools/cli/output.h"

#define VERSION 1
#define KEYS_MAX 64
#define DEFAULT "<default>" /* as Kafka's tools write it */

#define ENTITY_OPTIONS                                        \
    {"user", 0, "NAME", "quotas of this user"},               \
        {"client-id", 'c', "NAME",                            \
         "quotas of this client id, within --user if given"}, \
    {                                                         \
        "ip", 0, "ADDRESS", "quotas of this IP address"       \
    }

const struct cli_option quota_get_options[] = {CLI_CLIENT_OPTIONS,
                                               ENTITY_OPTIONS,
                                               CLI_OUTPUT_OPTION,
                                               CLI_WAIT_OPTION,
                                               {0}};
const struct cli_option quota_set_options[] = {
    CLI_CLIENT_OPTIONS,
    ENTITY_OPTIONS,
    {"unset", 'u', "KEY", "remove this quota (may be repeated)"},
    {"dry-run", 0, NULL, "validate without setting the quota"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char quota_get_more[] =
    "Without a name, shows all quotas. <default> applies to every client that\n"
    "has no quota of its own.\n";
const char quota_set_more[] =
    "KEY is one of these. Each broker enforces quotas separately.\n"
    "  producer_byte_rate        bytes per second\n"
    "  consumer_byte_rate        bytes per second\n"
    "  request_percentage        percent of one thread's time\n"
    "  controller_mutation_rate  partitions created or deleted per second\n"
    "  connection_creation_rate  connections per second, with --ip\n"
    "The name '<default>' applies to every client that has no quota of its\n"
    "own.\n"
    "Examples:\n"
    "  flotilla quota set producer_byte_rate=1000000 --client-id importer\n"
    "  flotilla quota set consumer_byte_rate=5000000 --client-id '<default>'\n"
    "  flotilla quota set --client-id importer --unset producer_byte_rate\n";

/* ---- entities ------------------------------------------------------------ */
static const char *const types[] = {"user", "client-id", "ip"};
enum { N_TYPES = 3 };

static bool is_default(const char *name)
{
    return strcmp(name, DEFAULT) == 0;
}

static void check_names(const struct cli *cli)
{
    for (int i = 0; i < N_TYPES; i++) {
        cli_once(cli, types[i]);
        if (cli_value(cli, types[i], "-")[0] == '\0') {
            cli_usage(cli, "--%s: expected a name, or '" DEFAULT "'.",
                      types[i]);
        }
    }
}

/* ---- requests ------------------------------------------------------------ */
static bool call(const struct cli *cli, int16_t api, const void *request,
                 void *response, int *status)
{
    return admin_call(cli, api, VERSION,
                      api == API_DESCRIBE_CLIENT_QUOTAS
                          ? "The quotas could not be read"
                          : "The quotas were not changed",
                      request, NULL, response, status);
}

/* ---- quota get ----------------------------------------------------------- */
static json_t *name_of(const struct describe_client_quotas_response_entry *e,
                       const char *type)
{
    for (int i = 0; i < e->n_entity; i++) {
        struct wire_str name = e->entity[i].entity_name;
        if (wire_str_is(e->entity[i].entity_type, type)) {
            return name.n < 0 ? json_string(DEFAULT) : output_wire(name);
        }
    }
    return json_null();
}

static json_t *number(double value)
{
    return value == floor(value) && fabs(value) < 1e15
               ? json_integer((json_int_t)value)
               : json_real(value);
}

static void print_quotas(const struct cli *cli,
                         const struct describe_client_quotas_response *r)
{
    static const struct output_column columns[] = {
        {"USER", "user", false, false},
        {"CLIENT-ID", "client_id", false, false},
        {"IP", "ip", false, false},
        {"KEY", "key", false, false},
        {"VALUE", "value", true, false},
        {0}};
    json_t *rows = json_array();
    for (int i = 0; i < r->n_entries; i++) {
        const struct describe_client_quotas_response_entry *e = &r->entries[i];
        for (int k = 0; k < e->n_values; k++) {
            json_array_append_new(
                rows, json_pack("{s:o, s:o, s:o, s:o, s:o}", "user",
                                name_of(e, "user"), "client_id",
                                name_of(e, "client-id"), "ip", name_of(e, "ip"),
                                "key", output_wire(e->values[k].key), "value",
                                number(e->values[k].value)));
        }
    }
    bool any = !cli_has(cli, "user") && !cli_has(cli, "client-id");
    output_rows_or(cli, rows, columns,
                   any ? "No quotas are set.\n" : "No matching quotas.\n");
    json_decref(rows);
}

/* Describes the quotas of the entity in the options. Unless `strict`, includes
 * entities with further components. Errors are handled as in admin_call. */
static bool describe(const struct cli *cli, bool strict,
                     struct describe_client_quotas_response *response,
                     int *status)
{
    enum { EXACT = 0, OF_DEFAULT = 1 };
    struct describe_client_quotas_request_component parts[N_TYPES];
    struct describe_client_quotas_request request = {.components = parts,
                                                     .strict = strict};
    for (int i = 0; i < N_TYPES; i++) {
        const char *name = cli_value(cli, types[i], NULL);
        if (name != NULL) {
            parts[request.n_components++] =
                (struct describe_client_quotas_request_component){
                    .entity_type = wire_str_of(types[i]),
                    .match_type = is_default(name) ? OF_DEFAULT : EXACT,
                    .match =
                        is_default(name) ? WIRE_NULL_STR : wire_str_of(name)};
        }
    }
    return call(cli, API_DESCRIBE_CLIENT_QUOTAS, &request, response, status);
}

int quota_get_run(struct cli *cli)
{
    struct describe_client_quotas_response response;
    int status;
    check_names(cli);
    cli_output(cli);
    if (describe(cli, false, &response, &status)) {
        if (response.error_code != 0) {
            status =
                admin_rejected(cli, "The quotas could not be read",
                               response.error_code, response.error_message);
        } else {
            print_quotas(cli, &response);
        }
    }
    return status;
}

/* ---- quota set ----------------------------------------------------------- */
static struct alter_client_quotas_request_op *add_op(
    const struct cli *cli, struct alter_client_quotas_request_entry *entry)
{
    if (entry->n_ops == KEYS_MAX) {
        cli_usage(cli, "Too many keys: the limit is %d.", KEYS_MAX);
    }
    return &entry->ops[entry->n_ops++];
}

static void read_ops(const struct cli *cli,
                     struct alter_client_quotas_request_entry *entry)
{
    const char *text;
    for (int i = 0; (text = cli_argument(cli, i)) != NULL; i++) {
        const char *equals = strchr(text, '=');
        char *end = NULL;
        double value = equals != NULL ? strtod(equals + 1, &end) : 0;
        if (equals == NULL || equals == text || end == equals + 1 ||
            *end != '\0' || !isfinite(value)) {
            cli_usage(cli, "Invalid quota \"%s\": expected KEY=NUMBER.", text);
        }
        *add_op(cli, entry) = (struct alter_client_quotas_request_op){
            .key = {text, (int32_t)(equals - text)}, .value = value};
    }
    for (int i = 0; (text = cli_value_at(cli, "unset", i)) != NULL; i++) {
        *add_op(cli, entry) = (struct alter_client_quotas_request_op){
            .key = wire_str_of(text), .remove = true};
    }
}

/* Whether the key is set. Also true if the quotas could not be read. */
static bool may_have(const struct describe_client_quotas_response *r,
                     const char *key)
{
    bool has = r->error_code != 0;
    for (int i = 0; i < r->n_entries; i++) {
        for (int k = 0; k < r->entries[i].n_values; k++) {
            has = has || wire_str_is(r->entries[i].values[k].key, key);
        }
    }
    return has;
}

/* Brokers silently accept the removal of a quota that is not set, even with a
 * misspelled key or name. Marks such operations in `idle`, and returns an exit
 * status. */
static int check_unset(const struct cli *cli,
                       const struct alter_client_quotas_request_entry *entry,
                       bool idle[KEYS_MAX])
{
    struct describe_client_quotas_response before;
    int status = EXIT_DONE;
    if (!cli_has(cli, "unset")) {
        return EXIT_DONE;
    }
    bool told = describe(cli, true, &before, &status);
    for (int i = 0; told && status == EXIT_DONE && i < entry->n_ops; i++) {
        const char *key = entry->ops[i].key.p;
        idle[i] = entry->ops[i].remove && !may_have(&before, key);
        if (idle[i] && config_key_find(CONFIG_CLIENT, key) == NULL) {
            status = cli_fail(cli, EXIT_NOT_FOUND,
                              "Unknown quota key %s. Run `flotilla quota set "
                              "--help` to see the keys.",
                              key);
        }
    }
    return status;
}

static void print_changed(const struct cli *cli,
                          const struct alter_client_quotas_request_entry *entry,
                          const bool idle[KEYS_MAX])
{
    static const struct output_column columns[] = {
        {"KEY", "key", false, false},
        {"VALUE", "value", true, false},
        {"CHANGED", "changed", false, false},
        {0}};
    json_t *rows = json_array();
    for (int i = 0; i < entry->n_ops; i++) {
        const struct alter_client_quotas_request_op *op = &entry->ops[i];
        json_array_append_new(
            rows,
            json_pack("{s:o, s:o, s:b}", "key", output_wire(op->key), "value",
                      op->remove ? json_null() : number(op->value), "changed",
                      !idle[i] && !cli_has(cli, "dry-run")));
    }
    output_rows(cli, rows, columns);
    json_decref(rows);
}

int quota_set_run(struct cli *cli)
{
    struct alter_client_quotas_request_entity names[N_TYPES];
    struct alter_client_quotas_request_op ops[KEYS_MAX];
    struct alter_client_quotas_request_entry entry = {.entity = names,
                                                      .ops = ops};
    const struct alter_client_quotas_request request = {
        .entries = &entry,
        .n_entries = 1,
        .validate_only = cli_has(cli, "dry-run")};
    struct alter_client_quotas_response response;
    int status;
    check_names(cli);
    /* The User: prefix matches no user, so allow it only in a removal. */
    if (cli_n_arguments(cli) > 0 &&
        strncmp(cli_value(cli, "user", ""), "User:", 5) == 0) {
        cli_usage(cli,
                  "--user %s: specify the user name without the User: prefix.",
                  cli_value(cli, "user", ""));
    }
    const char *user = cli_value(cli, "user", "");
    if (cli_n_arguments(cli) > 0 &&
        (principal_name(user, PRINCIPAL_ROLE) != NULL ||
         principal_name(user, PRINCIPAL_GROUP) != NULL)) {
        cli_usage(cli,
                  "--user %s: a quota cannot name a role or a group. Set one "
                  "for each user, or for the user '" DEFAULT "'.",
                  user);
    }
    cli_output(cli);
    for (int i = 0; i < N_TYPES; i++) {
        const char *name = cli_value(cli, types[i], NULL);
        if (name != NULL) {
            names[entry.n_entity++] =
                (struct alter_client_quotas_request_entity){
                    .entity_type = wire_str_of(types[i]),
                    .entity_name =
                        is_default(name) ? WIRE_NULL_STR : wire_str_of(name)};
        }
    }
    read_ops(cli, &entry);
    if (entry.n_entity == 0 || entry.n_ops == 0) {
        cli_usage(
            cli, entry.n_entity == 0
                     ? "Specify --user, --client-id or --ip. The name '" DEFAULT
                       "' applies to every client that has no quota of its own."
                     : "Nothing to change. Specify KEY=NUMBER or --unset KEY.");
    }
    bool idle[KEYS_MAX] = {false};
    status = check_unset(cli, &entry, idle);
    if (status != EXIT_DONE) {
        return status;
    }
    if (call(cli, API_ALTER_CLIENT_QUOTAS, &request, &response, &status)) {
        if (response.n_entries != 1) {
            status = cli_fail(
                cli, EXIT_FAILED,
                "The broker's AlterClientQuotas response is incomplete. Check "
                "the result with `flotilla quota get`.");
        } else if (response.entries[0].error_code != 0) {
            status = admin_rejected(cli, "The quotas were not changed",
                                    response.entries[0].error_code,
                                    response.entries[0].error_message);
        } else {
            print_changed(cli, &entry, idle);
        }
    }
    return status;
}
