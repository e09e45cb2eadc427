/* From the configuration to the protection of peer connections. */
#ifndef BROKER_PEERS_PEER_PROTECTION_H
#define BROKER_PEERS_PEER_PROTECTION_H

#include "config/keys.h"
#include "raft/peer/peer_security.h"

/* `c` is valid, and lives as long as the result is used. */
struct peer_security peer_protection_of(const struct broker_config *c);

#endif
