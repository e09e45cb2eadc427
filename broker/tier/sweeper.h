/* Schedules the sweeps of the partitions that a shard leads, one at a time. */
#ifndef BROKER_TIER_SWEEPER_H
#define BROKER_TIER_SWEEPER_H

struct broker_shard;

/* Call when the shard's image has caught up. Does nothing without a store. */
void sweeper_start(struct broker_shard *s);
/* s->sweeper becomes NULL when the sweep in progress has ended. */
void sweeper_stop(struct broker_shard *s);

#endif
