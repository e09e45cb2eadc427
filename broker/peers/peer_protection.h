/* Derives the security settings of peer connections from the configuration. */
#ifndef BROKER_PEERS_PEER_PROTECTION_H
#define BROKER_PEERS_PEER_PROTECTION_H

#include "config/keys.h"
#include "raft/peer/peer_security.h"

/* `c` must be validated, and must outlive the result. */
struct peer_security peer_protection_of(const struct broker_config *c);

#endif
