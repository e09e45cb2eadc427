/* These commands only send DrainBroker. The cluster does the work. */
#include "tools/commands/node/node_command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "schema/drain_broker.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/node/node_disks.h"
#include "tools/commands/node/node_impact.h"
#include "tools/commands/node/node_plan.h"
#include "tools/commands/node/node_watch.h"
#include "tools/query/nodes.h"
#include "tools/cli/output.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/cli/time_text.h"
#include "tools/query/permissions.h"
#include "tools/commands/cluster/two_replicas.h"

#define RIGHTS_MS 2000

#define WATCH_OPTIONS                                               \
    {"no-wait", 0, NULL, "do not wait for completion"},             \
    {                                                               \
        "wait", 0, "SECONDS",                                       \
            "stop waiting after this time; the operation continues" \
    }

const char node_list_more[] =
    "STATE is up, down, draining or drained. BYTES is the size of its\n"
    "replicas, if known. VOTER says whether it votes in the metadata group.\n"
    "UNFIT appears if a broker is unfit to lead, and has the cause.\n";

const struct cli_option node_drain_options[] = {
    CLI_CLIENT_OPTIONS,
    {"leaders", 0, NULL, "move only leadership (the default)"},
    {"data", 0, NULL, "move its replicas too"},
    {"for", 0, "TIME", "undrain after this time: 90s, 10m, 2h, 1d"},
    CLI_UNASKED_OPTIONS,
    CLI_OUTPUT_OPTION,
    WATCH_OPTIONS,
    {0}};
const char node_drain_more[] =
    "Other brokers take over leadership while clients keep working. With\n"
    "--data, the replicas move too, and the broker gets no new ones. A drain\n"
    "lasts until `flotilla node undrain`. Ctrl-C stops only the progress\n"
    "display.\n"
    "Examples:\n"
    "  flotilla node drain 2 --for 10m\n"
    "  flotilla node drain 2 --data --dry-run\n";

const struct cli_option node_remove_options[] = {CLI_CLIENT_OPTIONS,
                                                 CLI_CONFIRM_OPTIONS,
                                                 CLI_OUTPUT_OPTION,
                                                 WATCH_OPTIONS,
                                                 {0}};
const char node_remove_more[] =
    "Drains the broker, and unregisters it once it is empty and stopped. A\n"
    "dead broker's replicas are copied from the surviving ones. A removed\n"
    "broker cannot rejoin until `flotilla node undrain`.\n"
    "Example:\n"
    "  flotilla node remove 2 --yes --wait 600\n";

const struct cli_option node_replace_options[] = {
    CLI_CLIENT_OPTIONS,  {"with", 0, "ID", "the broker that gets its replicas"},
    CLI_CONFIRM_OPTIONS, CLI_OUTPUT_OPTION,
    WATCH_OPTIONS,       {0}};
const char node_replace_more[] =
    "Like `flotilla node remove`, but all replicas go to one broker,\n"
    "regardless of its rack. Where that broker already has a replica, the\n"
    "cluster picks another.\n"
    "Example:\n"
    "  flotilla node replace 2 --with 5 --yes\n";

/* ---- queries ------------------------------------------------------------- */
static bool query(const struct cli *cli, bool moves, struct nodes *out,
                  int *status)
{
    if (!client_meet(cli, status)) {
        return false;
    }
    if ((moves ? nodes_query_moves : nodes_query)(cli, client_timeout_ms(cli),
                                                  out)) {
        return true;
    }
    *status = cli_fail(cli, EXIT_TIMED_OUT,
                       "No broker responds at %s (%s). Run `flotilla cluster "
                       "health` for details.",
                       client_addresses(cli), client_why());
    return false;
}

bool node_query(const struct cli *cli, struct nodes *out, int *status)
{
    return query(cli, false, out, status);
}

bool node_query_moves(const struct cli *cli, struct nodes *out, int *status)
{
    return query(cli, true, out, status);
}

bool node_sees_all(const struct cli *cli, int *status)
{
    if (!client_meet(cli, status)) {
        return false;
    }
    if (client_sees_some_topics(cli, RIGHTS_MS)) {
        *status = cli_fail(
            cli, EXIT_REFUSED,
            "This user is not authorized to describe all topics, so the "
            "brokers' replicas cannot be determined. Grant the permission "
            "with: flotilla acl allow USER describe 'topic:*'");
        return false;
    }
    return true;
}

