#include "tools/commands/cluster/unreachable_brokers.h"

#include "broker/cluster_health.h"
#include "tools/commands/partition/move_state.h"
#include "tools/query/nodes.h"

static json_t *find(const struct cli *cli, const struct metadata_response *m)
{
    json_t *ids = json_array();
    if (m->n_brokers < 2 || nodes_have_controller(cli)) {
        return ids;
    }
    for (int i = 0; i < m->n_brokers; i++) {
        char address[ADDRESS_TEXT_SIZE];
        address_write_wire(m->brokers[i].host, m->brokers[i].port, address);
        if (nodes_is_silent(cli, address)) {
            json_array_append_new(ids, json_integer(m->brokers[i].node_id));
        }
    }
    return ids;
}

static bool is_silent(const void *ids, node_id node)
{
    return move_state_has(ids, node);
}

json_t *unreachable_brokers_remove(const struct cli *cli,
                                   const struct metadata_response *m)
{
    json_t *ids = find(cli, m);
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            struct metadata_response_partition *p = &m->topics[t].partitions[i];
            struct partition_facts f = {p->leader_id, p->n_replica_nodes,
                                        p->n_isr_nodes, p->replica_nodes,
                                        p->isr_nodes};
            partition_facts_exclude(&f, is_silent, ids);
            p->leader_id = f.leader;
            p->n_isr_nodes = f.n_isr;
        }
    }
    return ids;
}

json_t *unreachable_brokers_report(const struct cli *cli,
                                   const struct metadata_response *m)
{
    json_t *ids = unreachable_brokers_remove(cli, m);
    nodes_warn_of_silent(cli, (int)json_array_size(ids), m->n_brokers);
    return ids;
}
