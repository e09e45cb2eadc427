/* The inside of a group and of its host: for raft/'s own files and for tests
 * that look into the core. Nobody else includes this. */
#ifndef RAFT_GROUP_GROUP_IMPL_H
#define RAFT_GROUP_GROUP_IMPL_H

#include <raft.h>

#include "base/hash.h"
#include "base/mem.h"

#include "raft/host/disk.h"
#include "raft/group.h"
#include "raft/limits.h"
#include "raft/recovery/partition_filter.h"
#include "raft/host/group_index.h"
#include "raft/core/handle.h"
#include "raft/membership/members.h"
#include "raft/peer/message.h"
#include "raft/peer/transport.h"
#include "raft/log/wal.h"

/* Internals of libraft 0.15.0 that are called: it is linked statically, and
 * guard_library_ok refuses another one. */
void logSnapshot(struct raft_log *log, raft_index last_index,
                 unsigned trailing);
raft_term logTermOf(struct raft_log *log, raft_index index);
int replicationProgress(struct raft *r, unsigned i);
int replicationApply(struct raft *r);
void replicationQuorum(struct raft *r, raft_index index);
int replicationTrigger(struct raft *r, raft_index index);
int logAppendConfiguration(struct raft_log *log, raft_term term,
                           const struct raft_configuration *configuration);
int progressRebuildArray(struct raft *r,
                         const struct raft_configuration *configuration);
void convertToFollower(struct raft *r);
bool electionTimerExpired(struct raft *r);
extern struct raft_tracer NoopTracer;
/* Values of raft_progress.state. */
enum { PROGRESS_PROBE = 0, PROGRESS_PIPELINE = 1, PROGRESS_SNAPSHOT = 2 };

/* What a host needs of log and transport: the real ones (host.c), or a test's.
 */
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

/* An append the core waits for; completed strictly in order. */
struct append_wait {
    struct raft_io_append *req;
    raft_io_append_cb cb;
    uint64_t position; /* in the write-ahead log */
};

/* A first-in-first-out queue of append_waits. */
struct append_queue {
    struct append_wait *items;
    uint32_t size, head, count; /* size: power of two, or 0 */
};

/* A message kept: one that may not reach the core yet (guards), or one that
 * may not leave before the term and vote it depends on are durable. */
struct kept_message {
    struct kept_message *next;
    node_id node;
    size_t size;
    uint8_t body[];
};
struct kept_queue {
    struct kept_message *head, *tail;
    uint32_t count;
    size_t bytes;
};

/* A send the core wants called back, once it is not on the stack any more. */
struct send_done {
    struct raft_io_send *req;
    raft_io_send_cb cb;
};

/* What is known of another replica of the group, beyond libraft's progress.
 * Indexes of the leader's term only; cleared when a leadership begins. */
struct group_peer {
    replica_id id;
    node_id node;
    uint64_t parked_next;   /* flow control: where to go on; 0: not parked */
    uint64_t sent_commit;   /* the commit index it was told */
    uint64_t ack_round;     /* read round it confirmed */
    uint64_t match;         /* as the core has it, kept for the state above */
    uint64_t target;        /* of being in sync: the end of the log then */
    uint64_t heard_ms;      /* 0: never in this term */
    uint64_t caught_up_ms;  /* 0: never in this term */
    bool in_sync;           /* in_sync.h */
    uint64_t goal, goal_ms; /* the high watermark to be reached, as of then */
    uint64_t sent_ms;
    uint64_t rest_round; /* it said that it rests, in this round */
    bool behind;         /* it lacks entries from before the window */
    uint64_t unvoted;    /* the newest configuration, at this index, takes its
                          * vote; 0: it does not */
    uint64_t since_ms;   /* in this term, or not behind any more */
    uint64_t hold_index, hold_until_ms; /* promised: entries from behind it */
};

#define GROUP_GUESTS_MAX 4

enum group_life {
    GROUP_FOUND, /* known by recovery, nobody opened it yet */
    GROUP_OPEN,
    GROUP_CLOSING /* no event reaches it any more */
};

