#include "tools/commands/node/node_plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/mem.h"
#include "broker/cluster_health.h"
#include "metadata/placement/obstacle.h"
#include "tools/cli/output.h"
#include "tools/cli/row.h"
#include "tools/commands/node/node_disks.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/commands/partition/move_state.h"
#include "tools/cli/partition_index.h"

#define NO_PLACE obstacle_texts[OBSTACLE_NO_DESTINATION]

struct planning {
    const struct nodes *nodes;
    int32_t id;
    struct placement_broker *brokers;
    json_t *rows;
    json_t *named; /* an index of the only rows to plan; NULL: all */
    int factor;    /* the target replication factor; 0: unchanged */
};

static struct image_partition current_replicas(
    const struct metadata_response_partition *p)
{
    struct image_partition out = {.leader = p->leader_id};
    for (int k = 0; k < p->n_replica_nodes && k < GROUP_REPLICAS_MAX; k++) {
        out.replicas[out.n_replicas++].node = p->replica_nodes[k];
    }
    return out;
}

static struct image_partition listed(const json_t *list, int32_t leader)
{
    struct image_partition out = {.leader = leader};
    for (size_t k = 0; k < json_array_size(list) && k < GROUP_REPLICAS_MAX;
         k++) {
        out.replicas[out.n_replicas++].node =
            (int32_t)json_integer_value(json_array_get(list, k));
    }
    return out;
}

static const json_t *move_of(const struct nodes *nodes,
                             const struct metadata_response_topic *topic,
                             int32_t i)
{
    return nodes_move_of(nodes, topic->name,
                         topic->partitions[i].partition_index);
}

/* The partition's replicas after any reassignment in progress. */
static struct image_partition target_replicas(
    const struct nodes *nodes, const struct metadata_response_topic *topic,
    int32_t i)
{
    const json_t *move = move_of(nodes, topic, i);
    return move == NULL ? current_replicas(&topic->partitions[i])
                        : listed(json_object_get(move, "to"),
                                 topic->partitions[i].leader_id);
}

static struct placement_broker *brokers_of(const struct nodes *nodes,
                                           int32_t id)
{
    struct placement_broker *brokers =
        mem_zalloc(((size_t)nodes->n + 1) * sizeof *brokers);
    for (int i = 0; i < nodes->n; i++) {
        const struct node *n = &nodes->list[i];
        bool leaves = n->id == id || n->settings.drain >= DRAIN_REPLICAS;
        brokers[i] = (struct placement_broker){
            .node = n->id,
            .rack = n->rack[0] == '\0' ? NULL : n->rack,
            .usable = n->up,
            .cordoned = leaves || n->settings.cordoned,
            .leaves = leaves,
            .disk = n->disk};
    }
    return brokers;
}

static json_t *nodes_json(const struct image_partition *p)
{
    json_t *out = json_array();
    for (int k = 0; k < p->n_replicas; k++) {
        json_array_append_new(out, json_integer(p->replicas[k].node));
    }
    return out;
}

static void plan_partition(struct planning *plan, const char *topic,
                           int32_t index, const struct image_partition *wanted,
                           const json_t *move)
{
    struct image_partition to = *wanted;
    struct image_partition held =
        move == NULL ? to : listed(json_object_get(move, "from"), to.leader);
    if (plan->named == NULL && !placement_holds(&held, plan->id) &&
        !placement_holds(&to, plan->id)) {
        return;
    }
    json_t *new = json_pack("{s:o, s:i, s:o}", "topic", output_text(topic),
                            "partition", (int)index, "from", nodes_json(&held));
    json_t *row =
        plan->named != NULL ? partition_index_find(plan->named, new) : new;
    if (row != NULL) {
        const char *why = obstacle_texts[obstacle_to_move(
            plan->brokers, plan->nodes->n, &held, &to, plan->id, plan->factor,
            node_disks_size(plan->nodes, topic, index))];
        json_object_set_new(row, "to",
                            why != NULL ? json_null() : nodes_json(&to));
        json_object_set_new(row, "why",
                            why != NULL ? json_string(why) : json_null());
    }
    if (move != NULL) {
        json_object_set(new, "state", json_object_get(move, "state"));
    }
    if (plan->named == NULL) {
        json_array_append(plan->rows, new);
    }
    json_decref(new);
}

