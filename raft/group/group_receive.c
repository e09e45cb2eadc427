#include "raft/group/group_receive.h"

#include "raft/group/group_impl.h"

#include <string.h>

#include "base/assert.h"
#include "raft/limits.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/core/guard.h"
#include "raft/group/in_sync.h"
#include "raft/core/io.h"
#include "raft/log/wal.h"
#include "raft/group/rest.h"
#include "raft/peer/checksum_failures.h"

/* Of what cannot be settled, on a full disk. It takes what leaders had under
 * way then, since nothing behind that could come, a deletion of records for
 * one; but a log that is filled could not be used again, and nobody be elected.
 */
static bool log_is_half_full(const struct raft_host *host)
{
    struct wal_stats stats;

    wal_stats(host->wal, &stats);
    return flush_backlog_bytes(&host->flush) > stats.file_bytes / 2;
}

/* Long enough for a leader to learn of a full disk, and reject producers. */
#define UNBLOCK_MS 2000

/* Uncommitted records are rejected at first, which stops a leader that needs
 * this replica for its majority. If they stay uncommitted, they are accepted,
 * because they block the entries that would free the disk. */
static bool full_disk_rejects(struct group *g, bool committed)
{
    struct group_receiver *r = &g->receiver;
    bool full = group_disk_is_full(g, ENTRY_DATA);
    struct wal_stats stats;

    if (!full || committed || !g->host->options.frees_full_disks) {
        r->unblock_at_ms = 0;
        return full && log_is_half_full(g->host);
    }
    if (r->unblock_at_ms == 0)
        r->unblock_at_ms = group_now(g) + UNBLOCK_MS;
    wal_stats(g->host->wal, &stats);
    return group_now(g) < r->unblock_at_ms ||
           flush_backlog_bytes(&g->host->flush) > stats.file_bytes / 8 * 7;
}

/* What came with a level waits until this broker's checkpoint names it: an
 * older release must refuse the log before it reads that. Entry 1 is every
 * group's. */
static bool is_ahead_of_log(const struct group *g,
                            const struct message_entry *e, raft_index index)
{
    unsigned level = g->host->level_saved;
    bool changes = e->type == ENTRY_CONFIG && index > 1;

    /* The cluster has that level; or it has lost a majority (force_recover.c),
     * and goes on without the older releases that it could go back to. */
    if (changes && levels_include(g->host->levels, LEVEL_MEMBERS))
        raft_host_set_level(g->host, LEVEL_MEMBERS);
    return e->size > raft_host_entry_max(g->host, level) ||
           (changes && level < LEVEL_MEMBERS);
}

/* Reserves room for what the first `n` entries of an append would add to the
 * log. */
static bool reserve_first(struct group *g, const struct message *m,
                          const struct message_entry *entries, uint32_t n)
{
    uint64_t bytes = 0;
    uint32_t records = 0;

    for (uint32_t i = 0; i < n; i++) {
        const struct message_entry *e = &entries[i];
        const struct entry_slot *slot =
            entry_table_at(&g->table, m->prev_index + 1 + i);

        if (records == 0 && slot != NULL && slot->term == e->term)
            continue;
        if (is_ahead_of_log(g, e, m->prev_index + 1 + i))
            return false;
        if (e->type == ENTRY_DATA &&
            full_disk_rejects(g, m->prev_index + 1 + i <= m->commit))
            return false;
        if (e->type == ENTRY_DATA && settle_is_late(g))
            return false;
        bytes += e->size;
        records++;
    }
    if (records > 0 && !wal_waiters_reserve(g, bytes, records))
        return false;
    io_note_reservation(&g->io, bytes, records);
    return true;
}

/* Cuts an append after its first `n` entries. */
static void cut_append(struct message *m, uint32_t n)
{
    ASSERT(n <= m->n_entries);
    m->n_entries = n;
    if (m->commit > m->prev_index + n)
        m->commit = m->prev_index + n; /* S13 */
}

/* Rule 4: room first. An append is cut to what there is room for; false when
 * that is nothing. */
static bool reserve_append(struct group *g, struct message *m,
                           const struct message_entry *entries)
{
    uint32_t n = m->n_entries;

    if (m->term < g->raft.current_term || n == 0)
        return true;
    if (m->prev_index + n > g->settled + LIMIT_RAFT_ENTRIES) {
        flush_for_window(g);
        return false;
    }
    while (n > 0 && !reserve_first(g, m, entries, n))
        n /= 2;
    if (n > 0)
        cut_append(m, n);
    return n > 0;
}

/* The core's form of an append's entries: one array and one batch of handles,
 * both the core's to free. */