/* Where group_run is with it. */
enum group_run {
    RUN_DONE,   /* nothing happened since */
    RUN_WANTED, /* something did */
    RUN_NOW,
    RUN_AGAIN /* the same, and once more */
};

/* What the core is being given. */
enum delivery {
    DELIVERS_NO_APPEND,
    DELIVERS_APPEND,
    DELIVERS_QUIET, /* an append whose success needs no answer */
    DELIVERS_REST   /* one after which the replica rests */
};

/* Of a host's groups these are looked at without the others. */
enum host_list {
    LIST_ACTIVE,  /* ticked at every tick */
    LIST_UNTOLD,  /* leaders whose followers are to hear of a commit */
    LIST_LAGGING, /* leaders with replicas that are not in sync */
    LIST_SERVING, /* leaders with a follower behind, or a reader */
    LIST_DIRTY,   /* something applied is not settled */
    LIST_DUE,     /* and is enough, or the log wants it to be */
    HOST_LISTS
};
#define LISTED(list) (1u << (list))
struct group_list {
    struct group **groups;
    uint32_t n, size;
};

/* A configuration as the log holds it. */
struct group_config {
    uint64_t index;
    uint64_t term;
    uint8_t *data;
    uint32_t size;
};

/* See proof.h. */
enum proof_state {
    PROOF_HELD,
    PROOF_MISSING, /* the log must reach (term, index) before it votes */
    PROOF_AIMLESS  /* and the leader must say where that is */
};
struct group_proof {
    enum proof_state state;
    bool asking;
    uint64_t term, index;
    uint64_t own_term; /* when the group was found */
    uint64_t again_ms;
    struct rpc_call ask;
};

/* The members that are wanted, and what keeps them from being there. */
struct members_plan {
    struct group_replica *list;
    int n, n_voters;  /* 0: nobody said */
    uint64_t reached; /* by the configuration at this index; 0: not yet */
    struct group_change now;
    /* As leader: before each step everybody is asked whether it lives. */
    uint64_t round; /* 0: they are not */
    uint64_t asked_ms, again_ms;
    uint64_t since_ms; /* of the last step, or when it began to wait */
};

struct group {
    struct raft raft;
    struct raft_io io;
    struct raft_fsm fsm;
    raft_io_tick_cb core_tick;
    raft_io_recv_cb core_recv;
    struct raft_host *host;
    struct group_creation creation;
    char address[24];
    const struct group_ops *ops;
    void *sm;
    uint32_t slot; /* in host->groups */
    enum group_life life;
    uint64_t void_position;  /* of the record that deletes it; 0: it stays */
    uint64_t found_position; /* of the log when it was shelved; 0: it was not */
    int in_core;             /* the core is on the stack */
    enum group_run run;
    unsigned listed; /* LISTED of each host_list that it is in */

    struct group_members members;
    /* Who speaks and is not in our list: we were away while it joined. The
     * oldest gives way. */
    struct group_replica guests[GROUP_GUESTS_MAX];
    unsigned next_guest;
    struct members_plan plan;

    /* the log */
    uint8_t *genesis; /* entry 1: the configuration of the creation record */
    uint32_t genesis_size;
    struct entry_table table;
    uint64_t term, vote; /* as logged */
    uint64_t vote_position;
    uint64_t appended;  /* told to the state machine */
    uint64_t truncated; /* to be told; 0: nothing */
    uint64_t applied;   /* told to the state machine */
    uint64_t durable;
    struct append_queue appends;
    struct kept_queue held, gated;
    struct send_done *sends;
    uint32_t n_sends, sends_size;
    struct raft_io_snapshot_get *snapshot_get;
    raft_io_snapshot_get_cb snapshot_get_cb;

    /* what io->append copies from, set around the core's call */
    const struct iovec *propose_iov;
    int propose_n;
    const struct message_entry *staged;
    uint64_t staged_first;
    uint32_t staged_n;
    bool unreserved; /* what is staged needs no reservation */
    uint64_t reserved_bytes;
    uint32_t reserved_records;

