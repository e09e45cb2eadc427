/* Purges deleted topics before their grace period ends, when a disk runs low.
 *
 * Each shard watches the disks of its own replicas, and asks the controller to
 * purge one topic at a time, the oldest deletion first. The timer runs only
 * while there are deleted topics. Runs on the shard's thread. */
#ifndef BROKER_DISK_EARLY_PURGE_H
#define BROKER_DISK_EARLY_PURGE_H

struct broker_shard;

/* A topic was deleted with a grace period. */
void early_purge_watch(struct broker_shard *s);
/* May be called twice. */
void early_purge_stop(struct broker_shard *s);

#endif
