#include "tools/commands/plan/plan_command.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "metadata/placement/drain.h"
#include "metadata/placement/replica_policy.h"
#include "tools/commands/cluster/cluster_balance.h"
#include "tools/commands/config/broker_config_set.h"
#include "tools/client/client.h"
#include "tools/commands/node/node_command.h"
#include "tools/cli/output.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/commands/plan/plans.h"
#include "tools/query/permissions.h"
#include "tools/cli/units.h"

const char plan_list_more[] =
    "A plan is a set of pending replica moves:\n"
    "  drain-ID, remove-ID  moves off that broker\n"
    "  moves                individual and automatic moves\n"
    "  balance              a balance, including individual moves made "
    "meanwhile\n"
    "  sync-ID              replicas on that broker that are catching up\n"
    "`flotilla plan show` lists the partitions of a plan.\n";
const char plan_cancel_more[] =
    "No further moves start, and partitions in flight return to their old\n"
    "brokers. Completed moves are kept.\n"
    "Example:\n"
    "  flotilla plan cancel drain-2\n";
const char plan_pause_more[] =
    "No move starts, and running moves copy nothing, until `flotilla plan\n"
    "resume`. Clients are not affected.\n";
const char plan_limit_more[] =
    "RATE is the bytes per second that each broker may receive for moves. The\n"
    "default, auto, adapts the rate to keep produce latency within twice its\n"
    "baseline.\n"
    "Examples:\n"
    "  flotilla plan limit 200MB\n"
    "  flotilla plan limit auto\n";

/* ---- list and show ------------------------------------------------------- */
int plan_list_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"PLAN", "plan", false, false},
        {"STATE", "state", false, false},
        {"PARTITIONS", "partitions", true, false},
        {"MOVING", "moving", true, false},
        {"BYTES-LEFT", "bytes", true, false},
        {"BYTES/S", "rate", true, false},
        {"SECONDS-LEFT", "seconds", true, false},
        {"WAITS", "waits", false, false},
        {0}};
    int status = EXIT_DONE;
    size_t i;
    json_t *plan;
    cli_output(cli);
    json_t *plans = plans_query(cli, true, &status);
    if (plans == NULL) {
        return status;
    }
    node_warn_hidden(cli);
    json_array_foreach(plans, i, plan)
    {
        json_object_del(plan, "rows");
    }
    output_rows_or(cli, plans, columns, "No replica moves are pending.\n");
    json_decref(plans);
    return status;
}

static int no_plan(const struct cli *cli)
{
    node_warn_hidden(cli);
    return cli_fail(cli, EXIT_NOT_FOUND,
                    "Plan %s does not exist, or has finished. Run `flotilla "
                    "plan list` to see the plans.",
                    cli_argument(cli, 0));
}

int plan_show_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"FROM", "from", false, false},
        {"TO", "to", false, false},
        {"BYTES-LEFT", "left", true, false},
        {"WAITS", "waits", false, false},
        {0}};
    int status = EXIT_DONE;
    size_t i;
    json_t *row;
    cli_output(cli);
    json_t *plans = plans_query(cli, true, &status);
    json_t *plan =
        plans == NULL ? NULL : plans_find(plans, cli_argument(cli, 0));
    if (plan == NULL) {
        json_decref(plans);
        return status != EXIT_DONE ? status : no_plan(cli);
    }
    json_array_foreach(json_object_get(plan, "rows"), i, row)
    {
        const json_t *waits = json_object_get(row, "waits");
        if (waits == NULL || json_is_null(waits)) {
            json_t *why = json_object_get(row, "why");
            json_object_set(row, "waits", why != NULL ? why : json_null());
        }
        json_object_del(row, "why");
        json_object_del(row, "state");
    }
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(plan);
    } else {
        output_table(cli, json_object_get(plan, "rows"), columns);
    }
    json_decref(plans);
    return status;
}

