#include "tools/query/risks.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/buffer.h"
#include "net/api/security/acl_wire.h"
#include "schema/list_deleted_topics.h"
#include "tools/cli/row.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"
#include "tools/query/configs.h"

#define DESCRIBE_BATCH 500
#define BROKER_MS 2000  /* for a broker whose defaults are rarely special */
#define NAMES_SHOWN 100 /* in one warning */

/* ---- presenting ---------------------------------------------------------- */
static json_t *row_of(const char *resource, const char *name,
                      const struct risk *r)
{
    return json_pack("{s:s, s:s, s:o, s:s?, s:o}", "kind",
                     risk_kind_name(r->kind), "resource", resource, "name",
                     output_text(name), "key", r->key, "message",
                     output_text(r->message));
}

void risks_append(json_t *rows, const char *resource, const char *name,
                  const struct risks *risks)
{
    for (const struct risk *r = risks->first; r != NULL; r = r->next) {
        json_array_append_new(rows, row_of(resource, name, r));
    }
}

/* `rows` have the same message. One about jobs names its group and topic. */
static void warn(const struct cli *cli, const json_t *rows)
{
    const json_t *first = json_array_get(rows, 0);
    size_t n = json_array_size(rows);
    struct arena arena = {0};
    const char *subject = "";
    if (!row_is(first, "name", "") && !row_is(first, "kind", "jobs")) {
        const char *noun = row_text(first, "resource");
        subject = arena_printf(&arena, "%c%s%s", toupper((unsigned char)*noun),
                               noun + 1, n > 1 ? "s" : "");
        for (size_t i = 0; i < MIN(n, NAMES_SHOWN); i++) {
            subject = arena_printf(&arena, "%s%s %s", subject, i > 0 ? "," : "",
                                   row_text(json_array_get(rows, i), "name"));
        }
        subject = n > NAMES_SHOWN
                      ? arena_printf(&arena,
                                     "%s and %zu more (see -o json): ", subject,
                                     n - NAMES_SHOWN)
                      : arena_printf(&arena, "%s: ", subject);
    }
    cli_fail(cli, EXIT_DONE, "Warning: %s%s", subject,
             row_text(first, "message"));
    arena_free(&arena);
}

void risks_warn(const struct cli *cli, const json_t *rows)
{
    const char *message;
    json_t *by_message = json_object(), *same;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        message = row_text(row, "message");
        if (json_object_get(by_message, message) == NULL) {
            json_object_set_new(by_message, message, json_array());
        }
        json_array_append(json_object_get(by_message, message), row);
    }
    json_object_foreach(by_message, message, same)
    {
        warn(cli, same);
    }
    json_decref(by_message);
}

void risks_attach(json_t *result, json_t *rows)
{
    if (json_array_size(rows) > 0) {
        json_object_set(result, "risks", rows);
    }
    json_decref(rows);
}

/* ---- reading settings ---------------------------------------------------- */
/* Kafka reports a retention time in the unit in which it was set. */
static const char *synonym_value(
    const struct describe_configs_response_synonym *s, struct arena *arena)
{
    const char *value = client_text(arena, s->value);
    long long unit = wire_str_is(s->name, "log.retention.hours")     ? 3600000
                     : wire_str_is(s->name, "log.retention.minutes") ? 60000
                                                                     : 0;
    if (unit == 0) {
        return value;
    }
    long long n = strtoll(value, NULL, 10);
    return arena_printf(arena, "%lld", n < 0 ? -1 : MIN(n, INT32_MAX) * unit);
}

static struct risk_settings settings_of(
    const struct describe_configs_response_result *result, struct arena *arena)
{
    struct risk_settings s = {0};
    for (int i = 0; i < result->n_configs; i++) {
        const struct describe_configs_response_config *c = &result->configs[i];
        const char *name = client_text(arena, c->name);
        /* Of two synonyms from one source, the first counts. */
        for (int k = c->n_synonyms - 1; k >= 0; k--) {
            enum risk_source source = risk_source_of(c->synonyms[k].source);
            if (source != RISK_SOURCES && c->synonyms[k].value.n >= 0) {
                risk_settings_set(&s, source, name,
                                  synonym_value(&c->synonyms[k], arena), arena);
            }
        }
    }
    return s;
}

