/* The distance to a peer: the shortest recent round trip of a ping. Load and
 * queues only lengthen round trips, so a busy local network does not look like
 * a long link. The estimate stays while the peer is down. Pure. */
#ifndef RAFT_PEER_ROUND_TRIP_H
#define RAFT_PEER_ROUND_TRIP_H

#include <stdint.h>

struct round_trip {
    /* The shortest round trips of the current and the previous period; 0: no
     * sample. */
    uint32_t min_us[2];
    uint32_t n_samples; /* in this period */
};

void round_trip_add(struct round_trip *rt, uint32_t us);
/* Returns the round trip to a distant peer. Returns 0 on a local network, or
 * before the first sample. */
uint32_t round_trip_long_ms(const struct round_trip *rt);
/* How much longer this peer may be silent than a peer on the local network. */
uint32_t round_trip_extra_silence_ms(const struct round_trip *rt);

#endif
