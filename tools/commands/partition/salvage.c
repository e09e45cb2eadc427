#include "tools/commands/partition/salvage.h"

#include <string.h>

#include "base/mem.h"
#include "schema/salvage_replicas.h"
#include "tools/cli/output.h"
#include "tools/cli/row.h"
#include "tools/client/loop.h"
#include "tools/client/request.h"

#define POLL_MS 200
/* How long to wait for a replica that has become usable to win an ordinary
 * election. */
#define ELECTION_MS 8000

bool salvage_state_is(const json_t *row, const char *state)
{
    return row_is(row, "state", state);
}

static void set_state(json_t *row, const char *state, json_t *why)
{
    json_object_set_new(row, "state", json_string(state));
    json_object_set_new(row, "why", why);
}

static json_t *replica_at(const json_t *row, size_t i)
{
    return json_array_get(json_object_get(row, "left"), i);
}

static const json_t *find_replica(const json_t *row,
                                  enum replica_condition condition)
{
    size_t i = 0;
    while (replica_at(row, i) != NULL &&
           !survivor_is(replica_at(row, i), condition)) {
        i++;
    }
    return replica_at(row, i);
}

/* The replica that leads, or else the replica that would become the leader. */
static const json_t *leader_of(const json_t *row)
{
    for (size_t i = 0; replica_at(row, i) != NULL; i++) {
        if (json_is_true(json_object_get(replica_at(row, i), "leads"))) {
            return replica_at(row, i);
        }
    }
    return replica_at(row, 0);
}

static bool pause_before(int64_t deadline_ms)
{
    loop_sleep(POLL_MS);
    return cli_now_ms() < deadline_ms;
}

/* ---- requests ------------------------------------------------------------ */
/* Sends one salvage request to the replica, and returns whether to retry. A
 * failure is stored in the row's "error". */
static bool request_once(const struct cli *cli, json_t *row,
                         const json_t *replica, enum salvage_mode mode)
{
    int32_t partition = (int)row_integer(row, "partition");
    struct salvage_replicas_request_topic topic = {
        .name = wire_str_of(row_text(row, "topic")),
        .partitions = &partition,
        .n_partitions = 1};
    const struct salvage_replicas_request in = {
        .mode = (int8_t)mode, .topics = &topic, .n_topics = 1};
    struct salvage_replicas_response out;
    const struct client_request call = {.cli = cli,
                                        .address = row_text(replica, "address"),
                                        .api = API_SALVAGE_REPLICAS};
    bool again = false;
    json_object_del(row, "error");
    if (!client_request(&call, &in, NULL, &out)) {
        json_object_set_new(row, "error", output_text(client_why()));
    } else if (out.error_code != KAFKA_NONE) {
        json_object_set_new(row, "error",
                            json_string(kafka_error_name(out.error_code)));
    } else if (out.n_topics == 1 && out.topics->n_partitions == 1) {
        const struct salvage_replicas_response_partition *p =
            out.topics->partitions;
        again = p->error_code == KAFKA_REQUEST_TIMED_OUT;
        if (p->error_code != KAFKA_NONE) {
            json_object_set_new(
                row, "error",
                p->error_message.n > 0
                    ? output_wire(p->error_message)
                    : json_string(kafka_error_name(p->error_code)));
        }
    }
    return again;
}

static void request(const struct cli *cli, json_t *row, const json_t *replica,
                    enum salvage_mode mode)
{
    int64_t deadline_ms = cli_now_ms() + client_timeout_ms(cli);
    bool again = json_object_get(replica, "condition") != NULL;
    while (again) {
        again =
            request_once(cli, row, replica, mode) && pause_before(deadline_ms);
    }
}

static void request_each(const struct cli *cli, json_t *row,
                         enum replica_condition condition,
                         enum salvage_mode mode)
{
    for (size_t i = 0; replica_at(row, i) != NULL; i++) {
        if (survivor_is(replica_at(row, i), condition)) {
            request(cli, row, replica_at(row, i), mode);
        }
    }
}

