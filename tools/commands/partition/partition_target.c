#include "tools/commands/partition/partition_target.h"

#include <stdio.h>

#include "tools/cli/row.h"
#include "tools/client/loop.h"
#include "tools/commands/node/node_disks.h"
#include "tools/commands/node/node_plan.h"
#include "tools/commands/node/node_command.h"

/* After a move or an election, brokers learn the new ISR from its leader. */
#define ISR_WAIT_MS 3000
#define ISR_POLL_MS 100

static int reject(const struct cli *cli, const json_t *row, const char *why)
{
    return cli_fail(cli, EXIT_REFUSED, "Partition %s/%d: %s.",
                    row_text(row, "topic"), (int)row_integer(row, "partition"),
                    why);
}

static int reject_broker(const struct cli *cli, const json_t *row, int32_t id,
                         const char *why)
{
    char text[128];
    snprintf(text, sizeof text, "broker %d %s", (int)id, why);
    return reject(cli, row, text);
}

const struct metadata_response_partition *partition_of_row(
    const struct nodes *nodes, const json_t *row)
{
    const char *name = row_text(row, "topic");
    json_int_t index = row_integer(row, "partition");
    return nodes_partition(nodes, wire_str_of(name), index);
}

static bool query(const struct cli *cli, int32_t id, struct nodes *out,
                  int *status)
{
    return id < 0 ? node_query_moves(cli, out, status)
                  : node_query_broker(cli, id, out, status);
}

int partition_target_place(const struct cli *cli, json_t *rows, int32_t off,
                           int factor)
{
    struct nodes nodes;
    const json_t *stuck;
    int status = EXIT_DONE;
    if (!query(cli, off, &nodes, &status)) {
        return status;
    }
    node_disks_query(cli, &nodes);
    node_plan_named(&nodes, rows, off, factor);
    if (node_plan_stuck(rows, &stuck) > 0) {
        status = reject(cli, stuck,
                        json_string_value(json_object_get(stuck, "why")));
    }
    nodes_free(&nodes);
    return status;
}

void partition_target_warn_of_racks(const struct cli *cli, const json_t *rows)
{
    struct nodes nodes;
    if (nodes_query_brokers(cli, NODE_CALL_MS, &nodes)) {
        node_plan_warn_of_racks(cli, &nodes, -1, rows);
        nodes_free(&nodes);
    }
}

static int put_first(const struct cli *cli, const struct nodes *nodes,
                     json_t *row, int32_t id)
{
    const struct metadata_response_partition *p = partition_of_row(nodes, row);
    if (p == NULL) {
        return reject(cli, row, "the partition was deleted");
    }
    id = id >= 0 ? id : node_plan_successor(nodes, p, p->leader_id);
    const struct node *n = nodes_find(nodes, id);
    if (n == NULL) {
        return reject(cli, row,
                      "no other replica is eligible to be the leader; see "
                      "`flotilla partition describe`");
    }
    const char *why =
        !nodes_among(p->replica_nodes, p->n_replica_nodes, id)
            ? "has no replica of this partition; add one with `flotilla "
              "partition move`"
        : !n->up ? "is down, so it cannot become the leader"
        : n->settings.drain != DRAIN_NONE
            ? "is drained, so it cannot become the leader; see `flotilla node "
              "undrain`"
        : !nodes_among(p->isr_nodes, p->n_isr_nodes, id)
            ? "is not in sync (not in the ISR), so it cannot become the leader"
            : NULL;
    if (why != NULL) {
        return reject_broker(cli, row, id, why);
    }
    json_t *to = json_pack("[i]", (int)id);
    for (int k = 0; k < p->n_replica_nodes; k++) {
        if (p->replica_nodes[k] != id) {
            json_array_append_new(to, json_integer(p->replica_nodes[k]));
        }
    }
    json_object_set_new(row, "to", to);
    return EXIT_DONE;
}

/* Whether a running broker that could lead the partition is not in its ISR. */
static bool awaits_isr(const struct nodes *nodes,
                       const struct metadata_response_partition *p, int32_t id)
{
    if (id < 0 && node_plan_successor(nodes, p, p->leader_id) >= 0) {
        return false;
    }
    for (int k = 0; k < p->n_replica_nodes; k++) {
        const struct node *n = nodes_find(nodes, p->replica_nodes[k]);
        if (n != NULL && n->up && (id < 0 || n->id == id) &&
            !nodes_among(p->isr_nodes, p->n_isr_nodes, n->id)) {
            return true;
        }
    }
    return false;
}

static bool any_awaits_isr(const struct nodes *nodes, const json_t *rows,
                           int32_t id)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const struct metadata_response_partition *p =
            partition_of_row(nodes, json_array_get(rows, i));
        if (p != NULL && awaits_isr(nodes, p, id)) {
            return true;
        }
    }
    return false;
}

int partition_target_lead(const struct cli *cli, json_t *rows, int32_t leader)
{
    struct nodes nodes;
    int status = EXIT_DONE;
    int64_t end = cli_now_ms() + ISR_WAIT_MS;
    for (;;) {
        if (!query(cli, leader, &nodes, &status)) {
            return status;
        }
        if (cli_now_ms() >= end || !any_awaits_isr(&nodes, rows, leader)) {
            break;
        }
        nodes_free(&nodes);
        loop_sleep(ISR_POLL_MS);
    }
    for (size_t i = 0; i < json_array_size(rows) && status == EXIT_DONE; i++) {
        status = put_first(cli, &nodes, json_array_get(rows, i), leader);
    }
    nodes_free(&nodes);
    return status;
}

static int times_in(const json_t *list, int32_t id)
{
    int n = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        n += json_integer_value(json_array_get(list, i)) == id;
    }
    return n;
}

static int check_row(const struct cli *cli, const struct nodes *nodes,
                     const json_t *row)
{
    const json_t *to = json_object_get(row, "to");
    if (json_array_size(to) > GROUP_REPLICAS_MAX) {
        char why[96];
        snprintf(why, sizeof why,
                 "the replica list is longer than the maximum replication "
                 "factor, %d",
                 GROUP_REPLICAS_MAX);
        return reject(cli, row, why);
    }
    for (size_t i = 0; i < json_array_size(to); i++) {
        int32_t id = (int32_t)json_integer_value(json_array_get(to, i));
        const struct node *n = nodes_find(nodes, id);
        bool is_new = times_in(json_object_get(row, "from"), id) == 0;
        const char *why =
            n == NULL ? "is not registered; see `flotilla node list`"
            : times_in(to, id) > 1 ? "appears twice in the replica list"
            : is_new && n->settings.cordoned
                ? "is cordoned, so it accepts no new replicas"
                : NULL;
        if (why != NULL) {
            return reject_broker(cli, row, id, why);
        }
    }
    return EXIT_DONE;
}

int partition_target_check(const struct cli *cli, const json_t *rows)
{
    struct nodes nodes;
    int status = EXIT_DONE;
    if (!node_query(cli, &nodes, &status)) {
        return status;
    }
    for (size_t i = 0; i < json_array_size(rows) && status == EXIT_DONE; i++) {
        status = check_row(cli, &nodes, json_array_get(rows, i));
    }
    nodes_free(&nodes);
    return status;
}
