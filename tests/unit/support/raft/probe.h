/* Access to Raft groups and transports that only tests need. */
#ifndef TESTS_UNIT_SUPPORT_RAFT_PROBE_H
#define TESTS_UNIT_SUPPORT_RAFT_PROBE_H

#include "raft/group.h"
#include "raft/peer/transport.h"

log_index group_settled_index(const struct group *group);
/* The actual listen address as "host:port", or "" when not listening. */
const char *transport_listen_address(const struct transport *transport);
/* Closes all connections to the peer, without calling peer_down. */
void transport_remove_peer(struct transport *transport, node_id node);
/* Why the latest attempt to connect to this broker failed, or "". */
const char *transport_refusal(const struct transport *transport, node_id node);

#endif
