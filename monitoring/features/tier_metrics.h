/* The tiered storage metrics of metrics.c's table. They have no samples on a
 * broker with neither a store nor a tiered replica. */
#ifndef MONITORING_FEATURES_TIER_METRICS_H
#define MONITORING_FEATURES_TIER_METRICS_H

#include "broker/shard/shard.h"

struct broker_stats;
struct page;

/* Sums over the tiered replicas of a topic. Only leaders count in the sizes. */
struct tier_sums {
    uint64_t replicas, faulted;
    uint64_t remote_bytes, pending_bytes;
    uint64_t overdue_ms; /* the maximum */
    uint64_t unreadable;
};
/* On the shard of the replica. */
struct tier_sums tier_sums_of(const struct broker_shard *s,
                              const struct partition_id *id);
void tier_sums_add(struct tier_sums *to, struct tier_sums more);

struct tier_stats {
    const struct object_store *store; /* or NULL */
    bool store_works;
    int shared_generations;
};
/* On shard 0. */
struct tier_stats tier_stats_of(const struct broker_shard *s);

/* On the admin port's thread. */
void tier_metric_remote(struct page *p, const struct broker_stats *n);
void tier_metric_pending(struct page *p, const struct broker_stats *n);
void tier_metric_overdue(struct page *p, const struct broker_stats *n);
void tier_metric_faulted(struct page *p, const struct broker_stats *n);
void tier_metric_unreadable(struct page *p, const struct broker_stats *n);
void tier_metric_store_up(struct page *p, const struct broker_stats *n);
void tier_metric_shared(struct page *p, const struct broker_stats *n);
void tier_metric_requests(struct page *p, const struct broker_stats *n);
void tier_metric_failures(struct page *p, const struct broker_stats *n);
void tier_metric_bytes(struct page *p, const struct broker_stats *n);

#endif
