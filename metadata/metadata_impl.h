/* The inside of the metadata room's leader and member, shared by its files:
 * metadata.c (state machine of the group, API), call.c (changes on their way
 * to the leader), controller.c (what only the leader does), heartbeat.c
 * (registration and heartbeats of this broker), formation.c (first start). */
#ifndef METADATA_METADATA_IMPL_H
#define METADATA_METADATA_IMPL_H

#include "base/limits.h"
#include "base/prng.h"
#include "metadata/change.h"
#include "metadata/image/features.h"
#include "metadata/limits.h"
#include "metadata/member/identity.h"
#include "metadata/member/leadership.h"
#include "metadata/member/replica_reports.h"
#include "metadata/metadata.h"
#include "metadata/image/snapshot.h"

/* A change on its way: to the leader, again when it is lost, until its
 * deadline; then until its effect is applied here. */
enum call_state { CALL_SENDING, CALL_PAUSED, CALL_APPLYING, CALL_DONE };
struct call {
    struct call *prev, *next;
    struct metadata *m;
    struct metadata_call *user;      /* NULL: the broker's own registration */
    void (*done)(struct call *call); /* instead of user's */
    struct rpc_request *joiner;      /* join.c: who asked for it */
    struct buffer body;
    uint64_t order; /* of its request; all parts of a change share it */
    uint64_t deadline_ms;
    enum call_state state;
    node_id asked; /* to whom it was sent, -1: nobody */
    bool sent;     /* at least once, so it may be in some leader's log */
    struct rpc_call rpc;
    struct env_timer timer;
    struct change_answer answer;
};

/* What the leader knows of a broker that heartbeats to it. */
struct session {
    node_id node;
    uint64_t heard_ms;
    uint64_t epoch; /* its newest registration that counted as being heard */
    log_index applied;
    uint64_t proposed_ms; /* a change of its liveness, 0: none lately, */
    bool proposed_live;   /* and to what */
    uint64_t told_epoch;  /* registration under which it told, 0: not yet, */
    struct levels levels; /* what it supports, */
    uint64_t started_ms;  /* and since when it runs, by our clock */
};

enum work_state { WORK_QUEUED, WORK_PROPOSED, WORK_CONFIRMING, WORK_WAITING };
struct work;

struct controller {
    bool active; /* leader, ready */
    raft_term_t term;
    struct work *works;    /* in order of arrival */
    struct work *proposed; /* the one change that is in the log, not applied */
    int n_works;
    struct session *sessions;
    int n_sessions;
    uint64_t ticked_ms;
    struct env_timer tick;
    log_index reported; /* the newest entry of what is recorded unasked */
    /* what moves by itself: when to look, and the newest entry of what was
     * decided */
    bool relocate_wanted;
    uint64_t relocate_ms;
    log_index relocated;
    uint64_t dead_after_ms; /* replica_policy.h */
    uint64_t even_ms;       /* from then on evenness is looked at again */
    struct buffer reports;  /* batch of what is recorded unasked */
};

/* What this broker supports, to the leader (level_report.c). */
enum telling { TELLING_NOT, TELLING_ASKED, TELLING_DONE };

/* Who shall belong to the metadata's group; the first `n_voters` vote. */
struct quorum_wish {
    struct group_replica list[LIMIT_BROKERS];
    int n, n_voters;
};

struct formation;
struct finishing;
struct catchup_ops;

struct metadata {
    struct env *env;
    struct metadata_options options; /* texts are copies */
    const struct metadata_ops *ops;
    void *arg;
    struct identity identity;
    struct image *image;
    struct group *group;
    struct group_role role;
    log_index applied;
    struct prng random;
    bool refused;
    struct formation *formation; /* NULL: formed */
    char waiting_for[1024];

    /* work at the end of the turn */
    struct env_deferred turn;
    bool turn_queued, dead;
    int n_works_out;         /* env_works under way */
    void (*idle)(void *arg); /* waits for the last of them; or NULL */
    void *idle_arg;
    bool beat_wanted, check_wanted, quorum_wanted;
    struct quorum_wish quorum_told; /* to the group, last */
    uint64_t alone_term;  /* quorum_recovery.c; 0: nothing is to be done */
    replica_id alone_ids; /* those that are given out then begin there */

