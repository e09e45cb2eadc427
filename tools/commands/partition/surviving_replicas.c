#include "tools/commands/partition/surviving_replicas.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "partition/partition.h"
#include "schema/describe_replicas.h"
#include "tools/cli/row.h"
#include "tools/commands/partition/move_state.h"
#include "tools/query/nodes.h"
#include "tools/cli/output.h"
#include "tools/client/request.h"

static bool is_longer(const json_t *a, const json_t *b)
{
    return row_integer(a, "term") > row_integer(b, "term") ||
           (row_integer(a, "term") == row_integer(b, "term") &&
            row_integer(a, "end") > row_integer(b, "end"));
}

static const char *const conditions[] = {[REPLICA_USABLE] = "usable",
                                         [REPLICA_VERIFYING] = "verifying",
                                         [REPLICA_CORRUPT] = "corrupt",
                                         [REPLICA_UNUSABLE] = "unusable"};

bool survivor_is(const json_t *replica, enum replica_condition condition)
{
    return row_is(replica, "condition", conditions[condition]);
}

/* Whether replica `a` would be a better leader than `b`. An unusable replica is
 * also compared by size, because it may have a long log and still have lost
 * most of its files. */
static bool has_more(const json_t *a, const json_t *b)
{
    bool larger = row_integer(a, "bytes") > row_integer(b, "bytes");
    if (survivor_is(a, REPLICA_UNUSABLE)) {
        return survivor_is(b, REPLICA_UNUSABLE)
                   ? larger ||
                         (row_integer(a, "bytes") == row_integer(b, "bytes") &&
                          is_longer(a, b))
                   : larger && is_longer(a, b);
    }
    return survivor_is(b, REPLICA_UNUSABLE) ? !has_more(b, a) : is_longer(a, b);
}

static void add_replica(json_t *row, const struct node *node,
                        const struct describe_replicas_response_partition *p)
{
    json_t *left = json_object_get(row, "left");
    bool open = p->error_code == 0;
    bool has_condition = p->condition >= 0 && p->condition <= REPLICA_UNUSABLE;
    json_t *n_lost = json_object_get(row, "lost_replicas");
    if (n_lost != NULL && p->is_lost) {
        json_integer_set(n_lost, json_integer_value(n_lost) + 1);
    }
    if (!open && !has_condition) {
        return; /* the broker has no replica */
    }
    json_t *one =
        !open ? json_pack("{s:i, s:n, s:n, s:n, s:n}", "node", (int)node->id,
                          "term", "end", "committed", "last_record")
              : json_pack("{s:i, s:i, s:I, s:I, s:o}", "node", (int)node->id,
                          "term", (int)p->last_term, "end",
                          (json_int_t)p->log_end_offset, "committed",
                          (json_int_t)p->high_watermark, "last_record",
                          output_time(p->last_timestamp_ms));
    json_object_set_new(one, "address", output_text(node->address));
    json_object_set_new(one, "leads", json_boolean(p->leader_id == node->id));
    json_object_set_new(
        one, "problem",
        p->problem.n > 0 ? output_wire(p->problem) : json_null());
    if (has_condition) {
        json_object_set_new(one, "condition",
                            json_string(conditions[p->condition]));
        json_object_set_new(one, "stranded_end",
                            json_integer(p->stranded_end_offset));
        json_object_set_new(one, "bytes", json_integer(p->stored_bytes));
    }
    if (p->leader_id >= 0) {
        json_object_set_new(row, "leader", json_integer(p->leader_id));
    }
    if (json_array_size(left) > 0 && has_more(one, json_array_get(left, 0))) {
        json_array_insert_new(left, 0, one);
    } else {
        json_array_append_new(left, one);
    }
}

/* Adds one broker's replicas to the rows. Each row is a separate topic entry,
 * so the response is in row order. */
