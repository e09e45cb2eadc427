/* The current values of the client limits, for the metrics. */
#ifndef NET_WIRE_CLIENT_LIMIT_STATS_H
#define NET_WIRE_CLIENT_LIMIT_STATS_H

#include <stdbool.h>

#include "net/wire/client_limits.h"

struct client_limit_stats {
    bool known;                   /* false until the broker serves clients */
    int64_t value[CLIENT_LIMITS]; /* negative: the limit is not in effect */
    uint64_t rejections[CLIENT_LIMITS];
};
struct broker_shard;
/* Call on the thread of shard 0, which is `first`. */
void client_limit_stats_read(const struct broker_shard *first,
                             struct client_limit_stats *out);

#endif
