/* What the files of coordinator/ share. */
#ifndef COORDINATOR_IMPL_H
#define COORDINATOR_IMPL_H

#include "base/hash.h"
#include "base/mem.h"

#include "base/arena.h"
#include "base/env/env.h"
#include "coordinator/coordinator.h"
#include "coordinator/offset_moves.h"
#include "coordinator/records.h"

/* Owned bytes. */
struct bytes {
    char *p; /* NULL: null */
    int32_t n;
};
void bytes_set(struct bytes *b, const void *p, int32_t n); /* n < 0: null */
void bytes_free(struct bytes *b);
static inline struct wire_str bytes_text(const struct bytes *b)
{
    return (struct wire_str){.p = b->p, .n = b->p == NULL ? -1 : b->n};
}
static inline struct wire_bytes bytes_blob(const struct bytes *b)
{
    return (struct wire_bytes){.p = (const uint8_t *)b->p,
                               .n = b->p == NULL ? 0 : b->n};
}
bool bytes_is(const struct bytes *b, struct wire_str t);
bool text_equal(struct wire_str a, struct wire_str b);
/* For sorting: two wire_str, by their bytes. */
int text_compare(const void *a, const void *b);
#define TEXT(literal) \
    ((struct wire_str){.p = "" literal, .n = sizeof literal - 1})

enum group_state {
    GROUP_EMPTY,
    GROUP_PREPARING,  /* PreparingRebalance: members are asked to join again */
    GROUP_COMPLETING, /* CompletingRebalance: the leader's plan is awaited */
    GROUP_STABLE
};

struct member_protocol {
    struct bytes name, metadata;
};

struct consumer_group; /* consumer.h */

struct group_member {
    struct classic_group *group;
    struct bytes id; /* key */
    struct bytes instance_id, client_id, client_host;
    int32_t session_timeout_ms, rebalance_timeout_ms;
    int n_protocols;
    struct member_protocol *protocols;
    struct bytes assignment;
    struct coordinator_join *join; /* parked */
    struct coordinator_sync *sync; /* parked */
    bool synced;                   /* in this generation */
    int32_t since; /* the group had the newer protocol until now, and this
                    * member that epoch there; 0: not so */
    struct env_timer session;
    uint64_t heard_ms; /* when it began */
    UT_hash_handle hh;
};

/* A member id given out with MEMBER_ID_REQUIRED, not used yet. */
struct pending_member {
    struct classic_group *group;
    struct bytes id; /* key */
    struct env_timer expiry;
    UT_hash_handle hh;
};

struct offset_value {
    kafka_offset offset;
    int32_t leader_epoch;
    struct bytes metadata;
    int64_t commit_timestamp_ms, expire_timestamp_ms; /* 0: none of its own */
    struct uuid topic_id;                             /* zero: not recorded */
};

/* The offsets that all groups of a partition have under one topic name. */
struct topic_offsets {
    struct committed_offset *list; /* never empty */
    /* A topic id that an offset in the list has had; zero if none had one. If
     * !several_ids, no offset in the list has another id. */
    struct uuid id;
    bool several_ids;
    UT_hash_handle hh;
    char name[]; /* hash key */
};

struct committed_offset {
    struct classic_group *group;
    struct committed_offset *prev_of_topic, *next_of_topic;
    struct bytes topic;
    int32_t partition;
    struct offset_value value;
    int64_t
        moved_ms; /* wall clock: it was committed then, and the same since */
    struct bytes key; /* topic, NUL, partition */
    UT_hash_handle hh;
};

/* What the partition's log says of a group itself, its offsets apart. */
enum group_log { GROUP_LOG_NOTHING, GROUP_LOG_RECORD, GROUP_LOG_TOMBSTONE };

struct classic_group {
    struct group_partition *owner;
    struct bytes id; /* key */
    enum group_state state;
    int32_t generation;
    struct bytes protocol_type, protocol, leader;
    struct group_member *members; /* uthash, in the order of joining */
    struct pending_member *pending;
    struct env_timer timer;    /* of the rebalance, or of the missing syncs */
    uint64_t join_deadline_ms; /* of the first rebalance's extension */
    bool initial_delay, new_joiner;
    uint32_t n_joined;       /* members with a parked join */
    int32_t plan_generation; /* whose plan was submitted last */
    bool told;               /* members know their part of the newest plan */
    bool stays; /* with these members it cannot take the newer protocol */
    int64_t state_since_ms; /* wall clock */
    int64_t committed_ms;   /* the timestamp of the last offset commit */
    enum group_log log;
    struct bytes record; /* while loading: the value of the newest record */
    struct committed_offset *offsets; /* uthash */
    struct consumer_group *consumer;  /* it has the newer protocol; or NULL */
    struct roster *roster; /* it is a share or streams group; or NULL */
    UT_hash_handle hh;
};
/* Has no members, of neither protocol. */
bool group_is_empty(const struct classic_group *g);

