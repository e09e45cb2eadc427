/* What partitions need from the metadata to serve share groups: each group's
 * settings, and its dead-letter topic. Runs on any shard, with its image. */
#ifndef BROKER_SHARE_SHARE_HOST_H
#define BROKER_SHARE_SHARE_HOST_H

#include "broker/shard/shard.h"
#include "partition/share/share_op.h"

/* The callbacks' argument is a struct broker_shard. */
extern const struct share_host broker_share_host;

/* The group's share.record.lock.duration.ms. */
int32_t share_lock_ms(const struct broker_shard *s, struct wire_str group);

#endif