static struct raft_entry *core_entries(const struct message *m,
                                       const struct message_entry *entries)
{
    struct raft_entry *out;
    uint8_t *batch;
    size_t size = 1, at = 0;

    if (m->n_entries == 0)
        return NULL;
    for (uint32_t i = 0; i < m->n_entries; i++)
        size += entries[i].type == ENTRY_CONFIG ? entries[i].size
                                                : sizeof(struct handle);
    out = raft_malloc(m->n_entries * sizeof *out);
    batch = raft_malloc(size);
    for (uint32_t i = 0; i < m->n_entries; i++) {
        const struct message_entry *e = &entries[i];
        bool config = e->type == ENTRY_CONFIG;
        struct handle handle = {e->size, e->crc, e->type, {0}};
        size_t length = config ? e->size : sizeof handle;

        out[i].term = e->term;
        out[i].type = config                  ? RAFT_CHANGE
                      : e->type == ENTRY_NOOP ? RAFT_BARRIER
                                              : RAFT_COMMAND;
        out[i].buf.base = batch + at;
        out[i].buf.len = length;
        out[i].batch = batch;
        memcpy(batch + at, config ? (const void *)e->payload : &handle, length);
        at += length;
    }
    return out;
}

static void core_message(const struct message *m,
                         const struct message_entry *entries,
                         struct raft_message *out)
{
    memset(out, 0, sizeof *out);
    switch (m->type) {
        case MESSAGE_APPEND:
            out->type = RAFT_IO_APPEND_ENTRIES;
            out->append_entries.term = m->term;
            out->append_entries.prev_log_index = m->prev_index;
            out->append_entries.prev_log_term = m->prev_term;
            out->append_entries.leader_commit = m->commit;
            out->append_entries.n_entries = m->n_entries;
            out->append_entries.entries = core_entries(m, entries);
            break;
        case MESSAGE_APPEND_RESULT:
            out->type = RAFT_IO_APPEND_ENTRIES_RESULT;
            out->append_entries_result.term = m->term;
            out->append_entries_result.rejected = m->rejected;
            out->append_entries_result.last_log_index = m->last_index;
            break;
        case MESSAGE_VOTE:
            out->type = RAFT_IO_REQUEST_VOTE;
            out->request_vote.term = m->term;
            out->request_vote.candidate_id = m->from;
            out->request_vote.last_log_index = m->last_index;
            out->request_vote.last_log_term = m->last_term;
            out->request_vote.disrupt_leader =
                (m->flags & MESSAGE_DISRUPT) != 0;
            out->request_vote.pre_vote = (m->flags & MESSAGE_PRE_VOTE) != 0;
            break;
        case MESSAGE_VOTE_RESULT:
            out->type = RAFT_IO_REQUEST_VOTE_RESULT;
            out->request_vote_result.term = m->term;
            out->request_vote_result.vote_granted =
                (m->flags & MESSAGE_GRANTED) != 0;
            out->request_vote_result.pre_vote =
                TO_RAFT_TRIBOOL((m->flags & MESSAGE_PRE_VOTE) != 0);
            break;
        case MESSAGE_TIMEOUT_NOW:
            out->type = RAFT_IO_TIMEOUT_NOW;
            out->timeout_now.term = m->term;
            out->timeout_now.last_log_index = m->last_index;
            out->timeout_now.last_log_term = m->last_term;
            break;
        case MESSAGE_OFFER:
            UNREACHABLE("a state transfer offer is never passed to libraft");
    }
}

/* Notes what a message tells beside what the core sees. */
static void note_before(struct group *g, const struct message *m)
{
    struct group_peer *peer = group_peer(g, m->from);

    if (m->type == MESSAGE_APPEND && m->term >= g->raft.current_term) {
        if (m->term > g->receiver.seen_term)
            g->receiver.seen_round = 0;
        g->receiver.seen_term = m->term;
        if (m->round > g->receiver.seen_round)
            g->receiver.seen_round = m->round;
    }
    if (m->type == MESSAGE_APPEND_RESULT && peer != NULL &&
        g->raft.state == RAFT_LEADER && m->term == g->raft.current_term) {
        peer->heard_ms = group_now(g);
        peer->disk_demoted = (m->flags & MESSAGE_DEMOTED) != 0;
        if (m->round > peer->ack_round)
            peer->ack_round = m->round;
        if (member_change_is_polling(&g->change))
            group_want_turn(g); /* a change may go on */
    }
}

/* What the leader of this term said is committed, of what it shares with us. */
static void note_commit(struct group *g, const struct message *m)
{
    uint64_t end = m->prev_index + m->n_entries;

    if (m->type != MESSAGE_APPEND || m->term != g->raft.current_term ||
        g->raft.state != RAFT_FOLLOWER ||
        group_term_at(g, m->prev_index) != m->prev_term)
        return;
    if (g->receiver.commit_term != m->term)
        g->receiver.commit_heard = 0;
    g->receiver.commit_term = m->term;
    if (end > m->commit)
        end = m->commit;
    if (end > g->receiver.commit_heard)
        g->receiver.commit_heard = end;
    catchup_on_append(g, m);
}

