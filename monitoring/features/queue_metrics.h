/* The value functions of the share group metrics in metrics.c's table. Totals
 * are omitted unless every partition reported, because a partial sum would look
 * like a counter reset. Runs on the admin port's thread. */
#ifndef MONITORING_FEATURES_QUEUE_METRICS_H
#define MONITORING_FEATURES_QUEUE_METRICS_H

#include "monitoring/page.h"

void queue_metric_backlog(struct page *p, const struct broker_stats *n);
void queue_metric_age(struct page *p, const struct broker_stats *n);
void queue_metric_states(struct page *p, const struct broker_stats *n);
void queue_metric_outcomes(struct page *p, const struct broker_stats *n);
void queue_metric_redeliveries(struct page *p, const struct broker_stats *n);
void queue_metric_invalid_times(struct page *p, const struct broker_stats *n);
void queue_metric_limits(struct page *p, const struct broker_stats *n);
void queue_metric_left_out(struct page *p, const struct broker_stats *n);

#endif
