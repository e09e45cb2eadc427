/* Messages for Raft groups that are not running here yet: another replica
 * learned of the creation first and is already campaigning, or the host is
 * held (raft_host_hold).
 *
 * Invariant: messages stay in order of arrival, and are bounded in number,
 * size and age. Runs on the shard's thread. */
#ifndef RAFT_HOST_EARLY_MESSAGES_H
#define RAFT_HOST_EARLY_MESSAGES_H

#include "raft/group.h"

struct early_message;

struct early_messages {
    struct early_message *oldest;
    uint32_t count;
};

/* Stores a copy of the message, or drops the message if a limit is reached. */
void early_keep(struct raft_host *host, node_id from,
                const struct partition_id *id, const uint8_t *body,
                size_t size);
/* Delivers the messages of a Raft group that was just created. */
void early_deliver(struct raft_host *host, struct group *group);
/* Passes every message to raft_host_receive again. */
void early_replay(struct raft_host *host);
void early_free(struct raft_host *host);
void early_check_invariants(const struct raft_host *host);

#endif