/* Describes the keys that have a rule, for `n` resources of one type. */
static bool describe(struct client_request call, int8_t type,
                     const struct wire_str *names, int n, struct arena *arena,
                     struct describe_configs_response *out)
{
    struct wire_str keys[RISK_KEYS];
    const struct describe_configs_request in = {
        .resources = arena_array(arena, (size_t)n, sizeof *in.resources),
        .n_resources = n,
        .include_synonyms = true};
    for (int i = 0; i < RISK_KEYS; i++) {
        const struct config_key *key = risk_key(i);
        keys[i] = wire_str_of(type == RESOURCE_BROKER && key->synonym != NULL
                                  ? key->synonym
                                  : key->name);
    }
    for (int i = 0; i < n; i++) {
        in.resources[i] = (struct describe_configs_request_resource){
            type, names[i], keys, RISK_KEYS};
    }
    call.api = API_DESCRIBE_CONFIGS;
    call.version = 1;
    return client_request(&call, &in, arena, out) && out->n_results == n;
}

/* ---- changes of settings ------------------------------------------------- */
struct assessment {
    const struct cli *cli;
    const struct incremental_alter_configs_request_resource *change;
    struct metadata_response cluster;
    /* The distinct sets of defaults that brokers have. Any broker can become a
     * partition's leader, and then applies its own. */
    struct buffer defaults;
    struct arena arena;
    json_t *rows;
    json_t *with_jobs; /* maps the resources that can lose jobs to the key */
};

static bool same_settings(const struct risk_settings *a,
                          const struct risk_settings *b)
{
    bool same = true;
    for (int i = 0; i < RISK_KEYS; i++) {
        for (enum risk_source k = 0; k < RISK_SOURCES; k++) {
            same &= wire_str_is(wire_str_of(a->values[i][k]), b->values[i][k]);
        }
    }
    return same;
}

static void add_defaults(struct assessment *a, struct risk_settings s)
{
    const struct risk_settings *known = (const void *)a->defaults.data;
    for (int i = 0; i < RISK_KEYS; i++) {
        s.values[i][RISK_OWN] = NULL;
    }
    for (size_t i = 0; i < a->defaults.size / sizeof s; i++) {
        if (same_settings(&known[i], &s)) {
            return;
        }
    }
    buffer_append(&a->defaults, &s, sizeof s);
}

/* A topic shows the defaults that it could inherit, without any permission on
 * the cluster. */
static void read_defaults(struct assessment *a)
{
    int8_t type = a->change->resource_type;
    struct wire_str changed = a->change->resource_name;
    int64_t end_ms = cli_now_ms() + client_timeout_ms(a->cli) / 4;
    for (int i = 0; i < a->cluster.n_brokers && cli_now_ms() < end_ms; i++) {
        const struct metadata_response_broker *b = &a->cluster.brokers[i];
        char address[ADDRESS_TEXT_SIZE];
        struct describe_configs_response out;
        const struct client_request call = {
            .cli = a->cli,
            .address = address,
            .timeout_ms = (int)MAX(1, MIN(end_ms - cli_now_ms(), BROKER_MS))};
        struct wire_str name =
            type == RESOURCE_BROKER
                ? wire_str_of(arena_printf(&a->arena, "%d", (int)b->node_id))
                : changed;
        address_write_wire(b->host, b->port, address);
        if ((changed.n <= 0 || wire_str_equal(name, changed)) &&
            describe(call, type, &name, 1, &a->arena, &out) &&
            out.results->error_code == KAFKA_NONE) {
            add_defaults(a, settings_of(out.results, &a->arena));
        }
    }
}

