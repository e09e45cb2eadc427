#include "tools/commands/config/config_verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "metadata/image/ignored_keys.h"
#include "schema/incremental_alter_configs.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"
#include "tools/client/properties.h"
#include "tools/client/request.h"
#include "tools/cli/output.h"
#include "tools/cli/row.h"
#include "tools/query/configs.h"
#include "tools/query/risks.h"

#define DESCRIBE_VERSION 4
#define ALTER_VERSION 1
#define KEYS_MAX 256

enum { OP_SET = 0, OP_DELETE = 1 };

#define ENTITY_OPTIONS                                                \
    {"topic", 't', "TOPIC", "the configuration of a topic"},          \
        {"group", 'g', "GROUP", "the configuration of a group"},      \
    {                                                                 \
        "node", 'n', "ID",                                            \
            "the configuration of one broker (default: cluster-wide)" \
    }

const struct cli_option config_get_options[] = {
    CLI_CLIENT_OPTIONS,
    ENTITY_OPTIONS,
    {"all", 'a', NULL, "include keys at their default values"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const struct cli_option config_set_options[] = {
    CLI_CLIENT_OPTIONS,
    ENTITY_OPTIONS,
    {"unset", 'u', "KEY", "reset a key to its default"},
    {"dry-run", 0, NULL, "validate, and show what would change"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const struct cli_option topic_alter_options[] = {
    CLI_CLIENT_OPTIONS,
    {"config", 'c', "KEY=VALUE", "set a topic configuration key"},
    {"unset", 'u', "KEY", "reset a key to its default"},
    {"dry-run", 0, NULL, "validate, and show what would change"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

const char config_get_more[] =
    "Without KEY, shows the keys that are not at their defaults. -o wide adds\n"
    "descriptions. SOURCE says where a value was set. \"server start\" stands\n"
    "for server.properties, the environment or -D; `flotilla server --check`\n"
    "says which.\n"
    "Examples:\n"
    "  flotilla config get --topic orders retention.ms\n"
    "  flotilla config get --node 1 --all -o wide\n";
const char config_set_more[] =
    "A change that can delete data prints a warning, also with --dry-run.\n"
    "Examples:\n"
    "  flotilla config set --topic orders retention.ms=3600000\n"
    "  flotilla config set --group workers share.retry.backoff.ms=1000\n"
    "  flotilla config set log.retention.ms=86400000\n"
    "  flotilla config set --topic orders --unset retention.ms\n";

/* ---- the resource -------------------------------------------------------- */

struct resource {
    int8_t type;
    char name[256];
    const char *group;                 /* in place of the name; may be longer */
    char text[300];                    /* for people */
    char addresses[ADDRESS_TEXT_SIZE]; /* of the one broker that knows; "": any
                                          does */
    bool changed; /* what is asked now is only to show it */
};

static struct resource topic_resource(const char *name)
{
    struct resource r = {.type = RESOURCE_TOPIC};
    snprintf(r.name, sizeof r.name, "%s", name);
    snprintf(r.text, sizeof r.text, "topic %s", name);
    return r;
}

static struct resource group_resource(const struct cli *cli)
{
    struct resource r = {.type = RESOURCE_GROUP,
                         .group = cli_value(cli, "group", "")};
    cli_once(cli, "group");
    if (cli_has(cli, "topic") || cli_has(cli, "node")) {
        cli_usage(cli, "--group cannot be used with --topic or --node.");
    }
    if (r.group[0] == '\0') {
        cli_usage(cli, "--group: expected a group name.");
    }
    snprintf(r.text, sizeof r.text, "group %s", r.group);
    return r;
}

static struct wire_str name_of(const struct resource *r)
{
    return wire_str_of(r->group != NULL ? r->group : r->name);
}

static enum config_scope scope_of(const struct resource *r)
{
    return r->type == RESOURCE_TOPIC   ? CONFIG_TOPIC
           : r->type == RESOURCE_GROUP ? CONFIG_GROUP
                                       : CONFIG_BROKER;
}

static struct resource given_resource(const struct cli *cli)
{
    if (cli_has(cli, "group")) {
        return group_resource(cli);
    }
    cli_once(cli, "topic");
    cli_once(cli, "node");
    const char *topic = cli_value(cli, "topic", NULL);
    int64_t node = cli_number(cli, "node", -1, 0, INT32_MAX);
    if (topic != NULL && node >= 0) {
        cli_usage(cli, "--topic and --node cannot be used together.");
    }
    if (topic != NULL) {
        return topic_resource(topic);
    }
    struct resource r = {.type = RESOURCE_BROKER};
    if (node < 0) {
        snprintf(r.text, sizeof r.text, "all brokers");
    } else {
        snprintf(r.name, sizeof r.name, "%lld", (long long)node);
        snprintf(r.text, sizeof r.text, "broker %s", r.name);
    }
    return r;
}

/* What one broker has, only that broker tells and changes. */
static int find_broker(const struct cli *cli, struct resource *r)
{
    int status;
    const struct metadata_response *m = client_metadata(cli, &status);
    for (int i = 0; m != NULL && i < m->n_brokers; i++) {
        const struct metadata_response_broker *b = &m->brokers[i];
        if (b->node_id == atoi(r->name)) {
            address_write_wire(b->host, b->port, r->addresses);
        }
    }
    if (m != NULL && r->addresses[0] == '\0') {
        status =
            cli_fail(cli, EXIT_NOT_FOUND,
                     "The cluster has no running %s (bootstrap server %s). Run "
                     "`flotilla cluster status` to see the brokers.",
                     r->text, client_addresses(cli));
    }
    client_metadata_free(m);
    return status;
}

/* Who is asked, and whether anybody answers there. False: *status, a sentence
 * was printed. */
static bool reach(const struct cli *cli, struct resource *r, int *status)
{
    *status = EXIT_FAILED;
    if (r->type == RESOURCE_BROKER && r->name[0] != '\0') {
        *status = find_broker(cli, r);
    } else {
        (void)client_meet(cli, status);
    }
    return *status == EXIT_DONE;
}

static int refused(const struct cli *cli, const struct resource *r,
                   const char *what, int16_t code, struct wire_str message)
{
    if (code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && r->type == RESOURCE_TOPIC) {
        return client_no_topic(cli, r->name);
    }
    struct wire_str why = admin_reason(code, message);
    return cli_fail(cli, EXIT_FAILED,
                    "The configuration of %s %s: %.*s (%s, %d).", r->text, what,
                    (int)why.n, why.p, kafka_error_name(code), (int)code);
}

/* ---- asking -------------------------------------------------------------- */
struct answer {
    struct arena arena;
    struct describe_configs_response response;
};

static bool call(const struct cli *cli, const struct resource *r, int16_t api,
                 int version, const void *request, struct arena *arena,
                 void *response, int *status)
{
    struct client_request c = {.cli = cli,
                               .address = r->addresses[0] != '\0'
                                              ? r->addresses
                                              : client_addresses(cli),
                               .api = api,
                               .version = version,
                               .patient = r->addresses[0] == '\0',
                               /* a change may forbid new connections */
                               .session = true};
    if (api == API_INCREMENTAL_ALTER_CONFIGS) {
        return client_change(&c, request, arena, response, status);
    }
    if (client_request(&c, request, arena, response)) {
        return true;
    }
    *status = EXIT_FAILED;
    bool of_one = r->type == RESOURCE_BROKER && r->name[0] != '\0';
    if (r->changed) {
        *status = cli_fail(cli, of_one ? EXIT_FAILED : EXIT_TIMED_OUT,
                           "The configuration of %s was changed, but cannot "
                           "be read back (%s).",
                           r->text, client_why());
    } else if (of_one) {
        cli_fail(cli, *status,
                 "No response from %s (%s). A broker's configuration can be "
                 "read only from that broker; check that it is running.",
                 r->text, client_why());
    } else {
        char what[400];
        snprintf(what, sizeof what, "The configuration of %s could not be read",
                 r->text);
        *status = client_no_answer(cli, what);
    }
    return false;
}

/* The configuration now; false: *status, a sentence was printed. */
static bool ask(const struct cli *cli, const struct resource *r,
                struct wire_str *keys, int n_keys, struct answer *out,
                int *status)
{
    struct describe_configs_request_resource resource = {
        .resource_type = r->type,
        .resource_name = name_of(r),
        .configuration_keys = keys,
        .n_configuration_keys = n_keys > 0 ? n_keys : -1};
    struct describe_configs_request request = {.resources = &resource,
                                               .n_resources = 1,
                                               .include_synonyms = true,
                                               .include_documentation = true};
    *status = EXIT_DONE;
    out->arena = (struct arena){0};
    if (!call(cli, r, API_DESCRIBE_CONFIGS, DESCRIBE_VERSION, &request,
              &out->arena, &out->response, status)) {
        return false;
    }
    if (out->response.n_results != 1) {
        *status =
            cli_fail(cli, EXIT_FAILED,
                     "The broker's DescribeConfigs response is incomplete.");
    } else if (out->response.results[0].error_code != 0) {
        *status = refused(cli, r, "cannot be read",
                          out->response.results[0].error_code,
                          out->response.results[0].error_message);
    }
    if (*status != EXIT_DONE) {
        arena_free(&out->arena);
    }
    return *status == EXIT_DONE;
}

static const struct describe_configs_response_config *find(
    const struct answer *a, struct wire_str key)
{
    const struct describe_configs_response_result *r = &a->response.results[0];
    for (int i = 0; i < r->n_configs; i++) {
        if (wire_str_equal(r->configs[i].name, key)) {
            return &r->configs[i];
        }
    }
    return NULL;
}

/* ---- config get ---------------------------------------------------------- */
const char *config_source_name(int source)
{
    static const char *const names[] = {
        "unknown",       "topic",          "broker",
        "all brokers",   "server start",   "default",
        "broker logger", "client metrics", "group"};
    return source < 0 || (size_t)source >= sizeof names / sizeof *names
               ? "unknown"
               : names[source];
}

static const char *type_name(int8_t type)
{
    static const char *const names[] = {"unknown", "boolean", "string", "int",
                                        "short",   "long",    "double", "list",
                                        "class",   "password"};
    return type < 0 || (size_t)type >= sizeof names / sizeof *names
               ? "unknown"
               : names[type];
}

enum { SOURCE_DEFAULT = 5 };

static json_t *config_row(const struct describe_configs_response_config *c)
{
    json_t *synonyms = json_array();
    for (int i = 0; i < c->n_synonyms; i++) {
        json_array_append_new(
            synonyms, json_pack("{s:o, s:o, s:s}", "key",
                                output_wire(c->synonyms[i].name), "value",
                                output_wire(c->synonyms[i].value), "source",
                                config_source_name(c->synonyms[i].source)));
    }
    return json_pack("{s:o, s:o, s:s, s:s, s:b, s:b, s:o, s:o}", "key",
                     output_wire(c->name), "value", output_wire(c->value),
                     "source", config_source_name(c->config_source), "type",
                     type_name(c->config_type), "read_only", c->read_only,
                     "sensitive", c->is_sensitive, "synonyms", synonyms,
                     "documentation", output_wire(c->documentation));
}

static void print_configs(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"KEY", "key", false, false},
        {"VALUE", "value", false, false},
        {"SOURCE", "source", false, false},
        {"TYPE", "type", false, true},
        {"READ-ONLY", "read_only", false, true},
        {"DOCUMENTATION", "documentation", false, true},
        {0}};
    output_rows(cli, rows, columns);
}

static bool is_all_brokers(const struct resource *r)
{
    return r->type == RESOURCE_BROKER && r->name[0] == '\0';
}

static int no_key(const struct cli *cli, const struct resource *r,
                  const char *key)
{
    if (is_all_brokers(r)) {
        return cli_fail(cli, EXIT_NOT_FOUND,
                        "%s is not set cluster-wide. Run `flotilla config get "
                        "--node ID %s` to see a broker's value.",
                        key, key);
    }
    return cli_fail(cli, EXIT_NOT_FOUND,
                    "Unknown configuration key %s for %s. Run `flotilla config "
                    "get --%s --all` to see the keys.",
                    key, r->text,
                    r->type == RESOURCE_TOPIC   ? "topic NAME"
                    : r->type == RESOURCE_GROUP ? "group NAME"
                                                : "node ID");
}

int config_get_run(struct cli *cli)
{
    struct resource r = given_resource(cli);
    struct answer a;
    int status;
    bool everything = cli_has(cli, "all") || cli_n_arguments(cli) > 0;
    struct wire_str keys[KEYS_MAX];
    int n_keys = cli_n_arguments(cli);
    cli_output(cli);
    if (n_keys > KEYS_MAX) {
        cli_usage(cli, "Too many keys: the limit is %d.", KEYS_MAX);
    }
    for (int i = 0; i < n_keys; i++) {
        keys[i] = wire_str_of(cli_argument(cli, i));
    }
    if (!reach(cli, &r, &status) || !ask(cli, &r, keys, n_keys, &a, &status)) {
        return status;
    }
    for (int i = 0; i < n_keys; i++) {
        if (find(&a, keys[i]) == NULL) {
            status = no_key(cli, &r, cli_argument(cli, i));
        }
    }
    const struct describe_configs_response_result *found =
        &a.response.results[0];
    json_t *rows = json_array();
    for (int i = 0; i < found->n_configs; i++) {
        if (everything || found->configs[i].config_source != SOURCE_DEFAULT) {
            json_array_append_new(rows, config_row(&found->configs[i]));
        }
    }
    if (json_array_size(rows) > 0 || cli_output(cli) == OUTPUT_JSON) {
        print_configs(cli, rows);
    } else if (status == EXIT_DONE) {
        printf(is_all_brokers(&r) ? "No keys are set cluster-wide. Use --node "
                                    "ID to see a broker's configuration.\n"
                                  : "All keys have their default values. Use "
                                    "--all to see them.\n");
    }
    json_decref(rows);
    arena_free(&a.arena);
    return status;
}

/* ---- config set, topic alter --------------------------------------------- */
struct changes {
    int n;
    struct incremental_alter_configs_request_config list[KEYS_MAX];
    json_t *risks;
};

static struct incremental_alter_configs_request_config *add_change(
    const struct cli *cli, struct changes *c)
{
    if (c->n == KEYS_MAX) {
        cli_usage(cli, "Too many keys: the limit is %d.", KEYS_MAX);
    }
    return &c->list[c->n++];
}

static void add_set(const struct cli *cli, struct changes *c, const char *text)
{
    const char *equals = strchr(text, '=');
    if (equals == NULL || equals == text) {
        cli_usage(cli, "Invalid setting \"%s\": expected KEY=VALUE.", text);
    }
    *add_change(cli, c) = (struct incremental_alter_configs_request_config){
        .name = {text, (int32_t)(equals - text)},
        .config_operation = OP_SET,
        .value = wire_str_of(equals + 1)};
}

static void add_unsets(const struct cli *cli, struct changes *c)
{
    const char *text;
    for (int i = 0; (text = cli_value_at(cli, "unset", i)) != NULL; i++) {
        *add_change(cli, c) = (struct incremental_alter_configs_request_config){
            .name = wire_str_of(text),
            .config_operation = OP_DELETE,
            .value = WIRE_NULL_STR};
    }
}

static json_t *show_risks(const struct cli *cli, const struct resource *r,
                          const struct changes *c)
{
    struct risk_preview preview = {0};
    struct preview_changes_request_change *change =
        risks_add(&preview,
                  r->type == RESOURCE_TOPIC   ? PREVIEW_ALTER_TOPIC_CONFIG
                  : r->type == RESOURCE_GROUP ? PREVIEW_ALTER_GROUP_CONFIG
                                              : PREVIEW_ALTER_BROKER_CONFIG,
                  "");
    change->name = name_of(r);
    change->n_configs = c->n;
    change->configs =
        arena_array(&preview.arena, (size_t)c->n, sizeof *change->configs);
    for (int i = 0; i < c->n; i++) {
        change->configs[i].name = c->list[i].name;
        change->configs[i].value = c->list[i].value;
    }
    risks_show(cli, &preview);
    json_t *rows = risks_of_change(&preview, 0);
    risks_free(&preview);
    return rows;
}

static int send_changes(const struct cli *cli, const struct resource *r,
                        struct changes *c)
{
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = r->type,
        .resource_name = name_of(r),
        .configs = c->list,
        .n_configs = c->n};
    struct incremental_alter_configs_request request = {
        .resources = &resource,
        .n_resources = 1,
        .validate_only = cli_has(cli, "dry-run")};
    struct incremental_alter_configs_response response;
    int status = EXIT_DONE;
    c->risks = show_risks(cli, r, c);
    if (call(cli, r, API_INCREMENTAL_ALTER_CONFIGS, ALTER_VERSION, &request,
             NULL, &response, &status)) {
        if (response.n_responses != 1) {
            status = cli_fail(
                cli, EXIT_FAILED,
                "The broker's IncrementalAlterConfigs response is incomplete. "
                "Check the result with `flotilla config get`.");
        } else if (response.responses[0].error_code ==
                   KAFKA_REQUEST_TIMED_OUT) {
            status = change_timed_out(cli, r->text);
        } else if (response.responses[0].error_code != 0) {
            status = refused(cli, r, "was not changed",
                             response.responses[0].error_code,
                             response.responses[0].error_message);
        }
    }
    return status;
}

static json_t *risks_of_key(const struct changes *c, const char *key)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(c->risks); i++) {
        json_t *risk = json_array_get(c->risks, i);
        if (risk_key_index(row_text(risk, "key")) == risk_key_index(key)) {
            json_array_append(rows, risk);
        }
    }
    return rows;
}

/* Before and after, as the server sees them; with --dry-run after is what was
 * asked for. */
static json_t *change_row(
    const struct answer *before, const struct answer *after,
    const struct incremental_alter_configs_request_config *change)
{
    const struct describe_configs_response_config *old =
        find(before, change->name);
    const struct describe_configs_response_config *now =
        after == NULL ? NULL : find(after, change->name);
    return json_pack(
        "{s:o, s:o, s:o}", "key", output_wire(change->name), "before",
        old == NULL ? json_null() : output_wire(old->value), "after",
        now != NULL     ? output_wire(now->value)
        : after == NULL ? output_wire(change->value)
                        : json_null());
}

static void print_changes(const struct cli *cli, const struct answer *before,
                          const struct answer *after, const struct changes *c)
{
    static const struct output_column columns[] = {
        {"KEY", "key", false, false},
        {"BEFORE", "before", false, false},
        {"AFTER", "after", false, false},
        {0}};
    json_t *rows = json_array();
    for (int i = 0; i < c->n; i++) {
        json_t *row = change_row(before, after, &c->list[i]);
        risks_attach(row, risks_of_key(c, row_text(row, "key")));
        json_array_append_new(rows, row);
    }
    output_rows(cli, rows, columns);
    json_decref(rows);
}

/* Taking back a key that there is not is a slip: the server is silent about
 * it. What all brokers have is known by its changes alone. */
static int check_unsets(const struct cli *cli, const struct resource *r,
                        const struct answer *before)
{
    int status = EXIT_DONE;
    const char *key;
    for (int i = 0; (key = cli_value_at(cli, "unset", i)) != NULL; i++) {
        if (!is_all_brokers(r) && find(before, wire_str_of(key)) == NULL) {
            status = no_key(cli, r, key);
        }
    }
    return status;
}

void config_tell_idle(const struct cli *cli, enum config_scope scope,
                      const char *key, size_t n)
{
    char name[CONFIG_NAME_MAX];
    snprintf(name, sizeof name, "%.*s", (int)n, key);
    const struct config_key *known = config_key_find(scope, name);
    if (known != NULL && known->no_op) {
        cli_fail(cli, EXIT_DONE, "%s: %s", name, known->doc);
    }
}

/* A broker rejects an unknown key only if it recognizes this command by its
 * client id. For other clients, it accepts and ignores the key. */
static int check_sets(const struct cli *cli, const struct resource *r,
                      const struct changes *c)
{
    if (r->type != RESOURCE_BROKER ||
        strcmp(client_property(cli, "client.id", "flotilla"), "flotilla") ==
            0) {
        return EXIT_DONE;
    }
    struct arena arena = {0};
    int status = EXIT_DONE;
    for (int i = 0; i < c->n && status == EXIT_DONE; i++) {
        struct wire_str name = c->list[i].name;
        const char *key = arena_printf(&arena, "%.*s", (int)name.n, name.p);
        if (c->list[i].config_operation == OP_SET &&
            config_ignored_key_stored(key, &arena) != NULL) {
            status =
                refused(cli, r, "was not changed", KAFKA_INVALID_CONFIG,
                        wire_str_of(arena_printf(
                            &arena, "Unknown broker config name: %s", key)));
        }
    }
    arena_free(&arena);
    return status;
}

static int change(const struct cli *cli, struct resource *r, struct changes *c)
{
    struct wire_str keys[KEYS_MAX];
    struct answer before;
    struct answer after;
    int status;
    for (int i = 0; i < c->n; i++) {
        keys[i] = c->list[i].name;
    }
    if (c->n == 0) {
        cli_usage(cli,
                  "Nothing to change. Specify a key to set, or --unset KEY.");
    }
    cli_output(cli);
    if (!reach(cli, r, &status) || !ask(cli, r, keys, c->n, &before, &status)) {
        return status;
    }
    status = check_unsets(cli, r, &before);
    if (status == EXIT_DONE) {
        status = check_sets(cli, r, c);
    }
    if (status == EXIT_DONE) {
        status = send_changes(cli, r, c);
    }
    for (int i = 0; status == EXIT_DONE && i < c->n; i++) {
        if (c->list[i].config_operation == OP_SET) {
            config_tell_idle(cli, scope_of(r), c->list[i].name.p,
                             (size_t)c->list[i].name.n);
        }
    }
    r->changed = status == EXIT_DONE;
    if (status == EXIT_DONE && cli_has(cli, "dry-run")) {
        print_changes(cli, &before, NULL, c);
    } else if (status == EXIT_DONE &&
               ask(cli, r, keys, c->n, &after, &status)) {
        print_changes(cli, &before, &after, c);
        arena_free(&after.arena);
    }
    json_decref(c->risks);
    arena_free(&before.arena);
    return status;
}

int config_set_run(struct cli *cli)
{
    struct resource r = given_resource(cli);
    struct changes c = {.n = 0};
    for (int i = 0; i < cli_n_arguments(cli); i++) {
        add_set(cli, &c, cli_argument(cli, i));
    }
    add_unsets(cli, &c);
    return change(cli, &r, &c);
}

int topic_alter_run(struct cli *cli)
{
    struct resource r = topic_resource(cli_argument(cli, 0));
    struct changes c = {.n = 0};
    const char *text;
    for (int i = 0; (text = cli_value_at(cli, "config", i)) != NULL; i++) {
        add_set(cli, &c, text);
    }
    add_unsets(cli, &c);
    return change(cli, &r, &c);
}
