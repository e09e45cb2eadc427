#include "tools/commands/top/top.h"

#include <unistd.h>

#include "tools/cli/output.h"
#include "tools/cli/quantity.h"
#include "tools/commands/top/top_rows.h"

/* The choices are in the order of enum top_view and enum top_order. */
#define VIEWS "client|topic|broker"
#define ORDERS "bytes|in|out|requests|throttled"
#define CLEAR_SCREEN "\033[H\033[J"

const struct cli_option top_options[] = {
    CLI_CLIENT_OPTIONS,
    {"by", 0, VIEWS, "what a row is (default client)"},
    {"sort", 's', ORDERS, "sort order (default bytes: in plus out)"},
    {"limit", 'l', "COUNT", "number of rows (default 20)"},
    STATISTICS_INTERVAL_OPTION,
    {"count", 'n', "COUNT", "exit after this many reports"},
    {"total", 0, NULL, "show totals since the brokers started, not rates"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

const char top_more[] =
    "IN is produced and OUT is fetched, per second, summed over the brokers.\n"
    "THROTTLED% is the part of the time that a quota paused the client, on\n"
    "the broker that paused it most. A table on a terminal is refreshed until\n"
    "Ctrl-C; otherwise one report is printed.\n"
    "Examples:\n"
    "  flotilla top --sort throttled\n"
    "  flotilla top --by topic -o json\n";

static const struct output_column client_columns[] = {
    {"USER", "user", false, false},
    {"CLIENT-ID", "client_id", false, false},
    {"HOST", "host", false, false},
    {"IN", "bytes_in", true, false},
    {"OUT", "bytes_out", true, false},
    {"RECORDS-IN", "records_in", true, true},
    {"RECORDS-OUT", "records_out", true, true},
    {"REQUESTS", "requests", true, false},
    {"THROTTLED%", "throttled_percent", true, false},
    {"QUOTA", "quota", false, false},
    {0}};
static const struct output_column topic_columns[] = {
    {"TOPIC", "topic", false, false},
    {"IN", "bytes_in", true, false},
    {"OUT", "bytes_out", true, false},
    {"RECORDS-IN", "records_in", true, false},
    {"RECORDS-OUT", "records_out", true, false},
    {0}};
static const struct output_column broker_columns[] = {
    {"BROKER", "node", true, false},
    {"IN", "bytes_in", true, false},
    {"OUT", "bytes_out", true, false},
    {"RECORDS-IN", "records_in", true, true},
    {"RECORDS-OUT", "records_out", true, true},
    {"PRODUCE-MS", "produce_ms", true, false},
    {"FSYNC-MS", "fsync_ms", true, false},
    {"CPU%", "cpu_percent", true, false},
    {"MEMORY", "memory_bytes", true, false},
    {"CONNECTIONS", "connections", true, false},
    {0}};
static const struct output_column *const columns[] = {
    [TOP_CLIENTS] = client_columns,
    [TOP_TOPICS] = topic_columns,
    [TOP_BROKERS] = broker_columns};

struct top {
    const struct cli *cli;
    enum top_view view;
    enum top_order order;
    size_t limit;
    unsigned interval_s;
    int64_t count;
    bool total, refreshes;
};

/* The index of the option's value among `choices`; the first is the default. */
static int choice(const struct cli *cli, const char *option,
                  const char *choices)
{
    const char *given = cli_value(cli, option, NULL);
    const char *at = choices;
    for (int i = 0; *at != '\0'; i++) {
        size_t n = strcspn(at, "|");
        if (given == NULL ||
            (strlen(given) == n && memcmp(given, at, n) == 0)) {
            return i;
        }
        at += n + (at[n] == '|');
    }
    cli_usage(cli, "--%s %s: expected one of %s.", option, given, choices);
}

static struct top read_options(const struct cli *cli)
{
    struct top top = {
        .cli = cli,
        .view = (enum top_view)choice(cli, "by", VIEWS),
        .order = (enum top_order)choice(cli, "sort", ORDERS),
        .limit = (size_t)cli_number(cli, "limit", 20, 1, INT32_MAX),
        .interval_s = (unsigned)cli_number(cli, "interval", 2, 1, 3600),
        .total = cli_has(cli, "total"),
        .refreshes = cli_output(cli) != OUTPUT_JSON && isatty(STDOUT_FILENO) &&
                     !cli_has(cli, "count") && !cli_has(cli, "total")};
    top.count =
        cli_number(cli, "count", top.refreshes ? INT64_MAX : 1, 1, INT64_MAX);
    if (top.view != TOP_CLIENTS && top.order >= TOP_REQUESTS) {
        cli_usage(cli, "--sort %s requires --by client.",
                  cli_value(cli, "sort", ""));
    }
    return top;
}

static void print_table(const struct top *top, int n_brokers, json_t *rows)
{
    printf("%d broker%s, ", n_brokers, n_brokers == 1 ? "" : "s");
    if (top->total) {
        printf("totals since startup\n\n");
    } else {
        printf("per second over the last %u s\n\n", top->interval_s);
    }
    if (json_array_size(rows) == 0) {
        printf("Nothing was produced or fetched.\n");
        return;
    }
    quantity_show_as_size(rows, "bytes_in");
    quantity_show_as_size(rows, "bytes_out");
    quantity_show_as_size(rows, "memory_bytes");
    output_table(top->cli, rows, columns[top->view]);
}

/* Prints one report, and returns the exit status. */
static int report(const struct top *top, const struct statistics *before,
                  const struct statistics *after, bool first)
{
    json_t *rows = top_rows(top->total ? NULL : before, after, top->view,
                            top->order, top->limit);
    bool partial = before->n_silent + after->n_silent > 0;
    if (cli_output(top->cli) == OUTPUT_JSON) {
        output_json(rows);
    } else {
        /* Do not clear the screen after a warning about a silent broker. */
        fputs(top->refreshes && !partial ? CLEAR_SCREEN
              : first                    ? ""
                                         : "\n",
              stdout);
        print_table(top, after->n, rows);
    }
    json_decref(rows);
    return cli_output_fails() ? EXIT_FAILED : partial ? EXIT_PARTLY : EXIT_DONE;
}

int top_run(struct cli *cli)
{
    const struct top top = read_options(cli);
    const struct describe_statistics_request request = {
        .include_clients = top.view == TOP_CLIENTS,
        .include_topics = top.view == TOP_TOPICS,
        .partitions_of = WIRE_NULL_STR};
    struct statistics before = {0}, after;
    int status =
        top.total ? EXIT_DONE : statistics_take(cli, request, false, &before);
    for (int64_t i = 0;
         i < top.count && (status == EXIT_DONE || status == EXIT_PARTLY); i++) {
        if (before.n > 0) {
            sleep(top.interval_s);
        }
        status = statistics_take(cli, request, false, &after);
        if (status == EXIT_DONE) {
            status = report(&top, &before, &after, i == 0);
        }
        statistics_free(&before);
        before = after;
    }
    statistics_free(&before);
    return status;
}
