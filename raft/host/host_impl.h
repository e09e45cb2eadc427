/* The inside of a host, which runs the Raft groups of one shard. Only raft/
 * and white-box tests include this.
 *
 * The plain fields are shared. Each field under "modules" belongs to the
 * header that declares its type, and other files use only that header's
 * functions. Runs on the shard's thread. */
#ifndef RAFT_HOST_HOST_IMPL_H
#define RAFT_HOST_HOST_IMPL_H

#include "raft/core/guard.h"
#include "raft/group.h"
#include "raft/group/election.h"
#include "raft/group/in_sync.h"
#include "raft/group/leader_transfer.h"
#include "raft/host/broker_status.h"
#include "raft/host/disk.h"
#include "raft/host/early_messages.h"
#include "raft/host/group_index.h"
#include "raft/host/group_list.h"
#include "raft/host/host_store.h"
#include "raft/host/scheduler.h"
#include "raft/host/settle.h"
#include "raft/host/wal_waiters.h"
#include "raft/limits.h"
#include "raft/log/wal.h"
#include "raft/peer/message.h"
#include "raft/peer/transport.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/recovery/rollback.h"

/* The WAL and transport operations that a host uses. host.c has the real ones,
 * and tests can substitute their own. */
struct raft_backend {
    bool (*reserve)(void *arg, uint64_t bytes, uint32_t records);
    void (*unreserve)(void *arg, uint64_t bytes, uint32_t records);
    uint64_t (*append_entry)(void *arg, const struct partition_id *group,
                             log_index index, raft_term_t term,
                             enum entry_type type, const struct iovec *payload,
                             int n_payload, uint32_t crc,
                             struct wal_place *out); /* wal_append_summed */
    uint64_t (*append_truncate)(void *arg, const struct partition_id *group,
                                log_index first);
    uint64_t (*append_term)(void *arg, const struct partition_id *group,
                            raft_term_t term, replica_id vote);
    uint64_t (*append_create)(void *arg, const struct group_creation *creation);
    uint64_t (*append_delete)(void *arg, const struct partition_id *group);
    uint64_t (*durable)(void *arg);
    bool (*send)(void *arg, node_id node, const struct partition_id *group,
                 const struct transport_piece *pieces, int n_pieces);
};

/* A host passes through these states in order, and never goes back. */
enum raft_host_life {
    HOST_RUNNING,
    HOST_STOPPING, /* flushes what it can to segments */
    HOST_CLOSING,  /* its Raft groups are closed, and the WAL accepts nothing */
    HOST_FREEING
};

struct raft_host {
    struct raft_host_options options;
    char *dir;
    struct env *env;
    enum raft_host_life life;
    bool held; /* ticks and messages are paused by raft_host_hold */

    /* storage */
    struct raft_backend backend;
    void *backend_arg;
    struct wal *wal;
    uint64_t durable;         /* the WAL is durable up to this position */
    uint32_t entry_bytes_max; /* the largest payload that the WAL accepts */
    struct raft_disk *disks;  /* the disks other than the WAL's */
    struct levels levels;     /* the feature levels that this broker supports */
    /* The cluster's feature level, and the level stored in the checkpoint. */
    unsigned level, level_saved;

    /* Raft groups */
    struct group_index by_id;
    struct group **groups;
    uint32_t n_groups, groups_size;
    struct group_list lists[HOST_LISTS];
    /* Closed Raft groups, freed at the end of the event loop iteration. */
    struct group *dead;
    uint64_t uncommitted;          /* uncommitted bytes of all Raft groups */
    uint64_t n_elections, n_terms; /* counters for struct raft_stats */
    uint64_t n_divergences;        /* raft/recovery/divergence.h */

    /* modules */
    struct scheduler scheduler;
    struct wal_waiters waiters;
    struct early_messages early;
    struct broker_status brokers;
    struct host_store store;
    struct host_flush flush;
    struct host_guard guard;
    struct host_election election;
    struct host_leader_transfers leader_transfers;
    struct host_in_sync in_sync;
    struct host_catchup catchup;
    struct host_rollback rollback;

    /* scratch, used within one call */
    struct message_entry entries[LIMIT_RAFT_APPEND_ENTRIES];
    struct transport_piece pieces[1 + LIMIT_RAFT_APPEND_ENTRIES];
    uint8_t
        head[MESSAGE_HEAD_MAX + LIMIT_RAFT_APPEND_ENTRIES * MESSAGE_ENTRY_SIZE];
};

/* Creates a host with a custom backend, for tests. */
struct raft_host *raft_host_new_over(const struct raft_host_options *options,
                                     const struct raft_backend *backend,
                                     void *arg);
/* Call only when the host has no work queued for the end of the event loop
 * iteration. */
void raft_host_free(struct raft_host *host);
void raft_host_receive(struct raft_host *host, node_id from,
                       const struct partition_id *id, const uint8_t *body,
                       size_t size);
/* Closes a Raft group, and removes it as raft_host_remove does. */
void raft_host_close_group(struct raft_host *host, struct group *group);
void raft_host_add(struct raft_host *host, struct group *group);
/* Removes a Raft group. It is freed at the end of an event loop iteration. */
void raft_host_remove(struct raft_host *host, struct group *group);
void raft_host_close_all(struct raft_host *host);
/* Frees the closed Raft groups that nothing uses any more. */
void raft_host_free_closed(struct raft_host *host);

#endif
