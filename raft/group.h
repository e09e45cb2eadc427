/* One Raft group and the host that runs many of them on a shard: all that the
 * rest of the house may see of consensus. Nothing here names libraft; the core
 * can be exchanged without touching anything above.
 *
 * A group replicates entries. An entry's payload is opaque bytes; it lies in
 * the shard's log buffer (memory that is the image of the write-ahead log's
 * tail) until it is settled by the state machine and the buffer is recycled.
 *
 * Threads: everything of a host happens on its shard's thread. Callbacks to the
 * state machine are made after the core has returned, never from inside it;
 * they may call group_propose, group_read_barrier and the const functions. */
#ifndef RAFT_GROUP_H
#define RAFT_GROUP_H

#include "base/assert.h"
#include "base/env/env.h"
#include "base/err.h"
#include "base/feature_level.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/types.h"

/* A partition of a topic is a group; the metadata group has the fixed id
 * GROUP_METADATA (partition 0 of the reserved topic id ...01). */
struct partition_id {
    struct uuid topic;
    int32_t partition;
};
extern const struct partition_id GROUP_METADATA;
bool partition_id_equal(const struct partition_id *a,
                        const struct partition_id *b);
/* Which of n shards a group lives on; the metadata group: shard 0. Stable. */
unsigned partition_id_shard(const struct partition_id *id, unsigned n_shards);

enum entry_type {
    ENTRY_NOOP = 1,   /* first entry of a leader's term; no payload */
    ENTRY_CONFIG = 2, /* membership; raft's own */
    ENTRY_DATA = 3,   /* partition: one record batch; metadata: records */
    ENTRY_CONTROL = 4 /* state machine's own, takes no Kafka offset */
};

/* The bytes of a payload that the WAL is known to hold. The state machine's
 * file may have the only copy of the others (bypass_run.h). */
struct logged_part {
    uint16_t head_bytes, tail_bytes;
    bool is_whole;
};

/* A view of an entry that lies in the log buffer. Valid until control returns
 * to the loop, longer with log_chunk_ref(chunk). */
struct log_chunk;
struct group_entry {
    log_index index;
    raft_term_t term;
    enum entry_type type;
    const uint8_t *payload;
    uint32_t size; /* bytes of payload */
    uint32_t crc;  /* crc32c of payload */
    struct log_chunk *chunk;
    struct logged_part logged;
};
void log_chunk_ref(struct log_chunk *chunk);
void log_chunk_unref(struct log_chunk *chunk);
/* A reference for somebody who may be slow (a client), counted apart: a chunk
 * counts against the bound of the log buffer as long as it is lent. */
void log_chunk_lend(struct log_chunk *chunk);
void log_chunk_return(struct log_chunk *chunk);
bool log_chunk_is_lent(const struct log_chunk *chunk);
/* Bytes of all lent chunks of its log buffer. */
uint64_t log_chunk_lent_bytes(const struct log_chunk *chunk);

/* Replicas of a partition, and with it of a group when it is created; members
 * of any group: the metadata one has every broker. */
#define GROUP_REPLICAS_MAX 9
#define GROUP_MEMBERS_MAX 64

struct group_replica {
    replica_id id; /* never used twice within the group */
    node_id node;
};

/* What the metadata says when a replica is created on this broker. The group's
 * first replicas name each other: the first in the list is the preferred leader
 * and campaigns at once. One that joins a group names nobody (n_replicas is 0):
 * it has no vote until its leader says so. */
struct group_creation {
    struct partition_id id;
    struct uuid directory; /* of the broker this replica was created for */
    replica_id self;
    int n_replicas;
    struct group_replica replicas[GROUP_REPLICAS_MAX];
};

struct group_role {
    raft_term_t term;
    node_id leader; /* -1: none known */
    bool is_leader;
    bool ready;     /* leader, and its own-term no-op is applied */
    log_index noop; /* of this term, when ready */
};

/* One state machine's settling of applied entries into its own files. Made by
 * ops->settle_begin on the shard; `run` is called on a worker with input that
 * nobody changes; the host then syncs `files`, writes the shard's checkpoint
 * with `blob`, and calls ops->settled on the shard. */
