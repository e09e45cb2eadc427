#include "tools/commands/partition/partition_describe.h"

#include "tools/commands/partition/move_state.h"
#include "tools/commands/node/node_command.h"
#include "tools/cli/output.h"
#include "tools/commands/partition/partition_target.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/cli/partition_index.h"

const char partition_describe_more[] =
    "Prints a row per replica, preferred leader first. STATE is leader, in\n"
    "sync, behind, down or no leader. MOVE marks replicas that are joining or\n"
    "leaving. -o wide adds the leader epoch and each replica's directory.\n"
    "Example:\n"
    "  flotilla partition describe orders/3\n";

static bool is_up(const struct node *n)
{
    return n != NULL && n->up;
}

/* Whether the leader and a majority of the replicas are up; without a
 * controller, the metadata may name a stale leader. The majority is not checked
 * during a move, whose new replicas do not vote yet. */
static bool has_leader(const struct nodes *nodes,
                       const struct metadata_response_partition *p, bool moving)
{
    int n_up = 0;
    for (int k = 0; k < p->n_replica_nodes; k++) {
        n_up += is_up(nodes_find(nodes, p->replica_nodes[k]));
    }
    return is_up(nodes_find(nodes, p->leader_id)) &&
           (moving || n_up > p->n_replica_nodes / 2);
}

static const char *state_of(const struct metadata_response_partition *p,
                            bool led, const struct node *n)
{
    return !is_up(n)                                          ? "down"
           : !led                                             ? "no leader"
           : p->leader_id == n->id                            ? "leader"
           : nodes_among(p->isr_nodes, p->n_isr_nodes, n->id) ? "in sync"
                                                              : "behind";
}

static const char *move_of(const json_t *move, int32_t id)
{
    return move == NULL                                         ? NULL
           : !move_state_has(json_object_get(move, "from"), id) ? "joining"
           : !move_state_has(json_object_get(move, "to"), id)   ? "leaving"
                                                                : NULL;
}

static void add_replicas(json_t *rows, const struct nodes *nodes,
                         const json_t *named, const json_t *move)
{
    const struct metadata_response_partition *p =
        partition_of_row(nodes, named);
    bool led = p != NULL && has_leader(nodes, p, move != NULL);
    for (int k = 0; p != NULL && k < p->n_replica_nodes; k++) {
        int32_t id = p->replica_nodes[k];
        const struct node *n = nodes_find(nodes, id);
        json_t *rack = n == NULL || n->rack[0] == '\0' ? json_null()
                                                       : output_text(n->rack);
        json_array_append_new(
            rows, json_pack("{s:O, s:i, s:i, s:o, s:s, s:s?, s:i}", "topic",
                            json_object_get(named, "topic"), "partition",
                            (int)p->partition_index, "node", (int)id, "rack",
                            rack, "state", state_of(p, led, n), "move",
                            move_of(move, id), "epoch", (int)p->leader_epoch));
    }
}

static void print(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"BROKER", "node", true, false},
        {"RACK", "rack", false, false},
        {"STATE", "state", false, false},
        {"BYTES", "bytes", true, false},
        {"MOVE", "move", false, false},
        {"EPOCH", "epoch", true, true},
        {"DIRECTORY", "directory", false, true},
        {0}};
    output_rows(cli, rows, columns);
}

int partition_describe_run(struct cli *cli)
{
    struct nodes nodes;
    int status = EXIT_DONE;
    cli_output(cli);
    json_t *named = partition_named(cli, &status);
    json_t *moving = named == NULL ? NULL : partition_moving(cli, &status);
    if (moving != NULL && node_query(cli, &nodes, &status)) {
        json_t *rows = json_array(), *moves = partition_index_of(moving);
        nodes_query_controller(cli, &nodes);
        for (size_t i = 0; i < json_array_size(named); i++) {
            const json_t *one = json_array_get(named, i);
            add_replicas(rows, &nodes, one, partition_index_find(moves, one));
        }
        json_decref(moves);
        move_state_add_files(cli, &nodes, rows);
        print(cli, rows);
        json_decref(rows);
        nodes_free(&nodes);
    }
    json_decref(named);
    json_decref(moving);
    return status;
}