    /* call.c */
    struct call *calls;
    int n_calls;
    bool calls_stopped;
    struct split_change *parts; /* split_change.c */
    uint64_t next_request, next_order;

    struct audit_queue *audit_queue; /* audit_queue.c; NULL: there were none */

    /* heartbeat.c */
    struct uuid registration; /* request id */
    struct call *registering;
    log_index registered; /* index of our registration; 0: none yet */
    uint64_t begun_ms;    /* heartbeat_start */
    uint64_t outcast_ms;  /* since when most seeds refuse it; 0: they do not */
    bool ready_told;
    bool heard;        /* by the leader, at */
    uint64_t heard_ms; /* the time of its newest answer */
    bool behind;       /* quorum_check_behind */
    struct env_timer heartbeat;
    struct rpc_call beat;
    bool beating, beat_again;
    node_id beat_to;
    struct leadership *leadership;
    struct replica_reports *replica_reports;

    /* level_report.c */
    struct levels levels; /* that this broker supports */
    enum telling telling;
    struct rpc_call tell;
    struct call *rising; /* the level is on its way up */
    uint64_t risen_ms;   /* when it last came back; 0: never */

    struct controller controller;

    /* settling: the newest snapshots */
    struct snapshot_ref snapshot, snapshot_before;

    /* catchup.c: the snapshot being received */
    struct snapshot_ref receiving;
    uint64_t received, receive_next;
    struct finishing *finishing;
    bool leased; /* somebody reads our snapshots */
};

extern const struct catchup_ops metadata_catchup_ops;