void node_warn_hidden(const struct cli *cli)
{
    client_tell_hidden(cli, RIGHTS_MS);
}

int32_t node_given_id(const struct cli *cli)
{
    const char *text = cli_argument(cli, 0);
    char *end;
    errno = 0;
    long id = strtol(text, &end, 10);
    if (end == text || *end != '\0' || errno != 0 || id < 0 || id > INT32_MAX) {
        cli_usage(cli,
                  "Invalid broker id \"%s\": expected a non-negative integer.",
                  text);
    }
    return (int32_t)id;
}

int node_unknown(const struct cli *cli, int32_t id)
{
    return cli_fail(cli, EXIT_NOT_FOUND,
                    "Broker %d is not registered in the cluster. Run `flotilla "
                    "node list` to see the brokers.",
                    (int)id);
}

bool node_query_broker(const struct cli *cli, int32_t id, struct nodes *out,
                       int *status)
{
    if (!node_query_moves(cli, out, status)) {
        return false;
    }
    if (nodes_find(out, id) == NULL) {
        nodes_free(out);
        *status = node_unknown(cli, id);
        return false;
    }
    return true;
}

/* ---- node list ----------------------------------------------------------- */
static const char *state_of(const struct nodes *nodes, const struct node *n)
{
    int left = n->settings.drain == DRAIN_LEADERS
                   ? node_transferable_leaders(nodes, n->id)
                   : n->replicas;
    return !n->up                            ? "down"
           : n->settings.drain == DRAIN_NONE ? "up"
           : left > 0                        ? "draining"
                                             : "drained";
}

static json_t *node_row(const struct nodes *nodes, const struct node *n)
{
    enum drain drain = n->settings.drain;
    return json_pack(
        "{s:i, s:o, s:i, s:o, s:s, s:s?, s:b, s:b, s:i, s:i, s:o, s:o, s:o, "
        "s:b}",
        "node", (int)n->id, "host", output_text(n->host), "port", n->port,
        "rack", n->rack[0] == '\0' ? json_null() : output_text(n->rack),
        "state", state_of(nodes, n), "drain",
        drain == DRAIN_NONE ? NULL : drain_name(drain), "cordoned",
        n->settings.cordoned, "controller",
        nodes->cluster.controller_id == n->id, "leads", n->leaders, "replicas",
        n->replicas, "bytes",
        n->bytes < 0 ? json_null() : json_integer(n->bytes), "voter",
        n->votes < 0 ? json_null() : json_boolean(n->votes), "unfit",
        n->fitness.cause[0] == '\0' ? json_null()
                                    : output_text(n->fitness.cause),
        "demoted", n->fitness.demoted);
}

static void print_nodes(const struct cli *cli, json_t *rows)
{
    bool all_fit = true;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        all_fit &=
            json_is_null(json_object_get(json_array_get(rows, i), "unfit"));
    }
    const struct output_column columns[] = {
        {"ID", "node", true, false},
        {"HOST", "host", false, false},
        {"PORT", "port", true, false},
        {"RACK", "rack", false, false},
        {"STATE", "state", false, false},
        {"LEADERS", "leads", true, false},
        {"REPLICAS", "replicas", true, false},
        {"BYTES", "bytes", true, false},
        {"DRAIN", "drain", false, true},
        {"CORDONED", "cordoned", false, true},
        {"CONTROLLER", "controller", false, true},
        {"VOTER", "voter", false, false},
        {"UNFIT", "unfit", false, all_fit},
        {0}};
    output_rows(cli, rows, columns);
}

int node_list_run(struct cli *cli)
{
    struct nodes nodes;
    int status = EXIT_DONE;
    cli_output(cli);
    if (!node_query(cli, &nodes, &status)) {
        return status;
    }
    json_t *rows = json_array();
    node_warn_hidden(cli);
    nodes_query_isolated(cli, &nodes);
    nodes_query_controller(cli, &nodes);
    for (int i = 0; i < nodes.n; i++) {
        struct node *n = &nodes.list[i];
        n->bytes =
            n->up ? nodes_query_bytes(cli, n, client_timeout_ms(cli)) : -1;
        json_array_append_new(rows, node_row(&nodes, n));
    }
    print_nodes(cli, rows);
    json_decref(rows);
    nodes_free(&nodes);
    return status;
}

