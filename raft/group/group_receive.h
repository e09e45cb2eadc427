/* Incoming Raft messages. The receiver validates a message, reserves WAL
 * space for its entries and passes it to libraft, or holds it while a guard
 * forbids that. It remembers what the leader's appends reported.
 *
 * Invariants: the messages of one broker reach libraft in order. Held
 * messages are bounded in number and size. No remembered term is above the
 * replica's own. Runs on the shard's thread. */
#ifndef RAFT_GROUP_GROUP_RECEIVE_H
#define RAFT_GROUP_GROUP_RECEIVE_H

#include "raft/core/message_queue.h"
#include "raft/group.h"

/* The kind of message that is being passed to libraft. */
enum delivery {
    DELIVERS_NO_APPEND,
    DELIVERS_APPEND,
    DELIVERS_QUIET, /* an append whose success needs no response */
    DELIVERS_REST   /* an append that quiesces the replica */
};

struct group_receiver {
    struct message_queue held;
    uint64_t seen_term, seen_round; /* the leader's newest read round */
    uint64_t deposed_term; /* the term in which its leader was demoted */
    uint64_t commit_term, commit_heard; /* the leader's commit index */
    uint64_t quiet_until_ms; /* appends that find no space get no result */
    /* The term of the newest append. libraft keeps a follower's leader when a
     * vote raises the term, but clients must not see two leaders in one
     * epoch. */
    uint64_t followed_term;
    /* When a full disk may accept uncommitted records; 0: it rejects none. */
    uint64_t unblock_at_ms;
    /* The following fields describe the message being delivered. */
    uint64_t append_end; /* the append's last index */
    enum delivery delivery;
};

void group_receive(struct group *group, node_id from, const uint8_t *body,
                   size_t size);
/* Delivers the held messages that are now allowed. True if there were any. */
bool group_receive_held(struct group *group);
void receiver_drop_held(struct group *group);
void receiver_check_invariants(const struct group *group);
/* Checks the queue of held messages; too slow to run after every event. */
void receiver_check_queue(const struct group *group);

/* Returns NULL if no message is held. */
static inline const struct queued_message *receiver_first_held(
    const struct group_receiver *r)
{
    return r->held.head;
}

static inline enum delivery receiver_delivery(const struct group_receiver *r)
{
    return r->delivery;
}

static inline void receiver_note_deposed(struct group_receiver *r,
                                         uint64_t term)
{
    r->deposed_term = term;
}

/* The last index of the append that is being delivered. */
static inline uint64_t receiver_append_end(const struct group_receiver *r)
{
    return r->append_end;
}

/* The newest read round of this term's leader; 0: none. */
static inline uint64_t receiver_leader_round(const struct group_receiver *r,
                                             uint64_t term)
{
    return r->seen_term == term ? r->seen_round : 0;
}

/* The commit index that this term's leader reported; 0: none. */
static inline uint64_t receiver_leader_commit(const struct group_receiver *r,
                                              uint64_t term)
{
    return r->commit_term == term ? r->commit_heard : 0;
}

/* Whether the newest accepted append came from this term's leader. */
static inline bool receiver_has_followed(const struct group_receiver *r,
                                         uint64_t term)
{
    return r->followed_term == term;
}

#endif
