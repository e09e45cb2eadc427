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

/* The number of shards: `shards` if it is set; else `n_data`, the number in the
 * existing data (0: none), if memory allows; else half the processors, limited
 * by memory. */
unsigned resources_shards(const struct machine *m,
                          const struct broker_config *c, unsigned n_data);

/* Lowers the unset keys so that their limits fit the machine. Warns if they
 * still do not. */
void resources_fit(const struct machine *m, struct broker_config *c,
                   unsigned n_shards);

/* The maximum number of connections, including peers. */
uint64_t resources_streams(const struct machine *m,
                           const struct broker_config *c, unsigned n_shards,
                           const char **why);

/* The limit of unidentified connections per address at the peer listener, to
 * which the connection limit does not apply. */
uint32_t resources_strangers(uint64_t descriptors);
/* How many segments the WAL bypass of a shard may have open at once. */
uint32_t resources_bypass_files(const struct broker_config *config);

#endif