    /* around the delivery of a message */
    enum delivery delivery;
    bool result_follows; /* of a later append, in the same flush */
    uint64_t append_end; /* prev_index + n_entries */
    int flipped_role;    /* own role while a vote is asked; -1 */

    struct group_role role;   /* as told to the state machine */
    struct group_peer *peers; /* the other members */
    int n_peers;

    /* as leader; some of it is told on for a while by who was one */
    struct raft_barrier barrier;
    uint64_t barrier_term; /* whose no-op was submitted */
    uint64_t noop;         /* its index */
    uint64_t leader_term;  /* of the newest leadership of this replica */
    /* Of the newest append. The core keeps a follower's leader when the term
     * rises by a vote; clients must not hear of two leaders of one epoch. */
    uint64_t followed_term;
    uint64_t leader_since_ms, led_ms; /* when it last led */
    uint64_t told_commit;
    uint64_t uncommitted; /* bytes beyond the commit index */
    uint64_t round;       /* newest read round begun */
    struct group_read *reads, **reads_tail;
    uint64_t lagging;            /* bit i: peers[i] is not in sync */
    uint64_t preferred_since_ms; /* its first replica is fit to lead; 0: not */
    struct {
        replica_id to; /* 0: none under way */
        uint64_t until_ms, sent_ms;
    } handover;

    /* as follower: what the leaders of these terms said */
    uint64_t seen_term, seen_round;
    uint64_t commit_term, commit_heard;

    /* time */
    uint64_t active_until_ms; /* ticked at every tick until then */
    uint64_t urgent_until_ms; /* short election time-outs until then */
    /* Of a follower or candidate. The core gets it before each tick. */
    unsigned election_timeout_ms;
    bool turn_queued;
    struct group *turn_next;
    bool resting;                 /* rest.h */
    struct {                      /* as leader: on the way there */
        uint64_t since_ms, index; /* idle since, at this index */
        uint64_t round;           /* in which all are asked; 0: they are not */
    } rest;

    /* settling */
    struct raft_disk *disk; /* NULL: that of the log */
    uint64_t settled, settled_term;
    struct group_config config; /* newest at or below settled */
    uint8_t *blob;
    uint32_t blob_size;
    uint64_t dirty_ms;  /* since when something applied is not settled; 0 */
    bool settling;      /* in the round that is under way */
    bool wanted;        /* the log waits for it */
    uint32_t settle_at; /* in the round's items, while settling */

    /* catch-up (catchup_impl.h) */
    struct transfer *transfer; /* receiving; NULL: none */
    uint64_t catchup_again_ms; /* no new one before */
    bool has_suspect;          /* the last one found damage */
    uint64_t suspect;          /* in this file */
    uint64_t cut_position;     /* of a log cut before the switch */
    uint64_t lease_until_ms;   /* as leader: somebody reads; 0: nobody */
    uint32_t jobs;             /* of catch-up, with workers */

    struct group_proof proof;
    struct group_rollback *rollback; /* rollback.h; NULL: not rolled back */

    /* What only a lost majority can bring about (force_recover.c). */
    node_id more_node; /* it asked for votes with a log that reaches further */
    uint64_t more_ms;  /* then; 0: nobody did */
    bool
        contradicted; /* a leader has other entries than those committed here */

    uint64_t woken;          /* by the log, at this position */
    struct group *next_dead; /* closed, to be freed */
};

/* A message for a group that is not here yet: its creation is on its way to
 * this broker, and the one who heard of it first already campaigns. */
struct early_message {
    struct early_message *next;
    struct partition_id group;
    node_id node;
    uint64_t since_ms;
    size_t size;
    uint8_t body[];
};

/* How often a group is ticked: in every lap, in every other, not at all. */
enum group_pace { PACE_ALL, PACE_HALF, PACE_RESTING };

