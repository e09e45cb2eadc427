#include "tools/commands/plan/plans.h"

#include <stdio.h>
#include <string.h>

#include "tools/cli/row.h"
#include "tools/client/client.h"
#include "tools/client/loop.h"
#include "tools/commands/partition/move_watch.h"
#include "tools/commands/node/node_disks.h"
#include "tools/commands/node/node_impact.h"
#include "tools/commands/node/node_plan.h"
#include "tools/commands/node/node_command.h"
#include "tools/cli/output.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/cli/partition_index.h"
#include "tools/query/permissions.h"

/* The rate is measured over polls half a second apart. A few polls are enough
 * if they agree. Otherwise more are taken, so that a brief disk stall has
 * little effect. */
#define SAMPLE_MS 500
#define SAMPLES_LEAST 3
#define SAMPLES_MOST 10
#define STEADY_PERCENT 15

/* ---- which plan a partition belongs to ----------------------------------- */
static void add_plan(json_t *plans, const char *name, json_t *rows)
{
    if (json_array_size(rows) > 0) {
        json_array_append_new(
            plans, json_pack("{s:s, s:O}", "plan", name, "rows", rows));
    }
    json_decref(rows);
}

/* Replaces each planned row with its actual move, if that has started, and
 * removes that move from `moving`. */
static json_t *with_moves(json_t *planned, json_t *moving)
{
    json_t *out = json_array(), *all = json_copy(moving), *row;
    json_t *moves = partition_index_of(all);
    json_t *taken = partition_index_of(planned);
    size_t i;
    json_array_foreach(planned, i, row)
    {
        json_t *move = partition_index_find(moves, row);
        json_array_append(out, move != NULL ? move : row);
    }
    json_array_clear(moving);
    json_array_foreach(all, i, row)
    {
        if (partition_index_find(taken, row) == NULL) {
            json_array_append(moving, row);
        }
    }
    json_decref(taken);
    json_decref(moves);
    json_decref(all);
    json_decref(planned);
    return out;
}

static void add_drains(const struct cli *cli, json_t *plans,
                       const struct nodes *nodes, json_t *moving)
{
    for (int i = 0; i < nodes->n; i++) {
        const struct node *n = &nodes->list[i];
        char name[32];
        if (n->settings.drain < DRAIN_REPLICAS) {
            continue;
        }
        snprintf(name, sizeof name, "%s-%d",
                 n->settings.drain == DRAIN_REMOVE ? "remove" : "drain",
                 (int)n->id);
        add_plan(plans, name,
                 with_moves(node_impact_moves(cli, nodes, n->id), moving));
    }
}

json_t *plans_behind(const struct nodes *nodes, int32_t id)
{
    const struct metadata_response *m = &nodes->metadata;
    json_t *rows = json_array();
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            if (!nodes_among(p->replica_nodes, p->n_replica_nodes, id) ||
                nodes_among(p->isr_nodes, p->n_isr_nodes, id)) {
                continue;
            }
            json_t *row =
                json_pack("{s:s%, s:i, s:o, s:o, s:s}", "topic",
                          m->topics[t].name.p, (size_t)m->topics[t].name.n,
                          "partition", (int)p->partition_index, "from",
                          output_ids(p->isr_nodes, p->n_isr_nodes), "to",
                          output_ids(&id, 1), "state", "behind");
            json_array_append_new(rows, row);
        }
    }
    return rows;
}

static void add_sync(json_t *plans, const struct nodes *nodes, int32_t id)
{
    json_t *all = plans_behind(nodes, id), *rows = json_array(), *row;
    json_t *moves = partition_index_of(nodes->moves);
    char name[32];
    size_t i;
    json_array_foreach(all, i, row)
    {
        if (partition_index_find(moves, row) == NULL) {
            json_array_append(rows, row);
        }
    }
    json_decref(moves);
    json_decref(all);
    snprintf(name, sizeof name, "sync-%d", (int)id);
    add_plan(plans, name, rows);
}

/* ---- the state of each plan ---------------------------------------------- */
static void sum_up(json_t *plan, bool paused)
{
    char text[512] = "";
    json_int_t bytes = 0;
    int n_moving = 0, n_waiting = 0, n_held = 0;
    bool known = true;
    size_t i;
    json_t *row;
    json_array_foreach(json_object_get(plan, "rows"), i, row)
    {
        const json_t *left = json_object_get(row, "left");
        const char *why = move_watch_why(row);
        bool held = json_object_get(row, "held") != NULL;
        known = known && json_is_integer(left);
        bytes += json_integer_value(left);
        n_moving += json_object_get(row, "state") != NULL;
        /* report a lasting problem before a temporary one */
        bool first =
            why != NULL && (held ? n_waiting == 0 : n_waiting == n_held);
        n_waiting += why != NULL;
        n_held += held;
        if (first) {
            snprintf(text, sizeof text, "%s/%d: %s", row_text(row, "topic"),
                     (int)row_integer(row, "partition"), why);
        }
    }
    if (n_waiting > 1) {
        size_t used = strlen(text);
        snprintf(text + used, sizeof text - used, ", and %d more",
                 n_waiting - 1);
    }
    size_t n = json_array_size(json_object_get(plan, "rows"));
    json_object_set_new(
        plan, "state",
        json_string(paused                              ? "paused"
                    : (size_t)(n_waiting - n_held) == n ? "waits"
                                                        : "moving"));
    json_object_set_new(plan, "partitions", json_integer((json_int_t)n));
    json_object_set_new(plan, "moving", json_integer(n_moving));
    json_object_set_new(plan, "bytes",
                        known ? json_integer(bytes) : json_null());
    json_object_set_new(plan, "rate", json_null());
    json_object_set_new(plan, "seconds", json_null());
    json_object_set_new(plan, "waits",
                        n_waiting == 0 ? json_null() : json_string(text));
}