static void topic_text(const struct metadata_response_topic *topic,
                       char out[TOPIC_NAME_MAX + 1])
{
    size_t size = topic->name.n < 0 ? 0 : (size_t)topic->name.n;
    size = size <= TOPIC_NAME_MAX ? size : TOPIC_NAME_MAX;
    memcpy(out, topic->name.p, size);
    out[size] = '\0';
}

static void plan_topic(struct planning *plan,
                       const struct metadata_response_topic *topic)
{
    char name[TOPIC_NAME_MAX + 1];
    size_t n = (size_t)topic->n_partitions;
    struct image_partition *held = mem_zalloc((n + 1) * sizeof *held);
    topic_text(topic, name);
    for (size_t i = 0; i < n; i++) {
        held[i] = target_replicas(plan->nodes, topic, (int32_t)i);
    }
    placement_topic(plan->brokers, plan->nodes->n, held, topic->n_partitions);
    for (size_t i = 0; i < n; i++) {
        plan_partition(plan, name, topic->partitions[i].partition_index,
                       &held[i], move_of(plan->nodes, topic, (int32_t)i));
    }
    mem_free(held);
}

static void plan_all(struct planning *plan)
{
    const struct metadata_response *m = &plan->nodes->metadata;
    plan->brokers = brokers_of(plan->nodes, plan->id);
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            struct image_partition held =
                target_replicas(plan->nodes, &m->topics[t], i);
            placement_count(plan->brokers, plan->nodes->n, &held);
        }
    }
    for (int t = 0; t < m->n_topics; t++) {
        plan_topic(plan, &m->topics[t]);
    }
    mem_free(plan->brokers);
}

json_t *node_plan(const struct nodes *nodes, int32_t id)
{
    struct planning plan = {.nodes = nodes, .id = id, .rows = json_array()};
    plan_all(&plan);
    return plan.rows;
}

json_t *node_plan_substitute(json_t *rows, int32_t id, int32_t with)
{
    json_t *given = json_array(), *row;
    size_t i;
    json_array_foreach(rows, i, row)
    {
        const json_t *from = json_object_get(row, "from");
        if (json_object_get(row, "state") != NULL ||
            move_state_has(from, with) ||
            json_is_null(json_object_get(row, "to"))) {
            continue;
        }
        struct image_partition to = listed(from, -1);
        for (int k = 0; k < to.n_replicas; k++) {
            to.replicas[k].node =
                to.replicas[k].node == id ? with : to.replicas[k].node;
        }
        json_object_set_new(row, "to", nodes_json(&to));
        json_array_append(given, row);
    }
    return given;
}

void node_plan_named(const struct nodes *nodes, json_t *rows, int32_t off,
                     int factor)
{
    struct planning plan = {.nodes = nodes,
                            .id = off,
                            .rows = rows,
                            .named = partition_index_of(rows),
                            .factor = factor};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        json_object_set_new(row, "to", json_null());
        json_object_set_new(
            row, "why",
            json_string("the partition was given twice, or was deleted"));
    }
    plan_all(&plan);
    json_decref(plan.named);
}

/* ---- balancing ----------------------------------------------------------- */
struct spread_topic {
    char name[TOPIC_NAME_MAX + 1];
    const struct metadata_response_topic *told;
    struct image_partition *now, *better;
    int64_t *bytes;
};

static void spread_begin(struct spread_topic *t, const struct nodes *nodes,
                         const struct metadata_response_topic *told)
{
    size_t n = (size_t)told->n_partitions;
    t->told = told;
    topic_text(told, t->name);
    t->now = mem_zalloc((n + 1) * sizeof *t->now);
    t->better = mem_zalloc((n + 1) * sizeof *t->better);
    t->bytes = mem_zalloc((n + 1) * sizeof *t->bytes);
    for (size_t i = 0; i < n; i++) {
        t->bytes[i] = node_disks_size(nodes, t->name,
                                      told->partitions[i].partition_index);
        t->now[i] = t->better[i] = target_replicas(nodes, told, (int32_t)i);
    }
}

struct sized_partition {
    int64_t bytes;
    struct image_partition *replicas;
};

static int largest_first(const void *a, const void *b)
{
    const struct sized_partition *x = a, *y = b;
    return (x->bytes < y->bytes) - (x->bytes > y->bytes);
}

