/* Fits a broker's limits to the resources of its machine or container: the
 * number of shards, memory, and file descriptors. A key that the operator has
 * set is never changed. */
#ifndef BROKER_RESOURCES_H
#define BROKER_RESOURCES_H

#include "config/keys.h"

struct machine {
    unsigned processors;
    uint64_t memory, descriptors;
};

/* As configured (`shards`); else as many as the data has (0: none yet), as long
 * as their memory is there; else half of the processors, or as many as there is
 * memory for. */
unsigned resources_shards(const struct machine *m,
                          const struct broker_config *c, unsigned n_data);

/* Sets those keys that are not set so that what they bound fits. Warns where it
 * does not all the same. */
void resources_fit(const struct machine *m, struct broker_config *c,
                   unsigned n_shards);

/* Connections for which there is room, other brokers' among them. */
uint64_t resources_streams(const struct machine *m,
                           const struct broker_config *c, unsigned n_shards,
                           const char **why);

/* Of one address at the peer listener, which refuses nobody for lack of room:
 * connections that have not said who they are. */
uint32_t resources_strangers(uint64_t descriptors);
/* How many segments the WAL bypass of a shard may have open at once. */
uint32_t resources_bypass_files(const struct broker_config *config);

#endif
