/* Reads the private state of a shard's connections. */
#ifndef TESTS_UNIT_NET_CONNECTIONS_PROBE_H
#define TESTS_UNIT_NET_CONNECTIONS_PROBE_H

#include "net/wire/connection_impl.h"

static inline unsigned connections_count(const struct connections *all)
{
    return all->n;
}

/* The bytes of buffered requests and responses, which count against
 * memory_max. */
static inline size_t connections_memory(const struct connections *all)
{
    return all->memory;
}

#endif
