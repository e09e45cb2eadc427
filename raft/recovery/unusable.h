/* A replica whose state machine cannot use its files (ERR_LOST from
 * group_ops.restore). Its files and its WAL entries may be the last good copy,
 * so it keeps both. It votes, but neither campaigns nor takes entries.
 *
 * It starts over as an empty replica (proof_reset) only when another replica is
 * known to have every committed entry: a leader has contacted it, or a poll has
 * found the other voters intact. Otherwise it waits for a forced recovery.
 * Runs on the shard's thread. */
#ifndef RAFT_RECOVERY_UNUSABLE_H
#define RAFT_RECOVERY_UNUSABLE_H

#include "raft/group.h"

/* Call before the replica starts, if its state machine cannot use its files. */
void unusable_keep_files(struct group *group);
/* Restarts the replica as an empty one, once that is safe. Called at every
 * tick. */
void unusable_tick(struct group *group);
/* Call when the state machine has rebuilt its files. */
void group_files_rebuilt(struct group *group);

/* The functions below also work on a Raft group that is not open yet. */

/* False: the replica may lack entries that it acknowledged. */
bool group_log_is_intact(const struct group *group);
/* Whether this replica can commit entries that no other replica has. */
bool group_is_alone(const struct group *group);
/* For a forced recovery: drops the entries after a hole in the log, saves their
 * batches to a file, and declares the log intact. Returns false if the change
 * is not durable yet or the files are unusable; call again later. The result
 * survives a crash once raft_host_awaits_checkpoint is false. */
bool group_accept_loss(struct group *group);

#endif
