/* Detects a data directory that was rolled back to a backup or a snapshot.
 *
 * Every broker stores the last run of each peer and its progress
 * (run_history.h). A broker asks each peer it connects to for that mark. If its
 * own history does not cover the mark, its replicas do not vote until they have
 * caught up (raft/recovery/rollback.h). A peer replaces the mark only after the
 * broker has durably recorded the result, so a crash at any point loses no
 * evidence.
 *
 * All functions run on shard 0, except peer_history_advanced. */
#ifndef BROKER_PEERS_PEER_HISTORY_H
#define BROKER_PEERS_PEER_HISTORY_H

#include "broker/disk/run_history.h"

struct broker;

/* Reads the history file, once all shards are open. On error, calls broker_fail
 * and returns false. */
bool peer_history_open(struct broker *b);
/* Sends RPC_HISTORY to each connected peer that has no such request in
 * flight. */
void peer_history_request(struct broker *b);
/* Whether every connected peer has responded, and any detected rollback is
 * recorded on disk. */
bool peer_history_is_checked(const struct broker *b);
/* Whether the history file records this run and every detected rollback. */
bool peer_history_is_on_disk(const struct broker *b);
/* Call when a peer connects or goes down. */
void peer_history_peer_changed(struct broker *b, bool up);
/* Records a peer's WAL progress (transport_ops.peer_advanced). Callable from
 * any shard. */
void peer_history_advanced(struct broker *b, node_id node, uint64_t id,
                           uint64_t progress);
/* Sends no more requests and writes the file a last time. */
void peer_history_stop(struct broker *b);
bool peer_history_is_writing(const struct broker *b);
void peer_history_free(struct broker *b);
/* NULL before peer_history_open. */
const struct history *peer_history_current(const struct broker *b);

#endif
