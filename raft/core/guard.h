/* The guards that make libraft 0.15.0 safe. guard.c is one table of rules.
 * Each rule has a reason, hooks, and a test that fails without it
 * (tests/unit/raft/test_guard.c).
 *
 * Invariants: a leader has appended the no-op of its term (G1), and a role
 * that G9 changes for one message is restored after that message. Runs on
 * the shard's thread. */
#ifndef RAFT_CORE_GUARD_H
#define RAFT_CORE_GUARD_H

#include <raft.h>

#include "raft/group.h"

struct message;
struct message_entry;

enum guard_id {
    GUARD_NOOP = 1,     /* G1 */
    GUARD_ACK = 2,      /* G2 */
    GUARD_DRAIN = 3,    /* G3 */
    GUARD_CAMPAIGN = 4, /* G4 */
    GUARD_VOTE = 5,     /* G5 */
    GUARD_PACING = 6,   /* G6 */
    GUARD_INPUT = 7,    /* G7 */
    GUARD_STORAGE = 8,  /* G8 */
    GUARD_PRE_VOTE = 9, /* G9 */
    GUARD_CLIP = 10,    /* G10 */
    GUARD_REJECT = 11,  /* G11 */
    GUARD_CONFIG = 12,  /* G12 */
    GUARD_CHANGE = 13,  /* G13 */
    GUARD_PROOF = 14,   /* G14 */
    GUARD_ROLLBACK = 15 /* G15 */
};
#define GUARD_ALL 0xffffffffu
#define GUARD_BIT(id) (1u << (id))

enum guard_verdict { GUARD_PASS, GUARD_HOLD, GUARD_DROP };

struct group_guard {
    struct raft_barrier barrier;
    uint64_t barrier_term; /* the newest term whose no-op was submitted */
    uint64_t noop;         /* its index */
    /* G9: the configuration that a non-voter shows libraft during a vote
     * request, with id 0 at other times; and its actual one. */
    struct raft_server voter;
    struct raft_configuration actual;
    replica_id promoted; /* G13: libraft still has it as a learner; or 0 */
};

struct host_guard {
    uint32_t mask; /* GUARD_ALL; only tests turn rules off */
};

static inline void guard_init_host(struct host_guard *guard)
{
    guard->mask = GUARD_ALL;
}

static inline bool guard_is_enabled(const struct host_guard *guard,
                                    enum guard_id id)
{
    return (guard->mask & GUARD_BIT(id)) != 0;
}

static inline bool guard_all_enabled(const struct host_guard *guard)
{
    return guard->mask == GUARD_ALL;
}

static inline bool guard_has_noop(const struct group_guard *guard,
                                  uint64_t term)
{
    return guard->barrier_term == term;
}

/* The index of the leader's no-op; 0: not appended yet. */
static inline uint64_t guard_noop_index(const struct group_guard *guard)
{
    return guard->noop;
}

static inline void guard_on_elected(struct group_guard *guard)
{
    guard->noop = 0;
}

static inline bool guard_role_is_flipped(const struct group_guard *guard)
{
    return guard->voter.id != 0;
}

/* The voter that libraft still has as a learner (G13); or 0. */
static inline replica_id guard_delayed_voter(const struct group_guard *guard)
{
    return guard->promoted;
}

/* The leader has appended `next`, and libraft is about to use it. */
void guard_on_change(struct group *group, struct raft_configuration *next);

void guard_check_invariants(const struct group *group);

/* Refuses (false, with a log line) a libraft other than the one this layer was
 * written for. */
bool guard_library_ok(void);

/* May this message reach the core now, later, or never? */
enum guard_verdict guard_recv(struct group *group, const struct message *m);
/* Last preparations before it does; false: drop it after all. An append's
 * entries may be cut at the front. */
bool guard_deliver(struct group *group, struct message *m,
                   struct message_entry **entries);
void guard_delivered(struct group *group);
/* A message the core sends; may be changed. False: it is not sent. */
bool guard_send(struct group *group, struct message *m);
/* May the core be ticked? */
bool guard_tick(struct group *group);
/* May the core hear that its oldest append is durable? */
bool guard_complete(struct group *group);
/* After the core ran: things to be mended or begun. True: the core was called
 * again. */
bool guard_after(struct group *group);

#endif
