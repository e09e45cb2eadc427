#include "raft/group/long_link.h"

#include "raft/group/group_impl.h"
#include "raft/limits.h"

uint32_t long_link_ms(const struct group *g, node_id node)
{
    const struct transport *t = g->host->options.transport;

    return t == NULL ? 0 : transport_long_link_ms(t, node);
}

uint32_t long_link_farthest_ms(const struct group *g)
{
    uint32_t farthest = 0;

    for (int i = 0; i < g->n_peers; i++) {
        uint32_t ms = long_link_ms(g, g->peers[i].node);

        farthest = ms > farthest ? ms : farthest;
    }
    return farthest;
}

uint64_t long_link_bytes(const struct group *g)
{
    uint64_t bytes = long_link_farthest_ms(g) * LIMIT_LONG_LINK_BYTES_PER_MS;

    return bytes < LIMIT_LONG_LINK_BYTES ? bytes : LIMIT_LONG_LINK_BYTES;
}
