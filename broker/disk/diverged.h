/* Replicas with committed entries that their leader lacks
 * (raft/recovery/divergence.h). Their files move to the folder `diverged` of
 * their data directory, which only the operator empties. Until then the cluster
 * is not healthy.
 *
 * A partition's replica is flushed, closed and moved, and then copies the
 * leader's log. A running broker cannot go back to older metadata, so for the
 * metadata it stops first, and copies the controller's at the next start.
 * Runs on the shard's thread, and blocks to move files. */
#ifndef BROKER_DISK_DIVERGED_H
#define BROKER_DISK_DIVERGED_H

#include "raft/group.h"

struct broker;
struct broker_shard;
struct data_dirs;
struct diverged;

struct diverged *diverged_start(struct broker_shard *s);
/* A replica that is still in its place diverges again after the next start. */
void diverged_stop(struct diverged *d);
/* After diverged_stop: whether a worker is still moving files. */
bool diverged_is_busy(const struct diverged *d);
void diverged_free(struct diverged *d);
/* Whether the replica must stay closed, because it is being set aside. */
bool diverged_holds(const struct diverged *d, const struct partition_id *id);

/* Call when a broker with `metadata_diverged` has stopped. Fails the broker. */
void diverged_set_metadata_aside(struct broker *b);
/* Whether a data directory has files that were set aside. Blocks; any thread.
 */
bool diverged_files_exist(struct env *env, struct data_dirs *dirs);

#endif