#define SETTLE_FILES_MAX 8
#define SETTLE_BLOB_MAX 12288
#define SETTLE_SCRATCH ((size_t)512 << 10)
struct settle_job {
    log_index upto; /* = applied when begun */
    /* By settle_begin, for when the disk is full: about what `run` writes, and
     * that it makes room, or what makes room depends on it. */
    uint64_t bytes;
    bool frees;
    /* By settle_begin: the directory that `run` creates, or NULL. The host may
     * create it beforehand, together with others. */
    const char *new_dir;
    enum err (*run)(struct settle_job *job);
    void *arg;       /* the state machine's */
    enum err status; /* of run: ERR_OK, a shortage (tried again
                      * later, nothing is lost), else fatal */
    struct env_file *files[SETTLE_FILES_MAX]; /* to be synced, set by run */
    int n_files;
    const char *dirs[SETTLE_FILES_MAX]; /* directories to be synced */
    int n_dirs;
    /* The state at `upto`, for the checkpoint. The host frees it. */
    uint8_t *blob;
    uint32_t blob_size;
    /* For `run`, until it returns: SETTLE_SCRATCH bytes aligned to blocks, for
     * direct writes. The host's, used again and again. */
    uint8_t *scratch;
};

/* Copies the state into the job, once, on the shard or in `run`. */
static inline void settle_job_set_blob(struct settle_job *job, const void *blob,
                                       uint32_t size)
{
    ASSERT(job->blob == NULL && size <= SETTLE_BLOB_MAX);
    job->blob = memcpy(mem_alloc(size), blob, size);
    job->blob_size = size;
}

struct bypass_run; /* raft/bypass_run.h */

/* What a group asks of the state machine above it. `sm` is the pointer given
 * at open. All are required unless said. */
struct group_ops {
    /* Before anything else after a restart: the state at `settled`, as the
     * newest durable checkpoint has it (size 0 and index 1 for a new group).
     * ERR_CORRUPT: the replica is lost. ERR_LOST: its files are unusable, but
     * it can take `appended` calls (raft/recovery/unusable.h). ERR_NOT_READY:
     * the state is not loaded yet, and the owner opens the group again. */
    enum err (*restore)(void *sm, log_index settled, raft_term_t term,
                        const uint8_t *blob, uint32_t blob_size);
    /* Only after ERR_LOST: moves the files out of the way, without deleting
     * them. A `restore` of the empty state follows, and must succeed.
     * ERR_NOT_READY: in progress, and called again at the next tick. */
    enum err (*set_aside)(void *sm);
    /* An entry is now in this replica's log (not durable, not committed). In
     * index order. On the leader: before group_propose returns. After a
     * restart: for each entry of the recovered tail. */
    void (*appended)(void *sm, const struct group_entry *entry);
    /* Entries from `first` on are gone. */
    void (*truncated)(void *sm, log_index first);
    /* Committed, in index order, each once per incarnation, for all entry
     * types (no-ops and configurations too). */
    void (*applied)(void *sm, const struct group_entry *entry);
    /* The local log is durable up to here (acks=1). */
    void (*durable)(void *sm, log_index upto);
    /* Term, leader or readiness changed. */
    void (*role_changed)(void *sm, const struct group_role *role);
    /* Entries up to here leave memory (they are settled): drop references. */
    void (*evicted)(void *sm, log_index upto);
    /* Settling: false when there is nothing to do. */
    bool (*settle_begin)(void *sm, struct settle_job *job);
    /* After each settle_begin that gave a job; also when the group was closed
     * meanwhile (before `closed`). status ERR_OK: settled up to job->upto.
     * a shortage: nothing is settled, it will begin again. */
    void (*settled)(void *sm, struct settle_job *job);
    /* Entries, reported by `appended`, are about to be written. True: they go
     * to their final place, which `run` describes. Those blocks must not change
     * until the entries are settled or truncated. No settle_begin is called
     * while the run is being written. May be NULL. */
    bool (*bypass)(void *sm, struct bypass_run *run);
    /* The run was not written, and its entries are logged in full. */
    void (*bypass_failed)(void *sm, const struct bypass_run *run);
    /* Transfer of settled state to a replica that is behind the window: see
     * raft/recovery/catchup.h. May be NULL until the state machine supports it.
     */
    const struct catchup_ops *catchup;
    /* The group is closed (deleted or the broker stops); last call. */
    void (*closed)(void *sm);
};

struct raft_host;
struct group;
struct transport;
struct disk_space;
struct io_scheduler;
struct move_limits;
struct raft_disk;

