/* Samples the quality of a shard's connections, without extra traffic.
 *
 * A peer pings on each of its connections. If it is paused or overloaded, all
 * of them go silent together, but a lost packet holds up only one. So the
 * measure is a connection's lag: for how long its next ping has been overdue
 * while the peer was heard on others. */
#ifndef RAFT_PEER_LINK_SAMPLE_H
#define RAFT_PEER_LINK_SAMPLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/types.h"

struct transport;

struct link_sample {
    node_id node;
    bool refused; /* the last attempt to connect was */
    uint32_t main_lag_ms, bulk_lag_ms;
    uint64_t bytes; /* in both directions, since the previous sample */
};

/* Fills in at most `max` samples, one for each peer that the metadata names,
 * and returns their number. */
int transport_sample_links(struct transport *t, struct link_sample *out,
                           int max);
/* Replaces the connections to this peer on which a ping has long been
 * unanswered, so that their calls fail. A slow connection looks the same, so
 * the caller must know that the link is broken. */
void transport_redial_stuck(struct transport *t, node_id node);

#endif