/* ---- setting the drain mode ---------------------------------------------- */
int node_set_drain(const struct cli *cli, int32_t id, enum drain drain,
                   int64_t for_ms)
{
    char failed[64];
    snprintf(failed, sizeof failed, "Broker %d was not %s", (int)id,
             drain == DRAIN_NONE     ? "undrained"
             : drain == DRAIN_REMOVE ? "removed"
                                     : "drained");
    const struct drain_broker_request in = {
        .broker_id = id,
        .mode = wire_str_of(drain_name(drain)),
        .until_ms = for_ms > 0 ? ((int64_t)time(NULL) + 1) * 1000 + for_ms : 0,
        .validate_only = cli_has(cli, "dry-run")};
    const struct client_request call = {
        .cli = cli, .api = API_DRAIN_BROKER, .patient = true};
    struct drain_broker_response out;
    int status = EXIT_DONE;
    return client_change(&call, &in, NULL, &out, &status)
               ? operation_status(cli, failed, out.error_code,
                                  out.error_message)
               : status;
}

/* Prints the broker's current row, unless it was removed. */
static void print_node(const struct cli *cli, int32_t id)
{
    struct nodes nodes;
    json_t *rows = json_array();
    if (nodes_query(cli, NODE_CALL_MS, &nodes)) {
        struct node *n = nodes_find(&nodes, id);
        if (n != NULL) {
            nodes_query_controller(cli, &nodes);
            n->bytes = n->up ? nodes_query_bytes(cli, n, NODE_CALL_MS) : -1;
            json_array_append_new(rows, node_row(&nodes, n));
        }
        nodes_free(&nodes);
    }
    if (json_array_size(rows) > 0 || cli_output(cli) == OUTPUT_JSON) {
        print_nodes(cli, rows);
    }
    json_decref(rows);
}

/* ---- node drain ---------------------------------------------------------- */
/* Reports replicas that cannot be moved, before anything starts. */
static int check_plan(const struct cli *cli, int32_t id, const json_t *rows)
{
    const json_t *first;
    int n = node_plan_stuck(rows, &first);
    if (n == 0) {
        return EXIT_DONE;
    }
    char remedy[1024];
    node_plan_remedy(first, remedy, sizeof remedy);
    return cli_fail(
        cli, EXIT_REFUSED,
        "%d of %d replicas on broker %d cannot be moved, including %s/%d: %s. "
        "%s%s",
        n, (int)json_array_size(rows), (int)id, row_text(first, "topic"),
        (int)row_integer(first, "partition"),
        json_string_value(json_object_get(first, "why")), remedy,
        n > 1 && !cli_has(cli, "dry-run") ? " Use --dry-run to list them all."
                                          : "");
}

/* Warns about partitions that the broker still leads, which matters for a
 * restart. */
static void warn_of_kept_leaders(const struct cli *cli, int32_t id,
                                 const json_t *rows)
{
    const json_t *first;
    int n = node_plan_stuck(rows, &first);
    if (n > 0) {
        cli_fail(cli, EXIT_DONE,
                 "Broker %d remains the leader of %d of %d partitions, "
                 "including %s/%d: they have no other in-sync replica on a "
                 "broker that is up and not drained. See `flotilla node list`.",
                 (int)id, n, (int)json_array_size(rows),
                 row_text(first, "topic"),
                 (int)row_integer(first, "partition"));
    }
}

/* Sets the drain mode, and shows the progress. */
static int drain_and_watch(const struct cli *cli, const struct nodes *nodes,
                           int32_t id, enum drain drain, int64_t for_ms)
{
    int status = node_set_drain(cli, id, drain, for_ms);
    if (status == EXIT_DONE && !cli_has(cli, "no-wait")) {
        status = node_watch(cli, nodes, id, drain);
    }
    return status;
}

