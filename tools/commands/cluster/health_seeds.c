#include "tools/commands/cluster/health_seeds.h"

#include "config/lone_broker.h"
#include "tools/query/nodes.h"

struct target {
    const struct cli *cli;
    char address[ADDRESS_TEXT_SIZE];
    int32_t node;
};

/* Whether the broker's setting has this value. Returns false if the broker does
 * not respond or denies the request. */
static bool has_value(const struct target *t, const char *key,
                      const char *value)
{
    struct wire_str own;
    return nodes_query_own_key(t->cli, t->address, t->node, key, &own) &&
           wire_str_is(own, value);
}

void seeds_check_health(const struct health_check *check)
{
    if (check->metadata->n_brokers != 1) {
        return;
    }
    const struct metadata_response_broker *broker = check->metadata->brokers;
    struct target t = {.cli = check->cli, .node = broker->node_id};
    address_write_wire(broker->host, broker->port, t.address);
    struct wire_str zookeeper;
    (void)nodes_query_own_key(t.cli, t.address, t.node, "zookeeper.connect",
                              &zookeeper);
    const char *warning = lone_broker_warning(
        zookeeper.n > 0, has_value(&t, "process.roles", "broker"));
    if (warning != NULL && has_value(&t, "seeds", "") &&
        has_value(&t, "controller.quorum.voters", "") &&
        has_value(&t, "controller.quorum.bootstrap.servers", "")) {
        health_warn(check, "%s", warning);
    }
}