static struct risk_settings after_change(const struct assessment *a,
                                         struct risk_settings s,
                                         struct arena *arena)
{
    enum risk_source source = a->change->resource_type != RESOURCE_BROKER
                                  ? RISK_OWN
                              : a->change->resource_name.n > 0 ? RISK_BROKER
                                                               : RISK_CLUSTER;
    for (int i = 0; i < a->change->n_configs; i++) {
        const struct incremental_alter_configs_request_config *c =
            &a->change->configs[i];
        risk_settings_set(&s, source, client_text(arena, c->name),
                          c->value.n < 0 ? NULL : client_text(arena, c->value),
                          arena);
    }
    return s;
}

static bool has_row(const json_t *rows, size_t from, const char *field,
                    const char *text)
{
    while (from < json_array_size(rows) &&
           !row_is(json_array_get(rows, from), field, text)) {
        from++;
    }
    return from < json_array_size(rows);
}

/* Applies the rule to a resource's own settings, with each set of defaults. */
static void assess(struct assessment *a, const char *resource, const char *name,
                   const struct risk_settings *own)
{
    const struct risk_settings *defaults = (const void *)a->defaults.data;
    size_t first_row = json_array_size(a->rows);
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    for (size_t i = 0; i < a->defaults.size / sizeof *defaults; i++) {
        struct risk_settings before = defaults[i];
        before.any_topic = own->any_topic;
        for (int k = 0; k < RISK_KEYS; k++) {
            before.values[k][RISK_OWN] = own->values[k][RISK_OWN];
        }
        const struct risk_settings after = after_change(a, before, &arena);
        risk_of_settings(&risks, &before, &after);
    }
    for (const struct risk *r = risks.first; r != NULL; r = r->next) {
        /* Only the cluster has the risks of broker keys. It has those of topic
         * keys unless a topic is named, since topics may be hidden. */
        bool of_broker = config_key_find(CONFIG_BROKER, r->key) != NULL;
        if (!has_row(a->rows, first_row, "message", r->message) &&
            (name[0] == '\0' ? !has_row(a->rows, 0, "key", r->key)
                             : !of_broker)) {
            json_array_append_new(a->rows, row_of(resource, name, r));
        }
    }
    if (risks.jobs_key != NULL && !own->any_topic) {
        json_object_set_new_nocheck(a->with_jobs, name,
                                    json_string(risks.jobs_key));
    }
    arena_free(&arena);
}

/* Returns false if a resource could not be read. */
static bool assess_batch(struct assessment *a, int8_t type,
                         const struct wire_str *names, int n)
{
    const struct client_request call = {.cli = a->cli, .patient = true};
    struct describe_configs_response out;
    struct arena arena = {0};
    bool responded = describe(call, type, names, n, &arena, &out),
         complete = responded;
    for (int i = 0; responded && i < n; i++) {
        const struct describe_configs_response_result *r = &out.results[i];
        complete &= r->error_code == KAFKA_NONE ||
                    r->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (r->error_code != KAFKA_NONE) {
            continue;
        }
        /* The defaults of the responding broker count too, unless the change
         * is for another broker. */
        bool with_defaults = a->change->resource_type != RESOURCE_BROKER ||
                             a->defaults.size == 0;
        const struct risk_settings own =
            settings_of(r, with_defaults ? &a->arena : &arena);
        if (with_defaults) {
            add_defaults(a, own);
        }
        assess(a, type == RESOURCE_GROUP ? "group" : "topic",
               client_text(&arena, r->resource_name), &own);
    }
    arena_free(&arena);
    return complete;
}

/* Retention and compaction continue in a topic that can still be undeleted. Its
 * own settings cannot be read. */
static void assess_deleted_topics(struct assessment *a)
{
    const struct client_request call = {
        .cli = a->cli,
        .api = API_LIST_DELETED_TOPICS,
        .timeout_ms = client_attempt_ms(a->cli)};
    const struct list_deleted_topics_request in = {WIRE_NULL_STR};
    struct list_deleted_topics_response out;
    bool listed = !admin_broker_predates(a->cli, LEVEL_LINKS) &&
                  client_request(&call, &in, &a->arena, &out);
    for (int i = 0; listed && i < out.n_topics; i++) {
        assess(a, "deleted topic", client_text(&a->arena, out.topics[i].name),
               &(struct risk_settings){.any_topic = true});
    }
}

