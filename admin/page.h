/* A page of metrics in Prometheus' text format, version 0.0.4. */
#ifndef ADMIN_PAGE_H
#define ADMIN_PAGE_H

#include "admin/metrics.h"
#include "base/buffer.h"

struct page {
    const struct metric *metric; /* being told */
    struct buffer text;
};
/* Help and type of a metric, then everything that it tells. */
void page_add(struct page *page, const struct metric *metric,
              const struct broker_stats *stats);

/* Text that somebody chose as the value of a label: bytes that are no UTF-8,
 * and NUL, become "\xff". mem_free is the caller's. */
char *page_label(const char *text, size_t n);

/* For a metric's `tell`: its value, with one for each of its labels, in their
 * order. */
void tell_count(struct page *page, uint64_t value, ...);
void tell_number(struct page *page, double value, ...);
void tell_histogram(struct page *page, const struct histogram *value, ...);

#endif
