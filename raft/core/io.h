/* libraft's raft_io, implemented on the shared WAL and the transport.
 *
 * Invariants: appends complete in order, and only when they are durable. No
 * message leaves before the term and vote that it depends on are durable.
 * libraft is never called back from inside its own call. Payloads are staged
 * only during one call into libraft. Runs on the shard's thread. */
#ifndef RAFT_CORE_IO_H
#define RAFT_CORE_IO_H

#include <raft.h>

#include "base/assert.h"
#include "raft/core/message_queue.h"
#include "raft/group.h"

struct group_peer;
struct message_entry;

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

/* A send the core wants called back, once it is not on the stack any more. */
struct send_done {
    struct raft_io_send *req;
    raft_io_send_cb cb;
};

struct group_io {
    struct raft_io vtable;
    struct raft_fsm fsm;
    char address[24];
    raft_io_tick_cb core_tick;
    raft_io_recv_cb core_recv;
    uint64_t vote_position;     /* in the WAL, of the newest term and vote */
    struct message_queue gated; /* messages that wait for that position */
    /* callbacks that libraft waits for */
    struct append_queue appends;
    struct send_done *sends;
    uint32_t n_sends, sends_size;
    struct raft_io_snapshot_get *snapshot_get;
    raft_io_snapshot_get_cb snapshot_get_cb;
    /* the payloads that an append copies, and the WAL space reserved for them
     */
    const struct iovec *propose_iov;
    const struct message_entry *staged;
    uint64_t staged_first, reserved_bytes;
    int propose_n;
    uint32_t staged_n, reserved_records;
    bool unreserved;     /* the staged entries need no reservation */
    bool result_follows; /* a later append completes in the same WAL write */
};

/* Points the group's core at this implementation. */
void io_init(struct group *group);
void io_free(struct group *group);
void io_check_invariants(const struct group *group);
/* Also walks the queues; too slow for every event. */
void io_check_queues(const struct group *group);

/* Calls into libraft: raft_init, one tick, and one received message. */
void io_core_init(struct group *group);
void io_core_tick(struct group *group);
void io_core_receive(struct group *group, struct raft_message *message);
/* Log a new term or a vote, as libraft would. */
void io_log_term(struct group *group, uint64_t term);
void io_log_vote(struct group *group, replica_id vote);

/* Sends an append without entries that stands at what was last sent to the
 * peer: tells it commit index and read round. `quiet`: no answer needed. */
void io_send_empty(struct group *group, struct group_peer *peer, bool quiet);
/* Tells a replica to campaign now. */
void io_send_timeout_now(struct group *group, struct group_peer *peer);

/* Offers settled state to a replica that is behind the window (catchup.h). */
void io_send_offer(struct group *group, struct group_peer *peer, uint64_t index,
                   uint64_t term);
/* Answers such an offer: the log is the leader's up to `index`, durably. */
void io_send_matched(struct group *group, replica_id to, uint64_t index);

/* Messages whose term and vote have become durable leave. */
void io_open_gate(struct group *group);
/* Calls back what the core is owed: sends and snapshot requests. */
bool io_complete_sends(struct group *group);
/* The oldest append is durable and the core may know. */
bool io_append_ready(const struct group *group);
void io_complete_append(struct group *group);

static inline bool io_appends_in_flight(const struct group_io *io)
{
    return io->appends.count > 0;
}

/* `durable`: the WAL's durable position. */
static inline bool io_vote_is_durable(const struct group_io *io,
                                      uint64_t durable)
{
    return io->vote_position <= durable;
}

static inline bool io_has_gated_messages(const struct group_io *io)
{
    return io->gated.head != NULL;
}

static inline bool io_snapshot_is_requested(const struct group_io *io)
{
    return io->snapshot_get != NULL;
}

/* ---- staging payloads around a call into libraft ------------------------- */

/* The caller has reserved this WAL space for the entries that it stages. */
static inline void io_note_reservation(struct group_io *io, uint64_t bytes,
                                       uint32_t records)
{
    ASSERT(io->reserved_records == 0 && io->reserved_bytes == 0);
    io->reserved_bytes = bytes;
    io->reserved_records = records;
}

/* The entries that are staged next need no reservation. */
static inline void io_waive_reservation(struct group_io *io)
{
    io->unreserved = true;
}

static inline void io_stage_proposal(struct group_io *io,
                                     const struct iovec *payload, int n)
{
    ASSERT(io->propose_iov == NULL);
    io->propose_iov = payload;
    io->propose_n = n;
}

static inline void io_unstage_proposal(struct group_io *io)
{
    ASSERT(io->reserved_records == 0);
    io->propose_iov = NULL;
}

/* The entries of a received append; NULL for any other message. */
static inline void io_stage_entries(struct group_io *io,
                                    const struct message_entry *entries,
                                    uint64_t first, uint32_t n)
{
    ASSERT(io->staged == NULL);
    io->staged = entries;
    io->staged_first = first;
    io->staged_n = n;
}

/* Also releases the reserved space that libraft did not use. */
void io_unstage_entries(struct group *group);

#endif
