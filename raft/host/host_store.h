/* A host's storage: the WAL's callbacks, recovery from the checkpoint and
 * the WAL, and shutdown.
 *
 * Invariant: a deleted Raft group is remembered, and named in each new WAL
 * file, until a checkpoint without it is durable. Runs on the shard's
 * thread. */
#ifndef RAFT_HOST_HOST_STORE_H
#define RAFT_HOST_HOST_STORE_H

#include "raft/log/checkpoint/checkpoint.h"
#include "raft/group.h"

struct recovery;
struct unmade_group;

struct host_store {
    const struct recovery *recovery; /* while the WAL is being opened */
    bool damaged;                    /* recovery found corruption in the WAL */
    uint64_t found_position;         /* wal_progress when the WAL was opened */
    uint64_t progress; /* wal_progress, as last reported to the transport */
    struct unmade_group *unmade; /* their creation records are corrupt */
    uint32_t n_unmade;
    struct partition_id *deleted; /* since the newest checkpoint */
    uint32_t n_deleted, deleted_size;
    uint64_t deleted_position; /* of the newest deletion's record */
    /* shutdown */
    struct env_timer stop_timer;
    void (*stopped)(void *arg);
    void *stopped_arg;
};

/* If so, the WAL may have lost a whole Raft group. */
static inline bool host_store_is_damaged(const struct host_store *store)
{
    return store->damaged;
}

static inline uint32_t host_store_n_deleted(const struct host_store *store)
{
    return store->n_deleted;
}

/* No checkpoint may begin until the WAL is durable up to here. */
static inline uint64_t host_store_deleted_position(
    const struct host_store *store)
{
    return store->deleted_position;
}

/* What a state machine writes beside an entry's own bytes when it settles. */
#define SETTLE_ENTRY_BYTES 128

/* See wal_adapt_bypass. */
void raft_host_adapt_bypass(struct raft_host *host);
/* At the end of each turn of the host. */
void host_store_turn(struct raft_host *host);
/* Bytes of all groups that may be under way before its leaders take no more. */
uint64_t host_store_uncommitted_max(const struct raft_host *host);
/* A group was deleted: remembered until a checkpoint without it is durable. */
void host_store_deleted(struct raft_host *host, const struct partition_id *id);
/* The log has all of this group but the record of its creation? */
bool host_store_is_unmade(const struct raft_host *host,
                          const struct partition_id *id);
/* Who knows its peers has its creation: from here on it is a group that was
 * found, and the creation is logged again. ERR_CORRUPT: what was found does not
 * fit together. */
MUST_USE enum err host_store_remake(struct raft_host *host,
                                    const struct group_creation *creation);
void host_store_unmade_free(struct raft_host *host);
/* A checkpoint that does not name the first `n` of them is durable. */
void host_store_forget_deleted(struct raft_host *host, uint32_t n);
/* A settling round ended. */
void host_store_round_over(struct raft_host *host);
void host_store_free(struct raft_host *host);
/* A whole log was just deleted or truncated. No checkpoint may show that before
 * the WAL does. */
void host_store_truncated(struct raft_host *host);

#endif
