/* Limits that grow with the distance between a Raft group's replicas. On a
 * local network they are the constants of raft/limits.h. Runs on the shard's
 * thread. */
#ifndef RAFT_GROUP_LONG_LINK_H
#define RAFT_GROUP_LONG_LINK_H

#include "raft/group.h"

/* The round-trip time to a broker, and to the farthest replica. Both are 0 on a
 * local network. */
uint32_t long_link_ms(const struct group *group, node_id node);
uint32_t long_link_farthest_ms(const struct group *group);
/* The bytes in flight that fill the link to the farthest replica; 0 if local.
 */
uint64_t long_link_bytes(const struct group *group);

#endif
