/* The client traffic of replicas that have left a shard, by topic. A topic's
 * counters include it, because Prometheus treats a falling counter as a
 * restart, and would count its whole remaining value as new traffic. */
#ifndef BROKER_SHARD_TRAFFIC_H
#define BROKER_SHARD_TRAFFIC_H

#include "broker/shard/shard.h"
#include "partition/stats.h"

/* This replica leaves the shard. Nothing is kept of a deleted topic. */
void past_traffic_add(struct broker_shard *s, const struct uuid *topic,
                      const struct partition *p);
/* NULL: no replica of the topic has left. */
const struct partition_traffic *past_traffic_of(const struct broker_shard *s,
                                                const struct uuid *topic);
/* The topic is deleted. */
void past_traffic_forget(struct broker_shard *s, const struct uuid *topic);
void past_traffic_free(struct broker_shard *s);

#endif
