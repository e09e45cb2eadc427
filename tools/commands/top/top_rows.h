/* The rows of `flotilla top`, from two samples of the brokers' statistics. A
 * client or topic has one row, summed over all brokers. Pure. */
#ifndef TOOLS_COMMANDS_TOP_TOP_ROWS_H
#define TOOLS_COMMANDS_TOP_TOP_ROWS_H

#include <jansson.h>

#include "tools/query/statistics.h"

enum top_view { TOP_CLIENTS, TOP_TOPICS, TOP_BROKERS };
enum top_order { TOP_BYTES, TOP_IN, TOP_OUT, TOP_REQUESTS, TOP_THROTTLED };

/* Returns the `limit` busiest rows, without idle clients and topics. Values are
 * per second, or totals since each broker's start if `before` is NULL. */
json_t *top_rows(const struct statistics *before,
                 const struct statistics *after, enum top_view view,
                 enum top_order order, size_t limit);

#endif
