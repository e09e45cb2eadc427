/* A shard's part of the cluster links: `shard->links`. The protocol layer
 * (net/front.c) opens, closes and frees it, on the shard's thread. */
#ifndef LINK_LINK_H
#define LINK_LINK_H

#include "broker/shard/shard.h"

struct link_shard {
    struct kafka_pool *pool;
    struct fetcher *fetcher; /* NULL once the shard is closing */
};

void link_shard_open(struct broker_shard *s);
/* Call when the shard's image, or the role of one of its partitions, has
 * changed. */
void link_shard_changed(struct broker_shard *s);
/* Stops all links, and calls back, perhaps at once, when their connections are
 * closed. No client may be created afterwards. */
void link_shard_close(struct broker_shard *s, void (*closed)(void *arg),
                      void *arg);
/* Call when the shard's partitions are closed, or if the broker never
 * started. */
void link_shard_free(struct broker_shard *s);

#endif