static void note_match(struct group *g, const struct message *m)
{
    const struct raft *r = &g->raft;
    replica_id from = m->from;
    struct group_peer *peer = group_peer(g, from);
    uint64_t match = 0;

    if (r->state != RAFT_LEADER || peer == NULL)
        return;
    for (unsigned i = 0; i < r->configuration.n; i++)
        if (r->configuration.servers[i].id == from)
            match = r->leader_state.progress[i].match_index;
    ASSERT(match <= group_last(g));
    if (match > peer->match)
        wal_waiters_space_freed(g->host);
    peer->match = match;
    if (peer->sent_commit < r->commit_index)
        g->told_commit = 0; /* it may be told now */
    catchup_on_match(g, peer);
    in_sync_on_match(g, peer);
    follower_pace_on_match(g, peer);
    if (m->type != MESSAGE_APPEND_RESULT || m->term != r->current_term)
        return;
    if ((m->flags & MESSAGE_UNPROVEN) != 0)
        in_sync_lost(g, peer);
    else if (m->rejected == 0)
        in_sync_acked(g, peer, m->last_index);
}

/* How many of the entries can be taken without room being reserved: those that
 * are here already; no-ops and configurations, which have room of their own;
 * and one that replaces others, since room comes from those. */
static uint32_t entries_without_room(const struct group *g,
                                     const struct message *m,
                                     const struct message_entry *entries)
{
    uint32_t n = 0;
    bool fresh = false; /* the log ends before this one */

    for (; n < m->n_entries; n++) {
        const struct entry_slot *slot =
            entry_table_at(&g->table, m->prev_index + 1 + n);

        if (!fresh && slot != NULL && slot->term == entries[n].term)
            continue;
        if (is_ahead_of_log(g, &entries[n], m->prev_index + 1 + n))
            return 0;
        if (!fresh && slot != NULL && slot->term != entries[n].term)
            return n + 1;
        fresh = true;
        if (entries[n].type != ENTRY_NOOP && entries[n].type != ENTRY_CONFIG)
            return n;
    }
    return n;
}

/* There is no room for the entries. Who leads, what is committed, and that the
 * entries would not fit to the log anyway, the core must hear nevertheless: the
 * room may depend on it. A result makes the leader send the entries again, so
 * there is only one per heartbeat. Without any, the leader would step down. */
static void strip_entries(struct group *g, struct message *m,
                          const struct message_entry *entries)
{
    uint32_t keep = entries_without_room(g, m, entries);

    if (keep > 0)
        io_waive_reservation(&g->io);
    else if (group_now(g) < g->receiver.quiet_until_ms)
        m->flags |= MESSAGE_QUIET;
    else
        g->receiver.quiet_until_ms =
            group_now(g) + g->host->options.heartbeat_ms;
    cut_append(m, keep);
}

static enum delivery delivery_of(const struct group *g, const struct message *m)
{
    if (m->type != MESSAGE_APPEND)
        return DELIVERS_NO_APPEND;
    if (rest_fits(g, m))
        return DELIVERS_REST;
    return (m->flags & MESSAGE_QUIET) != 0 ? DELIVERS_QUIET : DELIVERS_APPEND;
}

/* The frame's checksum does not cover the bytes of large entries, so their
 * corruption shows only here. */
static bool decode_entries(struct group *g, const struct message *m,
                           const uint8_t *body, size_t size)
{
    struct transport *transport = g->host->options.transport;
    enum err status = message_decode_entries(body, size, m, g->host->entries);

    if (status == ERR_CORRUPT && transport != NULL)
        checksum_failure_add(transport, group_node_of(g, m->from),
                             "a Raft entry fails its checksum");
    return status == ERR_OK;
}

