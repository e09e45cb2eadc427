/* Disks besides that of the log, which state machines settle into.
 *
 * What a write or a sync says there concerns the groups on that disk alone: the
 * first failure is told to the owner, nothing of those groups settles from then
 * on, and the owner takes them out (raft_host_shelve). One where nothing ends
 * for LIMIT_DISK_HANGS_MS has failed, too. A failure of the log's own disk ends
 * the process. Runs on the shard's thread; workers write and fsync. */
#ifndef RAFT_HOST_DISK_H
#define RAFT_HOST_DISK_H

#include "raft/group.h"

struct settle_lane;

/* As one host sees it. The owner's, until the host has stopped. */
struct raft_disk {
    const char *dir;          /* on it: its file system is synced as a whole */
    struct disk_space *space; /* NULL: without end */
    /* Once, on the host's thread; nothing is shelved inside. */
    void (*failed)(struct raft_disk *disk, enum err status);
    void *arg;
    /* private */
    bool is_dead;
    uint64_t owed; /* what settling its groups would write */
    struct settle_lane *lane;
    struct raft_disk *next;
};

/* NULL, the log's disk, never is: the process is gone then. */
static inline bool raft_disk_is_dead(const struct raft_disk *disk)
{
    return disk != NULL && disk->is_dead;
}

/* Somebody else found that it cannot be written: as if settling had. */
void raft_disk_fail(struct raft_disk *disk, enum err status);

#endif
