/* That it shall be even is set in the configuration of all brokers
 * (BALANCE_KEY); the cluster does it, and takes the key back when it is done.
 */
#include "tools/cluster_balance.h"

#include <stdio.h>
#include <time.h>

#include "metadata/balance.h"
#include "tools/broker_set.h"
#include "tools/client.h"
#include "tools/move_state.h"
#include "tools/node_plan.h"
#include "tools/node_verbs.h"
#include "tools/watch_line.h"

#define LOOK_MS 500
#define CALL_MS 10000

const struct cli_option cluster_balance_options[] = {
    CLI_CLIENT_OPTIONS,
    {"dry-run", 0, NULL, "only say what would be done"},
    {"no-wait", 0, NULL, "do not wait until it is done"},
    {"wait", 0, "SECONDS", "stop watching after this time (it goes on)"},
    CLI_OUTPUT_OPTION,
    {0}};
const char cluster_balance_more[] =
    "Replicas and leaderships are made even over the brokers, of each topic "
    "first,\nwith as few moves as that takes: after brokers were added, or "
    "drained and let\nback. Clients go on meanwhile. Ctrl-C stops watching, "
    "not the work; to stop\nthat:\n  flotilla config set --unset "
    "cluster.balance\n";

/* How many partitions are to change, and whether the cluster is at it. False:
 * nobody answers. */
static bool look(const struct cli *cli, int *left, bool *goes_on)
{
    char why[256];
    struct nodes nodes;
    if (!nodes_ask(cli, client_addresses(cli), CALL_MS, &nodes, why,
                   sizeof why)) {
        return false;
    }
    json_t *rows = node_plan_balance(&nodes);
    *left = (int)json_array_size(rows);
    json_decref(rows);
    nodes_free(&nodes);
    return nodes_ask_balancing(cli, client_addresses(cli), CALL_MS, goes_on);
}

static int watch(const struct cli *cli, int total)
{
    const struct timespec pause = {0, LOOK_MS * 1000000L};
    int64_t begun = cli_now_ms();
    int64_t end =
        cli_has(cli, "wait") ? begun + client_patience_ms(cli) : INT64_MAX;
    struct watch_line line;
    bool goes_on = true, heard = true;
    watch_line_begin(&line, cli);
    while (goes_on && heard && cli_now_ms() < end) {
        char text[128], rest[48];
        int left = 0;
        nanosleep(&pause, NULL);
        heard = look(cli, &left, &goes_on);
        watch_line_left(total - left, total, begun, rest, sizeof rest);
        const char *paused = heard ? move_state_pause(cli) : "";
        snprintf(text, sizeof text, "%d of %d partitions to change%s", left,
                 total, paused[0] != '\0' ? paused : rest);
        if (goes_on && heard) {
            watch_line_show(
                &line, text,
                json_pack("{s:i, s:i}", "left", left, "total", total));
        }
    }
    watch_line_end(&line);
    return !heard    ? cli_fail(cli, EXIT_TIMED_OUT,
                                "No broker answers at %s; what was begun goes "
                                   "on when they are back.",
                                client_addresses(cli))
           : goes_on ? cli_fail(cli, EXIT_TIMED_OUT,
                                "It is not done yet, but goes on: `flotilla "
                                "partition moves` shows what moves now.")
                     : EXIT_DONE;
}

int cluster_balance_run(struct cli *cli)
{
    const struct broker_setting once = {BALANCE_KEY, "once"};
    struct nodes nodes;
    int status = EXIT_DONE;
    cli_output(cli);
    if (!node_sees_all(cli, &status) || !node_ask(cli, &nodes, &status)) {
        return status;
    }
    json_t *rows = node_plan_balance(&nodes);
    nodes_free(&nodes);
    if (!cli_has(cli, "dry-run") && json_array_size(rows) > 0) {
        status = broker_set(cli, -1, &once, 1);
        if (status == EXIT_DONE && !cli_has(cli, "no-wait")) {
            status = watch(cli, (int)json_array_size(rows));
        }
    }
    if (status == EXIT_DONE || status == EXIT_TIMED_OUT) {
        node_plan_print(cli, rows);
    }
    json_decref(rows);
    return status;
}