static void deliver(struct group *g, struct message *m, const uint8_t *body,
                    size_t size)
{
    struct message_entry *entries = g->host->entries;
    struct raft_message in;

    ASSERT(g->in_core == 0);
    if (m->type == MESSAGE_APPEND && m->n_entries > 0 &&
        catchup_blocks_entries(g))
        return;
    if (m->type == MESSAGE_APPEND && !decode_entries(g, m, body, size))
        return;
    if (divergence_check_append(g, m, entries))
        return;
    if (guard_deliver(g, m, &entries)) {
        if (m->type == MESSAGE_APPEND && !reserve_append(g, m, entries))
            strip_entries(g, m, entries);
        note_before(g, m);
        core_message(m, entries, &in);
        in.server_id = m->from;
        in.server_address = ""; /* nobody asks the core for it */
        g->receiver.delivery = delivery_of(g, m);
        g->receiver.append_end = m->prev_index + m->n_entries;
        io_stage_entries(&g->io, m->type == MESSAGE_APPEND ? entries : NULL,
                         m->prev_index + 1, m->n_entries);
        io_core_receive(g, &in);
        if (m->type == MESSAGE_APPEND && m->term == g->raft.current_term &&
            g->raft.state == RAFT_FOLLOWER &&
            g->raft.follower_state.current_leader.id == m->from)
            g->receiver.followed_term = m->term;
        if (g->receiver.delivery != DELIVERS_NO_APPEND)
            group_has_leader(g);
        if (g->receiver.delivery == DELIVERS_REST)
            rest_begin(g);
        g->receiver.delivery = DELIVERS_NO_APPEND;
        note_commit(g, m);
        io_unstage_entries(g);
        note_match(g, m);
    }
    guard_delivered(g);
}

static bool held_from(const struct group *g, node_id node)
{
    for (const struct queued_message *k = g->receiver.held.head; k != NULL;
         k = k->next)
        if (k->node == node)
            return true;
    return false;
}

static void hold(struct group *g, node_id node, const uint8_t *body,
                 size_t size)
{
    if (g->receiver.held.count < LIMIT_RAFT_HELD &&
        g->receiver.held.bytes + size <= LIMIT_RAFT_HELD_BYTES)
        message_queue_push(&g->receiver.held, node, body, size);
}

bool group_receive_held(struct group *g)
{
    struct message_queue old = g->receiver.held;
    struct queued_message *k;
    bool any = false;

    memset(&g->receiver.held, 0, sizeof g->receiver.held);
    while ((k = message_queue_pop(&old)) != NULL) {
        struct message m;
        enum guard_verdict verdict = GUARD_DROP;

        if (message_decode(k->body, k->size, &m) == ERR_OK)
            verdict = held_from(g, k->node) ? GUARD_HOLD : guard_recv(g, &m);
        if (verdict == GUARD_HOLD) {
            message_queue_link(&g->receiver.held, k);
            continue;
        }
        if (verdict == GUARD_PASS) {
            deliver(g, &m, k->body, k->size);
            any = true;
        }
        mem_free(k);
    }
    return any;
}

/* A member, where our list has it; or one that the metadata knows there. */
static bool may_speak(struct group *g, replica_id id, node_id node)
{
    const struct raft_host_options *o = &g->host->options;

    node_id known = group_node_of(g, id);

    if (known >= 0)
        return known == node;
    if (o->knows_replica == NULL ||
        !o->knows_replica(o->knows_arg, &g->creation.id, id, node))
        return false;
    members_learn(g, id, node);
    return true;
}

void group_receive(struct group *g, node_id from, const uint8_t *body,
                   size_t size)
{
    struct message m;
    enum guard_verdict verdict;

    if (g->life != GROUP_OPEN || message_decode(body, size, &m) != ERR_OK)
        return;
    if (m.to != g->creation.self || !may_speak(g, m.from, from))
        return; /* another incarnation's, or one nobody knows */
    /* What a deposed leader had queued may arrive for many seconds, and would
     * hold up the election. If it wins again, it may have the only complete
     * log, and must be heard. */
    if (m.type == MESSAGE_APPEND && m.term == g->raft.current_term &&
        m.term == g->receiver.deposed_term && group_should_depose(g, from))
        return;
    if (m.type == MESSAGE_OFFER) {
        catchup_offered(g, &m);
        return;
    }
    if (m.type == MESSAGE_VOTE && g->raft.state == RAFT_FOLLOWER &&
        g->raft.follower_state.current_leader.id == 0)
        raft_host_elects(g->host);
    force_recover_note(g, from, &m);
    rest_heard(g, &m);
    verdict = g->run >= RUN_NOW || held_from(g, from) ? GUARD_HOLD
                                                      : guard_recv(g, &m);
    if (verdict == GUARD_HOLD)
        hold(g, from, body, size);
    if (verdict == GUARD_PASS)
        deliver(g, &m, body, size);
    group_run(g);
}

void receiver_drop_held(struct group *g)
{
    message_queue_clear(&g->receiver.held);
}

void receiver_check_invariants(const struct group *g)
{
    ASSERT(g->receiver.delivery == DELIVERS_NO_APPEND);
    ASSERT(g->receiver.seen_term <= g->term &&
           g->receiver.commit_term <= g->term);
    ASSERT(g->receiver.held.count <= LIMIT_RAFT_HELD);
    ASSERT(g->receiver.held.bytes <= LIMIT_RAFT_HELD_BYTES);
}

void receiver_check_queue(const struct group *g)
{
    message_queue_check_invariants(&g->receiver.held);
}
