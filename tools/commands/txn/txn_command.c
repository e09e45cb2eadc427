#include "tools/commands/txn/txn_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/describe_producers.h"
#include "schema/describe_transactions.h"
#include "schema/init_producer_id.h"
#include "schema/list_transactions.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/query/merged_list.h"
#include "tools/query/permissions.h"
#include "tools/commands/node/node_command.h"
#include "tools/query/nodes.h"
#include "tools/cli/output.h"
#include "tools/client/quorum_check.h"
#include "tools/commands/txn/txn_call.h"
#include "tools/commands/txn/txn_hanging.h"

const struct cli_option txn_list_options[] = {
    CLI_CLIENT_OPTIONS,
    {"open", 0, NULL, "only open transactions"},
    {"longer", 0, "SECONDS", "only transactions open for longer than this"},
    TXN_HANGING_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const struct cli_option txn_abort_options[] = {
    CLI_CLIENT_OPTIONS,
    TXN_HANGING_OPTIONS,
    {"first", 0, "OFFSET", "only the transaction that begins at this offset"},
    {"producer", 0, "ID", "only transactions of this producer id"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char txn_list_more[] =
    "Open transactions block read_committed consumers:\n"
    "  flotilla txn list --longer 60\n"
    "Hanging transactions block them forever, because no coordinator ends\n"
    "them:\n"
    "  flotilla txn list --hanging\n"
    "Both kinds, in one topic:\n"
    "  flotilla txn list --open --partition orders\n";
const char txn_abort_more[] =
    "The transaction's records and offsets are never committed. Its producer\n"
    "is fenced, and must be restarted. Select a hanging transaction by its\n"
    "partition or producer id. Group offsets are in __consumer_offsets.\n"
    "Examples:\n"
    "  flotilla txn abort --partition orders/3 --first 1234\n"
    "  flotilla txn abort --hanging --producer 17\n";

/* ---- list ---------------------------------------------------------------- */
/* Lists the transactions that one broker coordinates. `in` is the request. */
static int16_t list_of(const void *in, struct client_request call, int32_t node,
                       json_t *rows)
{
    struct list_transactions_response out;
    call.api = API_LIST_TRANSACTIONS;
    call.version = 1;
    if (!client_request(&call, in, NULL, &out)) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    for (int i = 0; i < out.n_transaction_states; i++) {
        const struct list_transactions_response_transaction_state *t =
            &out.transaction_states[i];
        json_t *id = txn_text(t->transactional_id);
        json_object_set_new(
            rows, json_string_value(id),
            json_pack("{s:o, s:o, s:I, s:i}", "transaction", id, "state",
                      txn_text(t->transaction_state), "producer",
                      (json_int_t)t->producer_id, "coordinator", (int)node));
    }
    return out.error_code;
}

static int list_all(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"TRANSACTION", "transaction", false, false},
        {"STATE", "state", false, false},
        {"PRODUCER", "producer", true, false},
        {"COORDINATOR", "coordinator", true, false},
        {0}};
    struct wire_str open[] = {WIRE_STR("Ongoing"), WIRE_STR("PrepareCommit"),
                              WIRE_STR("PrepareAbort")};
    struct list_transactions_request in;
    struct gather g = {.topic = "__transaction_state",
                       .what = "transactions",
                       .ask = list_of,
                       .arg = &in};
    int status = EXIT_DONE;
    int64_t longer_s = cli_number(cli, "longer", -1, 0, INT32_MAX);
    list_transactions_request_init(&in);
    in.duration_filter = longer_s < 0 ? -1 : longer_s * 1000;
    if (longer_s >= 0 || cli_has(cli, "open")) {
        in.state_filters = open;
        in.n_state_filters = (int32_t)(sizeof open / sizeof *open);
    }
    (void)cli_output(cli);
    json_t *rows = gather(cli, &g, &status);
    if (rows == NULL) {
        return status;
    }
    rows = output_sorted(rows, "transaction");
    output_rows(cli, rows, columns);
    json_decref(rows);
    if (permissions_hide_transactions(cli)) {
        cli_fail(cli, EXIT_DONE,
                 "Only transactions that this user may describe are listed. To "
                 "list all: flotilla acl allow USER describe "
                 "'transactional-id:*'");
    }
    return merged_list_status(cli, &g);
}

int txn_list_run(struct cli *cli)
{
    return txn_hanging_selected(cli) ? txn_hanging_list(cli) : list_all(cli);
}

/* ---- describe ------------------------------------------------------------ */
/* The first offset of the producer's open transaction, where read_committed
 * consumers stop. Null if the producer has not written to the partition, or the
 * leader does not respond. */
static json_t *first_offset(const struct cli *cli, const struct nodes *nodes,
                            struct wire_str topic, int32_t partition,
                            int64_t producer)
{
    struct describe_producers_request_topic t = {
        .name = topic,
        .partition_indexes = &partition,
        .n_partition_indexes = 1};
    struct describe_producers_request in = {.topics = &t, .n_topics = 1};
    struct describe_producers_response out;
    const struct node *leader = nodes_leader(nodes, topic, partition);
    json_t *found = json_null();
    if (leader == NULL || !leader->up) {
        return found;
    }
    if (txn_request(cli, leader->address, API_DESCRIBE_PRODUCERS, 0, &in, &out,
                    NULL) &&
        out.n_topics == 1 && out.topics[0].n_partitions == 1) {
        const struct describe_producers_response_partition *p =
            &out.topics[0].partitions[0];
        for (int i = 0; i < p->n_active_producers; i++) {
            const struct describe_producers_response_active_producer *w =
                &p->active_producers[i];
            if (w->producer_id == producer &&
                w->current_txn_start_offset >= 0) {
                found = json_integer(w->current_txn_start_offset);
            }
        }
    }
    return found;
}

static json_t *partition_rows(
    const struct cli *cli, const struct nodes *nodes,
    const struct describe_transactions_response_transaction_state *t)
{
    json_t *rows = json_array();
    for (int i = 0; i < t->n_topics; i++) {
        for (int k = 0; k < t->topics[i].n_partitions; k++) {
            int32_t number = t->topics[i].partitions[k];
            json_array_append_new(
                rows, json_pack("{s:o, s:i, s:o}", "topic",
                                txn_text(t->topics[i].topic), "partition",
                                (int)number, "first",
                                first_offset(cli, nodes, t->topics[i].topic,
                                             number, t->producer_id)));
        }
    }
    return rows;
}

static void print_transaction(const struct cli *cli, json_t *row)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"FIRST", "first", true, false},
        {0}};
    json_t *seconds = json_object_get(row, "seconds");
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(row);
        return;
    }
    cli_print(stdout, "%s: %s, producer %lld epoch %d, coordinator %d",
              cli_argument(cli, 0), row_text(row, "state"),
              (long long)row_integer(row, "producer"),
              (int)row_integer(row, "epoch"),
              (int)row_integer(row, "coordinator"));
    if (json_is_integer(seconds)) {
        printf(", open for %lld s (timeout %g s)",
               (long long)json_integer_value(seconds),
               json_number_value(json_object_get(row, "timeout")));
    }
    printf("\n");
    output_section(cli, json_object_get(row, "partitions"), columns);
}

