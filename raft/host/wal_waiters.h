/* Everything that waits for the shard's WAL: Raft groups that wait for a
 * position to become durable, and proposers that wait for free space
 * (raft_host_on_room).
 *
 * Invariant: the wakeups are sorted by position, and none is durable yet.
 * Runs on the shard's thread. */
#ifndef RAFT_HOST_WAL_WAITERS_H
#define RAFT_HOST_WAL_WAITERS_H

#include "raft/group.h"
#include "raft/host/wal_pacing.h"

struct raft_wakeup {
    uint64_t position;
    struct group *group;
};

struct group_wal_wait {
    uint64_t woken; /* the WAL's durable position when the group last ran */
};

struct wal_waiters {
    /* Since when the WAL has had no space for the metadata entry that follows
     * `metadata_last`; 0: it has always had space. */
    uint64_t metadata_since_ms, metadata_last;
    struct raft_wakeup *wakeups; /* a ring; `size` is a power of two, or 0 */
    uint32_t size, head, count;
    bool room_due; /* space may have been freed */
    struct group_room_wait *room_head, **room_tail;
    uint64_t n_reserved; /* ever */
    struct wal_pacing pacing;
    bool heavy_waits; /* later heavy batches must not pass it */
};

void wal_waiters_init(struct raft_host *host);
void wal_waiters_free(struct raft_host *host);
/* Calls group_run when the log is durable up to `position`. */
void raft_host_wake_at(struct raft_host *host, struct group *group,
                       uint64_t position);
/* Called when the WAL has become durable up to `position`. */
void raft_host_durable(struct raft_host *host, uint64_t position);
/* Calls back the proposers that wait for space. */
void raft_host_room(struct raft_host *host);
/* Cancels the wakeups of a Raft group that leaves its host. */
void wal_waiters_forget(struct raft_host *host, const struct group *group);
/* Notes that WAL space may have been freed, so that wal_waiters_turn calls
 * raft_host_room. */
void wal_waiters_space_freed(struct raft_host *host);
/* Call at the end of an event loop iteration. */
void wal_waiters_turn(struct raft_host *host);
void wal_waiters_check_invariants(const struct raft_host *host);
/* Reserves WAL space for entries of the Raft group. */
bool wal_waiters_reserve(struct group *g, uint64_t bytes, uint32_t records);
/* For how long the next metadata entry has waited for WAL space. Changes of the
 * metadata wait for every broker, even one that leads nothing. */
uint32_t wal_waiters_metadata_ms(struct raft_host *host);

#endif
