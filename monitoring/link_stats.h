/* Lag and state of the mirror partitions that this broker leads, summed by link
 * and topic, and their metrics. The rows are added on each shard in turn; one
 * thread at a time owns the structure. */
#ifndef MONITORING_LINK_STATS_H
#define MONITORING_LINK_STATS_H

#include "metadata/links/links.h"
#include "monitoring/topics.h"

struct broker_stats;
struct page;

enum mirror_health {
    MIRROR_HEALTH_MIRRORING,
    MIRROR_HEALTH_PAUSED,
    MIRROR_HEALTH_UNAVAILABLE,
    MIRROR_HEALTH_FAULTED,
    MIRROR_HEALTH_COUNT
};

struct mirror_row {
    /* The topic name, or TOPICS_OTHERS for the sum of the topics beyond
     * LIMIT_TOPIC_ROWS. */
    char topic[TOPIC_NAME_MAX + 1];
    int64_t lag_ms;
    uint64_t lag_records, skipped_offsets;
    bool lag_unknown; /* the lag of at least one partition is unknown */
    UT_hash_handle hh;
};

struct link_row {
    char name[LIMIT_LINK_NAME + 1];
    uint64_t partitions[MIRROR_HEALTH_COUNT];
    int64_t sync_age_ms;        /* -1: this broker does not sync the link */
    struct mirror_row *mirrors; /* uthash, by topic */
};

/* A zeroed struct is empty. */
struct link_stats {
    struct link_row links[LIMIT_LINKS];
    int n_links;
    uint32_t n_mirrors;
};

/* Adds a row for each cluster link. Call on shard 0, before link_stats_add. */
void link_stats_begin(struct link_stats *stats, struct broker_shard *s);
/* Adds some of the shard's partitions. True when all have been added. */
bool link_stats_add(struct link_stats *stats, const struct broker_shard *s,
                    struct topics_place *at);
void link_stats_free(struct link_stats *stats);

void link_metric_lag_records(struct page *p, const struct broker_stats *n);
void link_metric_lag_seconds(struct page *p, const struct broker_stats *n);
void link_metric_skipped(struct page *p, const struct broker_stats *n);
void link_metric_partitions(struct page *p, const struct broker_stats *n);
void link_metric_sync_age(struct page *p, const struct broker_stats *n);

#endif
