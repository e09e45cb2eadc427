/* Collects the consumer groups of all brokers and their committed offsets with
 * Kafka requests, as kafka_exporter does. Runs on one shard. */
#ifndef MONITORING_CLUSTER_GROUPS_H
#define MONITORING_CLUSTER_GROUPS_H

#include "monitoring/lag.h"

/* Adds them to `lags`, and calls `done` within `timeout_ms`. What is missing
 * then counts in lags->left_out. */
void cluster_groups_query(struct lags *lags, struct broker_shard *s,
                          uint32_t timeout_ms, void (*done)(void *arg),
                          void *arg);

#endif