static bool assess_all_topics(struct assessment *a)
{
    struct wire_str names[DESCRIBE_BATCH];
    bool complete = true;
    int n = 0;
    for (int i = 0; i < a->cluster.n_topics; i++) {
        if (!a->cluster.topics[i].is_internal) {
            names[n++] = a->cluster.topics[i].name;
        }
        if (n == DESCRIBE_BATCH || (n > 0 && i + 1 == a->cluster.n_topics)) {
            complete &= assess_batch(a, RESOURCE_TOPIC, names, n);
            n = 0;
        }
    }
    if (a->defaults.size == 0) {
        add_defaults(a, (struct risk_settings){.unknown_defaults = true});
    }
    assess(a, "cluster", "", &(struct risk_settings){.any_topic = true});
    assess_deleted_topics(a);
    return complete;
}

static void assess_jobs(struct assessment *a)
{
    bool group = a->change->resource_type == RESOURCE_GROUP;
    const char *name;
    json_t *key;
    struct pending_jobs jobs;
    pending_jobs_query(a->cli, group ? a->with_jobs : NULL,
                       group ? NULL : a->with_jobs, &jobs);
    json_object_foreach(a->with_jobs, name, key)
    {
        struct risks risks = {&a->arena, NULL, json_string_value(key)};
        pending_jobs_assess(&jobs, group ? name : NULL, group ? NULL : name, -1,
                            &risks);
        risks_append(a->rows, group ? "group" : "topic", name, &risks);
    }
    pending_jobs_free(&jobs);
}

static bool has_rule(struct assessment *a)
{
    bool found = false;
    for (int i = 0; i < a->change->n_configs; i++) {
        found |= risk_key_index(
                     client_text(&a->arena, a->change->configs[i].name)) >= 0;
    }
    return found;
}

static void assess_change(struct assessment *a)
{
    const struct client_request call = {.cli = a->cli, .patient = true};
    int8_t type = a->change->resource_type;
    bool complete = client_brokers(call, type == RESOURCE_BROKER, &a->arena,
                                   &a->cluster) != NULL;
    if (!complete) {
        a->cluster = (struct metadata_response){0};
    }
    read_defaults(a);
    complete &= type == RESOURCE_BROKER
                    ? assess_all_topics(a)
                    : assess_batch(a, type, &a->change->resource_name, 1);
    if (!complete) {
        cli_fail(a->cli, EXIT_DONE,
                 "Warning: Some settings could not be read, so this change may "
                 "delete more than is reported.");
    }
    if (json_object_size(a->with_jobs) > 0) {
        assess_jobs(a);
    }
}

json_t *risks_of_configs(
    const struct cli *cli,
    const struct incremental_alter_configs_request_resource *change)
{
    struct assessment a = {.cli = cli,
                           .change = change,
                           .rows = json_array(),
                           .with_jobs = json_object()};
    if (has_rule(&a)) {
        assess_change(&a);
    }
    json_decref(a.with_jobs);
    buffer_free(&a.defaults);
    arena_free(&a.arena);
    return a.rows;
}

/* ---- commands that drop jobs --------------------------------------------- */
int risks_count_jobs(const struct cli *cli, bool of_groups,
                     struct pending_jobs *out)
{
    int status = EXIT_DONE;
    *out = (struct pending_jobs){0};
    if ((cli_has(cli, "yes") || cli_has(cli, "dry-run") ||
         isatty(STDIN_FILENO)) &&
        client_meet(cli, &status)) {
        json_t *names = json_object();
        for (int i = 0; i < cli_n_arguments(cli); i++) {
            json_object_set_new_nocheck(names, cli_argument(cli, i),
                                        json_true());
        }
        pending_jobs_query(cli, of_groups ? names : NULL,
                           of_groups ? NULL : names, out);
        json_decref(names);
    }
    return status;
}

