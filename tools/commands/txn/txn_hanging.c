/* A coordinator knows each partition of a transaction from before the first
 * write until the marker. So three queries find hanging transactions: which are
 * open in the partitions, which of those the coordinators know, and which are
 * still open afterwards. If a coordinator moves meanwhile, the scan is
 * repeated. */
#include "tools/commands/txn/txn_hanging.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/describe_producers.h"
#include "schema/write_txn_markers.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/node/node_command.h"
#include "tools/cli/output.h"
#include "tools/commands/txn/txn_call.h"
#include "tools/query/permissions.h"
#include "tools/query/where.h"

#define STATE_TOPIC "__transaction_state"

/* The scan's filter. -1 and "" match everything. */
struct place {
    char topic[256];
    int32_t partition;
    int64_t first, producer;
};

static struct place place_read(const struct cli *cli)
{
    struct place at = {
        .partition = -1,
        .first = cli_has(cli, "first")
                     ? cli_number(cli, "first", -1, 0, INT64_MAX)
                     : -1,
        .producer = cli_has(cli, "producer")
                        ? cli_number(cli, "producer", -1, 0, INT64_MAX)
                        : -1,
    };
    const char *text = cli_value(cli, "partition", "");
    size_t n;
    cli_once(cli, "partition");
    at.partition = where_split_partition(cli, text, &n);
    if (n >= sizeof at.topic || (at.partition >= 0 && n == 0)) {
        cli_usage(cli, "Invalid partition \"%s\": expected TOPIC/NUMBER.",
                  text);
    }
    memcpy(at.topic, text, n);
    if (at.first >= 0 && at.partition < 0) {
        cli_usage(cli,
                  "--first requires a single partition: --partition TOPIC/N.");
    }
    return at;
}

/* ---- what is open in partitions ------------------------------------------ */
static json_t *open_row(
    struct wire_str topic, int32_t partition,
    const struct describe_producers_response_active_producer *w)
{
    int64_t silent_ms = (int64_t)time(NULL) * 1000 - w->last_timestamp;
    return json_pack("{s:o, s:i, s:I, s:I, s:i, s:i, s:o}", "topic",
                     txn_text(topic), "partition", (int)partition, "first",
                     (json_int_t)w->current_txn_start_offset, "producer",
                     (json_int_t)w->producer_id, "epoch",
                     (int)w->producer_epoch, "coordinator_epoch",
                     (int)w->coordinator_epoch, "seconds",
                     w->last_timestamp < 0
                         ? json_null()
                         : json_integer(silent_ms > 0 ? silent_ms / 1000 : 0));
}

static void add_open(const struct place *at,
                     const struct describe_producers_response *out,
                     json_t *rows)
{
    for (int t = 0; t < out->n_topics; t++) {
        for (int i = 0; i < out->topics[t].n_partitions; i++) {
            const struct describe_producers_response_partition *p =
                &out->topics[t].partitions[i];
            for (int k = 0; k < p->n_active_producers; k++) {
                const struct describe_producers_response_active_producer *w =
                    &p->active_producers[k];
                if (w->current_txn_start_offset >= 0 &&
                    (at->first < 0 ||
                     at->first == w->current_txn_start_offset) &&
                    (at->producer < 0 || at->producer == w->producer_id)) {
                    json_array_append_new(
                        rows,
                        open_row(out->topics[t].name, p->partition_index, w));
                }
            }
        }
    }
}

static int count_errors(const struct describe_producers_response *out)
{
    int n = 0;
    for (int t = 0; t < out->n_topics; t++) {
        for (int i = 0; i < out->topics[t].n_partitions; i++) {
            n += out->topics[t].partitions[i].error_code != KAFKA_NONE;
        }
    }
    return n;
}

/* Builds a request, allocated in `a`, for the selected partitions that the
 * broker leads. Returns their number. */
