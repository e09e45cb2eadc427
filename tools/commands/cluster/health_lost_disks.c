#include "tools/commands/cluster/health_lost_disks.h"

#include "tools/cli/row.h"
#include "tools/commands/node/node_impact.h"
#include "tools/commands/partition/move_state.h"
#include "tools/commands/partition/surviving_replicas.h"

static bool needs_empty_brokers(const struct metadata_response_partition *p,
                                int32_t node, const json_t *empty)
{
    bool has_node = false;
    int others = 0;
    for (int i = 0; i < p->n_replica_nodes; i++) {
        has_node |= p->replica_nodes[i] == node;
        others += p->replica_nodes[i] != node &&
                  !move_state_has(empty, p->replica_nodes[i]);
    }
    return has_node &&
           disk_loss_of(p->n_replica_nodes, others) != DISK_LOSS_NONE;
}

bool lost_disk_is_needed(const struct health_check *check, int32_t node,
                         const json_t *empty)
{
    const struct metadata_response *m = check->metadata;
    struct nodes nodes;
    /* For a few seconds after `cluster force-recover`, the cluster counts the
     * replicas of empty brokers as in sync. */
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            if (needs_empty_brokers(&m->topics[t].partitions[i], node, empty)) {
                return true;
            }
        }
    }
    if (!nodes_query(check->cli, check->timeout_ms, &nodes)) {
        return false;
    }
    json_t *rows = node_impact_disk_loss(check->cli, &nodes, node);
    bool needed = json_array_size(rows) > 0;
    json_decref(rows);
    nodes_free(&nodes);
    return needed;
}

/* The partitions without an in-sync majority. Metadata can still name a leader
 * for them. */
static json_t *suspects(const struct metadata_response *m)
{
    json_t *rows = json_array();
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            if (p->leader_id < 0 || 2 * p->n_isr_nodes <= p->n_replica_nodes) {
                json_array_append_new(
                    rows,
                    json_pack("{s:s, s:i, s:i}", "topic", m->topics[t].name.p,
                              "partition", p->partition_index, "replicas",
                              p->n_replica_nodes));
            }
        }
    }
    return rows;
}

struct lost_topics lost_topics_find(const struct health_check *check)
{
    struct lost_topics found = {json_array(), json_array()};
    json_t *rows = suspects(check->metadata), *row;
    size_t i;
    if (json_array_size(rows) > 0) {
        survivors_add_losses(check->cli, rows);
    }
    json_array_foreach(rows, i, row)
    {
        json_int_t lost = row_integer(row, "lost_replicas");
        json_int_t replicas = row_integer(row, "replicas");
        json_t *topic = json_object_get(row, "topic");
        json_t *names = lost < replicas ? found.recoverable : found.gone;
        json_t *last = json_array_get(names, json_array_size(names) - 1);
        if (lost > 0 && 2 * lost >= replicas &&
            !row_is(row, "state", "has a leader") && !json_equal(last, topic)) {
            json_array_append(names, topic);
        }
    }
    json_decref(rows);
    return found;
}
