/* Flushing ("settling") of applied entries from the WAL to the state
 * machines' files, in rounds that each end with a checkpoint. settle.c
 * describes a round.
 *
 * Invariants: each disk has at most one round, and the host writes at most
 * one checkpoint at a time. A Raft group's flushed index advances only when
 * the checkpoint is durable. A Raft group in a round is not in LIST_DUE.
 * Runs on the shard's thread; workers write and fsync the files. */
#ifndef RAFT_HOST_SETTLE_H
#define RAFT_HOST_SETTLE_H

#include "raft/group.h"

struct raft_disk;
struct settle_round;
struct settle_checkpoint;

/* Jobs of a settle round that run at a time: the log's writes come between
 * theirs. */
#define SETTLE_RUNNING_MAX 4

/* Rounds of settling on one disk follow each other; those of another do not
 * wait for them. */
struct settle_lane {
    struct settle_round *round; /* under way, or NULL */
    uint64_t next_ms;           /* no other begins before */
    enum err lacks;             /* what the last one was short of */
    uint8_t *scratch; /* SETTLE_RUNNING_MAX pieces of SETTLE_SCRATCH */
    bool scratch_huge;
    bool scratch_used[SETTLE_RUNNING_MAX];
};

struct group_flush {
    uint64_t dirty_ms; /* since when applied data is unflushed; 0: none is */
    uint32_t item;     /* its index in the round, while in progress */
    bool in_progress;
    bool wanted; /* the WAL or the window waits for it */
};

struct host_flush {
    struct settle_lane lane; /* of the WAL's disk; other disks have their own */
    struct settle_checkpoint *checkpoint; /* being written, or NULL */
    uint64_t checkpoint_seq;              /* of the newest checkpoint */
    uint64_t looked_ms;                   /* the last check for hung disks */
    uint64_t owed; /* bytes that flushing everything would write */
    uint32_t ticks;
    bool wanted;    /* by some Raft group */
    bool postponed; /* settle_now waits for the WAL bypass */
};

/* Whether the Raft group is in a round. */
static inline bool flush_in_progress(const struct group_flush *flush)
{
    return flush->in_progress;
}

static inline uint64_t flush_backlog_bytes(const struct host_flush *flush)
{
    return flush->owed;
}

/* The window is full: the Raft group becomes due at the next tick. */
void flush_for_window(struct group *group);
/* The WAL needs a file back: the Raft group becomes due now. */
void flush_for_wal(struct group *group);
/* Recovery found a checkpoint with this number; later ones get higher ones. */
void flush_found_checkpoint(struct raft_host *host, uint64_t seq);
void flush_check_invariants(const struct group *group);

/* Something of the group was applied. */
void settle_mark(struct group *group);
/* Begins a round when one is due. */
void settle_poll(struct raft_host *host);
/* Every tick: who became due by time. */
void settle_tick(struct raft_host *host);
/* The log became durable further: goes on with a round that waits for it. */
void settle_durable(struct raft_host *host);
/* Is the group due? Called now and then for each. */
void settle_check(struct group *group);
/* True while a round is under way, on any disk. */
bool settle_busy(const struct raft_host *host);
/* The same on the group's disk. */
bool settle_is_under_way(const struct group *group);
/* Of one that is being settled: the round is at a dead disk, and may never end.
 * One that has only the checkpoint before it ends soon. */
bool settle_is_held(const struct group *group);
/* Its disk is so slow that the group must take no more records: they would fill
 * the log buffer. */
bool settle_is_late(const struct group *group);
/* A disk that the host did not know. */
void settle_lane_add(struct raft_disk *disk);
void settle_free(struct raft_host *host);
/* Writes the checkpoint that was read again (blocking, before serving): the one
 * read may be in the page cache only, left by a process whose sync failed. */
MUST_USE enum err settle_checkpoint_again(struct raft_host *host);
/* Begins a round now, whatever is due. */
void settle_now(struct raft_host *host);

#endif
