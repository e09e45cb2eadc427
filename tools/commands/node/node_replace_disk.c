/* Lets a broker that lost its disk rejoin with an empty disk. The cluster then
 * gives the broker new replicas. */
#include "tools/commands/node/node_replace_disk.h"

#include <stdio.h>

#include "schema/replace_disk.h"
#include "tools/cli/row.h"
#include "tools/client/loop.h"
#include "tools/client/request.h"
#include "tools/commands/node/node_command.h"
#include "tools/commands/node/node_impact.h"
#include "tools/commands/partition/move_state.h"
#include "tools/commands/partition/move_watch.h"
#include "tools/query/nodes.h"
#include "tools/cli/output.h"
#include "tools/commands/partition/partition_target.h"
#include "tools/commands/plan/plans.h"
#include "tools/client/probe.h"
#include "tools/cli/status_line.h"
#include "tools/query/risks.h"

#define LOOK_MS 500
#define PROBE_MS 2000
#define CALL_MS 10000
/* Longer than a broker's session, at the default timeouts. */
#define OLD_SESSION_MS 10000

const struct cli_option node_replace_disk_options[] = {
    CLI_CLIENT_OPTIONS,
    CLI_CONFIRM_OPTIONS,
    {"lose-data", 0, NULL,
     "proceed even if a partition loses its majority or its only copy"},
    CLI_OUTPUT_OPTION,
    {"no-wait", 0, NULL, "do not wait for completion"},
    {"wait", 0, "SECONDS",
     "stop waiting after this time; the operation continues"},
    {0}};
const char node_replace_disk_more[] =
    "Use this when a broker has permanently lost its disk. Started with the\n"
    "same node.id and an empty directory, the broker waits for this command,\n"
    "and then copies its replicas from the others. Its old directory is\n"
    "rejected from then on. If the disk is merely unmounted, mount it\n"
    "instead.\n"
    "Example:\n"
    "  flotilla node replace-disk 2 --yes --wait 600\n";

/* ---- what would be lost -------------------------------------------------- */
/* Counts a broker's replicas, even if it is no longer registered. */
static int n_replicas(const struct nodes *nodes, int32_t id)
{
    const struct metadata_response *m = &nodes->metadata;
    int n = 0;
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            n += nodes_among(p->replica_nodes, p->n_replica_nodes, id);
        }
    }
    return n;
}

static void print_dependent(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"REASON", "why", false, false},
        {0}};
    output_rows_or(
        cli, rows, columns,
        "No data would be lost: every partition has a majority of its "
        "replicas on other brokers.\n");
}

/* ---- waiting for completion ---------------------------------------------- */
/* The broker's out-of-sync replicas, in partitions that can recover. */
static json_t *missing(const struct nodes *nodes, int32_t id)
{
    json_t *all = plans_behind(nodes, id), *rows = json_array(), *row;
    size_t i;
    json_array_foreach(all, i, row)
    {
        const struct metadata_response_partition *p =
            partition_of_row(nodes, row);
        if (p == NULL ||
            node_impact_estimate_loss(nodes, p, id) == DISK_LOSS_NONE) {
            json_array_append(rows, row);
        }
    }
    json_decref(all);
    return rows;
}

static void show(struct status_line *line, const struct move_watch *moves,
                 const struct node *n, const json_t *rows)
{
    char text[sizeof line->shown];
    int left = (int)json_array_size(rows);
    if (n->up) {
        snprintf(text, sizeof text, "broker %d: %d of %d replicas left",
                 (int)n->id, left, n->replicas);
        move_watch_append_progress(moves, rows, text, sizeof text);
    } else {
        snprintf(text, sizeof text,
                 "waiting for broker %d to start with an empty data directory",
                 (int)n->id);
    }
    status_line_show(
        line, text,
        move_watch_json(
            moves, json_pack("{s:i, s:b, s:i, s:i}", "node", (int)n->id, "up",
                             n->up, "left", left, "total", n->replicas)));
}