int txn_describe_run(struct cli *cli)
{
    struct describe_transactions_response out;
    struct coordinator_call call;
    struct arena arena = {0};
    struct nodes nodes;
    int status = EXIT_DONE;
    (void)cli_output(cli);
    if (!node_query(cli, &nodes, &status)) {
        return status;
    }
    if (!txn_request_state(cli, cli_argument(cli, 0), &call, &out, &arena)) {
        status = txn_fail(cli, &call);
    } else {
        const struct describe_transactions_response_transaction_state *t =
            &out.transaction_states[0];
        int64_t open_ms =
            (int64_t)time(NULL) * 1000 - t->transaction_start_time_ms;
        json_t *row = json_pack(
            "{s:o, s:o, s:I, s:i, s:i, s:o, s:f, s:o}", "transaction",
            txn_text(t->transactional_id), "state",
            txn_text(t->transaction_state), "producer",
            (json_int_t)t->producer_id, "epoch", (int)t->producer_epoch,
            "coordinator", (int)call.node, "seconds",
            t->transaction_start_time_ms < 0
                ? json_null()
                : json_integer(open_ms > 0 ? open_ms / 1000 : 0),
            "timeout", t->transaction_timeout_ms / 1000.0, "partitions",
            partition_rows(cli, &nodes, t));
        print_transaction(cli, row);
        json_decref(row);
    }
    arena_free(&arena);
    nodes_free(&nodes);
    return status;
}

/* ---- abort --------------------------------------------------------------- */

enum outcome { STILL_OPEN, ABORTING, ABORTED, UNKNOWN };

