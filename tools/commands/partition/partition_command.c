#include "tools/commands/partition/partition_command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/alter_partition_reassignments.h"
#include "tools/cli/row.h"
#include "tools/client/loop.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/query/move_list.h"
#include "tools/commands/partition/move_state.h"
#include "tools/commands/partition/move_watch.h"
#include "tools/cli/output.h"
#include "tools/commands/partition/partition_target.h"
#include "tools/client/quorum_check.h"
#include "tools/commands/cluster/two_replicas.h"
#include "tools/cli/status_line.h"
#include "tools/commands/node/node_command.h"
#include "tools/query/permissions.h"
#include "tools/query/where.h"
#include "tools/query/risks.h"
#include "tools/cli/partition_index.h"

#define VERSION 0
#define REPLICAS_MAX 64
#define LOOK_MS 100
#define SHOW_MS 1000

const struct cli_option partition_move_options[] = {
    CLI_CLIENT_OPTIONS,
    {"to", 't', "ID,ID,...", "new replica list, preferred leader first"},
    {"off", 0, "ID",
     "move replicas off this broker; the cluster picks the destinations"},
    {"factor", 0, "COUNT",
     "new replication factor; the cluster picks the brokers"},
    {"cancel", 0, NULL, "cancel the move and restore the old replicas"},
    CLI_UNASKED_OPTIONS,
    {"no-wait", 0, NULL, "do not wait for completion"},
    {"wait", 0, "SECONDS",
     "stop waiting after this time; the operation continues"},
    CLI_OUTPUT_OPTION,
    {0}};
const char partition_move_more[] =
    "TOPIC/N is one partition. TOPIC alone means all its partitions, whose\n"
    "preferred leaders rotate over the listed brokers. The replication factor\n"
    "may change. Clients keep working, and an old replica is deleted once the\n"
    "new ones have caught up. A move continues after --wait expires; see\n"
    "`flotilla plan list`.\n"
    "Examples:\n"
    "  flotilla partition move orders/3 --to 1,2,4\n"
    "  flotilla partition move orders --off 2\n"
    "  flotilla partition move orders --factor 5\n"
    "  flotilla partition move orders --cancel\n";
const struct cli_option partition_transfer_options[] = {
    CLI_CLIENT_OPTIONS,
    {"to", 't', "ID", "the new leader (default: the next replica in sync)"},
    CLI_UNASKED_OPTIONS,
    {"no-wait", 0, NULL, "do not wait for completion"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char partition_transfer_more[] =
    "The broker must have an in-sync replica. It becomes the preferred\n"
    "leader, so it also leads after a restart. No data is copied.\n"
    "Example:\n"
    "  flotilla partition transfer-leader orders/3 --to 2\n";

static const struct output_column columns[] = {
    {"TOPIC", "topic", false, false}, {"PARTITION", "partition", true, false},
    {"FROM", "from", false, false},   {"TO", "to", false, false},
    {"STATE", "state", false, false}, {0}};

/* ---- requests ------------------------------------------------------------ */

/* Prints a top-level error of the response. */
static int print_error(const struct cli *cli, int16_t error)
{
    struct wire_str reason = admin_reason(error, WIRE_NULL_STR);
    return cli_fail(cli, EXIT_REFUSED,
                    "The reassignment request failed: %.*s (%s, %d).", reason.n,
                    reason.p, kafka_error_name(error), error);
}

json_t *partition_moving(const struct cli *cli, int *status)
{
    int16_t error;
    if (!client_meet(cli, status)) {
        return NULL;
    }
    json_t *rows = move_list_query(cli, client_timeout_ms(cli), &error);
    if (rows == NULL) {
        *status = error != 0
                      ? print_error(cli, error)
                      : cli_fail(cli, EXIT_TIMED_OUT,
                                 "No broker responds at %s (%s). Run `flotilla "
                                 "cluster health` for details.",
                                 client_addresses(cli), client_why());
    }
    return rows;
}

int partition_moves_run(struct cli *cli)
{
    static const struct output_column moving_columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"FROM", "from", false, false},
        {"TO", "to", false, false},
        {"BYTES-LEFT", "left", true, false},
        {"WAITS", "waits", false, false},
        {0}};
    int status = EXIT_DONE;
    json_t *rows = partition_moving(cli, &status);
    if (rows != NULL) {
        move_state_add(cli, rows);
        output_rows_or(cli, rows, moving_columns,
                       "No reassignments are in progress.\n");
    }
    json_decref(rows);
    return status;
}