/* Bytes that may come now; it fills up to a quarter of a second. */
struct catchup_bucket {
    uint64_t rate; /* a second */
    uint64_t bytes, filled_ms;
    bool ran_out;
};

struct raft_wakeup {
    uint64_t position;
    struct group *group;
};

struct settle_round;
struct recovery;

/* Jobs of a settle round that run at a time: the log's writes come between
 * theirs. */
#define SETTLE_RUNNING_MAX 4

/* Rounds of settling on one disk follow each other; those of another do not
 * wait for them. */
struct settle_lane {
    struct settle_round *round; /* under way, or NULL */
    uint64_t next_ms;           /* no other begins before */
    enum err lacks;             /* what the last one was short of */
    uint8_t *scratch; /* SETTLE_RUNNING_MAX pieces of SETTLE_SCRATCH */
    bool scratch_huge;
    bool scratch_used[SETTLE_RUNNING_MAX];
};

/* Only goes on, never back. */
enum raft_host_life {
    HOST_RUNNING,
    HOST_STOPPING, /* settles what it can */
    HOST_CLOSING,  /* its groups are closed, the log takes nothing any more */
    HOST_FREEING
};

struct raft_host {
    struct raft_host_options options;
    char *dir;
    struct env *env;
    struct raft_backend backend;
    void *backend_arg;
    struct wal *wal;
    uint32_t guard_mask;
    struct group_index by_id;
    struct group **groups;
    uint32_t n_groups, groups_size;
    uint8_t *pace; /* enum group_pace of groups[i] */
    struct group_list lists[HOST_LISTS];
    struct group *dead;          /* closed; freed at the end of a turn */
    struct early_message *early; /* oldest first */
    uint32_t n_early;
    /* who waits for the log, in the order of positions */
    struct raft_wakeup *wakeups;
    uint32_t wakeups_size, wakeups_head, wakeups_count;
    uint64_t durable;
    uint32_t entry_bytes_max; /* payload of one entry that the log takes */
    struct group *turn_head, **turn_tail;
    struct env_deferred turn;
    uint64_t lagging_version; /* another one after each change */
    struct {                  /* followers of commits */
        struct env_timer timer;
        uint64_t next_ms; /* not before */
        bool told;        /* in this turn */
    } tell;
    struct env_timer ticker;
    uint32_t phase, lap; /* of ticks: a lap is all phases */
    struct group_room_wait *room_head, **room_tail;
    uint64_t uncommitted;          /* bytes, of all groups */
    uint32_t handovers;            /* under way */
    uint64_t n_elections, n_terms; /* stats.h */
    bool recovered_whole;
    bool held;                       /* raft_host_hold */
    struct partition_filter to_mark; /* raft_host_rolled_back */
    uint64_t found_position;         /* wal_progress when the log was opened */
    uint64_t progress; /* wal_progress, as last told to the transport */
    /* since the start: groups that were opened; somebody elects, so nobody led
     * before */
    uint32_t n_opened;
    bool elects;
    node_id *down; /* peers that are certainly gone */
    uint32_t n_down, down_size;
    node_id *relieved; /* that are to lead nothing */
    int n_relieved;
    /* catch-up */
    struct transfer *receiving;
    uint32_t n_receiving, n_fetching, catchup_reads;
    bool room_due;                        /* room may have been made */
    struct catchup_bucket all, newcomers; /* what transfers may fetch now */
    struct catchup_bucket throttled;      /* of the newcomers, these */
    bool paused;                          /* no newcomers are taken in */
    uint64_t catchup_offer_ms;
    struct {
        struct settle_lane lane; /* of the log's disk; others have theirs */
        struct settle_checkpoint *checkpoint; /* being written, or NULL */
        bool wanted;                          /* a group has `wanted` */
        uint32_t ticks;
        uint64_t looked_ms; /* whether disks hang */
        uint64_t owed;      /* bytes that settling all would write */
    } settle;
    struct raft_disk *disks; /* besides that of the log */
    uint64_t checkpoint_seq;
    struct levels levels;        /* that this broker supports */
    unsigned level, level_saved; /* the cluster's; that of the checkpoint */
    struct unmade_group *unmade; /* their creation is damaged */
    uint32_t n_unmade;
    struct partition_id *deleted; /* since the newest checkpoint */
    uint32_t n_deleted, deleted_size;
    uint64_t deleted_position; /* of the newest deletion's record */
    /* stopping */
    enum raft_host_life life;
    struct env_timer stop_timer;
    const struct recovery *recovery; /* while the log is opened */
    void (*stopped)(void *arg);
    void *stopped_arg;
    /* scratch, used within one call */
    struct message_entry entries[LIMIT_RAFT_APPEND_ENTRIES];
    struct transport_piece pieces[1 + LIMIT_RAFT_APPEND_ENTRIES];
    uint8_t
        head[MESSAGE_HEAD_MAX + LIMIT_RAFT_APPEND_ENTRIES * MESSAGE_ENTRY_SIZE];
};

