/* Sends clients away from a broker that is unfit (broker/peers/fitness.h). An
 * isolated broker may also be the only survivor, so it must stay reachable for
 * whatever no other broker can do. */
#ifndef NET_API_REDIRECT_H
#define NET_API_REDIRECT_H

#include "net/api/api.h"

/* api_controller_id for Metadata, where it tells clients where to send changes.
 * Any broker accepts them, so another replaces one that is out of service. */
node_id api_shown_controller(const struct request *rq);
/* Call it before failing a request that any broker can serve. Clients repeat
 * these on the same connection, so a broker that is out of service or stale
 * closes it after the response. */
void api_send_client_elsewhere(struct request *rq);
/* Whether Metadata for named topics should omit this running broker, so that
 * clients get their next metadata from another. It may scan all partitions. */
bool api_avoids_broker(const struct request *rq, node_id node);
/* Whether this broker is out of service, and the client can go to another. */
bool api_redirects(const struct request *rq);
/* A broker that is out of service misses elections. This is the broker that
 * should lead without it, or -1. If that is wrong, the client gets a retriable
 * error there. */
node_id api_likely_leader(const struct broker_shard *s,
                          const struct image_partition *p);

#endif
