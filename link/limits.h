/* The bounds of cluster links, each with its reason. */
#ifndef LINK_LIMITS_H
#define LINK_LIMITS_H

#include "client/limits.h"

/* The most partitions in one request for leaders, epochs or offsets: about a
 * millisecond of work. */
#define LIMIT_LOOKUP_PARTITIONS 2048
/* The most Fetch responses that one mirror partition holds: one is appended
 * while the next waits. */
#define LIMIT_PARTITION_COPIES 2
/* The most partition warnings logged per minute, link and shard. The link's
 * status still shows every problem. */
#define LIMIT_LINK_LOG_LINES 20

#endif
