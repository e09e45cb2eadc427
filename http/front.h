/* Adds the HTTP listener (http.listener) to a broker's Kafka front. Shard 0
 * accepts connections and spreads them over the shards.
 *
 * Invariant: the listener opens after the Kafka listeners, and a shard reports
 * that it is closed only when all of its calls are freed. */
#ifndef HTTP_FRONT_H
#define HTTP_FRONT_H

#include "broker/front.h"
#include "http/server/stats.h"

/* For broker_start, in place of net_front. */
struct broker_front http_front(void);

/* On shard 0. False: the broker has no HTTP listener. */
bool http_front_url(const struct broker *b, char *url, size_t size);
/* On the given shard, which is open. */
void http_front_add_stats(const struct broker_shard *s, struct http_stats *sum);

#endif