static int led_by(const struct nodes *nodes, int32_t id, const struct place *at,
                  struct arena *a, struct describe_producers_request *in)
{
    int n = 0;
    const struct metadata_response *m = &nodes->metadata;
    in->topics = arena_array(a, (size_t)m->n_topics + 1, sizeof *in->topics);
    in->n_topics = 0;
    for (int t = 0; t < m->n_topics; t++) {
        const struct metadata_response_topic *topic = &m->topics[t];
        if (at->topic[0] != '\0' && !wire_str_is(topic->name, at->topic)) {
            continue;
        }
        struct describe_producers_request_topic *to = &in->topics[in->n_topics];
        to->name = topic->name;
        to->partition_indexes =
            arena_array(a, (size_t)topic->n_partitions + 1, sizeof(int32_t));
        to->n_partition_indexes = 0;
        for (int i = 0; i < topic->n_partitions; i++) {
            const struct metadata_response_partition *p = &topic->partitions[i];
            if (p->leader_id == id &&
                (at->partition < 0 || at->partition == p->partition_index)) {
                to->partition_indexes[to->n_partition_indexes++] =
                    p->partition_index;
            }
        }
        n += to->n_partition_indexes;
        in->n_topics += to->n_partition_indexes > 0;
    }
    return n;
}

/* Adds the open transactions to `rows`. Returns the number of partitions
 * without a leader or a response. */
static int query_open(const struct cli *cli, const struct nodes *nodes,
                      const struct place *at, json_t *rows)
{
    struct arena requests;
    struct describe_producers_request in;
    struct describe_producers_response out;
    arena_init(&requests, 0);
    int untold = led_by(nodes, -1, at, &requests, &in);
    for (int i = 0; i < nodes->n; i++) {
        const struct node *node = &nodes->list[i];
        int n = led_by(nodes, node->id, at, &requests, &in);
        if (n == 0 || !node->up) {
            untold += n;
            continue;
        }
        if (txn_request(cli, node->address, API_DESCRIBE_PRODUCERS, 0, &in,
                        &out, NULL)) {
            add_open(at, &out, rows);
            n = count_errors(&out);
        }
        untold += n;
    }
    arena_free(&requests);
    return untold;
}

/* ---- what coordinators know ---------------------------------------------- */
static bool has_partition(
    const struct describe_transactions_response_transaction_state *t,
    const json_t *row)
{
    const char *name = row_text(row, "topic");
    json_int_t partition = row_integer(row, "partition");
    for (int i = 0; i < t->n_topics; i++) {
        for (int k = 0; k < t->topics[i].n_partitions; k++) {
            if (wire_str_is(t->topics[i].topic, name) &&
                t->topics[i].partitions[k] == partition) {
                return true;
            }
        }
    }
    return false;
}

/* Marks the rows that belong to this id's transaction. False if its coordinator
 * does not respond. */
static bool mark_known(const struct cli *cli, struct wire_str id, json_t *rows)
{
    struct describe_transactions_response out;
    struct coordinator_call call;
    size_t i;
    json_t *row;
    char *name = mem_zalloc((size_t)id.n + 1);
    memcpy(name, id.p, (size_t)id.n);
    bool told = txn_request_state(cli, name, &call, &out, NULL);
    if (told) {
        const struct describe_transactions_response_transaction_state *t =
            &out.transaction_states[0];
        json_array_foreach(rows, i, row)
        {
            if (row_integer(row, "producer") == t->producer_id &&
                has_partition(t, row)) {
                json_object_set_new(row, "transaction", txn_text(id));
            }
        }
    }
    mem_free(name);
    return told || call.error == KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
}

static bool query_coordinators(const struct cli *cli, const struct nodes *nodes,
                               json_t *rows)
{
    struct list_transactions_request in;
    size_t n = json_array_size(rows), i;
    json_t *row;
    bool told = true;
    int64_t *ids = mem_alloc((n + 1) * sizeof *ids);
    json_array_foreach(rows, i, row)
    {
        ids[i] = row_integer(row, "producer");
    }
    list_transactions_request_init(&in);
    in.duration_filter = -1;
    in.producer_id_filters = ids;
    in.n_producer_id_filters = (int32_t)n;
    for (int k = 0; k < nodes->n && told && n > 0; k++) {
        struct list_transactions_response out;
        struct arena a = {0};
        if (!nodes->list[k].up) {
            /* Skipping the broker is safe: is_same_state verifies that every
             * coordinator is up. */
            continue;
        }
        told = txn_request_list(cli, &nodes->list[k], &in, &out, &a);
        for (int t = 0; told && t < out.n_transaction_states; t++) {
            told = mark_known(cli, out.transaction_states[t].transactional_id,
                              rows);
        }
        arena_free(&a);
    }
    mem_free(ids);
    return told;
}