static json_t *all_rows(const json_t *plans)
{
    json_t *all = json_array(), *plan;
    size_t i;
    json_array_foreach(plans, i, plan)
    {
        json_array_extend(all, json_object_get(plan, "rows"));
    }
    return all;
}

static json_t *poll_plans(const struct cli *cli, struct move_watch *watch,
                          int *status)
{
    struct nodes nodes;
    bool balancing = false;
    if (!node_query_moves(cli, &nodes, status)) {
        return NULL;
    }
    if (nodes.moves == NULL) {
        nodes.moves = partition_moving(cli, status); /* prints the error */
    }
    if (nodes.moves == NULL) {
        nodes_free(&nodes);
        return NULL;
    }
    json_t *plans = json_array(), *plan, *moving = json_copy(nodes.moves);
    (void)nodes_query_balancing(cli, client_timeout_ms(cli), &balancing);
    node_disks_query(cli, &nodes);
    add_drains(cli, plans, &nodes, moving);
    if (balancing) {
        /* Balancing waits for all moves, so its plan includes the moves that it
         * did not start. */
        json_t *planned = node_plan_balance(&nodes);
        json_array_extend(moving, planned);
        json_decref(planned);
    }
    add_plan(plans, balancing ? "balance" : "moves", moving);
    for (int i = 0; i < nodes.n; i++) {
        if (nodes.list[i].up) {
            add_sync(plans, &nodes, nodes.list[i].id);
        }
    }
    json_t *rows = all_rows(plans);
    move_watch_poll(watch, cli, &nodes, rows);
    json_decref(rows);
    size_t i;
    json_array_foreach(plans, i, plan)
    {
        sum_up(plan, nodes.paused);
    }
    nodes_free(&nodes);
    return plans;
}

static void add_rate(json_t *now, const json_t *before, int64_t ms)
{
    const json_t *left = json_object_get(now, "bytes");
    const json_t *had = json_object_get(before, "bytes");
    if (!json_is_integer(left) || !json_is_integer(had) || ms <= 0) {
        return;
    }
    json_int_t copied = json_integer_value(had) - json_integer_value(left);
    /* Report a rate only while a move is in progress, because retention and
     * flushing also change the sizes of partitions. */
    bool moves = row_integer(now, "moving") > 0;
    json_int_t rate = moves && copied > 0 ? copied * 1000 / ms : 0;
    json_object_set_new(now, "rate", json_integer(rate));
    json_object_set_new(
        now, "seconds",
        rate > 0 ? json_integer((json_integer_value(left) + rate - 1) / rate)
                 : json_null());
}

json_t *plans_find(json_t *plans, const char *name)
{
    size_t i;
    json_t *plan;
    json_array_foreach(plans, i, plan)
    {
        if (row_is(plan, "plan", name)) {
            return plan;
        }
    }
    return NULL;
}

static void add_rates(json_t *plans, json_t *before, int64_t ms)
{
    size_t i;
    json_t *plan;
    json_array_foreach(plans, i, plan)
    {
        const char *name = row_text(plan, "plan");
        json_t *had = plans_find(before, name);
        if (had != NULL) {
            add_rate(plan, had, ms);
        }
    }
}

static bool any_moves(const json_t *plans)
{
    for (size_t i = 0; i < json_array_size(plans); i++) {
        if (row_is(json_array_get(plans, i), "state", "moving")) {
            return true;
        }
    }
    return false;
}

json_t *plans_query(const struct cli *cli, bool rates, int *status)
{
    int64_t begun = cli_now_ms(), looked = begun;
    struct move_watch watch = {0};
    json_t *first = poll_plans(cli, &watch, status),
           *plans = json_incref(first);
    json_int_t slowest = INT64_MAX, fastest = 0;
    for (int n = 1; rates && json_array_size(plans) > 0; n++) {
        json_t *before = plans;
        loop_sleep(SAMPLE_MS);
        int64_t now = cli_now_ms();
        plans = poll_plans(cli, &watch, status);
        add_rates(plans, before, now - looked);
        json_decref(before);
        looked = now;
        json_int_t rate = row_sum(plans, "rate");
        slowest = rate < slowest ? rate : slowest;
        fastest = rate > fastest ? rate : fastest;
        bool steady = fastest - slowest < fastest / 100 * STEADY_PERCENT;
        if (!any_moves(plans) || n == SAMPLES_MOST ||
            (n >= SAMPLES_LEAST && steady)) {
            add_rates(plans, first, now - begun);
            break;
        }
    }
    move_watch_free(&watch);
    json_decref(first);
    if (plans != NULL && !permissions_on_cluster(cli, ACL_DESCRIBE_CONFIGS)) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: Drains, removals and balances are hidden from this "
                 "user. To see them: flotilla acl allow USER describe-configs "
                 "cluster");
    }
    return plans;
}