/* ---- changing ------------------------------------------------------------ */
/* Sets a cluster-wide key and prints the result, also in a dry run. */
static int change(const struct cli *cli, const char *key, const char *value,
                  const char *sentence)
{
    const struct broker_setting setting = {key, value};
    int status = broker_set(cli, -1, &setting, 1);
    if (status == EXIT_DONE && cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:s, s:s?, s:b}", "key", key, "value",
                                  value, "done", !cli_has(cli, "dry-run")));
    } else if (status == EXIT_DONE) {
        printf("%s%s\n", cli_has(cli, "dry-run") ? "(dry run) " : "", sentence);
    }
    return status;
}

int plan_pause_run(struct cli *cli)
{
    cli_output(cli);
    return change(cli, PAUSED_KEY, "true",
                  "Replica moves are paused until `flotilla plan resume`.");
}

int plan_resume_run(struct cli *cli)
{
    cli_output(cli);
    return change(cli, PAUSED_KEY, NULL, "Replica moves are resumed.");
}

/* Parses the rate limit, in bytes per second. Returns 0 for "auto". */
static uint64_t read_limit(const struct cli *cli)
{
    const char *text = cli_argument(cli, 0);
    char *end;
    if (strcmp(text, "auto") == 0) {
        return 0;
    }
    errno = 0;
    int64_t n = strtoll(text, &end, 10);
    if (errno == 0 && (*end == '\0' || units_bytes(text, &n)) && n > 0) {
        return (uint64_t)n;
    }
    cli_usage(cli,
              "Invalid rate \"%s\": expected bytes per second, such as 200MB "
              "or 64MiB, or auto.",
              text);
}

int plan_limit_run(struct cli *cli)
{
    char value[32], sentence[128];
    cli_output(cli);
    uint64_t limit = read_limit(cli);
    snprintf(value, sizeof value, "%" PRIu64, limit);
    snprintf(sentence, sizeof sentence,
             limit == 0
                 ? "The copy rate adapts automatically to produce latency."
                 : "Each broker receives at most %s bytes per second for "
                   "replica moves.",
             value);
    return change(cli, MOVE_LIMIT_KEY, limit == 0 ? NULL : value, sentence);
}

/* Ends the plan, so that it starts no more moves. */
static int stop_plan(const struct cli *cli, const char *name)
{
    const char *dash = strchr(name, '-');
    if (strcmp(name, "balance") == 0) {
        return cluster_balance_request(cli, true);
    }
    return dash == NULL ? EXIT_DONE
                        : node_set_drain(cli, atoi(dash + 1), DRAIN_NONE, 0);
}

int plan_cancel_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"BACK-TO", "from", false, false},
        {"STATE", "state", false, false},
        {0}};
    const char *name = cli_argument(cli, 0);
    int status = EXIT_DONE;
    size_t i;
    json_t *row;
    cli_output(cli);
    json_t *plans = plans_query(cli, false, &status);
    json_t *plan = plans == NULL ? NULL : plans_find(plans, name);
    if (plan == NULL) {
        json_decref(plans);
        return status != EXIT_DONE ? status : no_plan(cli);
    }
    if (strncmp(name, "sync-", 5) == 0) {
        json_decref(plans);
        return cli_fail(
            cli, EXIT_REFUSED,
            "Plan %s cannot be cancelled: its replicas are catching up, not "
            "moving. Use `flotilla plan pause` to pause the copying.",
            name);
    }
    json_t *back = json_array();
    json_array_foreach(json_object_get(plan, "rows"), i, row)
    {
        if (json_object_get(row, "state") != NULL) {
            json_object_set_new(row, "state", json_string("would go back"));
            json_array_append(back, row);
        }
    }
    /* Check first, so that a denial does not leave the plan half cancelled. */
    bool reverts = json_array_size(back) > 0;
    status = reverts ? permissions_to_alter(cli, EXIT_REFUSED) : EXIT_DONE;
    if (status == EXIT_DONE) {
        status = stop_plan(cli, name);
    }
    if (status == EXIT_DONE && reverts && !cli_has(cli, "dry-run")) {
        status = partition_move_cancel(cli, back);
    }
    if (status == EXIT_DONE) {
        output_rows(cli, back, columns);
    }
    json_decref(back);
    json_decref(plans);
    return status;
}
