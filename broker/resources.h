/* Fits a broker's limits to the resources of its machine or container: the
 * number of shards, memory, and file descriptors. A key that the operator has
 * set is never changed. */
#ifndef BROKER_RESOURCES_H
#define BROKER_RESOURCES_H

#include "base/env/loop/stream_limit.h"
#include "config/keys.h"

/* Connections beyond the limits, which only the admin tool may use. */
#define RESOURCES_ADMIN_STREAMS 32

struct machine {
    unsigned processors;
    uint64_t memory, descriptors, page_bytes;
};

/* Chooses the number of shards. The `shards` setting takes precedence. Without
 * it, uses `n_data`, the shard count of the existing data (0: no data), if
 * memory allows. The default is half the processors, but only as many as fit
 * without lowering the limits on what a client may send and request. */
unsigned resources_shards(const struct machine *m,
                          const struct broker_config *c, unsigned n_data);

/* Lowers the limits that the operator has not set until they fit the machine.
 * Warns if the limits still do not fit. */
void resources_fit(const struct machine *m, struct broker_config *c,
                   unsigned n_shards);

/* The part of resources_fit for the keys that a reload replaces. */
void resources_fit_dynamic(const struct machine *m, struct broker_config *c);

/* The maximum number of connections, including peers. */
struct stream_limit resources_streams(const struct machine *m,
                                      const struct broker_config *c,
                                      unsigned n_shards);

/* The per-address limit on peer listener connections that have not identified
 * themselves yet. The general connection limit does not cover that listener. */
uint32_t resources_strangers(uint64_t descriptors);
/* How many segments the WAL bypass of a shard may have open at once. */
uint32_t resources_bypass_files(const struct broker_config *config);

#endif