/* ---- arguments ----------------------------------------------------------- */
/* Parses the broker ids of --to, and returns their number. */
static int read_nodes(const struct cli *cli, int32_t out[REPLICAS_MAX])
{
    const char *text = cli_value(cli, "to", "");
    int n = 0;
    while (*text != '\0') {
        char *end;
        errno = 0;
        long node = strtol(text, &end, 10);
        bool fine = end != text && errno == 0 && node >= 0 &&
                    node <= INT32_MAX && (*end == ',' || *end == '\0');
        if (!fine || n == REPLICAS_MAX) {
            cli_usage(cli,
                      "--to %s: expected a comma-separated list of broker ids, "
                      "such as 1,2,4.",
                      cli_value(cli, "to", ""));
        }
        out[n++] = (int32_t)node;
        text = *end == ',' ? end + 1 : end;
    }
    return n;
}

static void add_row(json_t *rows, const char *topic,
                    const struct metadata_response_partition *p, bool whole)
{
    json_t *from = output_ids(p->replica_nodes, p->n_replica_nodes);
    json_array_append_new(
        rows, json_pack("{s:s, s:i, s:o, s:b}", "topic", topic, "partition",
                        (int)p->partition_index, "from", from, "whole", whole));
}

/* Adds a row for each partition that an argument names. On failure, prints an
 * error, sets *status and returns false. */
static bool add_named(const struct cli *cli,
                      const struct metadata_response *metadata,
                      const char *text, json_t *rows, int *status)
{
    char name[256];
    size_t size;
    int only = where_split_partition(cli, text, &size);
    snprintf(name, sizeof name, "%.*s", (int)size, text);
    const struct metadata_response_topic *topic =
        client_find_topic(metadata, name);
    if (topic == NULL) {
        *status = client_no_topic(cli, name);
        return false;
    }
    bool found = false;
    for (int i = 0; i < topic->n_partitions; i++) {
        const struct metadata_response_partition *p = &topic->partitions[i];
        if (only >= 0 && p->partition_index != only) {
            continue;
        }
        add_row(rows, name, p, only < 0);
        found = true;
    }
    if (!found) {
        *status = cli_fail(cli, EXIT_NOT_FOUND,
                           "Topic %s has no partition %d. Run `flotilla topic "
                           "describe` to see its partitions.",
                           name, only);
    }
    return found;
}

json_t *partition_named(const struct cli *cli, int *status)
{
    json_t *rows = json_array();
    const struct metadata_response *metadata = client_metadata(cli, status);
    bool fine = metadata != NULL;
    for (int i = 0; i < cli_n_arguments(cli) && fine; i++) {
        fine = add_named(cli, metadata, cli_argument(cli, i), rows, status);
    }
    client_metadata_free(metadata);
    if (!fine) {
        json_decref(rows);
        return NULL;
    }
    return rows;
}

json_t *partition_all(const struct cli *cli, int *status)
{
    const struct metadata_response *metadata =
        node_sees_all(cli, status) ? client_metadata(cli, status) : NULL;
    if (metadata == NULL) {
        return NULL;
    }
    json_t *rows = json_array();
    for (int t = 0; t < metadata->n_topics; t++) {
        const struct metadata_response_topic *topic = &metadata->topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            add_row(rows, topic->name.p, &topic->partitions[i], true);
        }
    }
    client_metadata_free(metadata);
    return rows;
}

/* ---- changing ------------------------------------------------------------ */
static int print_rejection(
    const struct cli *cli,
    const struct alter_partition_reassignments_request_topic *topic,
    const struct alter_partition_reassignments_response_partition *p,
    int16_t error)
{
    if (error == KAFKA_REQUEST_TIMED_OUT) {
        char name[300];
        snprintf(name, sizeof name, "%.*s/%d", (int)topic->name.n,
                 topic->name.p, (int)topic->partitions[0].partition_index);
        return change_timed_out(cli, name);
    }
    struct wire_str why = admin_reason(error, p->error_message);
    return cli_fail(cli, EXIT_REFUSED, "Partition %.*s/%d: %.*s (%s, %d).",
                    (int)topic->name.n, topic->name.p,
                    (int)topic->partitions[0].partition_index, (int)why.n,
                    why.p, kafka_error_name(error), error);
}

/* The request has one topic entry per row, and the response has the same
 * order. */