/* metadata.c */
void metadata_turn_later(struct metadata *m);
/* Not more than once; the process is to end. */
void metadata_refuse(struct metadata *m, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
bool metadata_is_ready_leader(const struct metadata *m);
/* A worker's `done` begins and ends with these: false, m is gone. */
void metadata_work_begin(struct metadata *m);
bool metadata_work_end(struct metadata *m);
/* The identity names a cluster and is durable: makes the group. */
void metadata_formed(struct metadata *m);

/* call.c: `change` without request id and time-out is encoded at once. */
struct call *call_new(struct metadata *m, const struct change *change,
                      const struct uuid *request, uint32_t timeout_ms);
struct uuid call_request_id(struct metadata *m);
/* A user's change as one entry of the log, or its refusal. */
void call_whole(struct metadata *m, struct change *change, uint32_t timeout_ms,
                struct metadata_call *user);
void calls_free(struct metadata *m);
/* split_change.c: begins a change of many items in parts; false: it is to be
 * made whole. */
bool split_change_begin(struct metadata *m, const struct change *change,
                        uint32_t timeout_ms, struct metadata_call *user);
void split_change_free(struct metadata *m);
/* The order of the change in parts that `user` belongs to, or else a new one.
 */
uint64_t split_change_order(struct metadata *m,
                            const struct metadata_call *user);
/* Whether the call of a client must wait for an earlier change in parts. */
bool split_change_precedes(const struct call *call, enum change_kind kind);
/* call.c: whether the order of two changes can matter. */
bool changes_may_conflict(enum change_kind a, enum change_kind b);
/* Something that calls wait for happened: a leader, an entry applied. */
void calls_kick(struct metadata *m);
void calls_applied(struct metadata *m);
void calls_finish(struct metadata *m); /* at the end of the turn */
void call_drop(struct call *call);

/* audit_queue.c; after calls_free */
void audit_queue_free(struct metadata *m);

/* heartbeat.c */
void heartbeat_start(struct metadata *m);
void heartbeat_stop(struct metadata *m);
void heartbeat_role_changed(struct metadata *m);
void heartbeat_applied(struct metadata *m);
void heartbeat_now(struct metadata *m); /* at the end of the turn */
enum heartbeat_code {
    HEARTBEAT_OK,
    HEARTBEAT_UNKNOWN, /* not registered */
    HEARTBEAT_REFUSED  /* another directory has this node id */
};

/* metadata_invariants.c */
void metadata_check(const struct metadata *m);

/* controller.c */
void controller_init(struct metadata *m);
/* This broker leads, and has not heard from `node` for `ms`, or for as long as
 * makes a broker dead (replica_policy.h). */
bool controller_misses(struct metadata *m, node_id node, uint64_t ms);
void controller_free(struct metadata *m);
void controller_role_changed(struct metadata *m);
void controller_applied(struct metadata *m, const struct group_entry *entry);
void controller_check(struct metadata *m); /* waiting changes; end of turn */
/* What is always true of them. */
void controller_check_works(const struct metadata *m);
void controller_serve(void *arg, struct rpc_request *request, node_id from,
                      const uint8_t *body, size_t size);
void controller_serve_heartbeat(void *arg, struct rpc_request *request,
                                node_id from, const uint8_t *body, size_t size);

void controller_note_levels(struct metadata *m,
                            const struct image_broker *broker,
                            struct levels levels, uint64_t running_ms);
/* A levels_told_fn of the leader; its argument is the metadata. */
enum levels_told controller_levels(void *arg, const struct image_broker *broker,
                                   struct levels *out);
uint64_t controller_running_ms(struct metadata *m,
                               const struct image_broker *broker);

/* level_report.c */
void levels_tell(struct metadata *m); /* unless it is known */
void levels_tell_anew(struct metadata *m);
/* Of the leader: the cluster rises, when it is time; until then, where all
 * brokers support a newer level: -1: not by itself. */
void levels_rise(struct metadata *m);
int64_t levels_rise_ms(struct metadata *m);
unsigned levels_at_formation(const struct metadata *m);
void controller_serve_levels(void *arg, struct rpc_request *request,
                             node_id from, const uint8_t *body, size_t size);

/* quorum.c */
/* Tells the metadata's group who shall belong to it, if that may have changed.
 */
void quorum_follow(struct metadata *m);
/* The leader, from time to time: a voter may have been down for too long. */
void quorum_review(struct metadata *m);
/* From time to time: may what this broker knows of the others be outdated? */
void quorum_check_behind(struct metadata *m);
/* Ends the refusal of a broker that has just started, or hears no leader: who
 * is refused so goes on asking. */
#define REFUSAL_UNCONFIRMED " (not confirmed by a controller)"
/* True: the cluster has nothing to do with this broker any more. */
bool quorum_refuses(const struct metadata *m, node_id node, char *why,
                    size_t why_size);

/* join.c */
void join_serve(void *arg, struct rpc_request *request, node_id from,
                const uint8_t *body, size_t size);
/* Asks the member at this seed to be let in. */
void join_ask(struct metadata *m, const char *seed, struct rpc_call *rpc);
/* Reads the answer; false: malformed. `replica` 0: refused, because of `why`;
 * JOIN_LATER: `why` is what it waits for; JOIN_TAKEN: its node id's broker
 * runs, or ran a moment ago. */
#define JOIN_LATER UINT64_MAX
#define JOIN_TAKEN (UINT64_MAX - 1)
bool join_read(const uint8_t *body, size_t size, replica_id *replica, char *why,
               size_t why_size);

/* formation.c */
/* Splits and checks options.seeds; ERR_INVALID with a sentence. */
MUST_USE enum err formation_new(struct metadata *m, char *why, size_t why_size);
/* Asks nobody any more. */
void formation_stop(struct metadata *m);
void formation_free(struct metadata *m);
/* Connects to the seeds of the options, formed or not. */
void formation_add_seeds(struct metadata *m);
/* What is known of the seeds other than this broker. `foreign`: one of those
 * that belong to another cluster. */
struct seeds_heard {
    int n, n_ours, n_foreign;
    int n_silent; /* nothing was heard yet, not even that nobody is there */
    int n_refusing;
    char foreign[LIMIT_ADDRESS];
    char refusal[256]; /* of one of them */
};
void formation_hear_seeds(const struct metadata *m, struct seeds_heard *out);
/* True: nobody else is named. */
bool formation_is_alone(const struct metadata *m);
void formation_serve(void *arg, struct rpc_request *request, node_id from,
                     const uint8_t *body, size_t size);

#endif
