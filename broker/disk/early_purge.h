/* Purges deleted topics before their grace period ends, when a disk runs low.
 * The broker's temporary files do not count (disk_space_needs_purge).
 *
 * Shard 0 queries each shard in turn for its oldest deleted topic on such a
 * disk. It then requests that the controller purge the oldest of these topics.
 * The timer runs only while there are deleted topics. Call on the shard's
 * thread. */
#ifndef BROKER_DISK_EARLY_PURGE_H
#define BROKER_DISK_EARLY_PURGE_H

struct broker_shard;

/* Call when a topic has been deleted with a grace period. */
void early_purge_watch(struct broker_shard *s);
/* Stops purging early. Idempotent. */
void early_purge_stop(struct broker_shard *s);

#endif