static int move_all(const struct cli *cli, json_t *rows, bool back)
{
    size_t count = json_array_size(rows);
    struct alter_partition_reassignments_request in;
    struct alter_partition_reassignments_response out;
    struct alter_partition_reassignments_request_topic *topics =
        mem_zalloc((count + 1) * sizeof *topics);
    struct alter_partition_reassignments_request_partition *partitions =
        mem_zalloc((count + 1) * sizeof *partitions);
    int32_t *nodes = mem_zalloc((count * REPLICAS_MAX + 1) * sizeof *nodes);
    size_t n_idle = 0;
    int status = EXIT_DONE;
    alter_partition_reassignments_request_init(&in);
    in.timeout_ms = client_timeout_ms(cli);
    in.topics = topics;
    in.n_topics = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        const json_t *row = json_array_get(rows, i);
        const char *name = row_text(row, "topic");
        int n = back ? -1 : (int)json_array_size(json_object_get(row, "to"));
        partitions[i].partition_index = (int32_t)row_integer(row, "partition");
        partitions[i].replicas = &nodes[i * REPLICAS_MAX];
        for (int k = 0; k < n; k++) {
            partitions[i].replicas[k] = (int32_t)json_integer_value(
                json_array_get(json_object_get(row, "to"), (size_t)k));
        }
        partitions[i].n_replicas = n;
        topics[i].name =
            (struct wire_str){.p = name, .n = (int32_t)strlen(name)};
        topics[i].partitions = &partitions[i];
        topics[i].n_partitions = 1;
    }
    bool answered =
        admin_call(cli, API_ALTER_PARTITION_REASSIGNMENTS, VERSION,
                   "No partition was moved", &in, NULL, &out, &status);
    for (size_t i = 0; !answered && i < count; i++) {
        json_object_set_new(json_array_get(rows, i), "state",
                            json_string("unknown"));
    }
    if (answered && out.error_code != 0) {
        status = print_error(cli, out.error_code);
    } else if (answered) {
        for (size_t i = 0; i < count && (int)i < out.n_responses; i++) {
            const struct alter_partition_reassignments_response_partition *p =
                out.responses[i].partitions;
            json_t *row = json_array_get(rows, i);
            int16_t error =
                out.responses[i].n_partitions > 0 ? p->error_code : 0;
            /* Cancelling a partition that is not moving is an error only if
             * none of the partitions is moving. */
            bool idle = back && error == KAFKA_NO_REASSIGNMENT_IN_PROGRESS;
            n_idle += idle;
            json_object_set_new(
                row, "state",
                json_string(error == 0                         ? "moving"
                            : idle                             ? "does not move"
                            : error == KAFKA_REQUEST_TIMED_OUT ? "unknown"
                                                               : "refused"));
            if (error != 0 && !idle) {
                status = print_rejection(cli, &topics[i], p, error);
            }
        }
        if (n_idle == count) {
            status = cli_fail(cli, EXIT_REFUSED,
                              "Nothing to cancel: none of these partitions is "
                              "being moved (NO_REASSIGNMENT_IN_PROGRESS).");
        }
    }
    mem_free(topics);
    mem_free(partitions);
    mem_free(nodes);
    return status;
}

int partition_move_begin(const struct cli *cli, json_t *rows)
{
    return move_all(cli, rows, false);
}

int partition_move_cancel(const struct cli *cli, json_t *rows)
{
    return move_all(cli, rows, true);
}

/* ---- waiting ------------------------------------------------------------- */
static bool is_moving(const json_t *row)
{
    return row_is(row, "state", "moving");
}

/* Marks the finished rows, and returns a row for each of the others. On
 * failure, prints an error, sets *status and returns NULL. */
typedef json_t *(*look_fn)(const struct cli *cli, json_t *rows, int *status);

static json_t *poll_moves(const struct cli *cli, json_t *rows, int *status)
{
    json_t *now = partition_moving(cli, status);
    json_t *left = now == NULL ? NULL : json_array();
    json_t *index = partition_index_of(now);
    for (size_t i = 0; now != NULL && i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        json_t *move = partition_index_find(index, row);
        if (is_moving(row) && move != NULL) {
            json_array_append(left, move);
        } else if (is_moving(row)) {
            json_object_set_new(row, "state", json_string("done"));
        }
    }
    json_decref(index);
    json_decref(now);
    return left;
}

