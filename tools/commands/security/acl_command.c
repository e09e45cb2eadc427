/* The requests use wire_call. `acl test` fetches the ACLs and evaluates them
 * locally with the broker's own code (metadata/security/acl.h), so that it can
 * explain the result. */
#include "tools/commands/security/acl_command.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "metadata/security/acl.h"
#include "metadata/image/image.h"
#include "net/api/authorizer.h"
#include "schema/apis.h"
#include "schema/create_acls.h"
#include "schema/delete_acls.h"
#include "schema/describe_acls.h"
#include "tools/client/admin_call.h"
#include "tools/client/client.h"
#include "tools/client/client_call.h"
#include "tools/cli/output.h"
#include "tools/client/gateway/gateway.h"

#define VERSION 3
#define TYPE "User:"

const struct cli_option acl_options[] = {
    CLI_CLIENT_OPTIONS,
    {"from", 0, "ADDRESS",
     "client address, or a network such as 10.0.0.0/8 (default *: any)"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const struct cli_option acl_list_options[] = {
    CLI_CLIENT_OPTIONS,
    {"user", 0, "NAME", "only ACLs of this user"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
#define WORDS                                                                  \
    "USER is a name, or '*' for everyone. OPERATION is read, write, create,\n" \
    "delete, alter, describe, describe-configs, alter-configs,\n"              \
    "cluster-action, idempotent-write or all; Kafka's spellings, such as\n"    \
    "DescribeConfigs, work too. RESOURCE is topic:NAME, group:NAME,\n"         \
    "transactional-id:NAME or cluster. A NAME that ends with * is a prefix.\n"
const char acl_more[] = WORDS
    "A deny overrides any allow.\n"
    "Examples:\n"
    "  flotilla acl allow alice write topic:orders\n"
    "  flotilla acl allow alice read 'group:shop-*' --from 10.0.0.0/8\n"
    "  flotilla acl remove alice write topic:orders\n";
const char acl_test_more[] = WORDS
    "The exit status is 0 if the operation is allowed, and 1 if not.\n"
    "Example:\n"
    "  flotilla acl test alice write topic:orders --from 10.1.2.3\n";

/* ---- arguments ----------------------------------------------------------- */
/* Also accepts Kafka's spellings: DescribeConfigs, DESCRIBE_CONFIGS. */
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

/* An ACL parsed from the arguments. */
struct wanted {
    struct create_acls_request_creation acl;
    char principal[ACL_TEXT_MAX + 1], name[ACL_TEXT_MAX + 1];
};

static void read_resource(const struct cli *cli, const char *text,
                          struct wanted *w)
{
    size_t n = strcspn(text, ":");
    bool cluster = strcasecmp(text, "cluster") == 0;
    const char *name = cluster ? ACL_CLUSTER_NAME : text + n + (text[n] == ':');
    size_t size = strlen(name);
    w->acl.resource_type = number_of(acl_resources, text, n);
    if (w->acl.resource_type == 0 || size == 0 || size > ACL_TEXT_MAX) {
        cli_usage(cli,
                  "Invalid resource \"%s\": expected topic:NAME, group:NAME, "
                  "transactional-id:NAME or cluster.",
                  text);
    }
    bool prefix = size > 1 && name[size - 1] == '*';
    snprintf(w->name, sizeof w->name, "%.*s", (int)(size - prefix), name);
    w->acl.resource_name = wire_str_of(w->name);
    w->acl.resource_pattern_type = prefix ? ACL_PREFIXED : ACL_LITERAL;
}

static void read_wanted(const struct cli *cli, struct wanted *w)
{
    const char *user = cli_argument(cli, 0);
    const char *operation = cli_argument(cli, 1);
    struct acl_network unused;
    memset(w, 0, sizeof *w);
    cli_output(cli);
    cli_once(cli, "from");
    if (user[0] == '\0') {
        cli_usage(cli, "The user name must not be empty.");
    }
    if (strlen(user) > ACL_TEXT_MAX - sizeof TYPE) {
        cli_usage(cli,
                  "The user name is too long: it has %zu bytes, and the limit "
                  "is %zu.",
                  strlen(user), ACL_TEXT_MAX - sizeof TYPE);
    }
    bool typed = strncmp(user, TYPE, strlen(TYPE)) == 0;
    snprintf(w->principal, sizeof w->principal, "%s%s", typed ? "" : TYPE,
             user);
    w->acl.principal = wire_str_of(w->principal);
    w->acl.operation = number_of(acl_operations, operation, strlen(operation));
    if (w->acl.operation == 0) {
        cli_usage(cli,
                  "Unknown ACL operation \"%s\". Run `flotilla acl allow "
                  "--help` to see the operations.",
                  operation);
    }
    read_resource(cli, cli_argument(cli, 2), w);
    const char *from = cli_value(cli, "from", "*");
    if (strcmp(from, "*") != 0 && !acl_network_read(from, &unused)) {
        cli_usage(cli,
                  "--from %s: expected an IP address, or a network such as "
                  "10.0.0.0/8.",
                  from);
    }
    w->acl.host = wire_str_of(from);
}

/* ---- requests ------------------------------------------------------------ */
/* Always call admin_answer_free, also after a failure. */
static bool call(const struct cli *cli, int16_t api, const void *request,
                 struct admin_answer *answer, void *response, int *status)
{
    return admin_call(cli, api, VERSION,
                      api == API_DESCRIBE_ACLS ? "The ACLs could not be listed"
                                               : "The ACLs were not changed",
                      request, answer, response, status);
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
static json_t *resource_of(int8_t type, int8_t pattern, struct wire_str name)
{
    char text[ACL_TEXT_MAX + 64];
    const char *kind = acl_word(acl_resources, type);
    if (type == ACL_CLUSTER) {
        return json_string(kind);
    }
    int n = snprintf(text, sizeof text, "%s:%.*s%s", kind,
                     name.n > ACL_TEXT_MAX ? ACL_TEXT_MAX : name.n, name.p,
                     pattern == ACL_PREFIXED ? "*" : "");
    return output_bytes(text, (size_t)n);
}

static json_t *user_of(struct wire_str principal)
{
    int32_t n = (int32_t)strlen(TYPE);
    bool user = principal.n >= n && memcmp(principal.p, TYPE, (size_t)n) == 0;
    return user ? output_bytes(principal.p + n, (size_t)(principal.n - n))
                : output_bytes(principal.p, (size_t)principal.n);
}

static json_t *row_of(const struct create_acls_request_creation *acl)
{
    return json_pack(
        "{s:o, s:s, s:s, s:o, s:o}", "user", user_of(acl->principal),
        "permission", acl->permission_type == ACL_DENY ? "deny" : "allow",
        "operation", acl_word(acl_operations, acl->operation), "resource",
        resource_of(acl->resource_type, acl->resource_pattern_type,
                    acl->resource_name),
        "from", output_bytes(acl->host.p, (size_t)acl->host.n));
}

static void print_rows(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"USER", "user", false, false},
        {"PERMISSION", "permission", false, false},
        {"OPERATION", "operation", false, false},
        {"RESOURCE", "resource", false, false},
        {"FROM", "from", false, false},
        {0}};
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
    } else if (json_array_size(rows) > 0) {
        output_table(cli, rows, columns);
    } else {
        printf("No matching ACLs.\n");
    }
}

/* ---- allow, deny --------------------------------------------------------- */
/* Rejects an invalid topic name, because such an ACL would protect nothing. */
static void check_topic(const struct cli *cli, const struct wanted *w)
{
    bool dots = w->acl.resource_pattern_type == ACL_PREFIXED &&
                strspn(w->name, ".") == strlen(w->name);
    if (w->acl.resource_type == ACL_TOPIC && strcmp(w->name, "*") != 0 &&
        !dots && !topic_name_is_valid(w->name, strlen(w->name))) {
        cli_usage(cli,
                  "No topic can match %s: topic names contain only a-z, A-Z, "
                  "0-9, '.', '_' and '-'. Specify one topic name, or a prefix "
                  "followed by *.",
                  cli_argument(cli, 2));
    }
}

/* Warns about a name that looks like a pattern or a list. It is still valid for
 * a user, group or transactional id. A name with = is a certificate's
 * subject. */
static void warn_if_literal(const struct cli *cli, const char *name, bool user)
{
    bool list = strchr(name, ',') != NULL && strchr(name, '=') == NULL;
    bool pattern = strchr(name, '*') != NULL && strcmp(name, "*") != 0;
    bool typed = user && strncasecmp(name, TYPE, strlen(TYPE)) == 0;
    if (list || pattern || typed || strchr(name, '\r') != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "\"%.*s\" is treated as one literal name, including its %s. "
                 "Use `flotilla acl test` to check the user's permissions.",
                 (int)strcspn(name, "\r"), name,
                 list      ? "comma"
                 : pattern ? "*"
                 : typed   ? "colon"
                           : "carriage return");
    }
}

static int add(struct cli *cli, enum acl_permission permission)
{
    struct wanted w;
    struct create_acls_request request = {.creations = &w.acl,
                                          .n_creations = 1};
    struct create_acls_response response;
    struct admin_answer answer;
    int status;
    read_wanted(cli, &w);
    check_topic(cli, &w);
    warn_if_literal(cli, w.principal + strlen(TYPE), true);
    warn_if_literal(cli, w.name, false);
    w.acl.permission_type = (int8_t)permission;
    if (call(cli, API_CREATE_ACLS, &request, &answer, &response, &status)) {
        if (response.n_results != 1) {
            status = cli_fail(cli, EXIT_FAILED,
                              "The broker's CreateAcls response is incomplete. "
                              "Check the result with `flotilla acl list`.");
        } else if (response.results[0].error_code != 0) {
            status = print_rejection(cli, response.results[0].error_code,
                                     response.results[0].error_message);
        } else {
            json_t *rows = json_array();
            json_array_append_new(rows, row_of(&w.acl));
            print_rows(cli, rows);
            json_decref(rows);
        }
    }
    admin_answer_free(&answer);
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
static int print_removed(const struct cli *cli,
                         const struct delete_acls_response_filter_result *r)
{
    json_t *rows = json_array();
    int status = EXIT_DONE;
    for (int i = 0; i < r->n_matching_acls; i++) {
        const struct delete_acls_response_matching_acl *m =
            &r->matching_acls[i];
        const struct create_acls_request_creation acl = {
            .resource_type = m->resource_type,
            .resource_name = m->resource_name,
            .resource_pattern_type = m->pattern_type,
            .principal = m->principal,
            .host = m->host,
            .operation = m->operation,
            .permission_type = m->permission_type};
        if (m->error_code != 0) {
            status = print_rejection(cli, m->error_code, m->error_message);
        } else {
            json_array_append_new(rows, row_of(&acl));
        }
    }
    if (json_array_size(rows) > 0) {
        print_rows(cli, rows);
    }
    json_decref(rows);
    return r->n_matching_acls == 0
               ? cli_fail(cli, EXIT_NOT_FOUND,
                          "No matching ACL exists. Run `flotilla acl list` to "
                          "see the ACLs.")
               : status;
}

/* Removes both the allow and the deny ACL. */
int acl_remove_run(struct cli *cli)
{
    struct wanted w;
    read_wanted(cli, &w);
    struct delete_acls_request_filter filter = {
        .resource_type_filter = w.acl.resource_type,
        .resource_name_filter = w.acl.resource_name,
        .pattern_type_filter = w.acl.resource_pattern_type,
        .principal_filter = w.acl.principal,
        .host_filter = w.acl.host,
        .operation = w.acl.operation,
        .permission_type = ACL_PERMISSION_ANY};
    struct delete_acls_request request = {.filters = &filter, .n_filters = 1};
    struct delete_acls_response response;
    struct admin_answer answer;
    int status;
    if (call(cli, API_DELETE_ACLS, &request, &answer, &response, &status)) {
        if (response.n_filter_results != 1) {
            status = cli_fail(cli, EXIT_FAILED,
                              "The broker's DeleteAcls response is incomplete. "
                              "Check the result with `flotilla acl list`.");
        } else if (response.filter_results[0].error_code != 0) {
            status = print_rejection(cli, response.filter_results[0].error_code,
                                     response.filter_results[0].error_message);
        } else {
            status = print_removed(cli, &response.filter_results[0]);
        }
    }
    admin_answer_free(&answer);
    return status;
}

/* ---- list ---------------------------------------------------------------- */
static bool describe_all(const struct cli *cli, struct wire_str principal,
                         struct admin_answer *answer,
                         struct describe_acls_response *response, int *status)
{
    const struct describe_acls_request request = {
        .resource_type_filter = ACL_RESOURCE_ANY,
        .resource_name_filter = WIRE_NULL_STR,
        .pattern_type_filter = ACL_PATTERN_ANY,
        .principal_filter = principal,
        .host_filter = WIRE_NULL_STR,
        .operation = ACL_OPERATION_ANY,
        .permission_type = ACL_PERMISSION_ANY};
    return call(cli, API_DESCRIBE_ACLS, &request, answer, response, status);
}

/* Visits each ACL in a response. */
static void each(const struct describe_acls_response *r,
                 void (*visit)(void *arg,
                               const struct create_acls_request_creation *acl),
                 void *arg)
{
    for (int i = 0; i < r->n_resources; i++) {
        const struct describe_acls_response_resource *of = &r->resources[i];
        for (int k = 0; k < of->n_acls; k++) {
            const struct create_acls_request_creation acl = {
                .resource_type = of->resource_type,
                .resource_name = of->resource_name,
                .resource_pattern_type = of->pattern_type,
                .principal = of->acls[k].principal,
                .host = of->acls[k].host,
                .operation = of->acls[k].operation,
                .permission_type = of->acls[k].permission_type};
            visit(arg, &acl);
        }
    }
}

static void add_row(void *arg, const struct create_acls_request_creation *acl)
{
    json_array_append_new(arg, row_of(acl));
}

int acl_list_run(struct cli *cli)
{
    char principal[ACL_TEXT_MAX + 1];
    const char *user = cli_value(cli, "user", NULL);
    struct describe_acls_response response;
    struct admin_answer answer;
    int status;
    cli_output(cli);
    cli_once(cli, "user");
    bool typed = user != NULL && strncmp(user, TYPE, strlen(TYPE)) == 0;
    snprintf(principal, sizeof principal, "%s%s", typed ? "" : TYPE,
             user == NULL ? "" : user);
    if (describe_all(cli, user == NULL ? WIRE_NULL_STR : wire_str_of(principal),
                     &answer, &response, &status)) {
        if (response.error_code != 0) {
            status = print_rejection(cli, response.error_code,
                                     response.error_message);
        } else {
            json_t *rows = json_array();
            each(&response, add_row, rows);
            print_rows(cli, rows);
            json_decref(rows);
        }
    }
    admin_answer_free(&answer);
    return status;
}

/* ---- test ---------------------------------------------------------------- */
#define SUPER "super.users"
#define WITHOUT "allow.everyone.if.no.acl.found"

/* The broker settings that affect authorization. */
struct settings {
    char *super_users; /* owned; NULL: none */
    bool allow_without;
};

static void send_describe(const struct cli *cli, rd_kafka_t *rk,
                          const void *wanted, const struct client_call *call)
{
    rd_kafka_ConfigResource_t *const *resource = wanted;
    rd_kafka_ConfigResource_t *one = *resource;
    (void)cli;
    rd_kafka_DescribeConfigs(rk, &one, 1, call->options, call->queue);
}

static bool take_settings(const struct cli *cli, rd_kafka_event_t *event,
                          struct settings *out, int *status)
{
    size_t n;
    const rd_kafka_ConfigResource_t **told =
        rd_kafka_DescribeConfigs_result_resources(
            rd_kafka_event_DescribeConfigs_result(event), &n);
    if (n != 1 || rd_kafka_ConfigResource_error(told[0]) != 0) {
        *status = cli_fail(
            cli, EXIT_FAILED,
            "Cannot read " SUPER " from the broker's configuration: %s.",
            n != 1 ? "the response is incomplete"
                   : rd_kafka_err2str(rd_kafka_ConfigResource_error(told[0])));
        return false;
    }
    const rd_kafka_ConfigEntry_t **entries =
        rd_kafka_ConfigResource_configs(told[0], &n);
    for (size_t i = 0; i < n; i++) {
        const char *name = rd_kafka_ConfigEntry_name(entries[i]);
        const char *value = rd_kafka_ConfigEntry_value(entries[i]);
        if (value != NULL && strcmp(name, SUPER) == 0) {
            mem_free(out->super_users);
            out->super_users = mem_strdup(value);
        }
        out->allow_without = out->allow_without ||
                             (value != NULL && strcmp(name, WITHOUT) == 0 &&
                              strcmp(value, "true") == 0);
    }
    return true;
}

/* Reads them from the first broker. All brokers should have the same values. */
static bool read_settings(const struct cli *cli, struct settings *out,
                          int *status)
{
    rd_kafka_t *rk = client_admin(cli);
    const struct rd_kafka_metadata *m =
        rk == NULL ? NULL : client_metadata(cli, rk, status);
    bool done = false;
    memset(out, 0, sizeof *out);
    if (m != NULL && m->broker_cnt > 0) {
        char id[16];
        struct client_call call;
        snprintf(id, sizeof id, "%d", gateway_first_broker(m));
        rd_kafka_ConfigResource_t *resource =
            rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_BROKER, id);
        /* selects only these keys; the values are ignored */
        rd_kafka_ConfigResource_set_config(resource, SUPER, "");
        rd_kafka_ConfigResource_set_config(resource, WITHOUT, "");
        rd_kafka_event_t *event =
            client_call(cli, rk, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS,
                        send_describe, &resource, &call, status);
        done = event != NULL && take_settings(cli, event, out, status);
        client_call_end(&call);
        rd_kafka_ConfigResource_destroy(resource);
    }
    if (m != NULL) {
        rd_kafka_metadata_destroy(m);
    }
    client_free(rk);
    return done;
}

static char *copy(struct wire_str s)
{
    char *text = mem_zalloc((size_t)(s.n < 0 ? 0 : s.n) + 1);
    if (s.n > 0) {
        memcpy(text, s.p, (size_t)s.n);
    }
    return text;
}

static void add_acl(void *arg, const struct create_acls_request_creation *in)
{
    struct acl acl = {.resource = (uint8_t)in->resource_type,
                      .pattern = (uint8_t)in->resource_pattern_type,
                      .operation = (uint8_t)in->operation,
                      .permission = (uint8_t)in->permission_type,
                      .name = copy(in->resource_name),
                      .principal = copy(in->principal),
                      .host = copy(in->host)};
    acls_add(arg, &acl);
    mem_free(acl.name);
    mem_free(acl.principal);
    mem_free(acl.host);
}

static json_t *why(const struct acl_decision *d, bool super, bool of_cluster)
{
    if (super) {
        return json_string("the user is a super user (" SUPER ")");
    }
    if (d->by == NULL && of_cluster) {
        return json_string("the cluster has no ACLs (" WITHOUT ")");
    }
    if (d->by == NULL) {
        return json_string(d->about     ? "no ACL allows the operation"
                           : d->allowed ? "the resource has no ACLs (" WITHOUT
                                          ")"
                                        : "the resource has no ACLs");
    }
    const struct create_acls_request_creation acl = {
        .resource_type = (int8_t)d->by->resource,
        .resource_name = wire_str_of(d->by->name),
        .resource_pattern_type = (int8_t)d->by->pattern,
        .principal = wire_str_of(d->by->principal),
        .host = wire_str_of(d->by->host),
        .operation = (int8_t)d->by->operation,
        .permission_type = (int8_t)d->by->permission};
    return row_of(&acl);
}

/* "no: deny bob write topic:a from *" */
static void print_decision(const struct cli *cli, bool allowed, json_t *because)
{
    json_t *told = json_pack("{s:b, s:O}", "allowed", allowed, "why", because);
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(told);
    } else if (json_is_string(because)) {
        cli_print(stdout, "%s: %s", allowed ? "yes" : "no",
                  json_string_value(because));
        putchar('\n');
    } else {
        static const char *const parts[] = {"permission", "user", "operation",
                                            "resource"};
        printf("%s:", allowed ? "yes" : "no");
        for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
            cli_print(stdout, " %s",
                      json_string_value(json_object_get(because, parts[i])));
        }
        cli_print(stdout, " from %s",
                  json_string_value(json_object_get(because, "from")));
        putchar('\n');
    }
    json_decref(told);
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

