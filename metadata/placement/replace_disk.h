/* A broker that lost its disk and returns with an empty one. It keeps its node
 * id, its old replicas are declared lost, and new ones replace them. The
 * operator must allow this, because a disk that is merely unmounted still has
 * all its data: `broker.disk.replace` allows it once for one broker, or
 * permanently where no partition needs the old disk. */
#ifndef METADATA_PLACEMENT_REPLACE_DISK_H
#define METADATA_PLACEMENT_REPLACE_DISK_H

#include "metadata/image/image.h"

extern const char REPLACE_KEY[];

/* What was on a disk that was given up: who has this replica's id never gets it
 * back, for ids only grow, and the one of the broker's newest disk is greater.
 */
bool image_is_lost(const struct image *image,
                   const struct group_replica *replica);

/* The partition's replica on this broker is one of those. */
bool image_has_lost(const struct image *image, const struct partition_id *id,
                    node_id node);
/* Some partition has a replica on this broker, or may have got one there: also
 * when the broker was unregistered since. */
bool image_has_replica_on(const struct image *image, node_id node);
/* It only gets new replicas for lost ones: no brokers change. */
bool image_is_restoring(const struct image *image,
                        const struct image_move *move);

struct decide;
/* A broker that the cluster knows, or knew, asks to be let in with an empty
 * directory. */
void decide_replace(struct decide *d, const struct image_broker *new);
struct buffer;
/* The broker is there with its disk: nobody else comes in its place any more,
 * though that was allowed once. */
void replace_is_over(const struct image *image, node_id node,
                     struct buffer *records);
/* Of the metadata leader, whenever something may have changed: new replicas
 * for those that were lost, where their partition still has a majority. Pure.
 */
void decide_restore(struct decide *d);

#endif
