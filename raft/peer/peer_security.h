/* How peer connections are protected, beyond transport_options.tls.
 *
 * Kafka configures the connections between brokers and those to controllers
 * separately, and its dedicated controllers often have neither certificates nor
 * passwords. A connection to a dedicated controller has only the controllers'
 * protection, and therefore carries only metadata, never records. */
#ifndef RAFT_PEER_PEER_SECURITY_H
#define RAFT_PEER_PEER_SECURITY_H

#include "raft/peer/peer_login.h"

/* All zero: no passwords, and every peer is treated as a broker. */
struct peer_security {
    struct peer_secret secrets[PEER_CLASSES];
    bool is_controller; /* this node is a dedicated controller */
    /* `has_controllers`: this node is a broker, and its connections to
     * controllers are protected differently. `controllers_tls`: they use
     * TLS. */
    bool has_controllers, controllers_tls;
    bool any_host; /* certificates need not name the peer's host */
    /* Decides whether a certificate whose subject differs from ours belongs to
     * a broker. Called on any shard's thread. If NULL, every trusted
     * certificate counts as a broker's. */
    bool (*is_broker)(const void *arg, const char *subject);
    const void *arg;
};

#endif
