#include "tools/commands/cluster/unreachable_brokers.h"

#include "broker/cluster_health.h"
#include "tools/commands/partition/move_state.h"
#include "tools/query/nodes.h"

static json_t *find(const struct cli *cli, const struct rd_kafka_metadata *m)
{
    json_t *ids = json_array();
    if (m->broker_cnt < 2 || nodes_have_controller(cli)) {
        return ids;
    }
    for (int i = 0; i < m->broker_cnt; i++) {
        char address[ADDRESS_TEXT_SIZE];
        address_write(m->brokers[i].host, m->brokers[i].port, address);
        if (nodes_is_silent(cli, address)) {
            json_array_append_new(ids, json_integer(m->brokers[i].id));
        }
    }
    return ids;
}

static bool is_silent(const void *ids, node_id node)
{
    return move_state_has(ids, node);
}

json_t *unreachable_brokers_remove(const struct cli *cli,
                                   const struct rd_kafka_metadata *m)
{
    json_t *ids = find(cli, m);
    for (int t = 0; t < m->topic_cnt; t++) {
        for (int i = 0; i < m->topics[t].partition_cnt; i++) {
            struct rd_kafka_metadata_partition *p = &m->topics[t].partitions[i];
            struct partition_facts f = {p->leader, p->replica_cnt, p->isr_cnt,
                                        p->replicas, p->isrs};
            partition_facts_exclude(&f, is_silent, ids);
            p->leader = f.leader;
            p->isr_cnt = f.n_isr;
        }
    }
    return ids;
}

json_t *unreachable_brokers_report(const struct cli *cli,
                                   const struct rd_kafka_metadata *m)
{
    json_t *ids = unreachable_brokers_remove(cli, m);
    nodes_warn_of_silent(cli, (int)json_array_size(ids), m->broker_cnt);
    return ids;
}
