#include "tools/commands/node/node_impact.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "metadata/limits.h"
#include "metadata/placement/obstacle.h"
#include "schema/describe_broker_impact.h"
#include "tools/cli/output.h"
#include "tools/client/broker_apis.h"
#include "tools/commands/node/node_disks.h"
#include "tools/commands/node/node_plan.h"

typedef struct describe_broker_impact_request_size partition_size;
typedef struct describe_broker_impact_response_partition partition_impact;

/* ---- the request --------------------------------------------------------- */
/* The topic names are C strings. */
static int by_partition(const void *a, const void *b)
{
    const partition_size *x = a, *y = b;
    int order = strcmp(x->topic.p, y->topic.p);
    return order != 0 ? order
                      : (x->partition_index > y->partition_index) -
                            (x->partition_index < y->partition_index);
}

static void add_sizes(const struct nodes *nodes, struct arena *arena,
                      struct describe_broker_impact_request *in)
{
    struct buffer all = {0};
    for (int t = 0; t < nodes->metadata.n_topics; t++) {
        const struct metadata_response_topic *topic =
            &nodes->metadata.topics[t];
        const char *name = client_text(arena, topic->name);
        for (int i = 0; i < topic->n_partitions; i++) {
            const struct metadata_response_partition *p = &topic->partitions[i];
            const partition_size size = {
                wire_str_of(name), p->partition_index,
                node_disks_size(nodes, name, p->partition_index)};
            if (size.bytes > 0 &&
                nodes_among(p->replica_nodes, p->n_replica_nodes,
                            in->broker_id)) {
                buffer_append(&all, &size, sizeof size);
            }
        }
    }
    if (all.size > 0) {
        in->sizes = arena_copy(arena, all.data, all.size);
        in->n_sizes = (int32_t)(all.size / sizeof *in->sizes);
        qsort(in->sizes, (size_t)in->n_sizes, sizeof *in->sizes, by_partition);
    }
    buffer_free(&all);
}

static void add_disks(const struct nodes *nodes, struct arena *arena,
                      struct describe_broker_impact_request *in)
{
    in->n_disks = nodes->n < LIMIT_BROKERS ? nodes->n : LIMIT_BROKERS;
    in->disks = arena_array(arena, (size_t)in->n_disks, sizeof *in->disks);
    for (int i = 0; i < in->n_disks; i++) {
        const struct node *n = &nodes->list[i];
        in->disks[i] = (struct describe_broker_impact_request_disk){
            .broker_id = n->id,
            .total_bytes = n->disk.total,
            .free_bytes = n->disk.free,
            .writable_bytes = n->disk.writable,
            .high_percent = n->disk.high_percent};
    }
}

/* Completes a row that has "topic" and "partition". False: leave it out. */
typedef bool fill_row(json_t *row, const struct nodes *nodes, int32_t id,
                      struct wire_str topic, const partition_impact *p);

/* Returns NULL if the broker gives no result. */
static json_t *query(const struct cli *cli, const struct nodes *nodes,
                     int32_t id, fill_row *fill)
{
    const struct client_request call = {.cli = cli,
                                        .timeout_ms = NODE_CALL_MS,
                                        .api = API_DESCRIBE_BROKER_IMPACT};
    struct describe_broker_impact_request in = {.broker_id = id,
                                                .include_partitions = true};
    struct describe_broker_impact_response out;
    struct arena arena = {0};
    if (broker_api_support(&call) != API_IS_SERVED) {
        return NULL;
    }
    if (nodes->sizes != NULL) {
        add_disks(nodes, &arena, &in);
        add_sizes(nodes, &arena, &in);
    }
    bool ok = client_request(&call, &in, &arena, &out) &&
              out.error_code == KAFKA_NONE;
    json_t *rows = ok ? json_array() : NULL;
    for (int t = 0; ok && t < out.n_topics; t++) {
        for (int i = 0; i < out.topics[t].n_partitions; i++) {
            const partition_impact *p = &out.topics[t].partitions[i];
            json_t *row = json_pack("{s:o, s:i}", "topic",
                                    output_wire(out.topics[t].name),
                                    "partition", (int)p->partition_index);
            if (fill(row, nodes, id, out.topics[t].name, p)) {
                json_array_append(rows, row);
            }
            json_decref(row);
        }
    }
    arena_free(&arena);
    return rows;
}

