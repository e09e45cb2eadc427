/* Recovery of a replica's log after corruption. Its states are in
 * recovery_state.h. Invariant: a replica whose log is not intact never leads.
 * Runs on the shard's thread.
 *
 * Replicas that cannot prove their log: a part of what was durable is damaged
 * (a hole in the write-ahead log, an unreadable checkpoint, settled files that
 * cannot be used). Such a replica takes entries and transfers and acknowledges
 * them, but does not campaign (guard G14) until its log is known to reach as
 * far as it ever did. It votes only for a candidate whose log reaches that far.
 *
 * How far that is, is known where later records or the settled index survived.
 * Else the leader is asked (RPC_CATCHUP) where its log ends now: a leader of a
 * term that is not below ours has every entry that counts and that we may have
 * acknowledged (Leader Completeness for earlier terms, and its own for its
 * own), whatever of our acknowledgements is still under way.
 *
 * If there is no leader, the election may need this replica's vote. A vote
 * request therefore starts a poll of the other replicas (replica_poll.h), which
 * limits the target to what can have been committed. */
#ifndef RAFT_RECOVERY_PROOF_H
#define RAFT_RECOVERY_PROOF_H

#include "base/buffer.h"
#include "raft/group.h"
#include "raft/peer/message.h"
#include "raft/peer/transport.h"
#include "raft/recovery/recovery_state.h"

struct group_proof {
    struct recovery_state state;
    uint64_t term, index; /* the target, in REPLICA_LOG_INCOMPLETE */
    uint64_t own_term;    /* the replica's term when it found the loss */

    /* The tail: entries after a hole in the WAL. An intact log has none. */
    bool has_tail;          /* it may exist, and is not truncated yet */
    uint64_t tail_position; /* in the WAL, of the tail's truncation */
    uint64_t lost_config;   /* the index of a configuration in the tail; or 0 */
    struct buffer tail;     /* its batches, which a forced recovery saves */
    bool tail_saving, tail_saved;

    /* Requests to the leader and to the other replicas. */
    bool asking; /* `ask` is in flight */
    struct rpc_call ask;
    uint64_t again_ms;
    replica_id candidate;      /* asked for a vote since the last poll; or 0 */
    struct replica_poll *poll; /* in progress, or NULL */
};

/* What a checkpoint records. Unusable files are found again at each start. */
static inline bool proof_lacks_entries(const struct group_proof *proof)
{
    return proof->state.log != REPLICA_LOG_INTACT;
}

static inline bool proof_files_are_usable(const struct group_proof *proof)
{
    return proof->state.files == REPLICA_FILES_USABLE;
}

/* While true, the Raft group must not be freed. */
static inline bool proof_is_saving_tail(const struct group_proof *proof)
{
    return proof->tail_saving;
}

/* False: the replica must not campaign. */
static inline bool proof_log_is_intact(const struct group_proof *proof)
{
    return !proof_lacks_entries(proof) && proof_files_are_usable(proof);
}

static inline void proof_note_lost_config(struct group_proof *proof,
                                          uint64_t index)
{
    proof->lost_config = index;
}

static inline void proof_take_tail(struct group_proof *proof,
                                   struct buffer *tail)
{
    proof->tail = *tail;
    buffer_init(tail);
}

static inline void proof_free_tail(struct group_proof *proof)
{
    buffer_free(&proof->tail);
}

#define PROOF_UNKNOWN UINT64_MAX

/* The log must reach (term, index), or more; PROOF_UNKNOWN: as the leader says.
 * Said twice, both hold. Before the group starts. */
void proof_withhold(struct group *group, uint64_t term, uint64_t index);
/* Ends the withholding when the durable log reaches far enough. */
void proof_check(struct group *group);
/* Whether a message may reach libraft. */
bool proof_admits(struct group *group, const struct message *message);
/* Asks the leader or the other replicas, if necessary. Called at every tick. */
void proof_tick(struct group *group);
/* Call before the log grows: truncates the WAL's entries after a hole. They are
 * kept until then, because they may be the only copy. Returns the WAL position
 * of the truncation, or 0 if there is none. */
uint64_t proof_drop_tail(struct group *group);
/* The group is closing: nothing may be called back any more. */
void proof_cancel(struct group *group);
/* Answers such a question; the leader's side. */
struct rpc_request;
void proof_serve(struct group *group, struct rpc_request *request);
/* Gives up everything that is settled, and the log: what is there cannot be
 * used. The term and the vote stay. The replica gets all from the leader.
 * False: it has no peers to get it from; nothing is changed then. */
bool proof_reset(struct group *group);
/* Gives a reopened replica the state of the one that it replaces. */
void proof_inherit(struct group *group, const struct group *old);
void proof_check_invariants(const struct group *group);

#endif
