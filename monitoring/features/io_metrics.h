/* The metrics of the devices' schedulers, for metrics.c's table. A device is
 * named by its first data directory. */
#ifndef MONITORING_FEATURES_IO_METRICS_H
#define MONITORING_FEATURES_IO_METRICS_H

#include "base/env/scheduler/io_scheduler.h"
#include "base/limits.h"
#include "broker/disk/data_dirs.h"

struct broker_stats;
struct page;

struct device_stats {
    int n;
    const char *paths[LIMIT_DATA_DIRS];
    struct io_stats io[LIMIT_DATA_DIRS];
};
void device_stats_gather(struct data_dirs *dirs, struct device_stats *out);

/* On the admin port's thread. */
void io_metric_bytes(struct page *p, const struct broker_stats *n);
void io_metric_steps(struct page *p, const struct broker_stats *n);
void io_metric_waits(struct page *p, const struct broker_stats *n);
void io_metric_window(struct page *p, const struct broker_stats *n);

#endif