/* Updates the rows until none is `pending`, or the time is over. */
static void await(const struct cli *cli, json_t *rows,
                  bool (*pending)(const json_t *row), int ms)
{
    int64_t deadline_ms = cli_now_ms() + ms;
    for (bool again = json_array_size(rows) > 0; again;) {
        survivors_add(cli, rows);
        again = false;
        for (size_t i = 0; i < json_array_size(rows); i++) {
            again = again || pending(json_array_get(rows, i));
        }
        again = again && pause_before(deadline_ms);
    }
}

/* Marks the row as corrupt. `current` is the row, or a newer copy of the
 * row. */
static void set_corrupt(const struct cli *cli, json_t *row,
                        const json_t *current, const json_t *replica)
{
    const char *remedy = row_text(current, "error");
    if (remedy[0] == '\0') {
        remedy = cli_has(cli, "drop-corrupt") && !cli_has(cli, "dry-run")
                     ? "The data could not be dropped; see the broker's log."
                     : "With --drop-corrupt, only that data is given up.";
    }
    set_state(
        row, "corrupt",
        json_sprintf("Broker %d has %s that no other replica has repaired. %s",
                     (int)row_integer(replica, "node"),
                     row_text(replica, "problem"), remedy));
    json_object_set_new(row, "dropped", json_null());
}

static void add_dropped(json_t *row, const char *what)
{
    const char *before = row_text(row, "dropped");
    json_object_set_new(
        row, "dropped",
        json_sprintf("%s%s%s", what, before[0] == '\0' ? "" : ", and ",
                     before));
}

/* ---- stranded records (partition/storage/stranded.h) ----------------------
 */
/* Describes the stranded records that the new leader would lack. Returns NULL
 * if there are none. Stranded records are in a replica's segments, but the
 * replica has lost the checkpoint that listed them. */
static json_t *describe_stranded(const json_t *row)
{
    json_int_t from = row_integer(row, "lost_from");
    json_int_t most = from;
    int node = -1;
    for (size_t i = 0; replica_at(row, i) != NULL; i++) {
        const json_t *replica = replica_at(row, i);
        json_int_t end = row_integer(replica, "stranded_end");
        if (end < 0) {
            return json_sprintf(
                "all records after the corrupt part of the WAL or checkpoint "
                "of broker %d, even intact ones",
                (int)row_integer(replica, "node"));
        }
        if (end > most) {
            most = end;
            node = (int)row_integer(replica, "node");
        }
    }
    return node < 0 ? NULL
                    : json_sprintf(
                          "offsets %lld to %lld, which broker %d has in "
                          "segments that no checkpoint names",
                          (long long)from, (long long)most - 1, node);
}

/* Whether the recovery may continue. If it would lose records, their
 * description is stored in the row's "stranded". */
static bool accept_stranded(const struct cli *cli, json_t *row)
{
    json_t *what =
        salvage_state_is(row, "has a leader") ? NULL : describe_stranded(row);
    if (what == NULL) {
        return true;
    }
    if (cli_has(cli, "drop-corrupt") && !cli_has(cli, "dry-run")) {
        json_object_set_new(row, "stranded", what);
        return true;
    }
    const char *other = row_text(row, "why");
    set_state(row, "corrupt",
              json_sprintf("Recovery would lose %s. To accept that, copy the "
                           "replica's directory and use --drop-corrupt.%s%s",
                           json_string_value(what), other[0] == '\0' ? "" : " ",
                           other));
    json_decref(what);
    return false;
}

/* ---- before the election ------------------------------------------------- */
static bool is_blocked(const json_t *row)
{
    return salvage_state_is(row, "would be asked for") &&
           survivor_is(replica_at(row, 0), REPLICA_UNUSABLE);
}

/* Whether an ordinary election can succeed, which needs a majority of the
 * replicas. */
static bool may_elect(const json_t *row)
{
    return salvage_state_is(row, "would be asked for") && !is_blocked(row) &&
           2 * json_array_size(json_object_get(row, "left")) >
               json_array_size(json_object_get(row, "from"));
}

