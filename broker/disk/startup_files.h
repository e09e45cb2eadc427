/* The small files of the first data directory, without which the broker cannot
 * start. If one is deleted while the broker runs, it is written again from
 * memory. raft/log/watch/wal_watch.h does the same for each shard's directory.
 */
#ifndef BROKER_DISK_STARTUP_FILES_H
#define BROKER_DISK_STARTUP_FILES_H

#include "base/buffer.h"
#include "base/env/env.h"
#include "metadata/image/snapshot.h"
#include "metadata/member/identity.h"

struct broker;

/* One round of checking and restoring: call the three functions in order. */
struct startup_files {
    bool lacks_identity, lacks_layout, lacks_list, lacks_snapshot;
    log_index checked_snapshot;
    /* Copies for the worker. */
    struct identity identity;
    struct buffer snapshot;
    struct snapshot_ref snapshot_ref;
};

/* Finds the missing files. `snapshot` is the result of metadata_snapshot_index.
 * Runs on a worker. */
void startup_files_check(struct startup_files *f, struct env *env,
                         const struct broker *b, log_index snapshot);
/* Returns true if startup_files_restore must follow. Runs on shard 0. */
MUST_USE bool startup_files_prepare(struct startup_files *f,
                                    const struct broker *b);
/* Runs on a worker. */
void startup_files_restore(struct startup_files *f, struct env *env,
                           const struct broker *b);
/* All three, for a broker that has stopped. Blocks. */
void startup_files_restore_now(const struct broker *b);

#endif