/* Polls once and shows the progress. Returns whether the broker has caught
 * up. Until its old session expires, a broker that still waits to rejoin is
 * listed as up, but does not respond. After `expired_ms`, such a broker is
 * merely unreachable from here. */
static bool is_done(const struct cli *cli, struct status_line *line,
                    struct move_watch *moves, int32_t id, int64_t expired_ms)
{
    struct nodes nodes;
    if (!nodes_query_moves(cli, CALL_MS, &nodes)) {
        return false;
    }
    struct node *n = nodes_find(&nodes, id);
    if (n != NULL && n->settings.silent && cli_now_ms() < expired_ms) {
        n->up = false;
    }
    json_t *rows = missing(&nodes, id);
    bool done = n != NULL && n->up && json_array_size(rows) == 0;
    if (n != NULL && !done && n->up) {
        move_watch_poll(moves, cli, &nodes, rows);
    }
    if (n != NULL && !done) {
        show(line, moves, n, rows);
    }
    json_decref(rows);
    nodes_free(&nodes);
    return done;
}

static int watch(const struct cli *cli, int32_t id)
{
    int64_t end = cli_has(cli, "wait") ? cli_now_ms() + client_patience_ms(cli)
                                       : INT64_MAX;
    int64_t expired_ms = cli_now_ms() + OLD_SESSION_MS;
    struct status_line line;
    struct move_watch moves = {0};
    status_line_begin(&line, cli);
    bool done = is_done(cli, &line, &moves, id, expired_ms);
    while (!done && cli_now_ms() < end) {
        loop_sleep(LOOK_MS);
        done = is_done(cli, &line, &moves, id, expired_ms);
    }
    status_line_end(&line, done);
    move_watch_free(&moves);
    return done ? EXIT_DONE
                : cli_fail(cli, EXIT_TIMED_OUT,
                           "Timed out waiting for the disk replacement. It "
                           "continues in the background while broker %d runs "
                           "with its new data directory. Run `flotilla plan "
                           "list` to see its progress%s.",
                           (int)id, move_state_pause(cli));
}

/* ---- the command --------------------------------------------------------- */
/* As node_query, but retries within --wait while broker `id` is listed as up
 * and does not respond. A broker counts as up for a few seconds after it stops,
 * or after `cluster force-recover`. */
static bool query_when_current(const struct cli *cli, int32_t id,
                               struct nodes *out, int *status)
{
    while (node_query(cli, out, status)) {
        const struct node *n = nodes_find(out, id);
        if (n == NULL || !n->up || !n->settings.silent ||
            client_timeout_ms(cli) < 2 * NODE_CALL_MS ||
            !nodes_have_controller(cli)) {
            return true;
        }
        nodes_free(out);
        loop_sleep(LOOK_MS);
    }
    return false;
}

static int check(const struct cli *cli, const struct node *n,
                 const json_t *rows)
{
    const json_t *first = json_array_get(rows, 0);
    struct probe unused;
    bool silent = n->up && !probe_broker(cli, n->address, PROBE_MS, &unused);
    char why[512];
    snprintf(why, sizeof why, "%s", client_why());
    if (silent && !nodes_have_controller(cli)) {
        return cli_fail(
            cli, EXIT_REFUSED,
            "The disk of broker %d cannot be replaced while the cluster has no "
            "controller. Start the brokers that still have their data. If a "
            "majority of the metadata voters have permanently lost their "
            "disks, first run `flotilla cluster force-recover` on the machine "
            "of a surviving broker.",
            (int)n->id);
    }
    if (silent) {
        return cli_fail(
            cli, EXIT_REFUSED,
            "Broker %d does not respond (%s), but the controller has not "
            "marked it as down yet. Retry when `flotilla cluster status` shows "
            "it as down. If it stays up, it is running, and its "
            "advertised.listeners is not reachable from here.",
            (int)n->id, why);
    }
    if (n->up) {
        return cli_fail(
            cli, EXIT_REFUSED,
            "Broker %d is running, so its disk cannot be declared lost. Run "
            "`flotilla plan list` to see what it still has to copy. If it has "
            "lost only an additional data directory, move those replicas off "
            "it and back with `flotilla partition move`.",
            (int)n->id);
    }
    if (first != NULL && !cli_has(cli, "lose-data")) {
        return cli_fail(
            cli, EXIT_REFUSED,
            "%zu partitions would be left without a leader, including %s/%d: "
            "%s. Restore the disk or restart the other brokers, or add "
            "--lose-data to accept the loss.",
            json_array_size(rows), row_text(first, "topic"),
            (int)row_integer(first, "partition"),
            json_string_value(json_object_get(first, "why")));
    }
    return EXIT_DONE;
}

