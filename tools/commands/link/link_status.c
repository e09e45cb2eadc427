/* link list and status. */
#include "tools/cli/row.h"
#include "tools/commands/link/link_call.h"
#include "tools/commands/link/link_command.h"
#include "tools/commands/link/link_report.h"
#include "tools/query/links.h"

const struct cli_option link_status_options[] = {
    CLI_CLIENT_OPTIONS,
    {"topic", 't', "TOPIC", "show this topic's partitions (may be repeated)"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char link_status_more[] =
    "LAG counts the offsets that were missing when the source last responded.\n"
    "BEHIND is the time since the mirror last had all of the source's "
    "records.\n"
    "A dash means unknown. -o wide adds every partition, and the settings.\n";

/* Replaces the link's details with counts. */
static void summarize(json_t *link)
{
    size_t i;
    json_t *topic;
    int64_t mirrors = 0, faulted = 0;
    json_array_foreach(json_object_get(link, "topics"), i, topic)
    {
        mirrors += !links_topic_is_writable(topic);
        faulted += row_is(topic, "state", "faulted");
    }
    row_set_number(link, "mirrors", mirrors);
    row_set_number(link, "faulted", faulted);
    json_object_del(link, "topics");
    json_object_del(link, "configs");
    json_object_del(link, "clamped_offsets");
}

int link_list_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"LINK", "link", false, false},
        {"STATE", "state", false, false},
        {"MIRRORS", "mirrors", true, false},
        {"FAULTED", "faulted", true, false},
        {"LAG", "lag", true, false},
        {"BEHIND", "lag_ms", true, false},
        {"SOURCE", "source", false, false},
        {"SOURCE-CLUSTER", "source_cluster_id", false, true},
        {"ERROR", "error", false, true},
        {0}};
    int status;
    size_t i;
    bool json = cli_output(cli) == OUTPUT_JSON;
    json_t *links = links_all(cli, &status), *link;
    if (links == NULL) {
        return status;
    }
    json_array_foreach(links, i, link)
    {
        summarize(link);
    }
    if (json) {
        output_json(links);
    } else if (json_array_size(links) == 0) {
        fprintf(stderr, "No links. Create one with `flotilla link create`.\n");
    } else {
        link_report_table(cli, links, columns);
    }
    json_decref(links);
    return EXIT_DONE;
}

static void print_settings(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"KEY", "key", false, false}, {"VALUE", "value", false, false}, {0}};
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        if (json_is_true(json_object_get(row, "sensitive"))) {
            json_object_set_new(row, "value", json_string("(hidden)"));
        } else if (strstr(row_text(row, "value"), "-----BEGIN") != NULL) {
            json_object_set_new(row, "value", json_string("(PEM text)"));
        }
    }
    putchar('\n');
    output_table(cli, rows, columns);
}

static void print_status(const struct cli *cli, json_t *link)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"STATE", "state", false, false},
        {"PARTITIONS", "partition_count", true, false},
        {"LAG", "lag", true, false},
        {"BEHIND", "lag_ms", true, false},
        {0}};
    bool wide = cli_output(cli) == OUTPUT_WIDE;
    json_t *topics = json_object_get(link, "topics");
    link_report_heading(link);
    putchar('\n');
    if (json_array_size(topics) == 0) {
        printf("No topics are mirrored.\n");
    } else if (wide || cli_has(cli, "topic")) {
        link_report_partitions(cli, link);
    } else {
        link_report_table(cli, topics, columns);
    }
    if (wide) {
        print_settings(cli, json_object_get(link, "configs"));
    }
    link_report_notices(link);
}

int link_status_run(struct cli *cli)
{
    int status;
    link_check_usage(cli);
    json_t *link = links_selected(cli, &status);
    if (link == NULL) {
        return status;
    }
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(link);
    } else {
        print_status(cli, link);
    }
    link_report_defaults(cli, link, NULL);
    json_decref(link);
    return EXIT_DONE;
}