/* ---- group.c ------------------------------------------------------------- */
/* Makes a group; life GROUP_FOUND. */
struct group *group_new(struct raft_host *host,
                        const struct group_creation *creation);
/* What storage knows of a group that was found; bytes are copied. */
struct group_found {
    uint64_t term, vote;
    uint64_t settled, settled_term; /* settled <= 1: nothing */
    struct group_config config;     /* at settled, a checked one */
    const uint8_t *blob;
    uint32_t blob_size;
};
void group_recover(struct group *group, const struct group_found *found);
/* The entries after `settled`, in order; takes over the place. False: it does
 * not fit what is there. */
bool group_recover_entry(struct group *group, uint64_t index, uint64_t term,
                         enum entry_type type, const struct wal_place *place);
/* Frees what group_new made; the core must be closed. */
void group_free(struct group *group);
/* force_recover.c: a message of another replica arrived. */
void group_alone_note(struct group *group, node_id from,
                      const struct message *message);
/* True: a leader would take back what is committed. The core must not see it.
 */
bool group_alone_contradicts(struct group *group, const struct message *message,
                             const struct message_entry *entries);
/* Forgets what is settled and the entries: as it was created, but for term and
 * vote. Before it starts. */
void group_forget(struct group *group);
/* Starts the core from the recovered state. */
void group_start(struct group *group);
/* Drops the log's entries from `first` on, which contradict what is committed,
 * and starts the core again without them. No append may be under way. Gives the
 * position of the record. */
uint64_t group_cut(struct group *group, uint64_t first);
/* Closes the core at once. */
void group_stop(struct group *group);
struct group_peer *group_peer(struct group *group, replica_id id);
/* Where a member or a guest is; -1: it is neither. */
node_id group_node_of(const struct group *group, replica_id id);
/* Leads when it can; NULL: no member votes. */
const struct group_member *group_preferred(const struct group *group);
/* Index of the newest entry. */
uint64_t group_last(const struct group *group);
uint64_t group_term_at(const struct group *group, uint64_t index);
bool group_is_voter(const struct raft_configuration *config, replica_id id);
void group_view(const struct group *group, uint64_t index,
                struct group_entry *out);
/* The newest configuration at or below `index`, from window or settled. */
void group_config_at(const struct group *group, uint64_t index,
                     struct group_config *out);
uint64_t group_now(const struct group *group);

/* ---- group_run.c --------------------------------------------------------- */
/* Everything that can go on, goes on: to be called after each event. */
void group_run(struct group *group);
/* Something happened that it has not seen: it runs once more, or at the end of
 * the turn. */
void group_run_later(struct group *group);
/* At the end of a loop turn in which group_want_turn was called. */
void group_turn_end(struct group *group);
/* Tells the state machine what is new in the log, and what was cut off it. */
void group_notify_log(struct group *group);

/* ---- group_invariants.c -------------------------------------------------- */
/* What is true of an open group whenever group_run has returned. */
void group_check(const struct group *group);
/* The same of the host, at the end of a turn. */
void raft_host_check(const struct raft_host *host);

