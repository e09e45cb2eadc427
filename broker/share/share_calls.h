/* Carries a share_call to the leader of its partition. A call is retried until
 * its timeout while the partition has no reachable leader. Any number may be
 * started at once, on any shard; each completes on the shard that started it.
 */
#ifndef BROKER_SHARE_SHARE_CALLS_H
#define BROKER_SHARE_SHARE_CALLS_H

#include "broker/shard/shard.h"
#include "partition/share/share_call.h"

/* `shard` is a struct broker_shard, so that coordinators can take this function
 * as an option. When the shard stops, its pending calls fail. */
void share_call_start(void *shard, struct share_call *call);

#endif
