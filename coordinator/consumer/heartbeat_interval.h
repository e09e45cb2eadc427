/* Chooses the heartbeat interval of consumer group members. They learn of a new
 * assignment only from heartbeats, so the interval is short while a shard has
 * few members. Pure. */
#ifndef COORDINATOR_CONSUMER_HEARTBEAT_INTERVAL_H
#define COORDINATOR_CONSUMER_HEARTBEAT_INTERVAL_H

#include <stdint.h>

/* `members` is the number of the shard's members that get this interval. The
 * result moves in whole seconds, because clients log each change. */
uint32_t heartbeat_interval_choose(uint32_t members, uint32_t least_ms,
                                   uint32_t most_ms);

#endif
