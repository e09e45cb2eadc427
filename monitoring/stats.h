/* A broker's statistics at one moment, summed over its shards. */
#ifndef MONITORING_STATS_H
#define MONITORING_STATS_H

#include "base/env/disk_space.h"
#include "base/env/env.h"
#include "broker/cluster_health.h"
#include "broker/health.h"
#include "broker/peers/fitness.h"
#include "broker/self_check.h"
#include "config/listeners.h"
#include "http/server/stats.h"
#include "metadata/limits.h"
#include "monitoring/features/io_metrics.h"
#include "monitoring/lag.h"
#include "monitoring/link_stats.h"
#include "monitoring/partitions.h"
#include "monitoring/topics.h"
#include "net/wire/client_limit_stats.h"
#include "net/wire/stats.h"
#include "partition/stats.h"
#include "partition/storage/removal/kept_files.h"
#include "raft/host/stats.h"
#include "registry/service/service.h"
#include "registry/validate/validator.h"

struct broker_stats {
    const char *version, *commit;
    int64_t started_ms; /* wall clock */
    struct health health;
    node_id node;
    bool is_controller;
    int64_t backup_ms; /* when the newest backup finished; 0: never */
    int64_t clock_offset_ms, expiry_delay_ms; /* from the cluster time */
    uint32_t brokers, brokers_up; /* both count only registered brokers */
    struct unfit_broker {
        node_id node;
        struct fitness fitness;
    } unfit[LIMIT_BROKERS];
    int n_unfit;
    struct net_stats *net;
    struct client_limit_stats client_limits;
    struct http_stats http;
    struct self_check *self_check; /* NULL: none */
    struct raft_stats raft;
    struct partition_shard_stats partitions;
    struct topics topics;
    struct exported_partitions exported;
    struct lags lags;
    struct link_stats links;
    struct tier_stats tier;
    bool has_registry;
    struct registry_status registry;
    struct validator_stats validation;
    struct health_walk cluster;
    struct arena arena; /* holds the allocations of `cluster` */
    /* Size and free space of the file system that stores the data. */
    uint64_t disk_bytes, disk_available;
    uint32_t offline_dirs;
    struct disk_copy_stats copies; /* of all data directories */
    struct device_stats devices;
    struct kept_totals kept;
    struct erasure_health erasure;
    struct env_usage process;
};
struct broker_stats *broker_stats_new(void);
void broker_stats_free(struct broker_stats *stats);

#endif
