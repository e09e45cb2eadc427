/* Serves the requests that routers forward (channel.h). Each channel gets an
 * inner connection with its client's identity, so the ordinary handlers
 * authorize and execute the requests, and never forward them again.
 *
 * Forwarded requests have their own memory budget. If they shared the budget of
 * client requests, two brokers that are full of requests for each other would
 * deadlock.
 *
 * Thread: one per shard; a channel always arrives on the same shard. */
#ifndef NET_ROUTE_FORWARDED_H
#define NET_ROUTE_FORWARDED_H

#include "broker/shard/shard.h"

/* `budget`: bytes of requests that may be in progress. */
struct forwarded *forwarded_new(struct broker_shard *shard, size_t budget);
/* Call after the shard's connections have been closed. */
void forwarded_free(struct forwarded *all);

#endif
