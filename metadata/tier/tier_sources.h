/* The topics of other clusters in whose folders a restored topic may have
 * objects. They are recorded when the topic is created, and never change. Pure.
 *
 * Encoded as a u32 count, followed by the topic ids. */
#ifndef METADATA_TIER_TIER_SOURCES_H
#define METADATA_TIER_TIER_SOURCES_H

#include <stdbool.h>

#include "base/types.h"

struct buffer;
struct reader;

/* Each restore of an attached topic adds one, until older objects expire. */
#define TIER_SOURCES_MAX 7

struct tier_sources {
    int n;
    struct uuid topics[TIER_SOURCES_MAX];
};

bool tier_sources_contain(const struct tier_sources *sources,
                          const struct uuid *topic);
/* Returns false if the topic is new and the set is full. */
bool tier_sources_add(struct tier_sources *sources, const struct uuid *topic);

void tier_sources_put(struct buffer *b, const struct tier_sources *sources);
struct tier_sources tier_sources_get(struct reader *r);

#endif
