/* The small files of the first data directory, without which the broker cannot
 * start. If one is deleted while the broker runs, it is written again from
 * memory. raft/log/watch/wal_watch.h does the same for each shard's directory.
 */
#ifndef BROKER_DISK_STARTUP_FILES_H
#define BROKER_DISK_STARTUP_FILES_H

#include "base/env/env.h"
#include "base/types.h"

struct broker;

/* Whether startup_files_restore has work to do. `snapshot` is the result of
 * metadata_snapshot_index. Runs on a worker. */
bool startup_files_are_missing(struct env *env, const struct broker *b,
                               log_index snapshot);
/* Runs on shard 0, and blocks. */
void startup_files_restore(struct broker *b);

#endif