/* ---- group_receive.c ----------------------------------------------------- */
void group_receive(struct group *group, node_id from, const uint8_t *body,
                   size_t size);
/* What was held and may reach the core now does; true when anything did. */
bool group_receive_held(struct group *group);

/* ---- group_propose.c ----------------------------------------------------- */
/* Payload of one entry at most, in a cluster of this level. A broker writes and
 * takes by the level that its checkpoint names: a release that cannot read
 * larger entries then refuses the directory. */
uint32_t raft_host_entry_max(const struct raft_host *host, unsigned level);
/* Of the disk: nothing shall be written then but what makes room, or is needed
 * for that. */
bool group_disk_is_full(const struct group *g, enum entry_type type);
/* Counts again what is not known to be committed, after something changed. */
void group_note_uncommitted(struct group *group);

/* ---- group_read.c -------------------------------------------------------- */
/* Answers the reads that a majority has confirmed. */
void group_answer_reads(struct group *group);
/* Answers all reads with `status`. */
void group_fail_reads(struct group *group, enum err status);
/* As leader: asks the others to confirm the reads that came since the newest
 * round. */
void group_begin_round(struct group *group);

/* ---- group_lead.c -------------------------------------------------------- */
/* A leader this young greets replicas that have not answered it yet. */
#define GROUP_GREET_MS 3000
/* A follower heard within this time is alive. */
#define GROUP_ALIVE_MS 2000
/* After a start: until the leaders of other brokers were heard; and until the
 * first replica asks for votes where nobody is waited for. */
#define GROUP_HEAR_MS 1000
#define GROUP_ASK_MS 50
void group_tick(struct group *group);
/* No hand-over is under way any more. */
void group_handover_over(struct group *group);
/* Something is under way that needs quick ticks: an election, a hand-over,
 * replicas that a young leader has not heard yet. */
bool group_is_restless(const struct group *group);
/* Without a leader, campaigns after `ms` (and a little more for replicas that
 * are less preferred), and again soon when that fails. */
void group_campaign_in(struct group *group, uint64_t ms);
/* It waits for a leader to be heard after a start; but there is none. */
void group_wait_no_more(struct group *group);
/* After an append: a follower that was in haste to elect has a leader, and
 * waits for a whole election time-out again. The core would keep the short one,
 * and take a leader for dead that has nothing to tell. */
void group_has_leader(struct group *group);
/* The leader's broker is gone: elect soon, by preference. */
void group_leader_gone(struct group *group);
/* A broker is there again: where its vote was missing, elect soon. */
void group_peer_back(struct group *group, node_id node);

/* ---- member_change.c ----------------------------------------------------- */
/* As leader: takes the next step towards the members that are wanted. */
void group_change_step(struct group *group);
/* Is something to be done for that, or waited for? */
bool group_is_changing(const struct group *group);
/* Its members are others than the `n` it had. */
void group_wish_follow(struct group *group, const struct group_member *had,
                       int n);
/* Shall this replica stay? */
bool group_wants(const struct group *group, replica_id id);
/* Logs another configuration, which differs from the newest in one vote at
 * most. ERR_NOT_READY, ERR_BUSY: guard G13. */
MUST_USE enum err group_log_members(struct group *group,
                                    const struct group_member *list, int n);

/* ---- group_window.c ------------------------------------------------------ */
/* As leader: a follower still reads entries up to `upto`, one that keeps up or
 * just switched to what it received. Others get a transfer. */
bool group_is_held(const struct group *group, uint64_t upto);
/* Drops settled entries up to `upto` from memory. */
void group_evict(struct group *group, uint64_t upto);
/* Keeps the window small: what is settled and not wanted by a follower that
 * keeps up leaves memory. */
void group_shrink_window(struct group *group);

