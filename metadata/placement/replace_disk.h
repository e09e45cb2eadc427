/* A broker that lost its disk and returns with an empty one. It keeps its node
 * id, its old replicas are declared lost, and new ones replace them. The
 * operator must allow this, because a disk that is merely unmounted still has
 * all its data: `broker.disk.replace` allows it once for one broker, or
 * permanently where no partition needs the old disk. */
#ifndef METADATA_PLACEMENT_REPLACE_DISK_H
#define METADATA_PLACEMENT_REPLACE_DISK_H

#include "metadata/image/image.h"

extern const char REPLACE_KEY[];

/* Whether the replica was on a disk that has been replaced: its id is lower
 * than the id assigned with the broker's newest disk. A lost replica stays
 * lost. */
bool image_is_lost(const struct image *image,
                   const struct group_replica *replica);

/* Whether the partition's replica on this broker is lost. */
bool image_has_lost(const struct image *image, const struct partition_id *id,
                    node_id node);
/* Whether any partition has, or may have, a replica on this broker, even if it
 * was unregistered. */
bool image_has_replica_on(const struct image *image, node_id node);
/* Whether the move only replaces lost replicas, on the same brokers. */
bool image_is_restoring(const struct image *image,
                        const struct image_move *move);

/* What a partition would lose with the disk of one of its brokers. */
enum disk_loss {
    DISK_LOSS_NONE,
    DISK_LOSS_ONLY_REPLICA, /* all its records */
    DISK_LOSS_MAJORITY,     /* its leader, and possibly its newest records */
    DISK_LOSSES
};
extern const char *const disk_loss_texts[DISK_LOSSES]; /* NULL for NONE */
/* `others` counts the replicas on other brokers that the caller knows to be
 * available: on a broker that is up, not lost, and in sync if it can tell. */
enum disk_loss disk_loss_of(int replicas, int others);

struct decide;
/* Decides whether a current or former broker may join with an empty
 * directory. */
void decide_replace(struct decide *d, const struct image_broker *new);
struct buffer;
/* Writes the record that ends a one-time permission to replace the broker's
 * disk. Called when the broker is back. */
void replace_is_over(const struct image *image, node_id node,
                     struct buffer *records);
/* Called on the controller after any change. Replaces lost replicas in
 * partitions that still have a majority. Pure. */
void decide_restore(struct decide *d);

#endif
