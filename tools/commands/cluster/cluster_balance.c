/* Requests balancing with BalanceCluster. The cluster does the work. */
#include "tools/commands/cluster/cluster_balance.h"

#include <stdio.h>

#include "schema/balance_cluster.h"
#include "tools/client/loop.h"
#include "tools/commands/partition/move_watch.h"
#include "tools/commands/node/node_disks.h"
#include "tools/commands/node/node_plan.h"
#include "tools/commands/node/node_command.h"
#include "tools/cli/status_line.h"
#include "tools/client/request.h"

#define LOOK_MS 500
#define CALL_MS 10000
#define ELECTION_MS 5000

const struct cli_option cluster_balance_options[] = {
    CLI_CLIENT_OPTIONS,
    CLI_UNASKED_OPTIONS,
    {"no-wait", 0, NULL, "do not wait for completion"},
    {"wait", 0, "SECONDS",
     "stop waiting after this time; the operation continues"},
    CLI_OUTPUT_OPTION,
    {0}};
const char cluster_balance_more[] =
    "Moves replicas off brokers above disk.high.percent, and spreads them\n"
    "over racks. Then evens out replicas and leaders, within each topic\n"
    "first, with as few moves as possible. Use it after adding or undraining\n"
    "brokers. Clients keep working. Ctrl-C stops only the progress display.\n"
    "To cancel the balance:\n"
    "  flotilla plan cancel balance\n";

/* Returns the planned moves. Once balancing has `begun`, adds the moves in
 * progress, because balancing also waits for them. */
static json_t *rows_of(const struct cli *cli, struct nodes *nodes, bool begun)
{
    node_disks_query(cli, nodes);
    json_t *rows = node_plan_balance(nodes);
    if (begun) {
        json_array_extend(rows, nodes->moves);
    }
    return rows;
}

/* Shows the progress while balancing runs. False if no broker responds. */
static bool poll_progress(const struct cli *cli, struct status_line *line,
                          struct move_watch *moves, int total, bool *goes_on)
{
    char text[sizeof line->shown];
    struct nodes nodes;
    if (!nodes_query_moves(cli, CALL_MS, &nodes)) {
        return false;
    }
    bool heard = nodes_query_balancing(cli, CALL_MS, goes_on);
    if (heard && *goes_on) {
        json_t *rows = rows_of(cli, &nodes, true);
        int left = (int)json_array_size(rows);
        total = left > total ? left : total;
        move_watch_poll(moves, cli, &nodes, rows);
        snprintf(text, sizeof text, "%d of %d partitions left to reassign",
                 left, total);
        move_watch_append_progress(moves, rows, text, sizeof text);
        status_line_show(
            line, text,
            move_watch_json(
                moves, json_pack("{s:i, s:i}", "left", left, "total", total)));
        json_decref(rows);
    }
    nodes_free(&nodes);
    return heard;
}

static int watch(const struct cli *cli, int total)
{
    int64_t end = cli_has(cli, "wait") ? cli_now_ms() + client_patience_ms(cli)
                                       : INT64_MAX;
    struct status_line line;
    struct move_watch moves = {0};
    bool goes_on = true, heard = true;
    status_line_begin(&line, cli);
    while (goes_on && heard && cli_now_ms() < end) {
        loop_sleep(LOOK_MS);
        heard = poll_progress(cli, &line, &moves, total, &goes_on);
    }
    status_line_end(&line, !goes_on);
    move_watch_free(&moves);
    return !heard    ? cli_fail(cli, EXIT_TIMED_OUT,
                                "No broker responds at %s. The balance resumes "
                                   "when the brokers are back.",
                                client_addresses(cli))
           : goes_on ? cli_fail(cli, EXIT_TIMED_OUT,
                                "Timed out waiting for the balance, which "
                                "continues in the background. Run `flotilla "
                                "plan list` to see its progress.")
                     : EXIT_DONE;
}

/* Waits for a controller, without which the metadata is stale: dead brokers
 * still appear to lead and to be balanced. On failure, prints an error, sets
 * *status and returns false. */
static bool has_controller(const struct cli *cli, int *status)
{
    int64_t end = cli_now_ms() + ELECTION_MS;
    do {
        if (nodes_have_controller(cli)) {
            return true;
        }
    } while (cli_now_ms() < end && client_pause(cli));
    *status = cli_fail(cli, EXIT_TIMED_OUT,
                       "No controller responds, so replicas cannot be "
                       "balanced. Run `flotilla cluster health` for details.");
    return false;
}

/* Explains why an empty plan leaves a broker full while others are much
 * emptier, or a data directory full while its broker has space. */
static void warn_of_full_brokers(const struct cli *cli,
                                 const struct nodes *nodes)
{
    bool any_has_space = false;
    for (int i = 0; i < nodes->n; i++) {
        const struct placement_disk *disk = &nodes->list[i].disk;
        any_has_space |=
            disk->total > 0 && !space_is_above(disk, SPACE_LOW_MARK, 0);
    }
    for (int i = 0; i < nodes->n; i++) {
        const struct node *n = &nodes->list[i];
        bool full = space_is_above(&n->disk, SPACE_HIGH_MARK, 0);
        if (full && any_has_space) {
            cli_fail(
                cli, EXIT_DONE,
                "Warning: Broker %d is %.0f%% full, but no other broker in "
                "its rack can take any of its replicas. Add a broker there, "
                "or free disk space.",
                (int)n->id, space_used_percent(&n->disk, 0));
        } else if (!full && n->full_dir[0] != '\0') {
            cli_fail(cli, EXIT_DONE,
                     "Warning: The data directory %s of broker %d is above "
                     "disk.high.percent, but its other directories have space. "
                     "Move replicas to them with kafka-reassign-partitions.sh "
                     "(log_dirs).",
                     n->full_dir, (int)n->id);
        }
    }
}

int cluster_balance_request(const struct cli *cli, bool cancel)
{
    const struct balance_cluster_request in = {
        .cancel = cancel, .validate_only = cli_has(cli, "dry-run")};
    const struct client_request call = {
        .cli = cli, .api = API_BALANCE_CLUSTER, .patient = true};
    struct balance_cluster_response out;
    int status = EXIT_DONE;
    return client_change(&call, &in, NULL, &out, &status)
               ? operation_status(cli,
                                  cancel ? "Balancing was not cancelled"
                                         : "Balancing was not started",
                                  out.error_code, out.error_message)
               : status;
}

int cluster_balance_run(struct cli *cli)
{
    struct nodes nodes;
    int status = EXIT_DONE;
    cli_output(cli);
    if (!node_sees_all(cli, &status) || !has_controller(cli, &status) ||
        !node_query_moves(cli, &nodes, &status)) {
        return status;
    }
    bool begun = false;
    (void)nodes_query_balancing(cli, client_timeout_ms(cli), &begun);
    json_t *rows = rows_of(cli, &nodes, begun);
    if (json_array_size(rows) == 0) {
        warn_of_full_brokers(cli, &nodes);
    }
    nodes_free(&nodes);
    bool dry = cli_has(cli, "dry-run");
    if (json_array_size(rows) > 0) {
        status = cluster_balance_request(cli, false);
        if (status == EXIT_DONE && !dry && !cli_has(cli, "no-wait")) {
            status = watch(cli, (int)json_array_size(rows));
        }
    }
    if (dry || status == EXIT_DONE || status == EXIT_TIMED_OUT) {
        node_plan_print(cli, rows);
    }
    json_decref(rows);
    return status;
}