json_t *risks_of_jobs(const struct pending_jobs *jobs, const char *group,
                      const char *topic, int32_t partition)
{
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    json_t *rows = json_array();
    pending_jobs_assess(jobs, group, topic, partition, &risks);
    risks_append(rows, group != NULL ? "group" : "topic",
                 group != NULL ? group : topic, &risks);
    arena_free(&arena);
    return rows;
}

void risks_warn_of_jobs(const struct cli *cli, const struct pending_jobs *jobs)
{
    json_t *rows = risks_of_jobs(jobs, NULL, NULL, -1);
    risks_warn(cli, rows);
    json_decref(rows);
}

int risks_report_deletions(const struct cli *cli,
                           const struct pending_jobs *jobs, const char *kind,
                           int (*run)(const struct cli *cli, json_t *rows))
{
    bool groups = strcmp(kind, "group") == 0;
    json_t *rows = json_array();
    int status = run(cli, rows);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const char *name = row_text(row, kind);
        risks_attach(row, risks_of_jobs(jobs, groups ? name : NULL,
                                        groups ? NULL : name, -1));
    }
    output_deletions(cli, rows, kind);
    json_decref(rows);
    return status;
}

/* ---- access -------------------------------------------------------------- */
bool risks_open_without_acls(const struct cli *cli)
{
    static const char key[] = "allow.everyone.if.no.acl.found";
    struct wire_str only = wire_str_of(key);
    struct client_request call = {.cli = cli, .patient = true};
    struct metadata_response cluster;
    struct arena arena = {0};
    bool listed = client_brokers(call, false, &arena, &cluster) != NULL;
    struct wire_str value = WIRE_NULL_STR;
    for (int i = 0; listed && value.n < 0 && i < cluster.n_brokers; i++) {
        const struct metadata_response_broker *b = &cluster.brokers[i];
        char address[ADDRESS_TEXT_SIZE];
        struct describe_configs_request_resource broker = {
            RESOURCE_BROKER,
            wire_str_of(arena_printf(&arena, "%d", (int)b->node_id)), &only, 1};
        const struct describe_configs_request in = {.resources = &broker,
                                                    .n_resources = 1};
        struct describe_configs_response out;
        address_write_wire(b->host, b->port, address);
        call = (struct client_request){.cli = cli,
                                       .address = address,
                                       .timeout_ms = client_attempt_ms(cli),
                                       .api = API_DESCRIBE_CONFIGS,
                                       .version = 1};
        if (client_request(&call, &in, &arena, &out) && out.n_results == 1) {
            value = configs_value(out.results, key);
        }
    }
    bool open = !wire_str_is(value, "false");
    arena_free(&arena);
    return open;
}

static void add_acl(void *acls, const struct acl *acl)
{
    acls_add(acls, acl);
}

json_t *risks_of_removed_acl(const struct cli *cli, const struct acl *acl)
{
    const struct client_request call = {
        .cli = cli, .api = API_DESCRIBE_ACLS, .version = 2};
    const struct describe_acls_request in = acl_describe_request(NULL);
    struct describe_acls_response out;
    struct arena arena = {0};
    struct acls remaining = {0};
    struct risks risks = {.arena = &arena};
    json_t *rows = json_array();
    /* A user who has just lost the permission to list ACLs is not warned of the
     * last one. */
    bool listed = client_request(&call, &in, &arena, &out) &&
                  out.error_code == KAFKA_NONE;
    if (listed) {
        acl_each_described(&out, &arena, add_acl, &remaining);
        acls_remove(&remaining, acl);
    }
    risk_of_acl_removal(
        &risks, acl,
        listed && risks_open_without_acls(cli) ? &remaining : NULL);
    risks_append(rows, "acl", "", &risks);
    acls_clear(&remaining);
    arena_free(&arena);
    return rows;
}
