/* How long members of consumer groups are told to wait between heartbeats.
 * They hear of a new plan by these alone, so they beat often where few do.
 * Pure.
 */
#ifndef COORDINATOR_CONSUMER_HEARTBEAT_INTERVAL_H
#define COORDINATOR_CONSUMER_HEARTBEAT_INTERVAL_H

#include <stdint.h>

/* `members` of a shard that are told the same; the rest in milliseconds. Whole
 * seconds: clients log each change. */
uint32_t beat_interval_ms(uint32_t members, uint32_t least_ms,
                          uint32_t most_ms);

#endif