/* A test without an address uses only the ACLs for all hosts. Warns about the
 * rest. */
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

/* Create or Delete permission on the cluster applies to every topic. */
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

static int decide(const struct cli *cli, const struct wanted *w,
                  const struct describe_acls_response *response)
{
    struct settings settings;
    struct acls acls = {0};
    int status = EXIT_FAILED;
    const char *from = cli_value(cli, "from", "*");
    const char *user = w->principal + strlen(TYPE);
    const struct acl_question q = {
        .user = wire_str_of(user),
        .host = from,
        .operation = (enum acl_operation)w->acl.operation,
        .resource = (enum acl_resource)w->acl.resource_type,
        .name = w->acl.resource_name};
    if (read_settings(cli, &settings, &status)) {
        struct acl_question whole = q;
        whole.allow_without = settings.allow_without;
        each(response, add_acl, &acls);
        bool of_cluster = false;
        const struct acl_decision d =
            decide_as_brokers(&acls, whole, &of_cluster);
        bool super = settings.super_users != NULL &&
                     authorizer_is_super(settings.super_users, q.user);
        json_t *because = why(&d, super, of_cluster);
        print_decision(cli, super || d.allowed, because);
        json_decref(because);
        if (!super && strcmp(from, "*") == 0) {
            warn_of_host_acls(cli, &acls, &q);
        }
        status = super || d.allowed ? EXIT_DONE : EXIT_FAILED;
    }
    mem_free(settings.super_users);
    acls_clear(&acls);
    return status;
}

int acl_test_run(struct cli *cli)
{
    struct wanted w;
    struct describe_acls_response response;
    struct admin_answer answer;
    int status;
    read_wanted(cli, &w);
    if (w.acl.resource_pattern_type != ACL_LITERAL ||
        w.acl.operation == ACL_ALL) {
        cli_usage(cli,
                  "Specify a single operation and a single resource, not `all` "
                  "or a prefix.");
    }
    if (describe_all(cli, WIRE_NULL_STR, &answer, &response, &status)) {
        status = response.error_code != 0
                     ? print_rejection(cli, response.error_code,
                                       response.error_message)
                     : decide(cli, &w, &response);
    }
    admin_answer_free(&answer);
    return status;
}