static bool query_broker(const struct cli *cli, const struct node *node,
                         json_t *rows)
{
    struct arena arena = {0};
    size_t n = json_array_size(rows);
    struct describe_replicas_request in;
    struct describe_replicas_response out;
    const struct client_request call = {
        .cli = cli, .address = node->address, .api = API_DESCRIBE_REPLICAS};
    describe_replicas_request_init(&in);
    in.topics = arena_array(&arena, n, sizeof *in.topics);
    in.n_topics = (int32_t)n;
    for (size_t i = 0; i < n; i++) {
        const json_t *row = json_array_get(rows, i);
        in.topics[i].name = wire_str_of(row_text(row, "topic"));
        in.topics[i].partitions =
            arena_array(&arena, 1, sizeof *in.topics[i].partitions);
        in.topics[i].n_partitions = 1;
        in.topics[i].partitions[0] = (int32_t)row_integer(row, "partition");
    }
    bool ok = client_request(&call, &in, &arena, &out);
    if (ok) {
        for (size_t i = 0; i < n && (int)i < out.n_topics; i++) {
            if (out.topics[i].n_partitions == 1) {
                add_replica(json_array_get(rows, i), node,
                            out.topics[i].partitions);
            }
        }
    }
    arena_free(&arena);
    return ok;
}

/* Predicts the controller's decision as far as possible. `responded` lists the
 * brokers that described their replicas. */
static void dry_run_check(json_t *row, const json_t *responded)
{
    size_t i;
    const json_t *node;
    json_t *why = NULL;
    if (json_object_get(row, "leader") != NULL) {
        json_object_set_new(row, "state", json_string("has a leader"));
        return;
    }
    json_array_foreach(json_object_get(row, "from"), i, node)
    {
        int id = (int)json_integer_value(node);
        if (why == NULL && !move_state_has(responded, id)) {
            why = json_sprintf(
                "Start broker %d. If its disk is lost, start it with an empty "
                "data directory and run `flotilla node replace-disk %d`.",
                id, id);
        }
    }
    if (why == NULL && json_array_size(json_object_get(row, "left")) == 0) {
        why = json_string("No broker has a replica of this partition.");
    }
    json_object_set_new(
        row, "state",
        json_string(why == NULL ? "would be asked for" : "would be refused"));
    json_object_set_new(row, "why", why == NULL ? json_null() : why);
}

static void add_loss(json_t *row)
{
    const json_t *first = json_array_get(json_object_get(row, "left"), 0);
    bool lost = first != NULL && json_object_get(row, "leader") == NULL;
    json_object_del(row, "leader");
    json_object_set_new(
        row, "goes_on",
        lost ? json_copy(json_object_get(first, "node")) : json_null());
    json_object_set_new(
        row, "lost_from",
        lost ? json_copy(json_object_get(first, "end")) : json_null());
    json_object_set_new(
        row, "lost_since",
        lost ? json_copy(json_object_get(first, "last_record")) : json_null());
}

void survivors_add(const struct cli *cli, json_t *rows)
{
    struct nodes nodes;
    size_t i;
    json_t *row, *responded = json_array();
    json_array_foreach(rows, i, row)
    {
        json_object_set_new(row, "left", json_array());
    }
    if (nodes_query_brokers(cli, client_timeout_ms(cli), &nodes)) {
        for (int k = 0; k < nodes.n; k++) {
            if (nodes.list[k].up && query_broker(cli, &nodes.list[k], rows)) {
                json_array_append_new(responded,
                                      json_integer(nodes.list[k].id));
            }
        }
        nodes_free(&nodes);
    }
    json_array_foreach(rows, i, row)
    {
        dry_run_check(row, responded);
        add_loss(row);
    }
    json_decref(responded);
}

void survivors_add_losses(const struct cli *cli, json_t *rows)
{
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        json_object_set_new(row, "lost_replicas", json_integer(0));
    }
    survivors_add(cli, rows);
}

void survivors_print(const struct cli *cli, const json_t *rows)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"BROKER", "node", true, false},
        {"TERM", "term", true, false},
        {"END", "end", true, false},
        {"COMMITTED", "committed", true, false},
        {"LAST-RECORD", "last_record", false, false},
        {"PROBLEM", "problem", false, false},
        {0}};
    json_t *lines = json_array(), *one;
    size_t i, k;
    const json_t *row;
    json_array_foreach(rows, i, row)
    {
        json_array_foreach(json_object_get(row, "left"), k, one)
        {
            json_t *line = json_copy(one);
            json_object_set(line, "topic", json_object_get(row, "topic"));
            json_object_set(line, "partition",
                            json_object_get(row, "partition"));
            json_array_append_new(lines, line);
        }
    }
    output_table(cli, lines, columns);
    json_decref(lines);
}
