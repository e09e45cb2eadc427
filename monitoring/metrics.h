/* The table of metrics: names, types, labels, help texts, and the functions
 * that supply the values. The metrics pages, the dashboard and the alerts are
 * built from it. */
#ifndef MONITORING_METRICS_H
#define MONITORING_METRICS_H

#include "monitoring/stats.h"

struct page;

enum metric_type {
    METRIC_COUNTER,  /* only grows, from 0 at the start of the process */
    METRIC_GAUGE,    /* a current value */
    METRIC_HISTOGRAM /* a distribution of durations, in seconds */
};
#define METRIC_LABELS_MAX 3
struct metric {
    const char *name;
    enum metric_type type;
    const char *labels[METRIC_LABELS_MAX]; /* unused entries are NULL */
    /* How to aggregate across brokers: "sum", "max", or NULL for not at all. */
    const char *across;
    const char *panel; /* the dashboard panel's title; NULL: no panel */
    const char *help;
    void (*collect)(struct page *page, const struct broker_stats *n);
};
extern const struct metric metrics[];
extern const int n_metrics;
/* Metrics with kafka_exporter's names, for dashboards and autoscalers that
 * expect them. They cover the partitions that this broker leads and the groups
 * that it coordinates. */
extern const struct metric exporter_metrics[];
extern const int n_exporter_metrics;

#endif
