#include "tools/query/links.h"

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/api_versions.h"
#include "schema/describe_links.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"

#define PROBE_ATTEMPTS 2
#define FAILED "The cluster links could not be read"

static json_t *text_of(struct wire_str s)
{
    return s.n <= 0 ? json_null() : output_wire(s);
}

bool links_topic_is_writable(const json_t *topic)
{
    return row_is(topic, "state", "promoted") ||
           row_is(topic, "state", "failed-over");
}

static int64_t lag_of(const struct describe_links_response_partition *p)
{
    if (p->source_end_offset < 0 || p->end_offset < 0) {
        return -1;
    }
    int64_t lag = p->source_end_offset - p->end_offset;
    return lag > 0 ? lag : 0;
}

static json_t *partition_row(const struct describe_links_response_partition *p)
{
    json_t *row = json_pack(
        "{s:i, s:b, s:b, s:o}", "partition", p->partition_index, "writable",
        p->writable, "faulted", p->faulted, "detail", text_of(p->detail));
    row_set_number(row, "leader", p->leader_id);
    row_set_number(row, "start", p->log_start_offset);
    row_set_number(row, "last_stable", p->last_stable_offset);
    row_set_number(row, "end", p->end_offset);
    row_set_number(row, "source_end", p->source_end_offset);
    row_set_number(row, "source_age_ms", p->source_age_ms);
    row_set_number(row, "lag", p->writable ? 0 : lag_of(p));
    row_set_number(row, "lag_ms", p->writable ? 0 : p->lag_ms);
    row_set_number(row, "open_transactions",
                   p->leader_id < 0 ? -1 : p->open_transactions);
    row_set_number(row, "skipped_offsets", p->skipped_offsets);
    row_set_number(row, "fork_offset", p->fork_offset);
    json_object_set_new(row, "uncompared", json_boolean(p->uncompared));
    return row;
}

/* Sets "lag" to the sum, and "lag_ms" to the maximum, of the row's parts. */
static void set_totals(json_t *row, const char *parts)
{
    int64_t sum = 0, max_ms = 0;
    size_t i;
    json_t *part;
    json_array_foreach(json_object_get(row, parts), i, part)
    {
        int64_t lag = row_number(part, "lag"), ms = row_number(part, "lag_ms");
        if (links_topic_is_writable(part)) {
            continue;
        }
        if (sum < 0 || lag < 0 || __builtin_add_overflow(sum, lag, &sum)) {
            sum = -1;
        }
        if (max_ms >= 0 && (ms < 0 || ms > max_ms)) {
            max_ms = ms;
        }
    }
    row_set_number(row, "lag", sum);
    row_set_number(row, "lag_ms", max_ms);
}

static json_t *topic_row(const struct describe_links_response_topic *t)
{
    json_t *partitions = json_array();
    for (int i = 0; i < t->n_partitions; i++) {
        json_array_append_new(partitions, partition_row(&t->partitions[i]));
    }
    json_t *row = json_pack("{s:o, s:o, s:o, s:i, s:o}", "topic",
                            text_of(t->name), "state", text_of(t->state),
                            "detail", text_of(t->detail), "partition_count",
                            t->partition_count, "partitions", partitions);
    set_totals(row, "partitions");
    return row;
}

static bool is_selected(const struct cli *cli, struct wire_str topic)
{
    const char *name;
    for (int i = 0; (name = cli_value_at(cli, "topic", i)) != NULL; i++) {
        if (wire_str_is(topic, name)) {
            return true;
        }
    }
    return !cli_has(cli, "topic");
}

static void add_settings(json_t *row,
                         const struct describe_links_response_link *link)
{
    json_t *rows = json_array();
    for (int i = 0; i < link->n_configs; i++) {
        const struct describe_links_response_config *c = &link->configs[i];
        json_array_append_new(
            rows,
            json_pack("{s:o, s:o, s:b}", "key", text_of(c->name), "value",
                      c->value.n == 0 ? json_string("") : text_of(c->value),
                      "sensitive", c->sensitive));
        if (wire_str_is(c->name, "bootstrap.servers")) {
            json_object_set_new(row, "source", text_of(c->value));
        }
    }
    json_object_set_new(row, "configs", rows);
}