/* What a change of members waits for. */
enum group_wait {
    GROUP_WAIT_NONE,
    GROUP_WAIT_LEADER,    /* this replica does not lead, or not yet */
    GROUP_WAIT_LEVEL,     /* brokers of older releases may be there */
    GROUP_WAIT_COMMIT,    /* the step before is not committed */
    GROUP_WAIT_MAJORITY,  /* a voter must live and have everything */
    GROUP_WAIT_MEMBER,    /* a newcomer does not answer */
    GROUP_WAIT_LOG,       /* a replica receives what it lacks */
    GROUP_WAIT_SUCCESSOR, /* nobody who stays can lead now */
    GROUP_WAIT_PAUSE      /* newcomers may get nothing */
};

struct raft_host_options {
    struct env *env;
    const char *dir;     /* of this shard: log files, checkpoints */
    bool log_must_exist; /* it was made before: ERR_LOST when it is missing */
    unsigned shard;
    unsigned n_shards; /* that share the disks; 0 counts as 1 */
    node_id node;
    struct uuid directory;
    struct transport *transport;
    /* What this broker supports; NULL: what this release does. */
    const struct levels *levels;
    /* Does the metadata know this replica of the group on that broker? A
     * replica that was away must hear those that joined meanwhile, though its
     * own list does not name them. NULL: nobody joins. */
    bool (*knows_replica)(void *arg, const struct partition_id *group,
                          replica_id replica, node_id node);
    /* The metadata has recorded the configuration at this index as committed,
     * without this replica. May be NULL. */
    bool (*knows_removal)(void *arg, const struct partition_id *group,
                          replica_id replica, log_index index);
    void *knows_arg;
    /* Control entries will free a full disk without an operator, so a follower
     * uses more of its WAL to accept the records that precede them. */
    bool frees_full_disks;
    uint32_t tick_ms;          /* 50 */
    uint32_t heartbeat_ms;     /* 500 */
    uint32_t rest_ms;          /* groups idle so long rest; 0: never */
    uint32_t election_ms;      /* 2500 */
    uint32_t lag_ms;           /* in sync no more; 0: 30000 */
    uint64_t log_buffer_bytes; /* bound of the log buffer */
    uint64_t wal_file_bytes;   /* of one log file */
    uint64_t wal_bytes_max;    /* of all of them */
    uint32_t bypass_bytes;     /* see struct wal_options */
    uint32_t bypass_files_max; /* the same */
    uint64_t erase_ms;         /* the same */
    uint32_t settle_ms;        /* oldest unsettled entry, 2000 */
    uint32_t settle_bytes;     /* at most; 4 MiB */
    struct disk_space *space;  /* NULL: without end */
    struct io_scheduler *io;   /* of the WAL's device; may be NULL */

    struct move_limits *move_limits; /* NULL: none */
};

/* Recovers the shard's log and checkpoint (blocking; before serving). Then
 * raft_host_recovered lists every group found; the owner opens each with
 * raft_host_open or deletes it, also while it is told of it. ERR_CORRUPT with a
 * log line that says where; ERR_LOST: there is no log where one must be. */
MUST_USE enum err raft_host_new(const struct raft_host_options *options,
                                struct raft_host **out);
void raft_host_recovered(struct raft_host *host,
                         void (*each)(void *arg,
                                      const struct group_creation *creation),
                         void *arg);
/* Opens a group found by recovery. The state machine gets restore, appended
 * for the tail, then lives. */
MUST_USE enum err raft_host_open(struct raft_host *host,
                                 const struct partition_id *id,
                                 const struct group_ops *ops, void *sm,
                                 struct group **out);
/* A new replica from its creation record; or one of which the log lost nothing
 * but this record: that is opened as raft_host_open does, with all it has, and
 * may be ERR_CORRUPT like there. ERR_EXISTS when the group is known;
 * ERR_LOST when the local log cannot prove that it never knew the group,
 * ERR_CLOSED when the host is being closed. */
MUST_USE enum err raft_host_create(struct raft_host *host,
                                   const struct group_creation *creation,
                                   const struct group_ops *ops, void *sm,
                                   struct group **out);
struct group *raft_host_find(struct raft_host *host,
                             const struct partition_id *id);
/* Does the log have anything of a replica of this group? Of which; 0 where the
 * log lost that. */
bool raft_host_has(struct raft_host *host, const struct partition_id *id,
                   replica_id *replica);
/* The replica of this group here, if its log knows a configuration with it that
 * is newer than that one (in leaders' terms): others count on it. 0: they do
 * not. */
replica_id raft_host_counts(const struct raft_host *host,
                            const struct partition_id *id, raft_term_t term,
                            log_index index);
/* Closes and forgets a group durably; ops->closed comes when it is durable, so
 * that its files may go then. ERR_CLOSED when
 * the host is being closed: nothing is done, the group is closed anyway and is
 * there after the next start. */
