/* Catch-up: a follower that needs entries from before its leader's window
 * receives the flushed state instead. catchup.c is the follower's side,
 * catchup_serve.c the leader's, and catchup.h the state machines' interface.
 *
 * Invariants: a Raft group has at most one transfer or one queued offer, and a
 * host bounds the bytes of its transfers, fetches and reads. A leader with a
 * lease is in LIST_SERVING.
 * Runs on the shard's thread; workers read and write the ranges. */
#ifndef RAFT_RECOVERY_CATCHUP_IMPL_H
#define RAFT_RECOVERY_CATCHUP_IMPL_H

#include "base/env/disk_space.h"
#include "raft/recovery/catchup.h"
#include "raft/peer/message.h"

struct group_config;
struct group_peer;

/* In the order in which transfers begin. */
enum transfer_class {
    TRANSFER_OF_METADATA,
    TRANSFER_URGENT,
    TRANSFER_OF_VOTER,
    TRANSFER_OF_NEWCOMER,
    TRANSFER_CLASSES
};

struct group_catchup {
    /* as follower */
    struct transfer *transfer;  /* NULL: none in progress */
    struct queued_offer *offer; /* waits for other transfers to end, or NULL */
    uint64_t again_ms;          /* no new transfer begins before then */
    uint64_t suspect;      /* the file in which the last one found corruption */
    uint64_t cut_position; /* in the WAL, of a truncation before the switch */
    struct disk_wait space_wait; /* for the state at `space_index` */
    uint64_t space_index;
    uint64_t missed_index; /* the last entry committed without this replica */
    /* as leader */
    uint64_t lease_until_ms; /* a follower reads until then; 0: none does */
    uint32_t jobs;           /* of either side, with worker threads */
    bool has_suspect;
    bool catching_up; /* from catchup_on_recovered to the first new entry */
};

/* The leader's view of one follower. */
struct peer_catchup {
    uint64_t since_ms; /* it has not been behind since then, in this term */
    uint64_t hold_index, hold_until_ms; /* promised: the entries after it */
    bool behind;   /* it lacks entries from before the window */
    bool outdated; /* its manifest names files that were replaced */
};

struct host_catchup {
    struct transfer *receiving;
    struct queued_offer *offers[TRANSFER_CLASSES]; /* the oldest first */
    uint32_t n_receiving;
    /* What counts against the limits of raft/limits.h. */
    uint32_t transfer_bytes, fetch_bytes, read_bytes;
    bool paused; /* no new replicas are added */
    /* The tickets of the last ranges of new replicas (move_limits.h). */
    uint64_t move_ticket, throttled_ticket, small_ticket;
    uint32_t small_bytes;         /* of small transfers, since their ticket */
    uint64_t recovering_until_ms; /* raft_host_is_recovering */
    uint64_t offer_ms; /* when the leaders next repeat their offers */
    uint64_t
        gather_ms; /* when the small transfers that are ready join a round */
};

/* The part of the limits on ranges that only urgent transfers may use. */
#define CATCHUP_URGENT_BYTES (2 * CATCHUP_RANGE_MAX)

/* What a range counts against those limits. The minimum bounds the number of
 * requests and of jobs for workers. */
static inline uint32_t catchup_range_cost(const struct catchup_range *range)
{
    uint32_t least = CATCHUP_RANGE_MAX / 8;

    return range->size > least ? range->size : least;
}

/* Whether this replica is receiving state. */
static inline bool catchup_in_progress(const struct group_catchup *catchup)
{
    return catchup->transfer != NULL;
}

/* While true, the Raft group must not be freed. */
static inline bool catchup_is_busy(const struct group_catchup *catchup)
{
    return catchup->jobs > 0 || catchup->transfer != NULL;
}

static inline bool catchup_newcomers_paused(const struct host_catchup *catchup)
{
    return catchup->paused;
}

static inline struct peer_catchup catchup_new_peer(uint64_t now_ms)
{
    return (struct peer_catchup){.since_ms = now_ms};
}

/* Whether the follower needs a transfer instead of entries. */
static inline bool catchup_is_behind(const struct peer_catchup *peer)
{
    return peer->behind;
}

/* When the follower last stopped being behind, or the leadership began. */
static inline uint64_t catchup_following_since_ms(
    const struct peer_catchup *peer)
{
    return peer->since_ms;
}

