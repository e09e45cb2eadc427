/* Decides which Raft groups are due for a flush to segments, and lists them in
 * LIST_DUE. settle.c runs the flushes.
 *
 * A flush costs several device writes, however little it holds, and the WAL
 * already makes the entries durable. So a Raft group is due at once only if it
 * has enough bytes, or if something needs its files, memory or WAL space. The
 * others are flushed by age, oldest first, within a budget per disk.
 *
 * Invariant: a Raft group with `dirty_ms` is in LIST_DIRTY. Runs on the shard's
 * thread. */
#ifndef RAFT_HOST_FLUSH_DUE_H
#define RAFT_HOST_FLUSH_DUE_H

#include "raft/group.h"

struct group_flush {
    /* Since when the Raft group has had applied but unflushed entries; 0: it
     * has none. */
    uint64_t dirty_ms;
    /* The state machine wants the entries up to `asked_index` flushed at this
     * age. */
    uint64_t asked_index, asked_age_ms;
    /* The unflushed entries up to this index are in tail chunks. */
    uint64_t tail_index;
    uint64_t postponed_bytes; /* see group_postpone_flush */
    uint32_t item; /* the Raft group's position in the running round */
    bool in_progress;
    bool wanted; /* a flush is needed to free WAL space or memory */
};

/* Call after the Raft group has applied entries, so that they get flushed. */
void settle_mark(struct group *group);
/* Makes the Raft group due if it cannot wait for its turn by age. */
void settle_check(struct group *group);
/* Requests a flush at the next tick, because the Raft group has too many
 * entries in memory. */
void flush_for_window(struct group *group);
/* Requests a flush of the Raft group now, so that the WAL can reuse a file. */
void flush_for_wal(struct group *group);
/* Makes every Raft group due that has more than no-ops to flush. */
void flush_all_content(struct raft_host *host);
/* The same, but for so few that a stop stays short. */
void flush_for_stop(struct raft_host *host);

/* ---- for settle.c -------------------------------------------------------- */
uint64_t flush_pending_bytes(const struct group *group);
/* Notes that the Raft group was flushed, or had nothing to flush. */
void flush_mark_clean(struct group *group);
/* Makes the oldest Raft groups of a disk due, if their age and the budget
 * allow. `next_ms` is the state of the budget. */
void flush_due_by_age(struct raft_host *host, const struct raft_disk *disk,
                      uint64_t *next_ms);
/* Adds the Raft groups that would soon be due, to save rounds. */
void flush_due_soon(struct raft_host *host);

#endif
