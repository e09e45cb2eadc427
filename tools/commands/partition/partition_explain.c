#include "tools/commands/partition/partition_explain.h"

#include <unistd.h>

#include "base/mem.h"
#include "tools/cli/output.h"
#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/commands/partition/diagnosis.h"
#include "tools/commands/partition/partition_command.h"

const struct cli_option partition_explain_options[] = {
    CLI_CLIENT_OPTIONS,
    STATISTICS_INTERVAL_OPTION,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

const char partition_explain_more[] =
    "Measures the leader, the replicas and their brokers, and prints each\n"
    "cause of slowness that it finds, with a remedy. Run it while the\n"
    "partition is slow. PRODUCE-MS is the mean time until the leader\n"
    "acknowledges a batch. LAG counts the batches that a replica lacks.\n"
    "Example:\n"
    "  flotilla partition explain orders/3\n";

static const struct output_column partition_columns[] = {
    {"PARTITION", "partition", true, false},
    {"LEADER", "leader", true, false},
    {"IN/S", "bytes_in", true, false},
    {"RECORDS/S", "records_in", true, false},
    {"OUT/S", "bytes_out", true, false},
    {"PRODUCE-MS", "produce_ms", true, false},
    {"CAUSES", "causes", false, false},
    {0}};
static const struct output_column replica_columns[] = {
    {"BROKER", "node", true, false},
    {"STATE", "state", false, false},
    {"LAG", "lag", true, false},
    {"FSYNC-MS", "fsync_ms", true, false},
    {"ROUND-TRIP-MS", "round_trip_ms", true, false},
    {0}};

static const char *text_of(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* Lists the causes of the row's findings in its "causes" field. Adds each
 * finding to `distinct`, keyed by its evidence text. */
static void collect_findings(json_t *row, json_t *distinct)
{
    const json_t *findings = json_object_get(row, "findings");
    json_t *causes = json_array();
    const json_t *last = NULL;
    for (size_t i = 0; i < json_array_size(findings); i++) {
        json_t *finding = json_array_get(findings, i);
        json_t *cause = json_object_get(finding, "cause");
        if (!json_equal(cause, last)) {
            json_array_append(causes, cause);
        }
        last = cause;
        json_object_set(distinct, text_of(finding, "evidence"), finding);
    }
    if (last != NULL) {
        json_object_set(row, "causes", causes);
    }
    json_decref(causes);
}

static void print_tables(const struct cli *cli, json_t *rows)
{
    json_t *replicas = json_object_get(json_array_get(rows, 0), "replicas");
    json_t *distinct = json_object(), *finding;
    const char *evidence;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        collect_findings(json_array_get(rows, i), distinct);
    }
    quantity_show_as_size(rows, "bytes_in");
    quantity_show_as_size(rows, "bytes_out");
    output_table(cli, rows, partition_columns);
    if (json_array_size(rows) == 1 && json_array_size(replicas) > 0) {
        printf("\n");
        output_table(cli, replicas, replica_columns);
    }
    printf("\n");
    json_object_foreach(distinct, evidence, finding)
    {
        printf("%s: %s\n  %s\n", text_of(finding, "cause"), evidence,
               text_of(finding, "remedy"));
    }
    if (json_object_size(distinct) == 0) {
        printf(
            "No cause was found on the brokers. For a slow consumer, use "
            "`flotilla group explain`.\n");
    }
    json_decref(distinct);
}

static void explain(const struct cli *cli, const json_t *named,
                    struct statistics *before, struct statistics *after)
{
    struct diagnosis *diagnosis = diagnosis_new(before, after);
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(named); i++) {
        const json_t *one = json_array_get(named, i);
        json_t *row =
            diagnosis_of(diagnosis, (int32_t)row_integer(one, "partition"));
        json_object_set(row, "topic", json_object_get(one, "topic"));
        json_array_append_new(rows, row);
    }
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
    } else {
        print_tables(cli, rows);
    }
    json_decref(rows);
    mem_free(diagnosis);
}

int partition_explain_run(struct cli *cli)
{
    unsigned interval_s = (unsigned)cli_number(cli, "interval", 2, 1, 3600);
    struct statistics before, after = {0};
    int status = EXIT_FAILED;
    cli_output(cli);
    json_t *named = partition_named(cli, &status);
    if (named == NULL) {
        return status;
    }
    const struct describe_statistics_request request = {
        .include_clients = true,
        .partitions_of =
            wire_str_of(text_of(json_array_get(named, 0), "topic"))};
    status = statistics_take(cli, request, true, &before);
    if (status == EXIT_DONE) {
        sleep(interval_s);
        status = statistics_take(cli, request, true, &after);
    }
    if (status == EXIT_DONE) {
        nodes_query_isolated(cli, &after.nodes);
        explain(cli, named, &before, &after);
    }
    statistics_free(&before);
    statistics_free(&after);
    json_decref(named);
    return status;
}