/* Whether the follower was promised any entry up to `upto`. */
static inline bool catchup_holds(const struct peer_catchup *peer, uint64_t upto,
                                 uint64_t now_ms)
{
    return now_ms < peer->hold_until_ms && peer->hold_index < upto;
}

void catchup_check_invariants(const struct group *group);
void catchup_check_host(const struct raft_host *host);
/* Visits every Raft group; too slow for every event. */
void catchup_check_groups(const struct raft_host *host);

/* A request is the group's 20 bytes (as RPC_CATCHUP has them), one byte of
 * operation, then little-endian:
 *   MANIFEST  u64 index that the follower has all of, 0: nothing; perhaps u64
 *             file in which its last transfer found damage
 *   READ      u64 file, u64 offset, u32 size; perhaps u8 1, if the read may
 *             wait for the device's scheduler; perhaps u64 term in which the
 *             leader offered the manifest
 *   LAST      nothing
 *
 * Answers:
 *   MANIFEST  u64 index, u64 term, u64 index of the newest configuration at or
 *             below, u64 its term, u32 its size, its bytes, then the state
 *             machine's manifest; nothing after the first 16 bytes: the leader
 *             can go on with entries from behind the asked index, no need of
 *             another manifest
 *   READ      the bytes
 *   LAST      u64 term of the leader, u64 term and u64 index of its last entry
 *             (proof.c) */
enum catchup_operation {
    CATCHUP_MANIFEST = 1,
    CATCHUP_READ = 2,
    CATCHUP_LAST = 3,
    CATCHUP_POLL = 4, /* replica_poll.h */
};
#define CATCHUP_REQUEST_HEAD 21
#define CATCHUP_ANSWER_GO 16
#define CATCHUP_READ_TIMEOUT_MS 20000
#define CATCHUP_ANSWER_HEAD 36

/* At every tick of the host; nothing happens without a transport. */
void catchup_tick(struct raft_host *host);
/* Bytes that are received and not written yet, to the disk of the log; those to
 * other disks are added to what these are owed. */
uint64_t catchup_owed(const struct raft_host *host);
/* The group will not be there any more. Jobs that are with a worker keep
 * catchup_is_busy true; closed must not be called until it is false. */
void catchup_group_closing(struct group *group);

/* ---- leader -------------------------------------------------------------- */
/* Serves RPC_CATCHUP from now on. */
void catchup_serve_begin(struct raft_host *host);
/* Looks at the groups in LIST_SERVING: offers to followers whose next entry has
 * left memory; ends leases nobody has used for a while. */
void catchup_serve_tick(struct raft_host *host);
/* The follower rejected an append at the start of the window. The first offer
 * leaves at once. */
void catchup_mark_behind(struct group *group, struct group_peer *peer);
/* The follower's match index was updated: it may no longer be behind. */
void catchup_on_match(struct group *group, struct group_peer *peer);

/* ---- follower ------------------------------------------------------------ */
/* A leader offers its settled state. */
void catchup_offered(struct group *group, const struct message *offer);
/* The replica starts from stored state, after a restart or a transfer. */
void catchup_on_recovered(struct group *group);
/* A follower has accepted `append`. */
void catchup_on_append(struct group *group, const struct message *append);
/* New entries must not be taken: the transfer is about to switch. */
bool catchup_blocks_entries(const struct group *group);
/* Everything is received: the next settle round must take this group, with
 * this job in place of settle_begin's. */
bool catchup_ready(const struct group *group);
void catchup_settle_begin(struct group *group, struct settle_job *job);
/* What is being received is written where settling would write, too: the group
 * settles nothing of its own meanwhile. */
bool catchup_holds_files(const struct group *group);
/* What the checkpoint says of the group when such a job is done: the term of
 * job->upto, and the configuration. */
void catchup_settle_state(const struct group *group, uint64_t *term,
                          struct group_config *config);
/* The checkpoint is durable: switches. */
void catchup_switch(struct group *group, struct settle_job *job);
/* run of the job failed, or the disk was full, or the group was closed. */
void catchup_settle_failed(struct group *group, struct settle_job *job);
/* A round that settled the group is over, whatever it settled: what was ended
 * meanwhile can be taken away. */
void catchup_round_over(struct group *group);

#endif