/* The state of a partition of __consumer_offsets that is led here. Offsets are
 * what the log says; members, their sessions and what they wait for are this
 * leader's own, and the log keeps what comes of them. */
struct group_partition {
    struct coordinator *c;
    struct replicated *log;
    int32_t index;
    bool live;
    struct classic_group *groups; /* uthash */
    struct topic_offsets *topics; /* uthash */
    struct share_job *share_jobs; /* oldest first */
    int n_share_jobs;             /* those that are running */
    struct offset_moves moves;
    /* The scan for expired offsets. Between its steps, the partition is either
     * in the coordinator's `expiring` list or has a write in flight. */
    bool is_expiring;
    struct classic_group *expire_next;
    struct group_partition *prev_expiring, *next_expiring;
};

/* group_invariants.c: what is always true of its groups, when it is live; the
 * same of one that may be. */
void group_partition_check(const struct group_partition *gp);
void coordinator_check(const struct coordinator *c, int32_t index);

/* The state machine; its argument is the coordinator. */
extern const struct replicated_ops coordinator_ops;

struct coordinator {
    struct coordinator_options options;
    struct replicated_topic *log;
    struct env_timer sweep;
    struct group_partition *expiring; /* they wait for their next step */
    struct env_timer expiry_step;
    struct deleted_topics *deleted; /* of this turn; NULL: none */
    struct env_timer forget_deleted;
    /* Offsets examined for deleted or renamed topics. */
    uint64_t n_deletion_checks;
    uint64_t n_listed; /* groups that coordinator_list has visited */
    /* Members of consumer groups in all partitions led here, and those of them
     * that wait for what others are to give up. */
    uint32_t n_consumers, n_waiting;
    struct pattern_cache *patterns; /* that those members subscribe to */
};

/* An answer on its way: outputs are copied into `arena`, the caller's callback
 * comes at the end of the turn. */
struct answer {
    struct env_deferred deferred;
    struct arena arena;
    void (*fire)(struct answer *a);
    void *req;
};
struct answer *answer_new(struct coordinator *c, void *req,
                          void (*fire)(struct answer *a));
/* Copies, valid until the callback returns. */
struct wire_str answer_text(struct answer *a, struct wire_str t);
struct wire_bytes answer_blob(struct answer *a, struct wire_bytes b);
/* At the end of the turn; or at once, from a callback of the loop. Takes it
 * over. */
void answer_send(struct coordinator *c, struct answer *a);
void answer_now(struct answer *a);

/* The live partition, or why it is not: NOT_COORDINATOR,
 * COORDINATOR_LOAD_IN_PROGRESS. */
enum kafka_error partition_live(struct coordinator *c, int32_t index,
                                struct group_partition **out);
struct classic_group *classic_group_find(const struct group_partition *gp,
                                         struct wire_str id);
/* Deleted, and nobody came meanwhile: frees it. */
void classic_group_forget_deleted(struct classic_group *g);
struct classic_group *classic_group_make(struct group_partition *gp,
                                         struct wire_str id);
void classic_group_free(struct classic_group *g);

/* ---- classic_group.c: states and rebalances ------------------------------ */
struct env *classic_group_env(const struct classic_group *g);
const char *classic_group_state(const struct classic_group *g);
void classic_group_timer_init(struct classic_group *g);
/* Without any member and pending member; what is parked is answered `why`. */
void classic_group_drop(struct classic_group *g, enum kafka_error why);
/* A group that only gave out ids nobody used: frees it. */
void classic_group_forget_unused(struct classic_group *g);
void classic_group_restore(struct classic_group *g,
                           const struct group_record *record);
/* It has the newer protocol from now on: members are told to join again. */
void classic_group_hand_over(struct classic_group *g);
/* It was restored from the newer protocol: everybody is to join again. */
void classic_group_come_back(struct classic_group *g);
/* What the group is now, on its way into the log. */
struct group_write {
    struct replicated_write write;
    struct bytes id;
    enum group_state state; /* in which it is to be written, and generation: */
    int32_t generation;     /* what moved on is not */
    /* `g` NULL: it is gone, or has moved on. */
    void (*done)(struct group_write *w, struct classic_group *g,
                 enum kafka_error error);
    void *arg;
};
void classic_group_write(struct classic_group *g,
                         void (*done)(struct group_write *w,
                                      struct classic_group *g,
                                      enum kafka_error error),
                         void *arg);