/* Moves replicas off disks that fill up. Returns whether any was moved. */
static bool relieve_pass(struct placement_broker *brokers,
                         const struct nodes *nodes, struct spread_topic *topics,
                         int n)
{
    struct buffer all = {0};
    bool any = false;
    if (!placement_mark_filling(brokers, nodes->n)) {
        return false;
    }
    for (int t = 0; t < n; t++) {
        for (int32_t i = 0; i < topics[t].told->n_partitions; i++) {
            const struct sized_partition one = {topics[t].bytes[i],
                                                &topics[t].better[i]};
            if (one.bytes > 0 && move_of(nodes, topics[t].told, i) == NULL) {
                buffer_append(&all, &one, sizeof one);
            }
        }
    }
    struct sized_partition *list = (void *)all.data;
    size_t count = all.size / sizeof *list;
    if (count > 0) {
        qsort(list, count, sizeof *list, largest_first);
    }
    for (size_t i = 0; i < count; i++) {
        any |= placement_relieve(brokers, nodes->n, list[i].replicas,
                                 list[i].bytes);
    }
    for (int i = 0; i < nodes->n && !any; i++) {
        brokers[i].filling = false;
    }
    buffer_free(&all);
    return any;
}

/* One pass over all partitions. Returns whether it improved the balance. */
static bool spread_pass(struct placement_broker *brokers,
                        const struct nodes *nodes, struct spread_topic *topics,
                        int n)
{
    bool any = false;
    for (int t = 0; t < n; t++) {
        placement_topic(brokers, nodes->n, topics[t].better,
                        topics[t].told->n_partitions);
        for (int32_t i = 0; i < topics[t].told->n_partitions; i++) {
            while (move_of(nodes, topics[t].told, i) == NULL &&
                   (placement_improve(brokers, nodes->n, &topics[t].better[i],
                                      topics[t].bytes[i]) ||
                    placement_spread_successors(brokers, nodes->n,
                                                &topics[t].better[i]))) {
                any = true;
            }
        }
    }
    return any;
}

static void spread_end(struct spread_topic *t, json_t *rows)
{
    for (int32_t i = 0; i < t->told->n_partitions; i++) {
        if (memcmp(t->now[i].replicas, t->better[i].replicas,
                   sizeof t->now[i].replicas) != 0) {
            json_array_append_new(
                rows, json_pack("{s:o, s:i, s:o, s:o, s:n}", "topic",
                                output_text(t->name), "partition",
                                (int)t->told->partitions[i].partition_index,
                                "from", nodes_json(&t->now[i]), "to",
                                nodes_json(&t->better[i]), "why"));
        }
    }
    mem_free(t->now);
    mem_free(t->better);
    mem_free(t->bytes);
}

json_t *node_plan_balance(const struct nodes *nodes)
{
    const struct metadata_response *m = &nodes->metadata;
    struct placement_broker *brokers = brokers_of(nodes, -1);
    struct spread_topic *topics =
        mem_zalloc(((size_t)m->n_topics + 1) * sizeof *topics);
    json_t *rows = json_array();
    for (int t = 0; t < m->n_topics; t++) {
        spread_begin(&topics[t], nodes, &m->topics[t]);
        for (int32_t i = 0; i < m->topics[t].n_partitions; i++) {
            placement_count(brokers, nodes->n, &topics[t].now[i]);
        }
    }
    while (relieve_pass(brokers, nodes, topics, m->n_topics) ||
           spread_pass(brokers, nodes, topics, m->n_topics)) {
    }
    for (int t = 0; t < m->n_topics; t++) {
        spread_end(&topics[t], rows);
    }
    mem_free(topics);
    mem_free(brokers);
    return rows;
}

/* ---- leaderships --------------------------------------------------------- */
/* The first replica that is in sync, on a broker that may lead; -1: none. */
int32_t node_plan_successor(const struct nodes *nodes,
                            const struct metadata_response_partition *p,
                            int32_t id)
{
    for (int k = 0; k < p->n_replica_nodes; k++) {
        const struct node *n = nodes_find(nodes, p->replica_nodes[k]);
        if (n != NULL && n->id != id &&
            nodes_among(p->isr_nodes, p->n_isr_nodes, n->id) &&
            can_succeed_leader(n->up, n->settings.drain)) {
            return n->id;
        }
    }
    return -1;
}

json_t *node_plan_leaders(const struct nodes *nodes, int32_t id)
{
    const struct metadata_response *m = &nodes->metadata;
    json_t *rows = json_array();
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            if (p->leader_id != id) {
                continue;
            }
            int32_t to = node_plan_successor(nodes, p, id);
            json_array_append_new(
                rows, json_pack("{s:o, s:i, s:i, s:o, s:s?}", "topic",
                                output_wire(m->topics[t].name), "partition",
                                (int)p->partition_index, "from", (int)id, "to",
                                to < 0 ? json_null() : json_integer(to), "why",
                                to < 0 ? obstacle_texts[OBSTACLE_NO_SUCCESSOR]
                                       : NULL));
        }
    }
    return rows;
}

