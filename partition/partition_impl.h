/* The internals of a partition and of its shard, private to this folder. All
 * modules read the partition's identity, life cycle, position in the log and
 * leadership. Every other embedded struct belongs to the module whose header
 * declares it: the others call that header's functions. Everything here runs on
 * the shard's thread, except with a worker's copy of a partition (load/load.h).
 */
#ifndef PARTITION_PARTITION_IMPL_H
#define PARTITION_PARTITION_IMPL_H

#include "base/env/scheduler/io_scheduler.h"
#include "base/hash.h"
#include "partition/append.h"
#include "partition/batch_validate.h"
#include "partition/compaction/compaction.h"
#include "partition/conditions/conditions.h"
#include "partition/epoch.h"
#include "partition/fetch.h"
#include "partition/files/owner.h"
#include "partition/files/space_wait.h"
#include "partition/list.h"
#include "partition/list_offset.h"
#include "partition/load/load.h"
#include "partition/load/replica_files.h"
#include "partition/log_ring.h"
#include "partition/mirror/mirror_leader.h"
#include "partition/mirror/mirror_replica.h"
#include "partition/offset_timestamp.h"
#include "partition/partition.h"
#include "partition/read/disk_reads.h"
#include "partition/read/page_cache.h"
#include "partition/read/read_buffers.h"
#include "partition/repair/catchup.h"
#include "partition/repair/corruption.h"
#include "partition/repair/refetch.h"
#include "partition/repair/repair.h"
#include "partition/repair/salvage.h"
#include "partition/request_waits.h"
#include "partition/share/share_leader.h"
#include "partition/slow_requests.h"
#include "partition/stats.h"
#include "partition/storage/erasure/erasure.h"
#include "partition/storage/erasure/roll.h"
#include "partition/storage/leftovers.h"
#include "partition/storage/recycle.h"
#include "partition/storage/retention.h"
#include "partition/storage/segment_list.h"
#include "partition/storage/watch/segment_watch.h"
#include "partition/storage/settling.h"
#include "partition/storage/wal_bypass.h"
#include "partition/tier/tier_replica.h"
#include "partition/tier/read/tier_find.h"
#include "partition/tier/read/tier_reads.h"
#include "partition/txn/aborted.h"
#include "partition/txn/producer_state.h"
#include "partition/txn/txn_markers.h"
#include "partition/waiters.h"
#include "raft/host/disk.h"

/* ---- workers ------------------------------------------------------------- */
/* Gives a worker for files something to do. */
void partition_work(struct env *env, struct env_work *work,
                    void (*run)(struct env_work *work),
                    void (*done)(struct env_work *work), void *arg);
/* The same for a step of background work, which waits for the scheduler of the
 * replica's device. */
void partition_step(struct partition *p, enum io_class io_class,
                    struct env_work *work, void (*run)(struct env_work *work),
                    void (*done)(struct env_work *work), void *arg);
/* The same for a client's request that touches no files (env_read_submit). */
void partition_read_work(struct env *env, struct env_work *work,
                         void (*run)(struct env_work *work),
                         void (*done)(struct env_work *work), void *arg);

/* ---- shard --------------------------------------------------------------- */
struct partition_shard {
    struct partition_shard_options options;
    char *dir;
    struct file_cache *files;
    struct partition_link partitions; /* in order of opening */
    struct partition *by_replica;     /* uthash: the same */
    uint64_t next_number;
    uint64_t recycled_segments;
    void (*emptied)(void *arg); /* waits for the last partition; or NULL */
    void *emptied_arg;

    struct shard_retention retention;
    struct shard_erasure erasure;
    struct shard_compaction compaction;
    struct shard_scrub scrub;
    struct segment_watch watch;
    struct shard_refetch refetch;
    struct shard_fetch fetch;
    struct shard_disk_reads disk_reads;
    struct shard_cache cache;
    struct read_buffers buffers;
    struct tier_cache tier_cache;
    struct slow_requests slow;
    struct shard_waits waits;
    struct shard_validation validation;
    struct shard_conditions conditions;
    struct shard_mirrors mirrors;
    struct shard_tier tier;
};

/* ---- partition ----------------------------------------------------------- */
enum partition_life {
    PARTITION_OPENING,
    PARTITION_OPEN,
    PARTITION_DELETING, /* its group is about to close, then its files go */
    PARTITION_CLOSED,   /* it has no group any more */
    PARTITION_REMOVING, /* the same, and its files are being removed, or */
    PARTITION_STUCK     /* could not be, and that is tried again */
};

/* Removal of the files of a deleted replica (partition.c). */
struct replica_removal {
    struct env_work work;
    struct env_timer again;
    enum err status;
    bool told; /* the failure was logged */
};

/* The callback at the end of the event loop iteration (partition.c). */
struct partition_turn {
    bool queued;
    struct env_deferred deferred;
};

