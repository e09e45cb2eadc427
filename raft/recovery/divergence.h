/* Detects a leader that lacks entries which are committed on this replica.
 * Raft excludes that, unless a disk has lost fsynced writes or an operator has
 * forced a recovery. This replica may then have the only copy of those entries,
 * so it follows no leader until its owner has set them aside.
 *
 * Invariant: an append or a state transfer that is known to contradict a
 * committed entry changes nothing here. Runs on the shard's thread. */
#ifndef RAFT_RECOVERY_DIVERGENCE_H
#define RAFT_RECOVERY_DIVERGENCE_H

#include "raft/group.h"

struct message;
struct message_entry;

enum divergence {
    DIVERGENCE_NONE,
    DIVERGENCE_LOST_WRITES,
    DIVERGENCE_FORCED, /* the leader's term shows a forced recovery */
};

/* ---- detection; each returns whether the replica has diverged -------------
 */
bool divergence_check_append(struct group *group, const struct message *message,
                             const struct message_entry *entries);
bool divergence_check_offer(struct group *group, const struct message *offer);
/* The leader's entry at `index` has at least this term. */
bool divergence_check_term(struct group *group, log_index index,
                           raft_term_t term);

/* ---- for the replica's owner --------------------------------------------- */
enum divergence group_divergence(const struct group *group);
/* Increases whenever a replica of this host diverges. */
uint64_t raft_host_divergences(const struct raft_host *host);
/* Whether all applied entries are in the state machine's files. If not,
 * requests a flush. */
bool group_flush_applied(struct group *group);
/* Empties a shelved replica that raft_host_may_open accepts, once its files are
 * set aside. It keeps its term and vote. Open it only when
 * raft_host_awaits_checkpoint is false: the old checkpoint would otherwise be
 * combined with the new leader's entries after a crash. */
void raft_host_discard(struct raft_host *host, const struct partition_id *id);
bool raft_host_awaits_checkpoint(const struct raft_host *host);

#endif
