/* Brokers that are to lose what they have: their leaderships, their replicas
 * too, or all and their place in the cluster. It is their dynamic configuration
 * that says so: `broker.drain`, and Kafka's `cordoned.log.dirs` where they are
 * only to get nothing new. */
#ifndef METADATA_PLACEMENT_DRAIN_H
#define METADATA_PLACEMENT_DRAIN_H

#include "metadata/image/image.h"

extern const char DRAIN_KEY[], DRAIN_UNTIL_KEY[], CORDON_KEY[];

enum drain {
    DRAIN_NONE,
    DRAIN_LEADERS,  /* it leads nothing, where another replica can */
    DRAIN_REPLICAS, /* and its replicas go to other brokers */
    DRAIN_REMOVE    /* and it is unregistered once it has none, and is down */
};
/* A value of DRAIN_KEY; NULL: not set. */
enum drain drain_read(const char *value);
/* The way back. */
const char *drain_name(enum drain drain);
enum drain image_drain(const struct image *image, node_id node);
/* This data directory of the broker gets no new replicas. */
bool image_dir_is_cordoned(const struct image *image, node_id node,
                           const char *path);
/* No replicas are placed there any more: all its directories are cordoned, or
 * it is a dedicated controller. */
bool image_is_cordoned(const struct image *image, node_id node);
/* It was taken out of the cluster, and may not come back by itself. */
bool image_is_removed(const struct image *image, node_id node);

struct decide;
/* Of the metadata leader, whenever something may have changed: the moves that
 * begin now, LIMIT_DRAIN_MOVES of them under way at most, and the brokers that
 * are done with. Replicas leave dead brokers too (decide_is_dead), which keep
 * their place in the cluster. A drain whose time is over is taken back first;
 * a removal has no such time. Pure, like all decisions (decide.h). */
void decide_drains(struct decide *d);

#endif