static json_t *poll_leaders(const struct cli *cli, json_t *rows, int *status)
{
    struct nodes nodes;
    if (!node_query(cli, &nodes, status)) {
        return NULL;
    }
    json_t *left = json_array();
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const struct metadata_response_partition *p =
            partition_of_row(&nodes, row);
        const json_t *first = json_array_get(json_object_get(row, "to"), 0);
        if (p != NULL && p->leader_id == json_integer_value(first)) {
            json_object_set_new(row, "state", json_string("done"));
        } else if (is_moving(row)) {
            json_array_append_new(left, json_copy(row));
        }
    }
    nodes_free(&nodes);
    return left;
}

static void show(const struct cli *cli, struct status_line *line,
                 struct move_watch *watch, json_t *left, size_t total)
{
    char text[sizeof line->shown], size[32];
    const char *waits = NULL;
    struct nodes nodes;
    if (!nodes_query_moves(cli, NODE_CALL_MS, &nodes)) {
        return;
    }
    move_watch_poll(watch, cli, &nodes, left);
    nodes_free(&nodes);
    for (size_t i = 0; i < json_array_size(left) && waits == NULL; i++) {
        waits = move_watch_why(json_array_get(left, i));
    }
    status_line_size(watch->left, size, sizeof size);
    snprintf(text, sizeof text, "%zu of %zu partitions left, %s to copy",
             json_array_size(left), total, size);
    move_watch_append_progress(watch, left, text, sizeof text);
    status_line_show(
        line, text,
        move_watch_json(
            watch,
            json_pack("{s:i, s:i, s:I, s:s?}", "left",
                      (int)json_array_size(left), "total", (int)total, "bytes",
                      (json_int_t)watch->left, "waits", waits)));
}

/* Waits until all rows are done or --wait expires. Without --wait, replica
 * moves have no time limit. */
static int wait_for(const struct cli *cli, json_t *rows, look_fn look)
{
    bool endless = look == poll_moves && !cli_has(cli, "wait");
    int64_t shown = cli_now_ms(),
            end = endless ? INT64_MAX : shown + client_patience_ms(cli);
    size_t n = json_array_size(rows);
    int status = EXIT_DONE;
    struct status_line line;
    struct move_watch watch = {0};
    status_line_begin(&line, cli);
    while (n > 0 && cli_now_ms() < end) {
        if (endless) {
            client_restart_timeout();
        }
        json_t *left = look(cli, rows, &status);
        n = json_array_size(left);
        if (n > 0 && cli_now_ms() - shown >= SHOW_MS) {
            show(cli, &line, &watch, left, json_array_size(rows));
            shown = cli_now_ms();
        } else if (n > 0) {
            loop_sleep(LOOK_MS);
        }
        json_decref(left);
    }
    status_line_end(&line, n == 0);
    move_watch_free(&watch);
    return n == 0 ? status
                  : cli_fail(cli, EXIT_TIMED_OUT,
                             "Timed out waiting for %zu partition(s); the "
                             "operation continues in the background. Run "
                             "`flotilla plan list` to see its progress.",
                             n);
}

/* ---- the subcommands ----------------------------------------------------- */
/* The target replicas, in the given order. For a whole topic the list rotates
 * with each partition, so that the first broker does not lead them all. */
static json_t *target_replicas(const json_t *row, const int32_t *nodes, int n)
{
    json_t *to = json_array();
    json_int_t first = json_is_true(json_object_get(row, "whole"))
                           ? row_integer(row, "partition")
                           : 0;
    for (int k = 0; k < n; k++) {
        json_array_append_new(to, json_integer(nodes[(first + k) % n]));
    }
    return to;
}

/* Fails if a row's partition is already moving. Such a partition lists both its
 * old and its new replicas, so no target can be derived from the list. */
static int reject_if_moving(const struct cli *cli, const json_t *rows)
{
    int status = EXIT_DONE;
    json_t *now = partition_moving(cli, &status);
    json_t *index = partition_index_of(rows);
    for (size_t i = 0; i < json_array_size(now) && status == EXIT_DONE; i++) {
        const json_t *row = partition_index_find(index, json_array_get(now, i));
        if (row != NULL) {
            status = cli_fail(
                cli, EXIT_REFUSED,
                "%s/%d is already being moved. Wait for the move to finish, or "
                "cancel it with `flotilla partition move --cancel`.",
                row_text(row, "topic"), (int)row_integer(row, "partition"));
        }
    }
    json_decref(index);
    json_decref(now);
    return status;
}

/* For a dry run of a cancellation: fails, as the cluster would, if none of the
 * rows' partitions is being moved. */
