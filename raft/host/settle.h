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
#include "raft/host/flush_due.h"
#include "raft/host/stats.h"
#include "raft/log/checkpoint/checkpoint.h"

struct raft_disk;
struct settle_round;
struct settle_checkpoint;

/* Concurrent jobs of a flush round. The limit lets WAL writes run between
 * them. */
#define SETTLE_RUNNING_MAX 4

/* Each disk runs its flush rounds in sequence, independently of other disks. */
struct settle_lane {
    struct settle_round *round; /* in progress, or NULL */
    uint64_t next_ms;           /* earliest start of the next round */
    uint64_t aged_next_ms;      /* the same for the next flush by age */
    bool was_late;              /* the last round took unusually long */
    uint64_t bytes_per_ms;      /* of the last round; 0 if it failed */
    enum err lacks;   /* the resource that the last round ran out of */
    uint8_t *scratch; /* SETTLE_RUNNING_MAX pieces of SETTLE_SCRATCH */
    bool scratch_huge;
};

struct host_flush {
    /* The lane of the WAL's disk. Other disks have their own lanes. */
    struct settle_lane lane;
    struct settle_checkpoint *checkpoint; /* being written, or NULL */
    struct checkpoint_writer writer;      /* used by its worker */
    uint64_t checkpoint_seq;              /* the newest checkpoint's number */
    uint64_t checkpoint_wanted; /* write one until it has this number */
    uint64_t looked_ms;         /* the last check for hung disks */
    uint64_t owed;              /* bytes that flushing everything would write */
    /* A missing file ends the process after this time; 0: none is missing. */
    uint64_t missing_until_ms;
    uint32_t ticks;         /* since the dirty Raft groups were visited */
    uint64_t visited_bytes; /* that the WAL had taken by then */
    bool wanted;            /* some Raft group needs a flush */
    bool postponed;         /* settle_now waits for a round or for the WAL */
};

/* Whether the Raft group is part of a running flush round. */
static inline bool flush_in_progress(const struct group_flush *flush)
{
    return flush->in_progress;
}

static inline uint64_t flush_backlog_bytes(const struct host_flush *flush)
{
    return flush->owed;
}

static inline bool flush_has_checkpoint(const struct host_flush *flush)
{
    return flush->checkpoint_seq > 0;
}

static inline bool flush_awaits_checkpoint(const struct host_flush *flush)
{
    return flush->checkpoint_seq < flush->checkpoint_wanted;
}

/* Requests a checkpoint that begins after this call. */
void flush_request_checkpoint(struct raft_host *host);
/* Call with the result of checkpoint_load, so that new checkpoints get higher
 * numbers and keep the files of the loaded one. */
void flush_found_checkpoint(struct raft_host *host,
                            const struct checkpoint *found);
void flush_check_invariants(const struct group *group);

/* Begins a flush round if one is due. */
void settle_poll(struct raft_host *host);
/* Called at every tick, to find the Raft groups that are due by age. */
void settle_tick(struct raft_host *host);
/* Called when the WAL's durable position advances. Resumes a flush round that
 * waits for that position. */
void settle_durable(struct raft_host *host);
/* Whether a round is in progress on any disk. */
bool settle_busy(const struct raft_host *host);
/* Whether a round is in progress on the Raft group's disk. */
bool settle_in_progress(const struct group *group);
/* Whether the Raft group's running flush round is stuck on a dead disk, and may
 * never end. False if the round only has its checkpoint left to write. */
bool settle_is_held(const struct group *group);
/* Whether the Raft group's disk is so slow that the group must stop accepting
 * records, which would fill the log buffer. */
bool settle_is_late(const struct group *group);
/* The round in progress on this disk; all zero if it has none or has failed. */
struct flush_sample settle_sample(const struct raft_host *host,
                                  const struct raft_disk *disk);
/* Sets up flushing for a new disk. */
void settle_lane_add(struct raft_disk *disk);
void settle_free(struct raft_host *host);
/* Rewrites the recovered checkpoint before serving, with blocking I/O. If the
 * previous process's fsync failed, that checkpoint may exist only in the page
 * cache. */
MUST_USE enum err settle_checkpoint_again(struct raft_host *host);
/* Begins the last flush round of a stop. */
void settle_now(struct raft_host *host);

#endif
