/* Linearizable reads. The leader numbers its rounds of empty appends, and
 * completes a read when a majority has confirmed, in this term, a round that
 * began after the read arrived. Quiescing and membership changes use the same
 * rounds to poll the followers.
 *
 * Invariants: reads complete in order, and between events only a leader has
 * pending reads. Runs on the shard's thread. */
#ifndef RAFT_GROUP_GROUP_READ_H
#define RAFT_GROUP_GROUP_READ_H

#include "raft/group.h"

struct group_reads {
    uint64_t round; /* the latest round of leadership confirmation */
    struct group_read *head, **tail;
};

/* Completes the reads that a majority has confirmed. */
void group_answer_reads(struct group *group);
/* Completes all reads with `status`. */
void group_fail_reads(struct group *group, enum err status);
/* On the leader: starts a round to confirm the reads that arrived since the
 * previous round. */
void group_begin_round(struct group *group);
void reads_check_invariants(const struct group *group);

static inline void reads_init(struct group_reads *reads)
{
    reads->tail = &reads->head;
}

static inline bool reads_pending(const struct group_reads *reads)
{
    return reads->head != NULL;
}

static inline uint64_t reads_round(const struct group_reads *reads)
{
    return reads->round;
}

/* Begins a round of leadership confirmation, and returns its number. The caller
 * sends the appends. */
static inline uint64_t reads_next_round(struct group_reads *reads)
{
    return ++reads->round;
}

#endif
