/* Which brokers are down, and which are drained and should lead nothing.
 * Changes are passed on to every Raft group, which may then campaign, shrink
 * its ISR or stop quiescing. Safety depends on neither list.
 *
 * Invariant: a broker is listed as down at most once, and this broker never
 * is. Runs on the shard's thread. */
#ifndef RAFT_HOST_BROKER_STATUS_H
#define RAFT_HOST_BROKER_STATUS_H

#include "raft/group.h"

struct broker_status {
    node_id *down;
    uint32_t n_down, down_size;
    node_id *drained;
    int n_drained;
};

bool raft_host_is_down(const struct raft_host *host, node_id node);
/* Is this broker to lead nothing? */
bool raft_host_is_relieved(const struct raft_host *host, node_id node);
void broker_status_free(struct raft_host *host);

#endif