/* ---- host.c -------------------------------------------------------------- */
/* Somebody elects where our replica knows no leader. */
void raft_host_elects(struct raft_host *host);
/* A host over another backend than log and transport: for tests. */
struct raft_host *raft_host_new_over(const struct raft_host_options *options,
                                     const struct raft_backend *backend,
                                     void *arg);
/* Not while work for the end of the turn is queued. */
void raft_host_free(struct raft_host *host);
/* The log is durable up to this position. */
void raft_host_durable(struct raft_host *host, uint64_t position);
void raft_host_receive(struct raft_host *host, node_id from,
                       const struct partition_id *id, const uint8_t *body,
                       size_t size);
void raft_host_tick(struct raft_host *host);
/* Calls group_run when the log is durable up to `position`. */
void raft_host_wake_at(struct raft_host *host, struct group *group,
                       uint64_t position);
/* May `g`, a leader, tell its followers of a commit now? If not, it gets a turn
 * when it may. */
bool raft_host_may_tell(struct raft_host *host, struct group *g);
bool raft_host_is_down(const struct raft_host *host, node_id node);
/* Is this broker to lead nothing? */
bool raft_host_is_relieved(const struct raft_host *host, node_id node);
/* Calls back who waits for room. */
void raft_host_room(struct raft_host *host);
/* Work for the end of this turn. */
void raft_host_want_turn(struct raft_host *host);
void group_want_turn(struct group *group);
/* Ticked at every tick for `ms` from now, as long as it is restless. */
void group_activate(struct group *group, uint64_t ms);

/* ---- group_list.c -------------------------------------------------------- */
static inline bool group_is_listed(const struct group *group,
                                   enum host_list list)
{
    return (group->listed & LISTED(list)) != 0;
}
/* False: it is in that list already. */
bool group_list_add(struct group *group, enum host_list list);
/* Keeps those in the list for which `stays` is true. */
void group_list_sift(struct raft_host *host, enum host_list list,
                     bool (*stays)(struct group *group));
void group_list_leave_all(struct group *group);
void group_list_free_all(struct raft_host *host);

/* ---- host.c, groups ------------------------------------------------------ */
/* Closes a group and takes it out; it is freed at the end of a turn. */
void raft_host_close_group(struct raft_host *host, struct group *group);
void raft_host_add(struct raft_host *host, struct group *group);
/* Takes it out; it is freed at the end of a turn. */
void raft_host_remove(struct raft_host *host, struct group *group);

/* ---- disk.c -------------------------------------------------------------- */
/* Of the disk that it settles into. */
struct disk_space *group_space(const struct group *group);
/* As raft_host_shelve, when nothing of it is being settled; also while the core
 * is stopped. */
void group_shelve(struct group *group);

/* ---- settle.c ------------------------------------------------------------ */
/* Something of the group was applied. */
void settle_mark(struct group *group);
/* Begins a round when one is due. */
void settle_poll(struct raft_host *host);
/* Every tick: who became due by time. */
void settle_tick(struct raft_host *host);
/* The log became durable further: goes on with a round that waits for it. */
void settle_durable(struct raft_host *host);
/* Is the group due? Called now and then for each. */
void settle_check(struct group *group);
/* True while a round is under way, on any disk. */
bool settle_busy(const struct raft_host *host);
/* The same on the group's disk. */
bool settle_is_under_way(const struct group *group);
/* Of one that is being settled: the round is at a dead disk, and may never end.
 * One that has only the checkpoint before it ends soon. */
bool settle_is_held(const struct group *group);
/* Its disk is so slow that the group must take no more records: they would fill
 * the log buffer. */
bool settle_is_late(const struct group *group);
/* A disk that the host did not know. */
void settle_lane_add(struct raft_disk *disk);
void settle_free(struct raft_host *host);
/* Writes the checkpoint that was read again (blocking, before serving): the one
 * read may be in the page cache only, left by a process whose sync failed. */
MUST_USE enum err settle_checkpoint_again(struct raft_host *host);
/* Begins a round now, whatever is due. */
void settle_now(struct raft_host *host);

#endif