/* ---- the whole scan ------------------------------------------------------ */
static bool is_up(const struct nodes *nodes, int32_t id)
{
    const struct node *node = nodes_find(nodes, id);
    return node != NULL && node->up;
}

/* Whether every coordinator stayed the same and stayed up. */
static bool is_same_state(const struct nodes *before, const struct nodes *after)
{
    const struct metadata_response_topic *a = nodes_topic(
                                             before, wire_str_of(STATE_TOPIC)),
                                         *b = nodes_topic(
                                             after, wire_str_of(STATE_TOPIC));
    if (a == NULL || b == NULL || a->n_partitions != b->n_partitions) {
        return a == b;
    }
    for (int i = 0; i < a->n_partitions; i++) {
        int32_t leader = a->partitions[i].leader_id;
        if (leader != b->partitions[i].leader_id ||
            a->partitions[i].leader_epoch != b->partitions[i].leader_epoch ||
            !is_up(before, leader) || !is_up(after, leader)) {
            return false;
        }
    }
    return true;
}

static bool is_in(const json_t *rows, const json_t *wanted)
{
    static const char *const keys[] = {"topic", "partition", "first",
                                       "producer"};
    size_t i;
    const json_t *row;
    json_array_foreach(rows, i, row)
    {
        size_t same = 0;
        for (size_t k = 0; k < sizeof keys / sizeof *keys; k++) {
            same += (size_t)json_equal(json_object_get(row, keys[k]),
                                       json_object_get(wanted, keys[k]));
        }
        if (same == sizeof keys / sizeof *keys) {
            return true;
        }
    }
    return false;
}

/* Returns the open transactions, each with its id in "transaction" unless it is
 * hanging. *untold counts the partitions that could not be checked. Returns
 * NULL if the scan must be repeated, or after printing an error and setting
 * *status. */
static json_t *scan(const struct cli *cli, const struct place *at, int *untold,
                    int *status)
{
    struct nodes before, after;
    json_t *rows = json_array(), *still = json_array();
    if (!node_query(cli, &before, status)) {
        json_decref(rows);
        json_decref(still);
        return NULL;
    }
    *untold = query_open(cli, &before, at, rows);
    bool told = query_coordinators(cli, &before, rows);
    int later = query_open(cli, &before, at, still);
    *untold = later > *untold ? later : *untold;
    told = told && node_query(cli, &after, status);
    if (told) {
        told = is_same_state(&before, &after);
        nodes_free(&after);
    }
    nodes_free(&before);
    for (size_t i = json_array_size(rows); i-- > 0;) {
        if (!is_in(still, json_array_get(rows, i))) {
            json_array_remove(rows, i);
        }
    }
    json_decref(still);
    if (!told) {
        json_decref(rows);
        rows = NULL;
    }
    return rows;
}

json_t *txn_open_in(const struct cli *cli, const char *topic)
{
    struct place at = {.partition = -1, .first = -1, .producer = -1};
    int untold, status;
    snprintf(at.topic, sizeof at.topic, "%s", topic);
    return scan(cli, &at, &untold, &status);
}

static bool target_exists(const struct cli *cli, const struct place *at,
                          int *status)
{
    struct nodes nodes;
    if (at->topic[0] == '\0') {
        return true;
    }
    if (!node_query(cli, &nodes, status)) {
        return false;
    }
    const struct metadata_response_topic *t =
        nodes_topic(&nodes, wire_str_of(at->topic));
    bool topic = t != NULL,
         partition = topic && at->partition < t->n_partitions;
    nodes_free(&nodes);
    if (!topic) {
        *status = client_no_topic(cli, at->topic);
    } else if (!partition) {
        *status = cli_fail(cli, EXIT_NOT_FOUND,
                           "Topic %s has no partition %d. Run `flotilla topic "
                           "describe` to see its partitions.",
                           at->topic, (int)at->partition);
    }
    return topic && partition;
}