static json_t *notice_rows(const struct describe_links_response_link *link)
{
    json_t *rows = json_array();
    for (int i = 0; i < link->n_notices; i++) {
        json_array_append_new(
            rows, json_pack("{s:o, s:o}", "resource",
                            text_of(link->notices[i].resource), "message",
                            text_of(link->notices[i].message)));
    }
    return rows;
}

static json_t *clamped_rows(const struct cli *cli,
                            const struct describe_links_response_link *link)
{
    json_t *rows = json_array();
    for (int i = 0; i < link->n_clamped_offsets; i++) {
        const struct describe_links_response_clamped_offset *c =
            &link->clamped_offsets[i];
        if (is_selected(cli, c->topic)) {
            json_array_append_new(
                rows,
                json_pack("{s:o, s:o, s:i, s:I, s:I}", "group",
                          text_of(c->group_id), "topic", text_of(c->topic),
                          "partition", c->partition_index, "source_offset",
                          (json_int_t)c->source_offset, "offset",
                          (json_int_t)c->offset));
        }
    }
    return rows;
}

static json_t *link_row(const struct cli *cli,
                        const struct describe_links_response_link *link)
{
    json_t *topics = json_array();
    for (int i = 0; i < link->n_topics; i++) {
        if (is_selected(cli, link->topics[i].name)) {
            json_array_append_new(topics, topic_row(&link->topics[i]));
        }
    }
    json_t *row = json_pack(
        "{s:o, s:o, s:o, s:o, s:i, s:o, s:o, s:o}", "link", text_of(link->name),
        "state", text_of(link->state), "error", text_of(link->error),
        "source_cluster_id", text_of(link->source_cluster_id), "synced_groups",
        link->synced_groups, "notices", notice_rows(link), "clamped_offsets",
        clamped_rows(cli, link), "topics", topics);
    row_set_number(row, "sync_age_ms", link->sync_age_ms);
    add_settings(row, link);
    set_totals(row, "topics");
    return row;
}

int links_not_found(const struct cli *cli)
{
    return cli_fail(
        cli, EXIT_NOT_FOUND,
        "Link %s does not exist at %s (RESOURCE_NOT_FOUND). Run `flotilla link "
        "list` on the destination cluster to see its links.",
        cli_argument(cli, 0), client_addresses(cli));
}

/* Sends the request once, and prints no error. */
static bool try_request(const struct cli *cli, int16_t api, const void *request,
                        void *response)
{
    const struct client_request call = {.cli = cli, .api = api};
    return client_request(&call, request, NULL, response);
}

/* Whether the broker fails DescribeLinks but serves ApiVersions. Flotilla's own
 * APIs are not advertised, and a broker closes the connection when it gets an
 * unknown API. */
static bool lacks_api(const struct cli *cli)
{
    struct api_versions_request versions_request;
    struct api_versions_response versions;
    struct describe_links_request request;
    struct describe_links_response response;
    describe_links_request_init(&request);
    request.n_topics = 0;
    if (try_request(cli, API_DESCRIBE_LINKS, &request, &response)) {
        return false;
    }
    api_versions_request_init(&versions_request);
    return try_request(cli, API_API_VERSIONS, &versions_request, &versions);
}

bool links_are_supported(const struct cli *cli, int *status)
{
    static bool supported;
    if (supported || !client_meet(cli, status)) {
        return supported;
    }
    /* Probe several times, because a connection also closes when its broker
     * stops. */
    for (int i = 0; i < PROBE_ATTEMPTS && !supported; i++) {
        supported = !lacks_api(cli);
    }
    if (!supported) {
        *status = cli_fail(
            cli, EXIT_FAILED,
            "The broker at %s does not support cluster links. Set -b to the "
            "destination cluster, not the source, or upgrade its brokers.",
            client_addresses(cli));
    }
    return supported;
}