/* What has become of a transaction that was open. */
static enum outcome outcome_of(
    const struct cli *cli, const char *id,
    const struct describe_transactions_response_transaction_state *open)
{
    struct describe_transactions_response out;
    struct coordinator_call call;
    if (!txn_request_state(cli, id, &call, &out, NULL)) {
        return UNKNOWN;
    }
    const struct describe_transactions_response_transaction_state *now =
        out.transaction_states;
    struct wire_str state = now->transaction_state;
    enum outcome outcome = UNKNOWN;
    if (wire_str_is(state, "Empty") || wire_str_is(state, "CompleteAbort")) {
        outcome = ABORTED;
    } else if (wire_str_is(state, "PrepareAbort") ||
               wire_str_is(state, "PrepareEpochFence")) {
        outcome = ABORTING;
    } else if (wire_str_is(state, "Ongoing") &&
               now->producer_id == open->producer_id &&
               now->producer_epoch == open->producer_epoch) {
        outcome = STILL_OPEN;
    }
    return outcome;
}

/* Fences the producer with InitProducerId, which aborts its open transaction.
 * After a lost response, checks the transaction's state before retrying,
 * because a blind retry could fence the producer's successor. */
static int fence(
    const struct cli *cli, const char *id,
    const struct describe_transactions_response_transaction_state *open)
{
    struct init_producer_id_request in;
    struct init_producer_id_response out;
    struct coordinator_call call = {.kind = KAFKA_KEY_TRANSACTION,
                                    .name = id,
                                    .api = API_INIT_PRODUCER_ID,
                                    .version = 4,
                                    .request = &in,
                                    .response = &out};
    enum outcome outcome = STILL_OPEN;
    init_producer_id_request_init(&in);
    in.transactional_id = wire_str_of(id);
    in.transaction_timeout_ms = open->transaction_timeout_ms;
    in.producer_epoch = -1;
    do {
        if (outcome == STILL_OPEN && coordinator_send(cli, &call)) {
            return EXIT_DONE;
        }
        if (!coordinator_error_passes(call.error)) {
            return txn_fail(cli, &call);
        }
        outcome = client_pause(cli) ? outcome_of(cli, id, open) : UNKNOWN;
    } while (outcome == STILL_OPEN || outcome == ABORTING);
    return outcome == ABORTED ? EXIT_DONE : change_timed_out(cli, id);
}

/* On success, appends the outcome to `rows`. */
static int abort_one(const struct cli *cli, const char *id, json_t *rows)
{
    struct describe_transactions_response out;
    struct coordinator_call call;
    struct arena arena = {0};
    int status = EXIT_DONE;
    if (!txn_request_state(cli, id, &call, &out, &arena)) {
        arena_free(&arena);
        return txn_fail(cli, &call);
    }
    struct wire_str state = out.transaction_states[0].transaction_state;
    bool open = wire_str_is(state, "Ongoing");
    if (!open) {
        status = cli_fail(cli, EXIT_REFUSED,
                          "Transactional id %s has no open transaction to "
                          "abort (its state is %.*s).",
                          id, (int)state.n, state.p);
    }
    if (open && !cli_has(cli, "dry-run")) {
        status = fence(cli, id, out.transaction_states);
    }
    arena_free(&arena);
    if (status == EXIT_DONE) {
        json_array_append_new(
            rows,
            json_pack(
                "{s:o, s:s}", "transaction", output_text(id), "state",
                cli_has(cli, "dry-run") ? "would be aborted" : "aborted"));
    }
    return status;
}

static int abort_named(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"TRANSACTION", "transaction", false, false},
        {"STATE", "state", false, false},
        {0}};
    int status = EXIT_DONE, n = cli_n_arguments(cli);
    (void)cli_output(cli);
    cli_distinct(cli);
    if (n == 0) {
        cli_usage(cli, "Specify one or more transactional ids, or --hanging.");
    }
    if (!cli_confirmed(cli, "Abort %d transaction%s?", n, n == 1 ? "" : "s")) {
        return EXIT_REFUSED;
    }
    if (!client_meet(cli, &status)) {
        return status;
    }
    quorum_shorten_wait(cli);
    json_t *rows = json_array();
    for (int i = 0; i < n; i++) {
        int one = abort_one(cli, cli_argument(cli, i), rows);
        status = one != EXIT_DONE ? one : status;
    }
    if (status != EXIT_DONE && json_array_size(rows) > 0) {
        status = EXIT_PARTLY;
    }
    output_rows_or(cli, rows, columns, "");
    json_decref(rows);
    return status;
}

int txn_abort_run(struct cli *cli)
{
    return txn_hanging_selected(cli) ? txn_hanging_abort(cli)
                                     : abort_named(cli);
}
