#include "tools/commands/topic/topic.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/describe_configs.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/client/quorum_check.h"
#include "tools/commands/config/config_verbs.h"
#include "tools/cli/output.h"
#include "tools/commands/cluster/unreachable_brokers.h"
#include "tools/query/configs.h"
#include "tools/query/risks.h"
#include "tools/query/topic_match.h"
#include "tools/commands/cluster/two_replicas.h"
#include "tools/commands/topic/topic_sizes.h"
#include "tools/query/where.h"
#include "tools/query/permissions.h"
#include "tools/cli/row.h"
#include "tools/query/links.h"
#include "tools/query/nodes.h"
#include "tools/commands/topic/topic_clients.h"
#include "tools/commands/topic/topic_deleted.h"

/* ---- create -------------------------------------------------------------- */

const struct cli_option topic_create_options[] = {
    CLI_CLIENT_OPTIONS,
    {"partitions", 'p', "COUNT",
     "number of partitions (default: num.partitions)"},
    {"replicas", 'r', "COUNT",
     "replication factor (default: default.replication.factor)"},
    {"config", 'c', "KEY=VALUE", "set a topic configuration key"},
    {"if-not-exists", 0, NULL, "succeed if the topic already exists"},
    {"dry-run", 0, NULL, "validate without creating the topic"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

static struct create_topics_request_topic new_topic(const struct cli *cli,
                                                    struct arena *arena)
{
    struct create_topics_request_topic topic = {
        .name = wire_str_of(cli_argument(cli, 0)),
        .num_partitions = (int32_t)cli_number(cli, "partitions", -1, 1, 100000),
        .replication_factor = (int16_t)cli_number(cli, "replicas", -1, 1, 9)};
    while (cli_value_at(cli, "config", topic.n_configs) != NULL) {
        topic.n_configs++;
    }
    topic.configs =
        arena_array(arena, (size_t)topic.n_configs, sizeof *topic.configs);
    for (int i = 0; i < topic.n_configs; i++) {
        char key[256];
        topic.configs[i].value = wire_str_of(cli_key_value(
            cli, "config", cli_value_at(cli, "config", i), key, sizeof key));
        if (topic.configs[i].value.n > INT16_MAX) {
            cli_usage(cli, "--config %s: the value is longer than %d bytes.",
                      key, INT16_MAX);
        }
        topic.configs[i].name = wire_str_of(arena_strdup(arena, key));
    }
    return topic;
}

static int print_created(const struct cli *cli, bool existed)
{
    const char *name = cli_argument(cli, 0);
    bool dry = cli_has(cli, "dry-run");
    const char *text;
    for (int i = 0; (text = cli_value_at(cli, "config", i)) != NULL; i++) {
        config_tell_idle(cli, CONFIG_TOPIC, text, strcspn(text, "="));
    }
    if (!existed) {
        two_replicas_warn_created(cli, name);
    }
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:s, s:b}", "topic", name, "created",
                                  !dry && !existed));
    } else {
        printf("%s %s\n", name,
               existed ? "already exists"
               : dry   ? "would be created"
                       : "created");
    }
    return EXIT_DONE;
}

static int create(const struct cli *cli,
                  struct create_topics_request_topic *topic,
                  struct arena *arena)
{
    int status;
    const char *name = cli_argument(cli, 0);
    bool was_absent = client_topic_is_absent(cli, name);
    const struct client_request call = {.cli = cli,
                                        .api = API_CREATE_TOPICS,
                                        .version = 4,
                                        .or_older = true,
                                        .patient = true};
    const struct create_topics_request in = {
        .topics = topic,
        .n_topics = 1,
        .timeout_ms = client_timeout_ms(cli),
        .validate_only = cli_has(cli, "dry-run")};
    struct create_topics_response out;
    if (!client_change(&call, &in, arena, &out, &status)) {
        return status;
    }
    if (out.n_topics != 1) {
        return change_timed_out(cli, name);
    }
    bool exists = out.topics->error_code == KAFKA_TOPIC_ALREADY_EXISTS;
    if (out.topics->error_code == KAFKA_NONE ||
        (exists && was_absent && client_lost_response())) {
        return print_created(cli, false);
    }
    if (exists && cli_has(cli, "if-not-exists")) {
        return print_created(cli, true);
    }
    return change_fail(
        cli, out.topics->error_code, name,
        arena_printf(arena, "Topic %.270s was not created", name),
        out.topics->error_message);
}