static json_t *rows_of(const struct cli *cli,
                       const struct describe_links_response *response,
                       int *status)
{
    if (response->error_code == KAFKA_REQUEST_TIMED_OUT) {
        *status = client_no_answer(cli, FAILED);
        return NULL;
    }
    if (response->error_code != KAFKA_NONE) {
        *status = response->error_code == KAFKA_RESOURCE_NOT_FOUND
                      ? links_not_found(cli)
                      : admin_rejected(cli, FAILED, response->error_code,
                                       response->error_message);
        return NULL;
    }
    json_t *rows = json_array();
    for (int i = 0; i < response->n_links; i++) {
        json_array_append_new(rows, link_row(cli, &response->links[i]));
    }
    return rows;
}

static json_t *describe(const struct cli *cli, const char *name, int *status)
{
    struct describe_links_request request;
    struct describe_links_response response;
    if (!links_are_supported(cli, status)) {
        return NULL;
    }
    describe_links_request_init(&request);
    request.name = wire_str_of(name);
    request.include_partitions = true;
    /* Retry after a timeout, which means that the broker is stopping or busy.
     */
    do {
        if (!admin_call(cli, API_DESCRIBE_LINKS, 0, FAILED, &request, NULL,
                        &response, status)) {
            return NULL;
        }
    } while (response.error_code == KAFKA_REQUEST_TIMED_OUT &&
             client_pause(cli));
    return rows_of(cli, &response, status);
}

json_t *links_all(const struct cli *cli, int *status)
{
    return describe(cli, NULL, status);
}

static bool has_topic(const json_t *link, const char *name)
{
    size_t i;
    json_t *topic;
    json_array_foreach(json_object_get(link, "topics"), i, topic)
    {
        if (row_is(topic, "topic", name)) {
            return true;
        }
    }
    return false;
}

json_t *links_selected(const struct cli *cli, int *status)
{
    const char *name = cli_argument(cli, 0), *topic;
    json_t *rows = describe(cli, name, status);
    json_t *link = json_incref(json_array_get(rows, 0));
    if (rows != NULL && link == NULL) {
        *status = links_not_found(cli);
    }
    json_decref(rows);
    for (int i = 0;
         link != NULL && (topic = cli_value_at(cli, "topic", i)) != NULL; i++) {
        if (!has_topic(link, topic)) {
            *status = cli_fail(cli, EXIT_NOT_FOUND,
                               "Link %s does not mirror topic %s. Run "
                               "`flotilla link status %s` to see its topics.",
                               name, topic, name);
            json_decref(link);
            link = NULL;
        }
    }
    return link;
}

static void add_mirrors(json_t *mirrors,
                        const struct describe_links_response_link *link)
{
    for (int i = 0; i < link->n_topics; i++) {
        const struct describe_links_response_topic *t = &link->topics[i];
        json_t *row = json_pack("{s:o, s:o}", "link", text_of(link->name),
                                "state", text_of(t->state));
        json_object_set_new(row, "read_only",
                            json_boolean(!links_topic_is_writable(row)));
        json_object_setn_new(mirrors, t->name.p, (size_t)t->name.n, row);
    }
}

json_t *links_of_topics(const struct cli *cli,
                        const struct metadata_response_topic *topics, int n)
{
    struct describe_links_request request;
    struct describe_links_response response;
    json_t *mirrors = json_object();
    if (admin_broker_predates(cli, LEVEL_LINKS)) {
        return mirrors;
    }
    describe_links_request_init(&request);
    request.topics = mem_alloc((size_t)n * sizeof *request.topics);
    request.n_topics = n;
    for (int i = 0; i < n; i++) {
        request.topics[i] = topics[i].name;
    }
    if (try_request(cli, API_DESCRIBE_LINKS, &request, &response)) {
        for (int i = 0; i < response.n_links; i++) {
            add_mirrors(mirrors, &response.links[i]);
        }
    }
    mem_free(request.topics);
    return mirrors;
}
