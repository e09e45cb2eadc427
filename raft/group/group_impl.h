/* The inside of a Raft group. Only raft/ and white-box tests include this.
 *
 * The plain fields are the log and the configuration, which all modules
 * share. Each field under "modules" belongs to the header that declares its
 * type, and other files use only that header's functions. group_invariants.c
 * has the invariants. Runs on the shard's thread. */
#ifndef RAFT_GROUP_GROUP_IMPL_H
#define RAFT_GROUP_GROUP_IMPL_H

#include <raft.h>

#include "base/hash.h"
#include "base/mem.h"

#include "raft/core/guard.h"
#include "raft/core/handle.h"
#include "raft/core/io.h"
#include "raft/group.h"
#include "raft/group/election.h"
#include "raft/group/group_read.h"
#include "raft/group/group_receive.h"
#include "raft/group/follower_pace.h"
#include "raft/group/in_sync.h"
#include "raft/group/leader_transfer.h"
#include "raft/group/rest.h"
#include "raft/host/host_impl.h"
#include "raft/limits.h"
#include "raft/membership/force_recover.h"
#include "raft/membership/member_change.h"
#include "raft/membership/members.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/recovery/divergence.h"
#include "raft/recovery/proof.h"
#include "raft/recovery/rollback.h"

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

/* What is known of another replica of the group, beyond libraft's progress.
 * Indexes of the leader's term only; cleared when a leadership begins. The
 * plain fields are the state of replication, which all modules share. */
struct group_peer {
    replica_id id;
    node_id node;
    uint64_t parked_next; /* flow control: where to go on; 0: not parked */
    uint64_t sent_commit; /* the commit index it was told */
    uint64_t ack_round;   /* read round it confirmed */
    uint64_t match;       /* as the core has it, kept for the state above */
    uint64_t heard_ms;    /* 0: never in this term */
    uint64_t sent_ms;
    uint64_t unvoted;  /* the newest configuration, at this index, takes its
                        * vote; 0: it does not */
    bool disk_demoted; /* as its newest append result said */

    /* modules */
    struct peer_in_sync in_sync;
    struct follower_pace pace;
    struct peer_quiesce quiesce;
    struct peer_catchup catchup;
};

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

/* A configuration as the log holds it. */
struct group_config {
    uint64_t index;
    uint64_t term;
    uint8_t *data;
    uint32_t size;
};

struct group {
    struct raft raft;
    struct raft_host *host;
    struct group_creation creation;
    const struct group_ops *ops;
    void *sm;
    enum group_life life;
    enum group_run run;
    int in_core; /* the core is on the stack */

    /* its place in the host */
    uint32_t slot;           /* in host->groups */
    unsigned listed;         /* LISTED of each host_list that it is in */
    uint64_t void_position;  /* of the record that deletes it; 0: it stays */
    uint64_t found_position; /* of the log when it was shelved; 0: it was not */
    struct group *next_dead; /* closed, to be freed */

    /* the replicas */
    struct raft_members members;
    struct group_peer *peers; /* the other members */
    int n_peers;
    struct group_role role; /* as told to the state machine */

    /* the log */
    uint8_t *genesis; /* entry 1: the configuration of the creation record */
    uint32_t genesis_size;
    struct entry_table table;
    uint64_t term, vote; /* as logged */
    uint64_t appended;   /* told to the state machine */
    uint64_t truncated;  /* to be told; 0: nothing */
    uint64_t applied;    /* told to the state machine */
    uint64_t durable;
    uint64_t told_commit; /* as leader: announced to the followers */
    uint64_t uncommitted; /* bytes beyond the commit index */

    /* the flushed state, at which the log begins after a restart */
    struct raft_disk *disk; /* NULL: that of the log */
    uint64_t settled, settled_term;
    struct group_config config; /* newest at or below settled */
    uint8_t *blob;
    uint32_t blob_size;

    /* modules */
    struct group_io io;
    struct group_guard guard;
    struct group_receiver receiver;
    struct group_reads reads;
    struct group_election election;
    struct leader_transfer leader_transfer;
    struct group_in_sync in_sync;
    struct group_quiesce quiesce;
    struct member_change change;
    struct force_recover force_recover;
    enum divergence divergence;
    struct group_schedule schedule;
    struct group_wal_wait wal_wait;
    struct group_flush flush;
    struct group_catchup catchup;
    struct group_proof proof;
    struct group_rollback *rollback;
};

static inline bool group_is_listed(const struct group *group,
                                   enum host_list list)
{
    return (group->listed & LISTED(list)) != 0;
}

static inline bool guard_on(const struct group *group, enum guard_id id)
{
    return guard_is_enabled(&group->host->guard, id);
}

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
/* Forgets what is settled and the entries: as it was created, but for term and
 * vote. Before it starts. */
void group_forget(struct group *group);
/* Starts the core from the recovered state. */
void group_start(struct group *group);
/* Drops the log's entries from `first` on, which contradict what is committed,
 * and starts the core again without them. No append may be under way. Gives the
 * position of the record. */
uint64_t group_cut(struct group *group, uint64_t first);
/* Call before truncating the WAL: the entries that replace those from `first`
 * on will rewrite the segment block in which the remaining entries end. */
void group_protect_last_block(const struct group *group, uint64_t first);
/* Closes the core at once. */
void group_stop(struct group *group);
struct group_peer *group_peer(struct group *group, replica_id id);
/* Leads when it can; NULL: no member votes. */
const struct raft_member *group_preferred(const struct group *group);
/* Index of the newest entry. */
uint64_t group_last(const struct group *group);
uint64_t group_term_at(const struct group *group, uint64_t index);
bool group_is_voter(const struct raft_configuration *config, replica_id id);
void group_view(const struct group *group, uint64_t index,
                struct group_entry *out);
/* The newest configuration at or below `index`, from window or settled. */
void group_config_at(const struct group *group, uint64_t index,
                     struct group_config *out);
/* Runs ahead of env_now_ms, so that a time of 0 is long ago. Never compare the
 * two. */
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
void group_check_invariants(const struct group *group);
/* The same of the host, at the end of a turn. */
void raft_host_check_invariants(const struct raft_host *host);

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

/* ---- group_tick.c -------------------------------------------------------- */
/* A follower heard within this time is alive. */
#define GROUP_ALIVE_MS 2000
void group_tick(struct group *group);
/* Something is under way that needs quick ticks: an election, a hand-over,
 * replicas that a young leader has not heard yet. */
bool group_is_restless(const struct group *group);

/* ---- group_window.c ------------------------------------------------------ */
/* As leader: a follower still reads entries up to `upto`, one that keeps up or
 * just switched to what it received. Others get a transfer. */
bool group_is_held(const struct group *group, uint64_t upto);
/* Drops settled entries up to `upto` from memory. */
void group_evict(struct group *group, uint64_t upto);
/* Keeps the window small: what is settled and not wanted by a follower that
 * keeps up leaves memory. */
void group_shrink_window(struct group *group);

/* ---- disk.c -------------------------------------------------------------- */
/* Of the disk that it settles into. */
struct disk_space *group_space(const struct group *group);
struct io_scheduler *group_io(const struct group *group);

#endif