static int create_one(struct cli *cli)
{
    int status;
    struct arena arena = {0};
    struct create_topics_request_topic topic = new_topic(cli, &arena);
    cli_output(cli);
    if (client_meet(cli, &status)) {
        status = create(cli, &topic, &arena);
    }
    arena_free(&arena);
    return status;
}

int topic_create_run(struct cli *cli)
{
    for (int i = 1; i < cli_n_arguments(cli); i++) {
        const char *name = cli_argument(cli, i);
        if (name[strspn(name, "0123456789")] == '\0') {
            cli_usage(cli,
                      "For %s partitions, write -p %s. Create a topic with "
                      "that name in a command of its own.",
                      name, name);
        }
    }
    return cli_each_argument(cli, create_one, client_restart_timeout);
}

/* ---- list ---------------------------------------------------------------- */

const struct cli_option topic_list_options[] = {
    CLI_CLIENT_OPTIONS,
    {"all", 'a', NULL, "include internal topics"},
    {"deleted", 0, NULL, "list the deleted topics that can be undeleted"},
    {"unused", 0, "DURATION",
     "list the topics that nobody wrote or read for this long, such as 7d"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

static json_t *topic_row(const struct metadata_response_topic *t,
                         const json_t *sizes)
{
    int replicas = t->n_partitions > 0 ? t->partitions[0].n_replica_nodes : 0;
    int leaderless = 0, under = 0;
    for (int i = 0; i < t->n_partitions; i++) {
        leaderless += t->partitions[i].leader_id < 0;
        under +=
            t->partitions[i].n_isr_nodes < t->partitions[i].n_replica_nodes;
    }
    json_t *row =
        json_pack("{s:s, s:i, s:i, s:i, s:i}", "topic", t->name.p, "partitions",
                  t->n_partitions, "replicas", replicas, "leaderless",
                  leaderless, "under_replicated", under);
    topic_sizes_set(sizes, t->name.p, 0, t->n_partitions, row);
    return row;
}

static int compare_topics(const void *a, const void *b)
{
    const struct metadata_response_topic *x = a, *y = b;
    return strcmp(x->name.p, y->name.p);
}

static void sort_topics(const struct metadata_response *m)
{
    if (m->n_topics > 0) {
        qsort(m->topics, (size_t)m->n_topics, sizeof *m->topics,
              compare_topics);
    }
}

int topic_list_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"NAME", "topic", false, false},
        {"PARTITIONS", "partitions", true, false},
        {"REPLICAS", "replicas", true, false},
        {"LEADERLESS", "leaderless", true, true},
        {"UNDER-REPLICATED", "under_replicated", true, true},
        {"SIZE", "bytes", true, true},
        {"ON-DISK", "disk_bytes", true, true},
        {0}};
    int status = EXIT_FAILED;
    enum cli_output form = cli_output(cli);
    if (cli_has(cli, "unused")) {
        return topic_list_unused(cli);
    }
    if (cli_has(cli, "deleted")) {
        return topic_list_deleted(cli);
    }
    const struct metadata_response *m = client_metadata(cli, &status);
    if (m != NULL) {
        json_t *rows = json_array();
        json_decref(unreachable_brokers_report(cli, m));
        sort_topics(m);
        json_t *sizes =
            topic_sizes_request(cli, m, m->topics, m->n_topics, false);
        for (int i = 0; i < m->n_topics; i++) {
            bool internal = topic_is_internal(m->topics[i].name.p);
            if (!internal || cli_has(cli, "all")) {
                json_array_append_new(rows, topic_row(&m->topics[i], sizes));
            }
        }
        if (form == OUTPUT_JSON) {
            output_json(rows);
        } else {
            topic_sizes_show(rows);
            output_table(cli, rows, columns);
        }
        json_decref(sizes);
        json_decref(rows);
        client_metadata_free(m);
    }
    return status;
}

