/* Reads the other brokers' clocks once a second, and sets the cluster time and
 * the expiry time of all shards (base/env/env_clock.h) as cluster_time.h
 * decides. Runs on shard 0.
 *
 * RPC_CLOCK has an empty request. The response, in network byte order: i64 the
 * machine's clock; u8 whether a majority disagrees with that clock; and since
 * release 0.6.0, u8 the kind of the trusted time and i64 that time. Later
 * releases may append to both. Release 0.4.0 and earlier reject the request,
 * and do not count towards a majority. */
#ifndef BROKER_CLOCK_CLOCK_MONITOR_H
#define BROKER_CLOCK_CLOCK_MONITOR_H

#include "base/types.h"

/* The peers may be lost for good, and the downtime may be real. */
#define CLOCK_PEER_WAIT_MS 3000

struct broker;

/* Call once all shards are open, before the first replica opens. */
void clock_monitor_start(struct broker *b);
/* Call when the list of brokers is current, before the first write. Returns
 * false while the time is a guess that a peer's clock could correct, for at
 * most CLOCK_PEER_WAIT_MS, and then calls `resume` with the broker. */
bool clock_monitor_await(struct broker *b, void (*resume)(void *arg));
/* Whether timestamps use a clock that the broker has been unable to check. */
bool clock_monitor_is_guess(const struct broker *b);
void clock_monitor_peer_changed(struct broker *b, node_id node, bool up);
/* Whether the broker reports that a majority disagrees with its clock. */
bool clock_monitor_is_wrong(const struct broker *b, node_id node);
/* Returns false while a write is in flight; then call it again. */
bool clock_monitor_stop(struct broker *b);
void clock_monitor_free(struct broker *b);

#endif
