/* Schedules the jobs that work on all of a replica's files: loading them,
 * rebuilding them, setting them aside, and removing leftovers. Each runs on a
 * worker with a copy of the replica (load.h), and one at a time. Meanwhile a
 * replica that is open holds JOB_LOAD, and one that is opening has no Raft
 * group. Runs on the shard's thread. */
#ifndef PARTITION_LOAD_REPLICA_FILES_H
#define PARTITION_LOAD_REPLICA_FILES_H

#include "partition/partition.h"

struct replica_files_state {
    /* The copy that the next restore adopts: of a replica that is opening, or
     * of a transfer that has switched. */
    struct partition *loaded;
    bool are_absent;      /* the replica is new, or its files were set aside */
    enum err aside_error; /* of an attempt to set them aside, until reported */
    /* The stranded records are saved for a log with these ends. */
    bool stranded_saved;
    log_index saved_index;
    kafka_offset saved_end;
};

/* Completes a restore with the state in the files, and returns the load's
 * result. ERR_NOT_READY: partition_load must run first. `is_empty`: the
 * checkpoint names nothing. */
MUST_USE enum err replica_files_take(struct partition *p, bool is_empty);
/* Takes ownership of a transfer's loaded copy, for the restore that follows. */
void replica_files_received(struct partition *p, struct partition *copy);
/* Implements group_ops.set_aside. */
MUST_USE enum err replica_files_set_aside(void *sm);
/* Tries again to load unusable files, unless partition_is_rebuilding. */
void replica_files_rebuild(struct partition *p, enum salvage_mode mode);
/* Saves what a forced recovery would destroy. Call until it returns true. */
MUST_USE bool replica_files_save(struct partition *p);
/* Renames the .aside files to .saved, unless another job is running. */
void replica_files_keep_aside(struct partition *p);

#endif
