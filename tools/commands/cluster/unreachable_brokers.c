#include "tools/commands/cluster/unreachable_brokers.h"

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

static void take_out(struct rd_kafka_metadata_partition *p, const json_t *ids)
{
    int n = 0, n_silent = 0;
    for (int i = 0; i < p->replica_cnt; i++) {
        n_silent += move_state_has(ids, p->replicas[i]);
    }
    for (int i = 0; i < p->isr_cnt; i++) {
        if (!move_state_has(ids, p->isrs[i])) {
            p->isrs[n++] = p->isrs[i];
        }
    }
    p->isr_cnt = n;
    if (move_state_has(ids, p->leader) || 2 * n_silent >= p->replica_cnt) {
        p->leader = -1;
    }
}

json_t *unreachable_brokers_remove(const struct cli *cli,
                                   const struct rd_kafka_metadata *m)
{
    json_t *ids = find(cli, m);
    for (int t = 0; t < m->topic_cnt; t++) {
        for (int i = 0; i < m->topics[t].partition_cnt; i++) {
            take_out(&m->topics[t].partitions[i], ids);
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
