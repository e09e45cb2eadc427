#include "tools/commands/cluster/health_fitness.h"

#include "tools/client/client.h"
#include "tools/query/nodes.h"

void health_fitness_check(const struct health_check *check, json_t *reasons)
{
    char why[256];
    struct nodes nodes;
    if (!nodes_ask_brokers(check->cli, client_addresses(check->cli),
                           check->timeout_ms, &nodes, why, sizeof why)) {
        return;
    }
    nodes_ask_isolated(check->cli, &nodes);
    for (const struct node *n = nodes.list; n < nodes.list + nodes.n; n++) {
        const struct node_fitness *f = &n->fitness;
        if (f->faulty) {
            json_array_insert_new(
                reasons, 0,
                json_sprintf("broker %d is unfit to lead (%s): %s", (int)n->id,
                             f->cause, f->detail));
        } else if (f->cause[0] != '\0' && n->up) {
            health_warn(check, "Broker %d is unfit to lead (%s): %s.",
                        (int)n->id, f->cause, f->detail);
        }
    }
    nodes_free(&nodes);
}