int node_plan_stuck(const json_t *rows, const json_t **first)
{
    size_t i;
    int n = 0;
    json_t *row;
    *first = NULL;
    json_array_foreach(rows, i, row)
    {
        if (json_is_null(json_object_get(row, "to"))) {
            *first = n == 0 ? row : *first;
            n++;
        }
    }
    return n;
}

void node_plan_remedy(const json_t *row, char *out, size_t size)
{
    const char *topic = row_text(row, "topic");
    const char *why = json_string_value(json_object_get(row, "why"));
    size_t n = json_array_size(json_object_get(row, "from"));
    if (strcmp(why, obstacle_texts[OBSTACLE_NO_SPACE]) == 0) {
        snprintf(out, size,
                 "Add a broker, free disk space, or raise disk.high.percent.");
    } else if (strcmp(why, NO_PLACE) == 0 && n == 1) {
        snprintf(out, size, "Start or undrain another broker.");
    } else if (strcmp(why, NO_PLACE) == 0) {
        snprintf(out, size,
                 "Start or undrain another broker, or lower the replication "
                 "factor: `flotilla partition move %s --factor %zu`.",
                 topic, n - 1);
    } else if (n == 1) {
        snprintf(out, size,
                 "Restart that broker. If its disk is permanently lost, save "
                 "the records of the other partitions (`flotilla consume "
                 "--partition`), then run `flotilla topic delete %s`.",
                 topic);
    } else {
        snprintf(out, size,
                 "Restart those brokers. If a broker's disk is permanently "
                 "lost, start it with an empty data directory, then run "
                 "`flotilla node replace-disk ID --lose-data` and `flotilla "
                 "partition force-recover %s`.",
                 topic);
    }
}

/* The replicas in `list` depend on one of the brokers' racks. */
static bool needs_one_rack(const struct placement_broker *brokers, int n,
                           const json_t *list)
{
    struct image_partition p = listed(list, -1);
    return placement_needs_one_rack(brokers, n, &p);
}

void node_plan_warn_of_racks(const struct cli *cli, const struct nodes *nodes,
                             int32_t id, const json_t *rows)
{
    struct placement_broker *brokers = brokers_of(nodes, id);
    bool suffice = placement_racks_suffice(brokers, nodes->n, 3);
    for (int i = 0; i < nodes->n; i++) {
        brokers[i].leaves = false;
        brokers[i].cordoned = brokers[i].cordoned && brokers[i].node != id;
    }
    if (!suffice && placement_racks_suffice(brokers, nodes->n, 3)) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: Without broker %d, fewer than three racks accept "
                 "replicas, so the cluster will not survive the loss of a "
                 "rack. Add a broker to its rack first.",
                 (int)id);
    }
    struct partition_examples found = {0};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (needs_one_rack(brokers, nodes->n, json_object_get(row, "to")) &&
            !needs_one_rack(brokers, nodes->n, json_object_get(row, "from"))) {
            partition_examples_add(&found, row_text(row, "topic"),
                                   (int32_t)row_integer(row, "partition"));
        }
    }
    if (found.n > 0) {
        cli_fail(
            cli, EXIT_DONE,
            "Warning: %d partition%s will no longer survive the loss of a "
            "rack%s%s `flotilla cluster balance` restores that while three "
            "racks have brokers with free space, and so does "
            "cluster.upkeep=repair or auto.",
            found.n, found.n == 1 ? "" : "s", found.names,
            found.n > PARTITION_EXAMPLES_MAX ? "" : ".");
    }
    mem_free(brokers);
}

void node_plan_print(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"FROM", "from", false, false},
        {"TO", "to", false, false},
        {"REASON", "why", false, false},
        {0}};
    bool copies =
        cli_has(cli, "dry-run") &&
        json_is_array(json_object_get(json_array_get(rows, 0), "from"));
    if (copies) {
        move_state_add(cli, rows);
    }
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
    } else if (json_array_size(rows) == 0) {
        printf("Nothing to move.\n");
    } else {
        output_table(cli, rows, columns);
        if (copies) {
            move_state_print_sum(cli, rows);
        }
    }
}
