/* The one table of what is measured: names, types, labels and help of the
 * metrics, and where each gets its values. Pages, dashboard and alerts are made
 * from it. */
#ifndef ADMIN_METRICS_H
#define ADMIN_METRICS_H

#include "admin/stats.h"

struct page;

enum metric_type {
    METRIC_COUNTER,  /* only grows, from 0 at the start of the process */
    METRIC_GAUGE,    /* is as it is */
    METRIC_HISTOGRAM /* of seconds */
};
#define METRIC_LABELS_MAX 3
struct metric {
    const char *name;
    enum metric_type type;
    const char *labels[METRIC_LABELS_MAX]; /* NULL: no more */
    /* "sum", "max": how those of all brokers become one; NULL: not at all */
    const char *across;
    const char *panel; /* its title on the dashboard; NULL: it is not there */
    const char *help;
    void (*tell)(struct page *page, const struct broker_stats *n);
};
extern const struct metric metrics[];
extern const int n_metrics;
/* The names of kafka_exporter, for dashboards and scalers that know these: of
 * each partition led here and each group coordinated here. */
extern const struct metric exporter_metrics[];
extern const int n_exporter_metrics;

#endif
