/* The client traffic of replicas that have left a shard, by topic. A topic's
 * counters include that traffic, because Prometheus treats a falling counter as
 * a restart, and would count its whole remaining value as new traffic. */
#ifndef BROKER_SHARD_TRAFFIC_H
#define BROKER_SHARD_TRAFFIC_H

#include "broker/shard/shard.h"
#include "partition/stats.h"

/* Saves the traffic of a replica that leaves the shard, unless its topic was
 * deleted. */
void past_traffic_add(struct broker_shard *s, const struct uuid *topic,
                      const struct partition *p);
/* The topic's saved traffic, or NULL if none of its replicas has left the
 * shard. */
const struct partition_traffic *past_traffic_of(const struct broker_shard *s,
                                                const struct uuid *topic);
/* Drops the saved traffic of a deleted topic. */
void past_traffic_forget(struct broker_shard *s, const struct uuid *topic);
void past_traffic_free(struct broker_shard *s);

#endif