static int request_replacement(const struct cli *cli, int32_t id)
{
    const struct replace_disk_request in = {
        .broker_id = id,
        .accept_data_loss = cli_has(cli, "lose-data"),
        .validate_only = cli_has(cli, "dry-run")};
    const struct client_request call = {
        .cli = cli, .api = API_REPLACE_DISK, .patient = true};
    struct replace_disk_response out;
    int status = EXIT_DONE;
    return client_change(&call, &in, NULL, &out, &status)
               ? operation_status(cli, "The disk was not replaced",
                                  out.error_code, out.error_message)
               : status;
}

static int replace(struct cli *cli, const struct node *n, size_t n_lost)
{
    if (n_lost > 0) {
        struct risk_preview preview = {0};
        risks_add(&preview, PREVIEW_REPLACE_DISK,
                  arena_printf(&preview.arena, "%d", (int)n->id));
        risks_show(cli, &preview);
        risks_free(&preview);
    }
    if (!cli_confirmed(
            cli,
            "Permanently discard the old disk of broker %d, with %d replicas? "
            "%zu partitions will be left without a leader.",
            (int)n->id, n->replicas, n_lost)) {
        return EXIT_REFUSED;
    }
    int status = request_replacement(cli, n->id);
    return status == EXIT_DONE && !cli_has(cli, "no-wait") &&
                   !cli_has(cli, "dry-run")
               ? watch(cli, n->id)
               : status;
}

int node_replace_disk_run(struct cli *cli)
{
    int32_t id = node_given_id(cli);
    struct nodes nodes;
    int status = EXIT_DONE;
    cli_output(cli);
    if (!node_sees_all(cli, &status) ||
        !query_when_current(cli, id, &nodes, &status)) {
        return status;
    }
    const struct node gone = {.id = id, .replicas = n_replicas(&nodes, id)};
    const struct node *n = nodes_find(&nodes, id);
    if (n == NULL && gone.replicas == 0) {
        nodes_free(&nodes);
        return node_unknown(cli, id);
    }
    n = n != NULL ? n : &gone;
    json_t *rows = node_impact_disk_loss(cli, &nodes, id);
    if (cli_has(cli, "dry-run")) {
        print_dependent(cli, rows);
    }
    status = check(cli, n, rows);
    if (status == EXIT_DONE) {
        status = replace(cli, n, json_array_size(rows));
        if (status == EXIT_DONE && !cli_has(cli, "dry-run") &&
            cli_output(cli) != OUTPUT_JSON) {
            printf(
                cli_has(cli, "no-wait")
                    ? "Broker %d can now rejoin with an empty data directory.\n"
                : json_array_size(rows) > 0
                    ? "Broker %d has rejoined. To recover the partitions "
                      "without a leader from their surviving replicas, run "
                      "`flotilla partition force-recover --all`.\n"
                    : "Broker %d has recovered all its replicas.\n",
                (int)id);
        }
    }
    json_decref(rows);
    nodes_free(&nodes);
    return status;
}
