/* Copies records from source clusters into the mirror partitions that one shard
 * leads. It follows the metadata image and the partitions' roles, and stores
 * nothing: the position to fetch from is the end of the partition's log.
 *
 * Thread: the shard's. */
#ifndef LINK_FETCH_FETCHER_H
#define LINK_FETCH_FETCHER_H

#include "broker/shard/shard.h"
#include "client/client.h"

struct fetcher;
struct fetcher *fetcher_new(struct broker_shard *shard,
                            struct kafka_pool *pool);
/* Call when the image or a partition's role has changed. Only schedules the
 * work. */
void fetcher_wake(struct fetcher *fetcher);
/* Records already handed to a partition are released when it is done with
 * them, so the pool must outlive the shard's partitions. */
void fetcher_free(struct fetcher *fetcher);

#endif