/* Repeats the scan until it is conclusive. On failure, prints an error, sets
 * *status and returns NULL. */
static json_t *scan_with_retries(const struct cli *cli, const struct place *at,
                                 int *untold, int *status)
{
    json_t *rows = NULL;
    *status = EXIT_DONE;
    do {
        rows = scan(cli, at, untold, status);
    } while (rows == NULL && *status == EXIT_DONE && client_pause(cli));
    if (rows == NULL && *status == EXIT_DONE) {
        *status = cli_fail(cli, EXIT_TIMED_OUT,
                           "Cannot identify hanging transactions while a "
                           "transaction coordinator is unavailable. Run "
                           "`flotilla cluster health` for details.");
    }
    return rows;
}

/* As scan_with_retries, after checking that the target exists. *status may be
 * EXIT_PARTLY even if rows are returned. */
static json_t *find(const struct cli *cli, const struct place *at, int *status)
{
    int untold = 0;
    if (!target_exists(cli, at, status)) {
        return NULL;
    }
    json_t *rows = scan_with_retries(cli, at, &untold, status);
    if (rows != NULL && untold > 0) {
        *status = cli_fail(
            cli, EXIT_PARTLY,
            "%d partition%s not checked for open transactions: no leader is "
            "available, or this user is not authorized to read the topic.",
            untold, untold == 1 ? " was" : "s were");
    }
    return rows;
}

/* ---- the subcommands ----------------------------------------------------- */
static const struct output_column columns[] = {
    {"TOPIC", "topic", false, false},
    {"PARTITION", "partition", true, false},
    {"FIRST", "first", true, false},
    {"PRODUCER", "producer", true, false},
    {"EPOCH", "epoch", true, false},
    {"SECONDS", "seconds", true, false},
    {0}};
static const struct output_column open_columns[] = {
    {"TOPIC", "topic", false, false},
    {"PARTITION", "partition", true, false},
    {"FIRST", "first", true, false},
    {"PRODUCER", "producer", true, false},
    {"EPOCH", "epoch", true, false},
    {"SECONDS", "seconds", true, false},
    {"TRANSACTION", "transaction", false, false},
    {0}};
static const struct output_column aborted_columns[] = {
    {"TOPIC", "topic", false, false}, {"PARTITION", "partition", true, false},
    {"FIRST", "first", true, false},  {"PRODUCER", "producer", true, false},
    {"STATE", "state", false, false}, {0}};

static void print(const struct cli *cli, json_t *rows,
                  const struct output_column *shown)
{
    output_rows_or(
        cli, rows, shown,
        shown == open_columns
            ? "No open transactions in the topics that this user may see.\n"
            : "No hanging transactions in the topics that this user may "
              "see.\n");
}

bool txn_hanging_selected(const struct cli *cli)
{
    return cli_has(cli, "hanging") || cli_has(cli, "partition") ||
           cli_has(cli, "first") || cli_has(cli, "producer");
}

int txn_hanging_list(struct cli *cli)
{
    int status;
    struct place at = place_read(cli);
    int64_t longer_s = cli_number(cli, "longer", -1, 0, INT32_MAX);
    bool all = cli_has(cli, "open") && !cli_has(cli, "hanging");
    (void)cli_output(cli);
    json_t *rows = find(cli, &at, &status);
    if (rows == NULL) {
        return status;
    }
    for (size_t i = json_array_size(rows); i-- > 0;) {
        json_t *row = json_array_get(rows, i);
        const json_t *seconds = json_object_get(row, "seconds");
        bool hangs = json_object_get(row, "transaction") == NULL;
        if (all && hangs) {
            json_object_set_new(row, "transaction", json_null());
        }
        if ((!all && !hangs) || (json_is_integer(seconds) &&
                                 json_integer_value(seconds) <= longer_s)) {
            json_array_remove(rows, i);
        }
    }
    rows = output_sorted(rows, "topic");
    print(cli, rows, all ? open_columns : columns);
    json_decref(rows);
    return status;
}