MUST_USE enum err raft_host_delete(struct raft_host *host, struct group *group);
/* Closes a group whose files cannot be used now, and keeps all else of it: log,
 * term and vote are there at the next start, as recovery found them at this
 * one. ops->closed comes later. False: its files are being written, or such a
 * write waits to be told of; try again. */
MUST_USE bool raft_host_shelve(struct raft_host *host, struct group *group);
/* Whether one that was shelved, or found, can be opened: all that it logged
 * must be durable before it goes on. */
bool raft_host_may_open(struct raft_host *host, const struct partition_id *id);
/* Where its state machine settles (raft/host/disk.h); NULL, as at first: on the
 * disk of the log. */
void group_set_disk(struct group *group, struct raft_disk *disk);
/* The state machine needs its files: the entries so far are flushed when they
 * are `ms` old, though not sooner than `settle_ms`. */
void group_flush_within(struct group *group, uint64_t ms);
/* The state that a group was settled with last, as its state machine made it,
 * also of one that nobody has opened; NULL: it has none. */
const uint8_t *raft_host_settled(struct raft_host *host,
                                 const struct partition_id *id, uint32_t *size);
/* Stops cleanly: flushes, settles what it can within `ms`, closes all groups,
 * then calls back. Leaders should have been transferred before. */
void raft_host_stop(struct raft_host *host, uint32_t ms,
                    void (*stopped)(void *arg), void *arg);
/* A peer broker is reachable / certainly gone: expires the followers of the
 * groups it leads (called by the transport's failure detection). */
void raft_host_peer_down(struct raft_host *host, node_id node);
void raft_host_peer_up(struct raft_host *host, node_id node);
/* Between these calls no Raft group is ticked and no message is delivered. */
void raft_host_hold(struct raft_host *host);
void raft_host_release(struct raft_host *host);
/* The directory is older than it once was: marks the replicas in `behind`
 * (rollback.h), also those created until raft_host_trust_new_groups, which may
 * have existed before. */
struct partition_filter;
void raft_host_rolled_back(struct raft_host *host,
                           const struct partition_filter *behind);
void raft_host_trust_new_groups(struct raft_host *host);
/* Counts the replicas that have not caught up since, and adds them to `behind`.
 */
uint32_t raft_host_n_rolled_back(const struct raft_host *host,
                                 struct partition_filter *behind);
/* The WAL's progress (wal_progress) before this run wrote anything. */
uint64_t raft_host_found_position(const struct raft_host *host);
/* The cluster's level (base/feature_level.h): soon the shard's checkpoint names
 * it, and releases that do not know it refuse the directory. It never falls. */
void raft_host_set_level(struct raft_host *host, unsigned level);
/* When the oldest record in the WAL is, or was, due to be erased; 0: none. */
uint64_t raft_host_erasure_due_ms(const struct raft_host *host);
/* The groups led here take none in, but for the metadata. */
void raft_host_pause_newcomers(struct raft_host *host, bool paused);
/* Brokers that are to lead nothing, as long as others can: their groups hand
 * over to the most preferred replica elsewhere, and take the leadership back
 * when they are not named any more. */
void raft_host_relieve(struct raft_host *host, const node_id *nodes, int n);
/* The one that the group's broker knows of. */
unsigned group_level(const struct group *group);

/* Appends an entry to the leader's log. The payload is copied (once, into the
 * log buffer) before the call returns. ERR_NOT_LEADER; ERR_NOT_READY (no
 * own-term commit yet); ERR_BUSY (no room in log buffer or log: the caller
 * waits for raft_host_on_room or answers a retriable error); ERR_TOO_LARGE. */
MUST_USE enum err group_propose(struct group *group, enum entry_type type,
                                const struct iovec *payload, int n_payload,
                                log_index *out);
/* Calls `room` once when a refused propose may succeed. */
struct group_room_wait {
    void (*room)(struct group_room_wait *wait);
    void *arg;
    struct group_room_wait *next;
    bool queued;
};
void raft_host_on_room(struct raft_host *host, struct group_room_wait *wait);

/* Linearizable read: `cb` with ERR_OK once a majority has confirmed, in the
 * same term, a round that started after this call, and everything committed
 * before the call is applied; ERR_NOT_LEADER when leadership is lost first.
 * Batched per loop turn. */
struct group_read {
    void (*cb)(struct group_read *read, enum err status);
    void *arg;
    /* private */
    struct group_read *next;
    uint64_t round;
    log_index need;
};
void group_read_barrier(struct group *group, struct group_read *read);