static int reject_if_idle(const struct cli *cli, const json_t *rows)
{
    int status = EXIT_DONE;
    bool moves = false;
    json_t *now = partition_moving(cli, &status);
    json_t *index = partition_index_of(rows);
    for (size_t i = 0; i < json_array_size(now) && !moves; i++) {
        moves = partition_index_find(index, json_array_get(now, i)) != NULL;
    }
    json_decref(index);
    json_decref(now);
    return status != EXIT_DONE || moves
               ? status
               : cli_fail(cli, EXIT_REFUSED,
                          "Nothing to cancel: none of these partitions is "
                          "being moved (NO_REASSIGNMENT_IN_PROGRESS).");
}

/* Moves each row to its "to", or only prints the rows in a dry run. */
static int execute_moves(const struct cli *cli, json_t *rows, bool back,
                         look_fn look)
{
    int status = EXIT_DONE;
    bool dry = cli_has(cli, "dry-run");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        json_object_set_new(row, "state", json_string("would move"));
        json_object_del(row, "whole");
        json_object_del(row, "why");
    }
    if (dry) {
        status = back ? reject_if_idle(cli, rows)
                      : partition_target_check(cli, rows);
        if (status != EXIT_DONE) {
            return status;
        }
        status = permissions_to_alter(cli, EXIT_REFUSED);
        move_state_add(cli, rows);
    } else if (quorum_require(cli, &status)) {
        status = move_all(cli, rows, back);
        if (status == EXIT_DONE && !cli_has(cli, "no-wait")) {
            status = wait_for(cli, rows, look);
        }
    }
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
        return status;
    }
    output_table(cli, rows, columns);
    if (dry && !back) {
        move_state_print_sum(cli, rows);
    }
    return status;
}

/* Warns of the rows that get fewer replicas, and gives them their risks. */
static void show_risks(const struct cli *cli, json_t *rows)
{
    struct risk_preview preview = {0};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const struct preview_changes_request_partition partition = {
            .partition_index = (int32_t)row_integer(row, "partition")};
        struct preview_changes_request_change *c = risks_add(
            &preview, PREVIEW_SET_REPLICATION_FACTOR, row_text(row, "topic"));
        c->count = (int32_t)json_array_size(json_object_get(row, "to"));
        c->partitions =
            arena_copy(&preview.arena, &partition, sizeof partition);
        c->n_partitions = 1;
    }
    risks_show(cli, &preview);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        risks_attach(json_array_get(rows, i), risks_of_change(&preview, i));
    }
    risks_free(&preview);
}

int partition_move_run(struct cli *cli)
{
    int32_t nodes[REPLICAS_MAX];
    int n = read_nodes(cli, nodes);
    int32_t off = (int32_t)cli_number(cli, "off", -1, 0, INT32_MAX);
    int factor = (int)cli_number(cli, "factor", 0, 1, GROUP_REPLICAS_MAX);
    int status = EXIT_DONE;
    bool back = cli_has(cli, "cancel"), placed = off >= 0 || factor > 0;
    if (back + placed + (n > 0) != 1) {
        cli_usage(cli,
                  "Specify exactly one of: --to with a list of brokers, --off "
                  "or --factor to let the cluster choose them, or --cancel.");
    }
    cli_once(cli, "to");
    cli_once(cli, "off");
    cli_output(cli);
    json_t *rows = partition_named(cli, &status);
    if (rows == NULL) {
        return status;
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        json_object_set_new(
            row, "to", n == 0 ? json_null() : target_replicas(row, nodes, n));
    }
    if (placed) {
        status = reject_if_moving(cli, rows);
    }
    if (placed && status == EXIT_DONE) {
        status = partition_target_place(cli, rows, off, factor);
    }
    if (status == EXIT_DONE && !back) {
        partition_target_warn_of_racks(cli, rows);
        show_risks(cli, rows);
    }
    if (status == EXIT_DONE) {
        two_replicas_warn_moves(cli, rows);
        status = execute_moves(cli, rows, back, poll_moves);
    }
    json_decref(rows);
    return status;
}

int partition_transfer_run(struct cli *cli)
{
    int32_t leader = (int32_t)cli_number(cli, "to", -1, 0, INT32_MAX);
    int status = EXIT_DONE;
    cli_once(cli, "to");
    cli_output(cli);
    json_t *rows = partition_named(cli, &status);
    if (rows == NULL) {
        return status;
    }
    status = reject_if_moving(cli, rows);
    if (status == EXIT_DONE) {
        status = partition_target_lead(cli, rows, leader);
    }
    if (status == EXIT_DONE) {
        status = execute_moves(cli, rows, false, poll_leaders);
    }
    json_decref(rows);
    return status;
}