/* Sends an abort marker to the leader, and returns its error code. */
static enum kafka_error write_abort_marker(const struct cli *cli,
                                           const json_t *row)
{
    json_int_t coordinator = row_integer(row, "coordinator_epoch");
    int32_t partition = (int32_t)row_integer(row, "partition");
    struct write_txn_markers_request_topic topic = {
        .name = wire_str_of(row_text(row, "topic")),
        .partition_indexes = &partition,
        .n_partition_indexes = 1};
    struct write_txn_markers_request_marker marker = {
        .producer_id = row_integer(row, "producer"),
        .producer_epoch = (int16_t)row_integer(row, "epoch"),
        .topics = &topic,
        .n_topics = 1,
        .coordinator_epoch = coordinator < 0 ? 0 : (int32_t)coordinator};
    const struct write_txn_markers_request in = {.markers = &marker,
                                                 .n_markers = 1};
    struct write_txn_markers_response out;
    struct nodes nodes;
    int status;
    enum kafka_error error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (!node_query(cli, &nodes, &status)) {
        return error;
    }
    const struct node *leader = nodes_leader(&nodes, topic.name, partition);
    if (leader != NULL && leader->up) {
        if (txn_request(cli, leader->address, API_WRITE_TXN_MARKERS, 1, &in,
                        &out, NULL) &&
            out.n_markers == 1 && out.markers[0].n_topics == 1 &&
            out.markers[0].topics[0].n_partitions == 1) {
            error = (enum kafka_error)out.markers[0]
                        .topics[0]
                        .partitions[0]
                        .error_code;
        }
    }
    nodes_free(&nodes);
    return error;
}

/* Checks again, just before an abort, that the transaction is hanging. The
 * producer may have continued with the same epoch, and the marker would end its
 * new transaction. On false, *status is EXIT_DONE if the transaction was
 * `marked` and has ended; otherwise an error was printed. */
static bool is_still_hanging(const struct cli *cli, const json_t *row,
                             bool marked, int *status)
{
    const char *topic = row_text(row, "topic");
    struct place at = {.partition = (int32_t)row_integer(row, "partition"),
                       .first = row_integer(row, "first"),
                       .producer = row_integer(row, "producer")};
    int untold = 0;
    snprintf(at.topic, sizeof at.topic, "%s", topic);
    json_t *now = NULL;
    do {
        json_decref(now);
        now = scan_with_retries(cli, &at, &untold, status);
    } while (now != NULL && untold > 0 && client_pause(cli));
    if (now == NULL) {
        return false;
    }
    const json_t *same = json_array_get(now, 0);
    bool there = same != NULL;
    bool known = there && json_object_get(same, "transaction") != NULL;
    json_decref(now);
    if (untold > 0) {
        *status =
            cli_fail(cli, EXIT_TIMED_OUT,
                     "Cannot check %s/%d for open transactions: its leader is "
                     "unavailable. Run `flotilla cluster health` for details.",
                     topic, (int)at.partition);
        return false;
    }
    if (known || (!there && !marked)) {
        *status = cli_fail(cli, EXIT_REFUSED,
                           "%s/%d: the transaction at offset %lld is no longer "
                           "hanging, and was not aborted.",
                           topic, (int)at.partition, (long long)at.first);
    }
    return there && !known;
}