/* Returns the duration in --for, or 0 without that option. */
static int64_t given_span_ms(const struct cli *cli)
{
    const char *text = cli_value(cli, "for", NULL);
    int64_t ms = 0;
    cli_once(cli, "for");
    if (text != NULL && (!time_text_span(text, &ms) || ms == 0)) {
        cli_usage(cli,
                  "--for %s: expected a duration with a unit, such as 90s, "
                  "10m, 2h or 1d.",
                  text);
    }
    return ms;
}

int node_drain_run(struct cli *cli)
{
    int32_t id = node_given_id(cli);
    struct nodes nodes;
    int status = EXIT_DONE;
    int64_t for_ms = given_span_ms(cli);
    enum drain drain = cli_has(cli, "data") ? DRAIN_REPLICAS : DRAIN_LEADERS;
    if (drain == DRAIN_REPLICAS && cli_has(cli, "leaders")) {
        cli_usage(cli,
                  "--leaders and --data cannot be used together: --data moves "
                  "both leadership and replicas.");
    }
    cli_output(cli);
    if (!node_sees_all(cli, &status) ||
        !node_query_broker(cli, id, &nodes, &status)) {
        return status;
    }
    if (drain != DRAIN_LEADERS) {
        node_disks_query(cli, &nodes);
    }
    json_t *rows = drain == DRAIN_LEADERS ? node_impact_leaders(cli, &nodes, id)
                                          : node_impact_moves(cli, &nodes, id);
    if (cli_has(cli, "dry-run")) {
        node_plan_print(cli, rows);
    }
    if (drain != DRAIN_LEADERS) {
        node_plan_warn_of_racks(cli, &nodes, id, rows);
        status = check_plan(cli, id, rows);
    } else {
        warn_of_kept_leaders(cli, id, rows);
        two_replicas_warn_drain(cli, &nodes, id);
    }
    if (status == EXIT_DONE && cli_has(cli, "dry-run")) {
        status = node_set_drain(cli, id, drain, for_ms);
    } else if (status == EXIT_DONE) {
        status = drain_and_watch(cli, &nodes, id, drain, for_ms);
        print_node(cli, id);
    }
    json_decref(rows);
    nodes_free(&nodes);
    return status;
}

int node_undrain_run(struct cli *cli)
{
    int32_t id = node_given_id(cli);
    struct nodes nodes;
    int status = EXIT_DONE;
    cli_output(cli);
    if (!node_query(cli, &nodes, &status)) {
        return status;
    }
    const struct node *n = nodes_find(&nodes, id);
    status = node_set_drain(cli, id, DRAIN_NONE, 0);
    if (status != EXIT_DONE) {
        status = status == EXIT_REFUSED && n == NULL ? EXIT_NOT_FOUND : status;
    } else if (cli_has(cli, "dry-run") && cli_output(cli) == OUTPUT_JSON) {
        print_node(cli, id);
    } else if (cli_has(cli, "dry-run")) {
        printf(n == NULL ? "Broker %d would be allowed to rejoin.\n"
               : n->settings.drain == DRAIN_NONE
                   ? "Broker %d is not drained.\n"
                   : "Broker %d would be undrained. Replicas that were moved "
                     "off it would not move back.\n",
               (int)id);
    } else if (n != NULL) {
        print_node(cli, id);
    } else if (cli_output(cli) != OUTPUT_JSON) {
        printf("Broker %d can now rejoin the cluster. Start it.\n", (int)id);
    }
    nodes_free(&nodes);
    return status;
}

/* ---- node remove --------------------------------------------------------- */
/* `first`: moves to request before the cluster plans its own. */
static int confirm_and_remove(struct cli *cli, const struct nodes *nodes,
                              int32_t id, json_t *first)
{
    const struct node *n = nodes_find(nodes, id);
    if (!cli_confirmed(cli,
                       "Remove broker %d, which is %s and has %d replicas, "
                       "from the cluster?",
                       (int)id, n->up ? "up" : "down", n->replicas)) {
        return EXIT_REFUSED;
    }
    int status = json_array_size(first) > 0 ? partition_move_begin(cli, first)
                                            : EXIT_DONE;
    if (status != EXIT_DONE) {
        return status;
    }
    status = drain_and_watch(cli, nodes, id, DRAIN_REMOVE, 0);
    if (status == EXIT_DONE && !cli_has(cli, "no-wait") &&
        cli_output(cli) != OUTPUT_JSON) {
        printf("Broker %d was removed.\n", (int)id);
    } else {
        print_node(cli, id);
    }
    return status;
}

