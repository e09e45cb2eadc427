/* A page of metrics in Prometheus' text format, version 0.0.4. */
#ifndef MONITORING_PAGE_H
#define MONITORING_PAGE_H

#include "base/buffer.h"
#include "monitoring/metrics.h"

struct page {
    const struct metric *metric; /* the metric being written */
    struct buffer text;
};
/* Appends a metric's HELP and TYPE lines, and all its samples. */
void page_add(struct page *page, const struct metric *metric,
              const struct broker_stats *stats);

/* Makes user-chosen text valid as a label value: NUL and invalid UTF-8 become
 * escapes such as "\xff". Free the result with mem_free. */
char *page_label(const char *text, size_t n);

/* For a metric's `collect` callback: appends one sample. The variadic arguments
 * are its label values, in order. */
void page_count(struct page *page, uint64_t value, ...);
void page_number(struct page *page, double value, ...);
void page_histogram(struct page *page, const struct histogram *value, ...);

#endif
