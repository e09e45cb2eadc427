/* Sends clients away from a broker that is unfit (broker/peers/fitness.h). An
 * isolated broker may also be the only survivor, so it must stay reachable for
 * whatever no other broker can do. */
#ifndef NET_API_REDIRECT_H
#define NET_API_REDIRECT_H

#include "net/api/api.h"

/* The controller id to report in Metadata, where clients send admin requests.
 * Any broker accepts those, so an out-of-service controller is replaced by
 * another broker. */
node_id api_shown_controller(const struct request *rq);
/* Call before failing a request that any broker can serve. If this broker is
 * out of service or stale, the connection is closed after the response, because
 * the client would otherwise retry here. */
void api_send_client_elsewhere(struct request *rq);
/* Whether the client is the flotilla command, with which operators must be able
 * to inspect and recover a surviving broker. */
bool api_is_command_line(const struct request *rq);
/* Whether clients should get their next metadata from another broker than the
 * running broker `node`. May scan all partitions. */
bool api_avoids_broker(const struct request *rq, node_id node);
/* Whether Metadata for named topics omits such a broker, which it does only for
 * the flotilla command. librdkafka discards an omitted broker, but keeps it as
 * a group's coordinator, and then blocks in send_offsets_to_transaction. */
bool api_omits_broker(const struct request *rq, node_id node);
/* Whether such a response still lists the broker that went down last. For the
 * same reason, librdkafka is shown it for as long as a restart may take. */
bool api_awaits_broker(const struct request *rq, node_id node);
/* Whether a response without topics still lists that broker. librdkafka gets
 * one on each new connection, and then drops its requests to an omitted broker.
 * If that broker was only paused, a consumer can lose the request on which its
 * JoinGroup waits, and repeats it only after five minutes. */
bool api_awaits_paused_broker(const struct request *rq, node_id node);
/* Whether a demoted broker is running, even if its session has expired. */
bool api_reaches_demoted(const struct broker_shard *s, node_id node);
/* Call before a Metadata response for named topics. If clients should avoid
 * this broker, the connection is closed after the response. */
void api_end_stale_metadata(struct request *rq);
/* Whether this broker is out of service, and the client can go to another
 * broker. */
bool api_redirects(const struct request *rq);
/* Guesses the partition's leader while this broker is out of service and misses
 * elections; -1 if there is no candidate. A wrong guess only gives the client a
 * retriable error. */
node_id api_likely_leader(const struct broker_shard *s,
                          const struct image_partition *p);

#endif