/* ---- drains -------------------------------------------------------------- */
static bool fill_move(json_t *row, const struct nodes *nodes, int32_t id,
                      struct wire_str topic, const partition_impact *p)
{
    const json_t *move = nodes_move_of(nodes, topic, p->partition_index);
    bool stuck = p->move_obstacle.n >= 0;
    (void)id;
    json_object_set_new(row, "from", output_ids(p->replicas, p->n_replicas));
    json_object_set_new(
        row, "to",
        stuck ? json_null()
              : output_ids(p->target_replicas, p->n_target_replicas));
    json_object_set_new(row, "why",
                        stuck ? output_wire(p->move_obstacle) : json_null());
    if (move != NULL) {
        json_object_set(row, "state", json_object_get(move, "state"));
    }
    return true;
}

json_t *node_impact_moves(const struct cli *cli, const struct nodes *nodes,
                          int32_t id)
{
    json_t *rows = query(cli, nodes, id, fill_move);
    return rows != NULL ? rows : node_plan(nodes, id);
}

static bool fill_leader(json_t *row, const struct nodes *nodes, int32_t id,
                        struct wire_str topic, const partition_impact *p)
{
    bool stuck = p->next_leader_id < 0;
    (void)nodes;
    (void)topic;
    json_object_set_new(row, "from", json_integer(id));
    json_object_set_new(row, "to",
                        stuck ? json_null() : json_integer(p->next_leader_id));
    json_object_set_new(row, "why",
                        stuck
                            ? json_string(obstacle_texts[OBSTACLE_NO_SUCCESSOR])
                            : json_null());
    return p->is_leader;
}

json_t *node_impact_leaders(const struct cli *cli, const struct nodes *nodes,
                            int32_t id)
{
    json_t *rows = query(cli, nodes, id, fill_leader);
    return rows != NULL ? rows : node_plan_leaders(nodes, id);
}

/* ---- disks --------------------------------------------------------------- */
static bool fill_loss(json_t *row, const struct nodes *nodes, int32_t id,
                      struct wire_str topic, const partition_impact *p)
{
    (void)nodes;
    (void)id;
    (void)topic;
    if (p->disk_loss.n >= 0) {
        json_object_set_new(row, "why", output_wire(p->disk_loss));
    }
    return p->disk_loss.n >= 0;
}

enum disk_loss node_impact_estimate_loss(
    const struct nodes *nodes, const struct metadata_response_partition *p,
    int32_t id)
{
    int others = 0;
    for (int k = 0; p->leader_id >= 0 && k < p->n_isr_nodes; k++) {
        const struct node *n = nodes_find(nodes, p->isr_nodes[k]);
        others += n != NULL && n->up && n->id != id;
    }
    return nodes_among(p->replica_nodes, p->n_replica_nodes, id)
               ? disk_loss_of(p->n_replica_nodes, others)
               : DISK_LOSS_NONE;
}

static json_t *estimate_losses(const struct nodes *nodes, int32_t id)
{
    const struct metadata_response *m = &nodes->metadata;
    json_t *rows = json_array();
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            enum disk_loss loss = node_impact_estimate_loss(nodes, p, id);
            if (loss != DISK_LOSS_NONE) {
                json_array_append_new(
                    rows, json_pack("{s:o, s:i, s:s}", "topic",
                                    output_wire(m->topics[t].name), "partition",
                                    (int)p->partition_index, "why",
                                    disk_loss_texts[loss]));
            }
        }
    }
    return rows;
}

json_t *node_impact_disk_loss(const struct cli *cli, const struct nodes *nodes,
                              int32_t id)
{
    json_t *rows = query(cli, nodes, id, fill_loss);
    return rows != NULL ? rows : estimate_losses(nodes, id);
}
