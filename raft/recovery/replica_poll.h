/* Finds, for a replica that has lost entries (proof.h, rollback.h), how far the
 * committed log can reach, by polling the other replicas for their terms and
 * log ends. The members are those in the longest log that it finds.
 *
 * A poll is conclusive in two cases:
 *
 * - Every other voter has responded. If this replica is one of only two voters,
 *   it is also a majority together with any third voter. So the learners must
 *   respond too, as must a voter whose removal may not be committed.
 * - A leader has responded, no response has a higher term, and the voters that
 *   have not responded, this replica included, are too few to have deposed that
 *   leader. The leader must have committed its configuration and an entry of
 *   its term.
 *
 * Every entry that was committed with this replica's help is then on a replica
 * that has responded and that can campaign (guard G13 in raft/README.md). Runs
 * on the shard's thread. */
#ifndef RAFT_RECOVERY_REPLICA_POLL_H
#define RAFT_RECOVERY_REPLICA_POLL_H

#include "raft/group.h"

struct replica_poll;
struct rpc_request;

struct log_end {
    uint64_t term, index;
};

static inline bool log_end_reaches(struct log_end end, struct log_end other)
{
    return end.term > other.term ||
           (end.term == other.term && end.index >= other.index);
}

/* `index` must be in the log, at or after the last index flushed from the
 * WAL. */
struct log_end log_end_at(const struct group *group, uint64_t index);

struct poll_result {
    bool conclusive;
    uint64_t term;      /* the highest term, including this replica's */
    struct log_end end; /* the longest log of another voter */
};

struct poll_options {
    /* A further broker to poll, which may have joined after the end of the
     * local log; or -1. */
    node_id extra_node;
    /* Ignore the responses of corrupt and restored replicas. */
    bool intact_only;
    void (*done)(struct group *group, const struct poll_result *result);
};

/* Sets `*poll`, and resets it to NULL before calling options->done, perhaps at
 * once. */
void replica_poll_start(struct group *group, const struct poll_options *options,
                        struct replica_poll **poll);
/* Cancels the poll without calling `done`. `*poll` may be NULL. */
void replica_poll_cancel(struct replica_poll **poll);
/* Responds to another replica's poll. */
void replica_poll_serve(struct group *group, struct rpc_request *request);

#endif
