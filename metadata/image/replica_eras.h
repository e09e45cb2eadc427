/* Which replica ids this copy of the metadata has issued.
 *
 * Ids are divided into ranges called eras. Each forced recovery starts a new
 * era, because the lost majority may have issued more ids of the current one.
 * Pure; any shard, on its own image. */
#ifndef METADATA_IMAGE_REPLICA_ERAS_H
#define METADATA_IMAGE_REPLICA_ERAS_H

#include "metadata/image/image.h"

#define REPLICA_ERAS_KEPT 8

/* The first id that each of the latest finished eras did not issue, or 0. Eras
 * that ended before LEVEL_REPLICA_ERAS are unknown. */
struct replica_eras {
    replica_id ends[REPLICA_ERAS_KEPT];
};

/* Whether `id` was issued in the era whose next id is `next`. */
bool replica_was_given(replica_id next, replica_id id);
/* The first id of the era after that of `next`. */
replica_id replica_next_era(replica_id next);

void replica_eras_end(struct replica_eras *eras, replica_id next);
/* Whether `id` is known to have been issued in a finished era. */
bool image_gave_in_earlier_era(const struct image *image, replica_id id);

#endif
