/* Draining moves a broker's leadership away, optionally its replicas too, and
 * can finally remove the broker. The dynamic key `broker.drain` controls it.
 * Kafka's `cordoned.log.dirs` only keeps new replicas away. */
#ifndef METADATA_PLACEMENT_DRAIN_H
#define METADATA_PLACEMENT_DRAIN_H

#include "metadata/image/image.h"

extern const char DRAIN_KEY[], DRAIN_UNTIL_KEY[], CORDON_KEY[];

enum drain {
    DRAIN_NONE,
    DRAIN_LEADERS,  /* the broker leads only where no other replica can */
    DRAIN_REPLICAS, /* as DRAIN_LEADERS, and replicas move to other brokers */
    DRAIN_REMOVE    /* as DRAIN_REPLICAS; unregisters once empty and down */
};
/* Parses a value of DRAIN_KEY. NULL means not set. */
enum drain drain_read(const char *value);
/* The inverse of drain_read. */
const char *drain_name(enum drain drain);
enum drain image_drain(const struct image *image, node_id node);
/* Whether the broker's data directory `path` is closed to new replicas. */
bool image_dir_is_cordoned(const struct image *image, node_id node,
                           const char *path);
/* Whether the broker gets no new replicas, because all its directories are
 * cordoned or it is a dedicated controller. */
bool image_is_cordoned(const struct image *image, node_id node);
/* Whether the broker was removed, and may not rejoin without the operator. */
bool image_is_removed(const struct image *image, node_id node);

struct decide;
/* Called on the controller after any change. Starts moves, within
 * LIMIT_MOVE_BYTES, and unregisters brokers whose removal is
 * complete. Also moves replicas off dead brokers (decide_is_dead), which stay
 * registered. Expired drains are ended first; a removal never expires. Pure,
 * like all decisions (decide.h). */
void decide_drains(struct decide *d);

#endif