/* The leader's assignments for this generation; all parked syncs are answered
 * when they are committed. */
void classic_group_plan(struct classic_group *g,
                        const struct coordinator_sync *req);
/* Every member must join again (not when that is so already). */
void classic_group_prepare(struct classic_group *g);
/* Somebody joined: begins a rebalance, or goes on with the one under way. */
void classic_group_rebalance(struct classic_group *g);
/* Ends the joining if everybody is there. */
void classic_group_maybe_complete(struct classic_group *g);
/* The member is gone; what it has parked is answered UNKNOWN_MEMBER_ID. */
void classic_group_remove(struct classic_group *g, struct group_member *m);

/* ---- member.c ------------------------------------------------------------ */
struct group_member *group_member_find(const struct classic_group *g,
                                       struct wire_str id);
struct group_member *group_member_by_instance(const struct classic_group *g,
                                              struct wire_str instance);
bool group_member_leads(const struct group_member *m);
/* Does it name the generation that it is in? */
bool group_member_is_at(const struct group_member *m, int32_t generation);
struct group_member *group_member_add(struct classic_group *g,
                                      struct wire_str id,
                                      struct wire_str instance);
void group_member_free(struct group_member *m); /* nothing is parked */
void group_member_update(struct group_member *m,
                         const struct coordinator_join *req);
/* Same protocols with the same metadata? */
bool group_member_matches(const struct group_member *m,
                          const struct coordinator_join *req);
struct wire_str group_member_subscription(const struct group_member *m,
                                          const struct bytes *protocol);
/* A whole session from now. */
void group_member_touch(struct group_member *m);
void group_member_park(struct group_member *m, struct coordinator_join *req);
struct coordinator_join *group_member_unpark(struct group_member *m);
/* Answers what is parked. */
void group_member_dismiss(struct group_member *m, enum kafka_error why);
struct pending_member *pending_member_find(struct classic_group *g,
                                           struct wire_str id);
void pending_member_add(struct classic_group *g, struct wire_str id,
                        int32_t timeout_ms);
void pending_member_free(struct pending_member *p);
/* Each member votes for the first of its protocols that all members know; the
 * one with most votes wins. NULL when nothing is common. */
const struct bytes *classic_group_vote(struct classic_group *g);
/* Does it know a protocol that all members, `except` this one, know? */
bool classic_group_supports(struct classic_group *g,
                            const struct coordinator_join *req,
                            const struct group_member *except);

/* ---- answer.c: to JoinGroup and SyncGroup, later ------------------------- */
void join_fill_error(struct answer *a, enum kafka_error error,
                     struct wire_str member_id);
void join_error(struct coordinator *c, struct coordinator_join *req,
                enum kafka_error error, struct wire_str member_id);
/* The outcome of this generation for one member; not sent yet. */
struct answer *join_answer(struct group_member *m, struct coordinator_join *req,
                           bool with_members);
void join_ok(struct group_member *m, struct coordinator_join *req);
void sync_error(struct coordinator *c, struct coordinator_sync *req,
                enum kafka_error error);
void sync_ok(struct group_member *m, struct coordinator_sync *req);

/* ---- classic_sync.c ------------------------------------------------------ */
/* UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID; `g` may be NULL. */
enum kafka_error group_member_check(const struct classic_group *g,
                                    struct wire_str id,
                                    struct wire_str instance,
                                    struct group_member **out);
/* May this be committed? `g` may be NULL; `who` is the member, if it is one. */
enum kafka_error classic_group_check_commit(
    const struct classic_group *g, const struct coordinator_commit *req,
    struct group_member **who);

/* offsets.c */
/* `before`, unless NULL, gets the offset_value that was there, or NULL. */
void offset_replay(struct group_partition *gp, const struct offset_record *o,
                   bool tombstone, void **before);
void offset_value_free(void *value);
void offsets_free(struct classic_group *g);

/* offset_expiry.c */
/* Starts a scan for expired offsets and groups, unless one is in progress. */
void offsets_expire(struct group_partition *gp);
void offsets_expiry_step(struct env_timer *timer);
void offsets_expiry_cancel(struct group_partition *gp);
/* What coordinator_topic_deleted gathered in a turn; the timer's callback, and
 * its end. */
void offsets_forget_deleted(struct env_timer *timer);
void offsets_forget_stop(struct coordinator *c);

#endif