/* The replica's position in its log. commit.c advances it, and retention.c the
 * start; settling.c resets it to a checkpoint. All modules read it. */
struct partition_log {
    struct log_ring ring;
    log_index last, applied;
    kafka_offset start, high_watermark, end;
    uint64_t end_bytes, applied_bytes; /* of all batches ever, up to there */
    struct epochs epochs;
};

/* Who leads, as commit.c has last heard from the Raft group. */
struct partition_leadership {
    int32_t epoch;               /* newest term with a known leader, -1 */
    raft_term_t led_term;        /* term that waiting requests belong to */
    struct env_timer leaderless; /* they wait for the next leader's name */
};

struct partition {
    /* partition.c: identity and life cycle */
    struct partition_shard *shard;
    struct partition_link link; /* in shard->partitions */
    UT_hash_handle hh;          /* in shard->by_replica */
    uint64_t number;            /* owner in the file cache */
    struct env *env;
    enum partition_life life;
    uint32_t refs;       /* open group, jobs, turn */
    struct group *group; /* NULL: closed, or being opened */
    struct partition_id id;
    replica_id replica; /* key in shard->by_replica */
    char *name, *dir;
    struct raft_disk *disk; /* that `dir` is on; NULL: the log's */
    struct partition_config config;
    struct partition_ops ops;
    void *arg;
    struct replica_removal removal;
    struct partition_turn turn;

    /* commit.c */
    struct partition_log log;
    struct partition_leadership leadership;

    /* client requests, in this folder */
    struct validation validation;
    struct produce_queues produces;
    struct write_wait write_wait;
    struct waiters waiters;
    struct read_ahead read_ahead;
    struct list_offsets list_offsets;
    struct timestamp_cache timestamp_cache;
    struct partition_traffic traffic;
    struct partition_activity activity;

    /* compaction/ */
    struct partition_compaction compaction;

    /* conditions/ */
    struct partition_conditions conditions;

    /* files/ */
    struct file_owner files;
    struct space_waits space_waits;

    /* load/ */
    struct replica_files_state stored;
    struct load_facts load;

    /* mirror/ */
    struct mirror_replica mirror;
    struct mirror_leader *mirror_leader;

    /* read/ */
    struct partition_cache cache;
    struct partition_disk_reads disk_reads;

    /* repair/ */
    struct partition_catchup catchup;
    struct partition_repair repair;
    struct partition_refetch refetch;
    struct corrupt_segments corruption;

    /* share/ */
    struct partition_shares shares;

    /* storage/ */
    struct segment_flush flush;
    struct segment_list segments;
    struct bypass bypass;
    struct recycling recycling;
    struct retention retention;
    struct erasure erasure;
    struct segment_roll roll;
    struct leftovers leftovers;
    struct unrestored unrestored;

    /* tier/ */
    struct partition_tier tier;
    struct tier_reads tier_reads;

    /* txn/ */
    struct producers *producers;
    struct aborted_list aborted; /* applied, with markers in the ring */
    struct txn_holds holds;
};

static inline bool partition_is_closed(const struct partition *p)
{
    return p->life >= PARTITION_CLOSED;
}
static inline struct disk_space *partition_disk_space(const struct partition *p)
{
    return p->disk != NULL ? p->disk->space : p->shard->options.space;
}
static inline struct io_scheduler *partition_io(const struct partition *p)
{
    return p->disk != NULL ? p->disk->io : p->shard->options.io;
}
/* Some file of it cannot be written any more: ends the process where the log is
 * on the same disk, else costs the replicas on that disk. */
void partition_write_failed(struct partition *p, const char *what,
                            enum err status);
/* Stops the long jobs on its files, when it closes or gets another state. */
void partition_stop_jobs(struct partition *p);
void partition_ref(struct partition *p);
void partition_unref(struct partition *p);
/* Calls back at the end of the loop turn what is ready then. */
void partition_turn_later(struct partition *p);
/* Nobody leads for too long: who waits is told so. */
void partition_leaderless(struct env_timer *timer);
/* partition_invariants.c: what is always true, looked at when a turn ends. */
void partition_check(const struct partition *p);
/* The offset below which an isolation level may read. */
kafka_offset partition_limit(const struct partition *p, int8_t isolation);
/* Answers all produce requests and deletions that wait with `error`, and fails
 * the requests whose reads do not return promptly. */
void partition_fail_waiting(struct partition *p, enum kafka_error error);
/* The check of a client's leader epoch; KAFKA_NONE when it is not to be made
 * (-1) or fits. */
enum kafka_error partition_check_epoch(const struct partition *p,
                                       int32_t current_leader_epoch);

/* commit.c */
extern const struct group_ops partition_group_ops;
/* Recomputes the producer state of the entries that are not applied yet. */
void producers_rebuild(struct partition *p);

#endif
