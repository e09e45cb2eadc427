#include "raft/host/broker_status.h"

#include <string.h>

#include "base/assert.h"
#include "raft/group/group_impl.h"

bool raft_host_is_down(const struct raft_host *host, node_id node)
{
    for (uint32_t i = 0; i < host->brokers.n_down; i++)
        if (host->brokers.down[i] == node)
            return true;
    return false;
}

void raft_host_peer_up(struct raft_host *host, node_id node)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < host->brokers.n_down; i++)
        if (host->brokers.down[i] != node)
            host->brokers.down[kept++] = host->brokers.down[i];
    host->brokers.n_down = kept;
    for (uint32_t i = 0; i < host->n_groups; i++)
        group_peer_back(host->groups[i], node);
}

bool raft_host_is_relieved(const struct raft_host *host, node_id node)
{
    for (int i = 0; i < host->brokers.n_drained; i++)
        if (host->brokers.drained[i] == node)
            return true;
    return false;
}

void raft_host_relieve(struct raft_host *host, const node_id *nodes, int n)
{
    size_t size = (size_t)n * sizeof *nodes;

    if (n == host->brokers.n_drained &&
        (n == 0 || memcmp(nodes, host->brokers.drained, size) == 0))
        return;
    mem_free(host->brokers.drained);
    host->brokers.drained = n == 0 ? NULL : mem_alloc(size);
    host->brokers.n_drained = n;
    if (n > 0)
        memcpy(host->brokers.drained, nodes, size);
    for (uint32_t i = 0; i < host->n_groups; i++)
        if (host->groups[i]->raft.state == RAFT_LEADER)
            rest_wake(host->groups[i]); /* another one may be preferred now */
}

/* Led by that broker, or never led and to be led by it first. */
static bool follows(const struct group *g, node_id node)
{
    const struct raft_member *first = group_preferred(g);

    return g->role.leader == node ||
           (g->role.leader < 0 && first != NULL && first->node == node);
}

void raft_host_peer_down(struct raft_host *host, node_id node)
{
    ASSERT(node >= 0 && node != host->options.node);
    if (raft_host_is_down(host, node))
        return;
    if (host->brokers.n_down == host->brokers.down_size) {
        host->brokers.down_size =
            host->brokers.down_size == 0 ? 8 : host->brokers.down_size * 2;
        host->brokers.down =
            mem_realloc(host->brokers.down,
                        host->brokers.down_size * sizeof *host->brokers.down);
    }
    host->brokers.down[host->brokers.n_down++] = node;
    for (uint32_t i = 0; i < host->n_groups; i++) {
        rest_peer_down(host->groups[i], node);
        in_sync_peer_down(host->groups[i], node);
        if (follows(host->groups[i], node))
            group_leader_gone(host->groups[i]);
    }
}

void broker_status_free(struct raft_host *host)
{
    mem_free(host->brokers.down);
    mem_free(host->brokers.drained);
}