static int check_successor(const struct cli *cli, const struct nodes *nodes,
                           int32_t id)
{
    const struct node *n = nodes_find(nodes, id);
    if (n == NULL) {
        return node_unknown(cli, id);
    }
    return !n->up || n->settings.cordoned
               ? cli_fail(cli, EXIT_REFUSED,
                          "Broker %d cannot receive replicas because it is %s. "
                          "Choose another broker for --with.",
                          (int)id, n->up ? "drained or cordoned" : "down")
               : EXIT_DONE;
}

/* Reports replicas that went to a broker other than `with`. The cluster does
 * not wait indefinitely for a successor that is down. */
static int report_diverted(const struct cli *cli, int32_t with,
                           const json_t *given)
{
    size_t i;
    const json_t *row;
    struct nodes now;
    int diverted = 0;
    if (!nodes_query(cli, NODE_CALL_MS, &now)) {
        return EXIT_DONE;
    }
    json_array_foreach(given, i, row)
    {
        diverted +=
            nodes_is_without(&now, row_text(row, "topic"),
                             (int32_t)row_integer(row, "partition"), with);
    }
    nodes_free(&now);
    return diverted == 0
               ? EXIT_DONE
               : cli_fail(
                     cli, EXIT_PARTLY,
                     "%d of %d replicas were moved to brokers other than "
                     "broker %d, which was down or drained in the meantime. "
                     "Run `flotilla cluster balance` to even them out.",
                     diverted, (int)json_array_size(given), (int)with);
}

/* `with` is the broker that gets the replicas, or -1 to let the cluster
 * choose. */
static int remove_broker(struct cli *cli, int32_t id, int32_t with)
{
    struct nodes nodes;
    int status = EXIT_DONE;
    cli_output(cli);
    if (!node_sees_all(cli, &status) ||
        !node_query_broker(cli, id, &nodes, &status)) {
        return status;
    }
    if (with >= 0 &&
        (status = check_successor(cli, &nodes, with)) != EXIT_DONE) {
        nodes_free(&nodes);
        return status;
    }
    node_disks_query(cli, &nodes);
    json_t *rows = node_impact_moves(cli, &nodes, id);
    json_t *first = with < 0 ? NULL : node_plan_substitute(rows, id, with);
    if (cli_has(cli, "dry-run")) {
        node_plan_print(cli, rows);
    }
    node_plan_warn_of_racks(cli, &nodes, id, rows);
    status = nodes.n == 1 ? cli_fail(cli, EXIT_REFUSED,
                                     "Broker %d cannot be removed: it is the "
                                     "only broker in the cluster.",
                                     (int)id)
                          : check_plan(cli, id, rows);
    if (status == EXIT_DONE && cli_has(cli, "dry-run")) {
        status = json_array_size(first) > 0
                     ? permissions_to_alter(cli, EXIT_REFUSED)
                     : EXIT_DONE;
        status = status == EXIT_DONE ? node_set_drain(cli, id, DRAIN_REMOVE, 0)
                                     : status;
    } else if (status == EXIT_DONE) {
        status = confirm_and_remove(cli, &nodes, id, first);
        if (status == EXIT_DONE && with >= 0 && !cli_has(cli, "no-wait")) {
            status = report_diverted(cli, with, first);
        }
    }
    json_decref(first);
    json_decref(rows);
    nodes_free(&nodes);
    return status;
}

int node_remove_run(struct cli *cli)
{
    return remove_broker(cli, node_given_id(cli), -1);
}

int node_replace_run(struct cli *cli)
{
    int32_t id = node_given_id(cli);
    int32_t with = (int32_t)cli_number(cli, "with", -1, 0, INT32_MAX);
    cli_once(cli, "with");
    if (with < 0 || with == id) {
        cli_usage(cli,
                  "--with must specify a different broker. To replace a "
                  "broker's disk, use `flotilla node replace-disk`.");
    }
    return remove_broker(cli, id, with);
}
