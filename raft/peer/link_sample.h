/* Samples the quality of a shard's connections from their pings. Delay alone
 * does not prove a bad link, because an overloaded broker at either end also
 * causes delay. */
#ifndef RAFT_PEER_LINK_SAMPLE_H
#define RAFT_PEER_LINK_SAMPLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/types.h"

struct transport;

struct link_sample {
    node_id node;
    bool refused; /* the last connection attempt was refused */
    /* The peer has been silent for so long that other brokers may consider it
     * down. */
    bool quiet;
    /* For how long the peer's ping on the main lane has been overdue while the
     * peer was heard on other connections. */
    uint32_t lag_ms;
    /* For how long this broker's ping on the main lane has been unanswered
     * while the peer was heard. Raft messages queue for as long. */
    uint32_t delay_ms;
    uint32_t loss_ms; /* the round trip of a ping that TCP resent; 0: none */
    uint64_t bytes;   /* bytes sent and received since the previous sample */
    uint64_t sent;    /* of these */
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
