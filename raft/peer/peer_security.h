/* How peer connections are protected, beyond transport_options.tls.
 *
 * Kafka configures the connections between brokers and those to controllers
 * separately, and its dedicated controllers often have neither certificates nor
 * passwords. A connection to one of them has only the controllers' protection,
 * and therefore carries only metadata, never records. */
#ifndef RAFT_PEER_PEER_SECURITY_H
#define RAFT_PEER_PEER_SECURITY_H

#include "raft/peer/peer_login.h"

/* All zero: no passwords, and every peer is treated as a broker. */
struct peer_security {
    struct peer_secret secrets[PEER_CLASSES];
    bool is_controller; /* this node is a dedicated controller */
    /* This is a broker, and PEER_CONTROLLERS has other protection: */
    bool has_controllers, controllers_tls;
    bool any_host; /* certificates need not name the peer's host */
    /* Whether a certificate with another subject than ours is a broker's; on
     * any shard's thread. NULL: every trusted certificate is. */
    bool (*is_broker)(const void *arg, const char *subject);
    const void *arg;
};

#endif
