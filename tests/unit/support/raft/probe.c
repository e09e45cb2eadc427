#include "tests/unit/support/raft/probe.h"

#include "raft/group/group_impl.h"
#include "raft/peer/transport_impl.h"

log_index group_settled_index(const struct group *g)
{
    return (log_index){g->settled};
}

const char *transport_listen_address(const struct transport *transport)
{
    return transport->listener != NULL
               ? env_listener_address(transport->listener)
               : "";
}

void transport_remove_peer(struct transport *transport, node_id node)
{
    struct peer *peer = peer_find(transport, node);
    if (peer != NULL)
        peer_free(peer);
}

const char *transport_refusal(const struct transport *transport, node_id node)
{
    const struct peer *peer = peer_find(transport, node);
    return peer != NULL ? peer->why : "";
}
