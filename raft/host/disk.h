/* Disks other than the WAL's, to which state machines flush their entries.
 *
 * A failed write or fsync there affects only the Raft groups on that disk. The
 * owner is notified of the first failure, those groups stop flushing, and the
 * owner takes them offline (raft_host_shelve). A disk that completes nothing
 * for LIMIT_DISK_HANGS_MS has also failed. A failure of the WAL's disk ends the
 * process. Runs on the shard's thread; workers write and fsync. */
#ifndef RAFT_HOST_DISK_H
#define RAFT_HOST_DISK_H

#include "raft/group.h"

struct settle_lane;

/* One host's view of a disk. The owner keeps it alive until the host has
 * stopped. */
struct raft_disk {
    /* A directory on the disk. Its whole file system is fsynced. */
    const char *dir;
    int index; /* below LIMIT_DATA_DIRS; 0 stands for the WAL's disk */
    struct disk_space *space; /* NULL: unlimited */
    struct io_scheduler *io;  /* may be NULL */
    /* Called once, on the host's thread. Must not call raft_host_shelve
     * directly. */
    void (*failed)(struct raft_disk *disk, enum err status);
    void *arg;
    /* private */
    bool is_dead;
    uint64_t owed; /* bytes still to be flushed to this disk */
    struct settle_lane *lane;
    struct raft_disk *next;
};

/* A NULL `disk` means the WAL's disk, whose failure would have ended the
 * process. */
static inline bool raft_disk_is_dead(const struct raft_disk *disk)
{
    return disk != NULL && disk->is_dead;
}

static inline int raft_disk_index(const struct raft_disk *disk)
{
    return disk != NULL ? disk->index : 0;
}

/* Reports a write failure found elsewhere. It is handled like a failed
 * flush. */
void raft_disk_fail(struct raft_disk *disk, enum err status);

/* The state machine declined a flush for a moment, and accepts one again. */
void group_flush_resume(struct group *g);
/* For a state machine whose flush writes `bytes`, however few entries it takes.
 * The flush waits for as many bytes of entries, for ten minutes at most, unless
 * the WAL, the log buffer or a stop needs it. 0 ends that. */
void group_postpone_flush(struct group *g, uint64_t bytes);

#endif