/* ---- describe ------------------------------------------------------------ */

const struct cli_option topic_describe_options[] = {
    CLI_CLIENT_OPTIONS,
    {"all", 'a', NULL, "include keys at their default values"},
    {"every-topic", 0, NULL,
     "in place of TOPIC, internal ones too; -o json prints one object each"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

static json_t *numbers(const int32_t *list, int n)
{
    json_t *array = json_array();
    for (int i = 0; i < n; i++) {
        json_array_append_new(array, json_integer(list[i]));
    }
    return array;
}

static json_t *partition_row(const struct metadata_response_partition *p,
                             const struct partition_offset *start,
                             const struct partition_offset *end)
{
    bool known = start->error == KAFKA_NONE && end->error == KAFKA_NONE;
    return json_pack(
        "{s:i, s:i, s:o, s:o, s:o, s:o}", "partition", p->partition_index,
        "leader", p->leader_id, "replicas",
        numbers(p->replica_nodes, p->n_replica_nodes), "in_sync",
        numbers(p->isr_nodes, p->leader_id < 0 ? 0 : p->n_isr_nodes), "start",
        known ? json_integer(start->offset) : json_null(), "end",
        known ? json_integer(end->offset) : json_null());
}

/* Topics that are described with one request of each kind. */
#define BATCH_MAX 1000
struct batch {
    const struct metadata_response_topic *topics;
    int n;
    const struct metadata_response *cluster;
};

/* The offset `place` of every partition, in the order of the batch. */
static struct offset_list *offsets_of(const struct cli *cli,
                                      const struct batch *batch, int64_t place)
{
    struct offset_list *list = offset_list_new();
    for (int k = 0; k < batch->n; k++) {
        const struct metadata_response_topic *t = &batch->topics[k];
        for (int i = 0; i < t->n_partitions; i++) {
            offset_list_add(list, t->name.p, t->partitions[i].partition_index);
        }
    }
    (void)where_ask(cli, WHERE_UNCOMMITTED, place, list, false);
    return list;
}

static json_t *config_rows(
    const struct cli *cli,
    const struct describe_configs_response_result *result)
{
    json_t *rows = json_array();
    for (int i = 0; i < result->n_configs; i++) {
        const struct describe_configs_response_config *c = &result->configs[i];
        if (c->config_source == CONFIG_SOURCE_TOPIC || cli_has(cli, "all")) {
            json_array_append_new(
                rows,
                json_pack("{s:o, s:o, s:s}", "key",
                          output_bytes(c->name.p, (size_t)c->name.n), "value",
                          c->value.n < 0
                              ? json_null()
                              : output_bytes(c->value.p, (size_t)c->value.n),
                          "source", config_source_name(c->config_source)));
        }
    }
    return rows;
}

/* The rows of each topic, by its name. */
static json_t *describe_configs(const struct cli *cli,
                                const struct batch *batch, int *status)
{
    const char *names[BATCH_MAX];
    struct arena arena;
    struct describe_configs_response out;
    json_t *configs = NULL;
    for (int i = 0; i < batch->n; i++) {
        names[i] = batch->topics[i].name.p;
    }
    if (configs_of_topics(cli, names, batch->n, NULL, &arena, &out, status)) {
        static bool warned; /* once for all topics of the command */
        configs = json_object();
        for (int i = 0; i < out.n_results; i++) {
            struct wire_str name = out.results[i].resource_name;
            if (!warned &&
                out.results[i].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
                warned = true;
                cli_fail(cli, EXIT_DONE,
                         "Warning: Settings are shown only with "
                         "`describe-configs` on the topic, which this user "
                         "lacks for %s.",
                         client_text(&arena, name));
            }
            json_object_setn_new(configs, name.p, (size_t)name.n,
                                 config_rows(cli, &out.results[i]));
        }
    }
    arena_free(&arena);
    return configs;
}

static void print_mirror(const json_t *mirror)
{
    if (json_is_true(json_object_get(mirror, "read_only"))) {
        const char *link = row_text(mirror, "link");
        printf(
            "Read-only mirror (%s) of cluster link %s. See `flotilla link "
            "status %s`.\n\n",
            row_text(mirror, "state"), link, link);
    }
}

static void print_description(const struct cli *cli, json_t *topic)
{
    bool tiered = json_object_get(topic, "remote_bytes") != NULL;
    const struct output_column partitions[] = {
        {"PARTITION", "partition", true, false},
        {"LEADER", "leader", true, false},
        {"REPLICAS", "replicas", false, false},
        {"IN-SYNC", "in_sync", false, false},
        {"START", "start", true, false},
        {"END", "end", true, false},
        {tiered ? "LOCAL" : "SIZE", "bytes", true, !tiered},
        {"ON-DISK", "disk_bytes", true, true},
        {tiered ? "REMOTE" : NULL, "remote_bytes", true, false},
        {0}};
    static const struct output_column configs[] = {
        {"KEY", "key", false, false},
        {"VALUE", "value", false, false},
        {"SOURCE", "source", false, false},
        {0}};
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(topic);
        return;
    }
    printf("%s: acks=all records are fsynced on a majority of the replicas\n\n",
           json_string_value(json_object_get(topic, "topic")));
    print_mirror(json_object_get(topic, "mirror"));
    topic_sizes_show(json_object_get(topic, "partitions"));
    output_table(cli, json_object_get(topic, "partitions"), partitions);
    json_t *rows = json_object_get(topic, "configs");
    if (json_array_size(rows) > 0) {
        printf("\n");
        output_table(cli, rows, configs);
    }
}

static bool any_tiered(json_t *configs)
{
    const char *topic;
    json_t *rows;
    json_object_foreach(configs, topic, rows)
    {
        for (size_t i = 0; i < json_array_size(rows); i++) {
            const json_t *row = json_array_get(rows, i);
            if (row_is(row, "key", "remote.storage.enable") &&
                row_is(row, "value", "true")) {
                return true;
            }
        }
    }
    return false;
}

static int describe_batch(const struct cli *cli, const struct batch *batch,
                          bool first)
{
    int status, at = 0;
    json_t *configs = describe_configs(cli, batch, &status);
    if (configs == NULL) {
        return status;
    }
    struct offset_list *starts = offsets_of(cli, batch, WHERE_EARLIEST);
    struct offset_list *ends = offsets_of(cli, batch, WHERE_LATEST);
    json_t *sizes = topic_sizes_request(cli, batch->cluster, batch->topics,
                                        batch->n, any_tiered(configs));
    json_t *mirrors = links_of_topics(cli, batch->topics, batch->n);
    for (int k = 0; k < batch->n; k++) {
        const struct metadata_response_topic *t = &batch->topics[k];
        json_t *rows = json_array();
        for (int i = 0; i < t->n_partitions; i++, at++) {
            json_t *row = partition_row(&t->partitions[i], &starts->items[at],
                                        &ends->items[at]);
            topic_sizes_set(sizes, t->name.p, t->partitions[i].partition_index,
                            1, row);
            json_array_append_new(rows, row);
        }
        json_t *topic =
            json_pack("{s:s, s:o, s:O?}", "topic", t->name.p, "partitions",
                      rows, "configs", json_object_get(configs, t->name.p));
        topic_sizes_set(sizes, t->name.p, 0, t->n_partitions, topic);
        json_t *mirror = json_object_get(mirrors, t->name.p);
        if (mirror != NULL) {
            json_object_set(topic, "mirror", mirror);
        }
        printf("%s",
               (first && k == 0) || cli_output(cli) == OUTPUT_JSON ? "" : "\n");
        print_description(cli, topic);
        json_decref(topic);
    }
    offset_list_free(starts);
    offset_list_free(ends);
    json_decref(configs);
    json_decref(mirrors);
    json_decref(sizes);
    return EXIT_DONE;
}

static int describe(const struct cli *cli, const struct metadata_response *m)
{
    const char *name = cli_argument(cli, 0); /* NULL: all */
    const struct metadata_response_topic *topics =
        name == NULL ? m->topics : client_find_topic(m, name);
    int n = name == NULL ? m->n_topics : 1, status = EXIT_DONE;
    if (name != NULL && topics == NULL) {
        return client_no_topic(cli, name);
    }
    if (name == NULL) {
        sort_topics(m);
    }
    json_decref(unreachable_brokers_report(cli, m));
    for (int i = 0; i < n && status == EXIT_DONE; i += BATCH_MAX) {
        const struct batch batch = {topics + i,
                                    n - i < BATCH_MAX ? n - i : BATCH_MAX, m};
        status = describe_batch(cli, &batch, i == 0);
        status = status != EXIT_DONE && i > 0 ? EXIT_PARTLY : status;
    }
    return status;
}

static int describe_given(struct cli *cli)
{
    int status = EXIT_FAILED;
    cli_output(cli);
    const struct metadata_response *m = client_metadata(cli, &status);
    if (m != NULL) {
        status = describe(cli, m);
        client_metadata_free(m);
    }
    return status;
}

int topic_describe_run(struct cli *cli)
{
    cli_arguments_or(cli, "every-topic");
    return cli_each_argument(cli, describe_given, client_restart_timeout);
}

/* ---- delete -------------------------------------------------------------- */

const struct cli_option topic_delete_options[] = {
    CLI_CLIENT_OPTIONS,
    {"internal", 0, NULL, "allow deleting internal topics"},
    {"now", 0, NULL, "purge the data at once, without a grace period"},
    {"id", 0, "ID", "with --now: only the deleted topic with this id"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

/* By id if it has one, so that a retry cannot delete a successor. */
static struct delete_topics_request_topic to_delete(
    const struct metadata_response *m, const char *name)
{
    const struct metadata_response_topic *t = client_find_topic(m, name);
    if (t != NULL && !uuid_is_zero(&t->topic_id)) {
        return (struct delete_topics_request_topic){WIRE_NULL_STR, t->topic_id};
    }
    return (struct delete_topics_request_topic){.name = wire_str_of(name)};
}

static int report_deleted(const struct cli *cli, const char *name,
                          const struct uuid *id,
                          const struct delete_topics_response *out, bool resent)
{
    char what[300];
    snprintf(what, sizeof what, "Topic %s was not deleted", name);
    for (int i = 0; i < out->n_responses; i++) {
        const struct delete_topics_response_response *r = &out->responses[i];
        bool gone = r->error_code == KAFKA_UNKNOWN_TOPIC_ID ||
                    r->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (wire_str_is(r->name, name) ||
            (!uuid_is_zero(id) && uuid_equal(id, &r->topic_id))) {
            return r->error_code == KAFKA_NONE || (gone && resent) ? EXIT_DONE
                   : gone ? client_no_topic(cli, name)
                          : change_fail(cli, r->error_code, name, what,
                                        r->error_message);
        }
    }
    return change_timed_out(cli, name);
}

static int delete_topics(const struct cli *cli, json_t *rows)
{
    int status, failed = 0, n = cli_n_arguments(cli);
    const struct metadata_response *m =
        quorum_require(cli, &status) ? client_metadata(cli, &status) : NULL;
    if (m == NULL) {
        return status;
    }
    struct arena a = {0};
    const struct client_request call = {.cli = cli,
                                        .api = API_DELETE_TOPICS,
                                        .version = 6,
                                        .or_older = true,
                                        .patient = true};
    const struct delete_topics_request in = {
        .topics = arena_array(&a, (size_t)n, sizeof *in.topics),
        .n_topics = n,
        .topic_names = arena_array(&a, (size_t)n, sizeof *in.topic_names),
        .n_topic_names = n,
        .timeout_ms = client_timeout_ms(cli)};
    struct delete_topics_response out;
    for (int i = 0; i < n; i++) {
        in.topic_names[i] = wire_str_of(cli_argument(cli, i));
        in.topics[i] = to_delete(m, cli_argument(cli, i));
    }
    bool responded = client_change(&call, &in, &a, &out, &status);
    bool resent = client_lost_response();
    for (int i = 0; responded && i < n; i++) {
        const char *name = cli_argument(cli, i);
        int one =
            report_deleted(cli, name, &in.topics[i].topic_id, &out, resent);
        if (one == EXIT_DONE) {
            output_deleted(rows, "topic", name, true);
        } else {
            status = one;
            failed++;
        }
    }
    arena_free(&a);
    client_metadata_free(m);
    return failed > 0 && failed < n ? EXIT_PARTLY : status;
}

static bool deleting_is_off(const struct cli *cli,
                            const struct metadata_response *m)
{
    for (int i = 0; i < m->n_brokers; i++) {
        char address[ADDRESS_TEXT_SIZE];
        struct wire_str enabled;
        address_write_wire(m->brokers[i].host, m->brokers[i].port, address);
        if (nodes_query_own_key(cli, address, m->brokers[i].node_id,
                                "delete.topic.enable", &enabled)) {
            return wire_str_is(enabled, "false");
        }
    }
    return false;
}

static int dry_delete(const struct cli *cli, json_t *rows)
{
    int status;
    int failed = 0;
    const struct metadata_response *m = client_metadata(cli, &status);
    if (m == NULL) {
        return status;
    }
    bool off = deleting_is_off(cli, m);
    for (int i = 0; i < cli_n_arguments(cli); i++) {
        const char *name = cli_argument(cli, i);
        if (client_find_topic(m, name) == NULL) {
            status = client_no_topic(cli, name);
            failed++;
        } else if (off) {
            status = cli_fail(cli, EXIT_FAILED,
                              "Topic %s would not be deleted: the brokers have "
                              "delete.topic.enable=false.",
                              name);
            failed++;
        } else if (!permissions_to_delete_topic(cli, name)) {
            status = permissions_lacking(cli, EXIT_FAILED, ACL_DELETE,
                                         ACL_TOPIC, name);
            failed++;
        } else {
            output_deleted(rows, "topic", name, false);
        }
    }
    client_metadata_free(m);
    return failed > 0 && failed < cli_n_arguments(cli) ? EXIT_PARTLY : status;
}

/* Groups keep their offsets in such a topic: who deletes it means it. */
static bool internal_is_meant(const struct cli *cli)
{
    for (int i = 0; i < cli_n_arguments(cli); i++) {
        const char *name = cli_argument(cli, i);
        if (topic_is_internal(name) && !cli_has(cli, "internal")) {
            cli_fail(cli, EXIT_REFUSED,
                     "Nothing was deleted: %s is an internal topic, which "
                     "holds cluster state such as committed offsets. Add "
                     "--internal to delete it anyway.",
                     name);
            return false;
        }
    }
    return true;
}

int topic_delete_run(struct cli *cli)
{
    cli_output(cli);
    cli_distinct(cli);
    cli_once(cli, "id");
    if (cli_has(cli, "id") && !cli_has(cli, "now")) {
        cli_usage(cli, "--id requires --now.");
    }
    if (!internal_is_meant(cli)) {
        return EXIT_REFUSED;
    }
    struct risk_preview preview = {0};
    int status;
    /* With --id, another topic may have the name now. */
    if (risks_are_needed(cli, &status) && !cli_has(cli, "id")) {
        for (int i = 0; i < cli_n_arguments(cli); i++) {
            risks_add(&preview, PREVIEW_DELETE_TOPIC, cli_argument(cli, i));
        }
        risks_show(cli, &preview);
    }
    if (status != EXIT_DONE) {
        return status;
    }
    if (!cli_confirmed(cli, "Delete %d topic(s) and all their records: %s?",
                       cli_n_arguments(cli), cli_argument_names(cli))) {
        status = EXIT_REFUSED;
    } else if (cli_has(cli, "id") ||
               (cli_has(cli, "now") &&
                !admin_broker_predates(cli, LEVEL_LINKS))) {
        /* A cluster with an older broker has no grace period. */
        status = topic_purge(cli);
    } else {
        status = risks_report_deletions(
            cli, &preview, "topic",
            cli_has(cli, "dry-run") ? dry_delete : delete_topics);
    }
    risks_free(&preview);
    return status;
}