static void rebuild(const struct cli *cli, json_t *rows)
{
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        request_each(cli, row, REPLICA_UNUSABLE, SALVAGE_RECORDS);
    }
    await(cli, rows, may_elect, 0);
    json_array_foreach(rows, i, row)
    {
        if (is_blocked(row) && cli_has(cli, "drop-corrupt")) {
            json_object_set_new(
                row, "dropped",
                json_sprintf("what was in corrupt or missing files; see the "
                             "log of broker %d",
                             (int)row_integer(replica_at(row, 0), "node")));
            request(cli, row, replica_at(row, 0), SALVAGE_DROP);
        }
    }
    await(cli, rows, may_elect, ELECTION_MS);
}

json_t *salvage_unusable(const struct cli *cli, json_t *rows)
{
    size_t i;
    json_t *row, *unusable = json_array(), *rest = json_array();
    json_array_foreach(rows, i, row)
    {
        if (!accept_stranded(cli, row)) {
            continue;
        }
        bool needed = salvage_state_is(row, "would be asked for") &&
                      find_replica(row, REPLICA_UNUSABLE) != NULL;
        json_array_append(needed ? unusable : rest, row);
    }
    rebuild(cli, unusable);
    json_array_foreach(unusable, i, row)
    {
        if (is_blocked(row)) {
            set_corrupt(cli, row, row, replica_at(row, 0));
        } else if (salvage_state_is(row, "has a leader")) {
            set_state(row, "recovered", json_null());
        } else {
            json_array_append(rest, row);
        }
        json_object_del(row, "error");
    }
    json_decref(unusable);
    return rest;
}

/* ---- after the election -------------------------------------------------- */
static bool is_verifying(const json_t *row)
{
    return find_replica(row, REPLICA_VERIFYING) != NULL;
}

static void drop_corrupt(const struct cli *cli, json_t *rows)
{
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        const json_t *corrupt = find_replica(row, REPLICA_CORRUPT);
        if (corrupt != NULL) {
            add_dropped(row, row_text(corrupt, "problem"));
            request_each(cli, row, REPLICA_CORRUPT, SALVAGE_DROP);
        }
    }
    await(cli, rows, is_verifying, client_timeout_ms(cli));
}

static void conclude(const struct cli *cli, json_t *row, const json_t *current)
{
    const json_t *corrupt = find_replica(current, REPLICA_CORRUPT);
    if (corrupt != NULL) {
        set_corrupt(cli, row, current, corrupt);
    } else if (is_verifying(current)) {
        set_state(row, "verifying",
                  json_string("The segments are still being verified. Run the "
                              "command again with a longer --wait."));
    } else if (cli_has(cli, "dry-run")) {
        return;
    } else if (leader_of(current) == NULL ||
               row_text(current, "error")[0] != '\0') {
        set_state(row, "unknown",
                  json_sprintf("The segments could not be verified. %s",
                               row_text(current, "error")));
    } else if (row_text(current, "dropped")[0] != '\0') {
        json_object_set(row, "dropped", json_object_get(current, "dropped"));
        set_state(row, "recovered", json_null());
    }
}

void salvage_verify(const struct cli *cli, json_t *rows)
{
    bool dry = cli_has(cli, "dry-run");
    enum salvage_mode mode = dry ? SALVAGE_EXACT : SALVAGE_RECORDS;
    size_t i;
    json_t *row, *chosen = json_array();
    json_array_foreach(rows, i, row)
    {
        if (dry) {
            (void)accept_stranded(cli, row);
        } else if (salvage_state_is(row, "recovered") &&
                   row_text(row, "stranded")[0] != '\0') {
            add_dropped(row, row_text(row, "stranded"));
        }
        json_object_del(row, "stranded");
        if (salvage_state_is(row, "recovered") ||
            salvage_state_is(row, "has a leader") ||
            (dry && salvage_state_is(row, "would be asked for"))) {
            json_array_append(chosen, row);
        }
    }
    json_t *current = json_deep_copy(chosen);
    json_array_foreach(current, i, row)
    {
        request_each(cli, row, REPLICA_CORRUPT, mode);
        request(cli, row, leader_of(row), mode);
    }
    await(cli, current, is_verifying, client_timeout_ms(cli));
    if (!dry && cli_has(cli, "drop-corrupt")) {
        drop_corrupt(cli, current);
    }
    json_array_foreach(chosen, i, row)
    {
        conclude(cli, row, json_array_get(current, i));
    }
    json_decref(current);
    json_decref(chosen);
}