const struct partition_id *group_id(const struct group *group);
const struct group_creation *group_creation(const struct group *group);
struct group_role group_role(const struct group *group);
log_index group_commit_index(const struct group *group);
log_index group_last_index(const struct group *group);
raft_term_t group_last_term(const struct group *group); /* of that entry */
log_index group_durable_index(const struct group *group);
/* Is this entry of the local log durable? Known before ops->durable tells it;
 * one that is when `appended` tells of it was found by a start. */
bool group_entry_is_stored(const struct group *group, log_index index);
/* False when the entry is not in memory. */
bool group_entry_at(const struct group *group, log_index index,
                    struct group_entry *out);
/* Replicas of the current configuration with what the leader knows of them;
 * on a follower only its own state is filled. Returns how many. */
struct group_replica_state {
    replica_id id;
    node_id node;
    log_index match; /* 0: unknown */
    bool caught_up;  /* in sync (raft/group/in_sync.h), and heard from */
    bool reachable;
    bool votes;
};
int group_replicas(const struct group *group,
                   struct group_replica_state out[GROUP_MEMBERS_MAX]);
/* Of the newest configuration. */
int group_n_members(const struct group *group);

/* The replicas that the group shall have, the most preferred leader first: what
 * the metadata says, told to each replica alike, after a restart again. Whoever
 * leads takes the steps there (raft/membership/next_step.h), each committed
 * before the next; the next leader goes on. Another list takes the place of the
 * one before at any time. Each call has the leader ask the others anew, so that
 * what it tells is not older. The first `n_voters` vote, the others only learn.
 * ERR_INVALID: none, too many, or one twice. */
MUST_USE enum err group_want(struct group *group,
                             const struct group_replica *wanted, int n,
                             int n_voters);
/* False: it was told none, or the group has let go of one of those it was told:
 * they were older than what the group has done since, and wait to be told
 * again. */
bool group_has_wish(const struct group *group);
/* The group has let go of this replica in a configuration newer than `as_of`.
 */
bool group_has_dropped(const struct group *group, replica_id id,
                       log_index as_of);
/* How far that is. */
struct group_change {
    bool done;            /* the members are those wanted */
    enum group_wait wait; /* why nothing happens now, and because of whom */
    replica_id who;
    uint64_t left; /* entries that it lacks */
};
struct group_change group_change(const struct group *group);
/* The members that count: those of the newest committed configuration, of all
 * that this replica has heard of. Of two lists that leaders tell, the one from
 * the newer term is right, then the one with the greater index. */
struct group_seat {
    replica_id id;
    node_id node;
    bool votes;
};
int group_seats(const struct group *group, log_index *index,
                struct group_seat out[GROUP_MEMBERS_MAX]);
/* The groups led here some replicas of which are not in sync, and the brokers
 * of those; those that were led here until a moment ago too. The version is
 * another one after every change. */
uint64_t raft_host_lagging_version(const struct raft_host *host);
void raft_host_each_lagging(struct raft_host *host,
                            void (*each)(void *arg,
                                         const struct partition_id *group,
                                         const node_id *nodes, int n),
                            void *arg);
/* The voters of this group are lost for good, but perhaps for this replica,
 * which may be a learner: it goes on alone, in that term, which must be later
 * than any they can have had. What it lacks is lost too. Nothing happens when
 * it has come to that term already. Whoever asks knows that nobody else can go
 * on: else there would be two groups. ERR_NOT_READY: it is no member as far as
 * it knows, or is not open, or its checkpoint does not name LEVEL_MEMBERS yet:
 * ask again. ERR_LOST: it is the metadata replica, and has no usable state. */
MUST_USE enum err group_force_recover(struct group *group, raft_term_t term);
/* The leader steps down and campaigns at once for a term above `term`, which
 * is above the current one. Not from a callback of the group. ERR_NOT_LEADER;
 * ERR_NOT_READY until its whole log is durable and committed. */
MUST_USE enum err group_raise_term(struct group *group, raft_term_t term);
/* Hands leadership to a replica on `target` (-1: the best one). Asynchronous;
 * role_changed tells. ERR_NOT_LEADER, ERR_BUSY (one is under way). */
MUST_USE enum err group_transfer(struct group *group, node_id target);
/* While the preferred replica cannot lead, the next one that can takes over.
 * Otherwise the winner of the election stays. */
void group_lead_in_order(struct group *group, bool in_order);
/* Whether a transfer is under way. */
bool group_is_handing_over(const struct group *group);

#endif