static int abort_one(const struct cli *cli, json_t *row)
{
    enum kafka_error error;
    int status = EXIT_DONE;
    bool marked = false;
    const char *topic = row_text(row, "topic");
    int partition = (int)row_integer(row, "partition");
    json_object_set_new(row, "state", json_string("open"));
    do {
        if (!is_still_hanging(cli, row, marked, &status)) {
            error = KAFKA_NONE;
            break;
        }
        error = write_abort_marker(cli, row);
        marked = true;
    } while ((error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
              error == KAFKA_NOT_ENOUGH_REPLICAS ||
              error == KAFKA_REQUEST_TIMED_OUT) &&
             client_pause(cli));
    if (status != EXIT_DONE) {
        return status;
    }
    if (error == KAFKA_NONE) {
        json_object_set_new(row, "state", json_string("aborted"));
        return EXIT_DONE;
    }
    if (error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
        error == KAFKA_REQUEST_TIMED_OUT) {
        char name[300];
        snprintf(name, sizeof name, "%s/%d", topic, partition);
        return change_timed_out(cli, name);
    }
    return cli_fail(cli, EXIT_REFUSED,
                    "%s/%d: the leader rejected the request to abort the "
                    "transaction (%s, %d).",
                    topic, partition, kafka_error_name((int16_t)error), error);
}

/* Removes the rows that a coordinator knows, because they are not hanging. With
 * --partition, prints an error for each. */
static int reject_known(const struct cli *cli, json_t *rows)
{
    int status = EXIT_DONE;
    for (size_t i = json_array_size(rows); i-- > 0;) {
        const json_t *row = json_array_get(rows, i);
        const char *id = json_string_value(json_object_get(row, "transaction"));
        if (id != NULL && cli_has(cli, "partition")) {
            status = cli_fail(
                cli, EXIT_REFUSED,
                "%s/%d: the transaction at offset %lld is not hanging: it "
                "belongs to transactional id %s. Use `flotilla txn abort %s` "
                "to abort it in all its partitions.",
                row_text(row, "topic"), (int)row_integer(row, "partition"),
                (long long)row_integer(row, "first"), id, id);
        }
        if (id != NULL) {
            json_array_remove(rows, i);
        }
    }
    return status;
}

static int abort_all(const struct cli *cli, json_t *rows)
{
    size_t i, failed = 0, n = json_array_size(rows);
    int status = EXIT_DONE;
    json_t *row;
    if (n > 0 && cli_has(cli, "dry-run") &&
        !permissions_on_cluster(cli, ACL_CLUSTER_ACTION)) {
        status = permissions_to_alter(cli, EXIT_REFUSED);
    }
    json_array_foreach(rows, i, row)
    {
        if (cli_has(cli, "dry-run")) {
            json_object_set_new(
                row, "state",
                json_string(status == EXIT_DONE ? "would be aborted" : "open"));
            continue;
        }
        int one = abort_one(cli, row);
        status = one != EXIT_DONE ? one : status;
        failed += one != EXIT_DONE;
    }
    return failed > 0 && failed < n ? EXIT_PARTLY : status;
}

int txn_hanging_abort(struct cli *cli)
{
    int status;
    struct place at = place_read(cli);
    (void)cli_output(cli);
    if (cli_n_arguments(cli) > 0) {
        cli_usage(cli,
                  "Unexpected argument %s: a hanging transaction has no "
                  "transactional id. Select it with --partition or --producer.",
                  cli_argument(cli, 0));
    }
    json_t *rows = find(cli, &at, &status);
    if (rows == NULL) {
        return status;
    }
    int refused = reject_known(cli, rows);
    size_t n = json_array_size(rows);
    if (n == 0 && refused == EXIT_DONE && cli_has(cli, "partition")) {
        refused =
            cli_fail(cli, EXIT_NOT_FOUND,
                     "No matching transaction is open in %s. Run `flotilla txn "
                     "list --open` to see the open transactions.",
                     cli_value(cli, "partition", ""));
    }
    if (n > 0 && !cli_confirmed(
                     cli, "Abort the hanging transactions in %zu partition%s?",
                     n, n == 1 ? "" : "s")) {
        json_decref(rows);
        return EXIT_REFUSED;
    }
    int ended = abort_all(cli, rows);
    if (n > 0 || refused == EXIT_DONE) {
        rows = output_sorted(rows, "topic");
        print(cli, rows, aborted_columns);
    }
    json_decref(rows);
    return refused != EXIT_DONE ? (n > 0 ? EXIT_PARTLY : refused)
           : ended != EXIT_DONE ? ended
                                : status;
}
