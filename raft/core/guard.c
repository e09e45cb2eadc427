#include "raft/core/guard.h"

#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/core/io.h"
#include "raft/group/group_impl.h"
#include "raft/recovery/rollback.h"
#include "raft/group/long_link.h"

/* The build of libraft this layer was written for: its fields are poked. */
_Static_assert(sizeof(struct raft) == 656, "libraft 0.15.0");
_Static_assert(sizeof(struct raft_entry) == 40, "libraft 0.15.0");
_Static_assert(sizeof(struct raft_entry_ref) == 32, "libraft 0.15.0");
_Static_assert(sizeof(struct raft_progress) == 56, "libraft 0.15.0");
_Static_assert(sizeof(struct raft_log) == 72, "libraft 0.15.0");
_Static_assert(offsetof(struct raft, current_term) == 48, "libraft 0.15.0");
_Static_assert(offsetof(struct raft, log) == 64, "libraft 0.15.0");
_Static_assert(offsetof(struct raft, configuration) == 136, "libraft 0.15.0");
_Static_assert(offsetof(struct raft, commit_index) == 184, "libraft 0.15.0");
_Static_assert(offsetof(struct raft, state) == 208, "libraft 0.15.0");
_Static_assert(offsetof(struct raft, pre_vote) == 640, "libraft 0.15.0");

/* One rule. Every hook may be NULL. */
struct guard_rule {
    enum guard_id id;
    const char *name;
    const char *bugs; /* of libraft 0.15.0, as numbered in README.md */
    const char *reason;
    enum guard_verdict (*recv)(struct group *g, const struct message *m);
    bool (*deliver)(struct group *g, struct message *m,
                    struct message_entry **entries);
    void (*delivered)(struct group *g);
    bool (*send)(struct group *g, struct message *m);
    bool (*tick)(struct group *g);
    bool (*complete)(struct group *g);
    bool (*after)(struct group *g);
};

/* ---- helpers ------------------------------------------------------------- */

static uint64_t min64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t max64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static bool is_pre_vote(const struct message *m)
{
    return (m->type == MESSAGE_VOTE || m->type == MESSAGE_VOTE_RESULT) &&
           (m->flags & MESSAGE_PRE_VOTE) != 0;
}

static struct raft_server *server_of(struct group *g, replica_id id)
{
    struct raft_configuration *c = &g->raft.configuration;

    for (unsigned i = 0; i < c->n; i++)
        if (c->servers[i].id == id)
            return &c->servers[i];
    return NULL;
}

/* The leader's progress of a replica; NULL when there is none. */
static struct raft_progress *progress_of(struct group *g, replica_id id,
                                         unsigned *at)
{
    struct raft_server *server = server_of(g, id);

    if (g->raft.state != RAFT_LEADER || server == NULL)
        return NULL;
    *at = (unsigned)(server - g->raft.configuration.servers);
    return &g->raft.leader_state.progress[*at];
}

static bool own_term_stored(struct group *g)
{
    struct raft *r = &g->raft;

    return r->last_stored > 0 &&
           group_term_at(g, r->last_stored) == r->current_term;
}

/* ---- G1 ------------------------------------------------------------------ */

static enum guard_verdict noop_recv(struct group *g, const struct message *m)
{
    struct raft *r = &g->raft;

    if (r->state == RAFT_LEADER && m->type == MESSAGE_APPEND_RESULT &&
        m->term == r->current_term && !own_term_stored(g))
        return GUARD_HOLD;
    return GUARD_PASS;
}

static void barrier_done(struct raft_barrier *req, int status)
{
    (void)req, (void)status; /* commit and role are watched, not requests */
}

static bool noop_after(struct group *g)
{
    struct raft *r = &g->raft;

    if (r->state != RAFT_LEADER || g->guard.barrier_term == r->current_term)
        return false;
    g->guard.barrier_term = r->current_term;
    g->guard.noop = entry_table_next(&g->table);
    g->in_core++;
    if (raft_barrier(r, &g->guard.barrier, barrier_done) != 0)
        UNREACHABLE(
            "a leader that is not transferring leadership accepts a barrier");
    ASSERT(group_last(g) == g->guard.noop);
    g->in_core--;
    return true;
}

/* ---- G2 ------------------------------------------------------------------ */

static bool ack_send(struct group *g, struct message *m)
{
    if (m->type == MESSAGE_APPEND_RESULT && m->rejected == 0 &&
        receiver_delivery(&g->receiver) != DELIVERS_NO_APPEND)
        m->last_index = min64(m->last_index, receiver_append_end(&g->receiver));
    return true;
}

/* ---- G3 ------------------------------------------------------------------ */

static enum guard_verdict drain_recv(struct group *g, const struct message *m)
{
    if (io_appends_in_flight(&g->io) && m->term > g->raft.current_term &&
        !is_pre_vote(m))
        return GUARD_HOLD;
    return GUARD_PASS;
}

/* A message of a higher term waits for the appends in flight. */
static bool drain_pending(const struct group *g)
{
    for (const struct queued_message *k = receiver_first_held(&g->receiver);
         k != NULL; k = k->next) {
        struct message m;

        if (message_decode(k->body, k->size, &m) == ERR_OK &&
            m.term > g->raft.current_term && !is_pre_vote(&m))
            return true;
    }
    return false;
}

/* ---- G4 ------------------------------------------------------------------ */

static enum guard_verdict campaign_recv(struct group *g,
                                        const struct message *m)
{
    if (m->type == MESSAGE_TIMEOUT_NOW && io_appends_in_flight(&g->io))
        return GUARD_HOLD;
    return GUARD_PASS;
}

static bool campaign_tick(struct group *g)
{
    if (g->raft.state != RAFT_FOLLOWER || !io_appends_in_flight(&g->io))
        return true;
    g->raft.election_timer_start = group_now(g);
    return false;
}

/* ---- G5 ------------------------------------------------------------------ */

static enum guard_verdict vote_recv(struct group *g, const struct message *m)
{
    struct raft *r = &g->raft;

    if (m->type == MESSAGE_VOTE && !is_pre_vote(m) &&
        m->term == r->current_term && r->voted_for != 0 &&
        r->voted_for != m->from)
        return GUARD_DROP;
    return GUARD_PASS;
}

/* ---- G6 ------------------------------------------------------------------ */

static bool pacing_complete(struct group *g)
{
    struct raft *r = &g->raft;

    return r->state != RAFT_LEADER || !own_term_stored(g) ||
           r->commit_index >= r->last_stored || drain_pending(g);
}

/* ---- G7 ------------------------------------------------------------------ */

static bool sender_known(struct group *g, replica_id from)
{
    return server_of(g, from) != NULL || group_node_of(g, from) >= 0;
}

static enum guard_verdict input_recv(struct group *g, const struct message *m)
{
    struct raft *r = &g->raft;

    if (m->term == 0 || !sender_known(g, m->from))
        return GUARD_DROP;
    if (m->type == MESSAGE_APPEND_RESULT && server_of(g, m->from) == NULL)
        return GUARD_DROP;
    if (m->type != MESSAGE_APPEND)
        return GUARD_PASS;
    if (r->state == RAFT_LEADER && m->term == r->current_term)
        return GUARD_DROP;
    if ((m->prev_index == 0) != (m->prev_term == 0) || m->prev_term > m->term)
        return GUARD_DROP;
    return GUARD_PASS;
}

static bool input_config_ok(const struct message *m,
                            const struct message_entry *entries)
{
    for (uint32_t i = 0; i < m->n_entries; i++) {
        struct raft_configuration config;
        const struct message_entry *e = &entries[i];

        if (e->type == ENTRY_NOOP && e->size != 0)
            return false;
        if (e->type != ENTRY_CONFIG)
            continue;
        if (members_is_nobody(e->payload, e->size) ||
            !members_decode(e->payload, e->size, &config))
            return false;
        raft_configuration_close(&config);
    }
    return true;
}

/* Entries below our window are committed and identical: an append that begins
 * there is made to begin at the window (C3). */
static bool input_deliver(struct group *g, struct message *m,
                          struct message_entry **entries)
{
    struct raft_log *log = &g->raft.log;
    uint64_t cut;

    if (m->type != MESSAGE_APPEND)
        return true;
    if (!input_config_ok(m, *entries))
        return false;
    if (m->prev_index >= log->offset || log->snapshot.last_index == 0 ||
        m->prev_index >= log->snapshot.last_index)
        return true;
    cut = min64(log->snapshot.last_index - m->prev_index, m->n_entries);
    *entries += cut;
    m->n_entries -= (uint32_t)cut;
    m->prev_index = log->snapshot.last_index;
    m->prev_term = log->snapshot.last_term;
    return true;
}

/* ---- G9 ------------------------------------------------------------------ */

static bool asked_by_leader(const struct raft *r, const struct message *m)
{
    return m->from == r->follower_state.current_leader.id &&
           m->term > r->current_term;
}

/* A replica without a configuration may have been created anew, under an id
 * that has acknowledged entries. So it votes only if G14 or G15 has checked the
 * candidate's log. */
static bool votes_without_configuration(const struct group *g)
{
    return !proof_log_is_intact(&g->proof) || rollback_is_marked(g->rollback);
}

/* L6: a follower's leader that was silent for an election time-out, whose
 * broker is gone, or who asks for votes itself, is no leader. L7: whoever is
 * asked for a vote answers, also when the configuration it has does not know
 * yet that it votes. */
static bool pre_vote_deliver(struct group *g, struct message *m,
                             struct message_entry **entries)
{
    struct raft *r = &g->raft;
    struct raft_server *self = server_of(g, r->id);
    uint64_t silent = group_now(g) - r->election_timer_start;

    (void)entries;
    if (m->type != MESSAGE_VOTE)
        return true;
    if (r->state == RAFT_FOLLOWER &&
        (silent >= r->election_timeout || asked_by_leader(r, m) ||
         raft_host_is_down(
             g->host, group_node_of(g, r->follower_state.current_leader.id))))
        r->follower_state.current_leader.id = 0;
    if (self == NULL ? votes_without_configuration(g)
                     : self->role != RAFT_VOTER) {
        ASSERT(!guard_role_is_flipped(&g->guard));
        g->guard.voter = (struct raft_server){.id = r->id, .role = RAFT_VOTER};
        g->guard.actual = r->configuration;
        r->configuration =
            (struct raft_configuration){.servers = &g->guard.voter, .n = 1};
    }
    return true;
}

static void pre_vote_delivered(struct group *g)
{
    if (guard_role_is_flipped(&g->guard))
        g->raft.configuration = g->guard.actual;
    g->guard.voter.id = 0;
}

static bool pre_vote_send(struct group *g, struct message *m)
{
    if (m->type == MESSAGE_VOTE_RESULT && is_pre_vote(m) &&
        (m->flags & MESSAGE_GRANTED) == 0)
        m->term = max64(m->term, g->raft.current_term);
    return true;
}

static bool pre_vote_tick(struct group *g)
{
    struct raft *r = &g->raft;

    if (r->state == RAFT_CANDIDATE && r->pre_vote &&
        !r->candidate_state.disrupt_leader && electionTimerExpired(r))
        r->candidate_state.in_pre_vote = true;
    return true;
}

/* ---- G10 ----------------------------------------------------------------- */

/* A configuration that takes a replica's vote reaches it when it is committed,
 * not before (G13): entries from there on are not for it yet. */
static uint64_t clip_end(const struct group *g, const struct group_peer *peer)
{
    return guard_on(g, GUARD_CHANGE) && peer->unvoted > g->raft.commit_index
               ? peer->unvoted
               : UINT64_MAX;
}

/* What this append of the core becomes for a peer that is parked: at most a
 * heartbeat where the peer stands. */
static bool clip_parked(struct group *g, struct group_peer *peer,
                        struct message *m)
{
    uint64_t at = peer->parked_next - 1;
    bool due = group_now(g) - peer->sent_ms >= g->host->options.heartbeat_ms;

    if ((m->n_entries > 0 && !due) || group_term_at(g, at) == 0)
        return false;
    m->prev_index = at;
    m->prev_term = group_term_at(g, at);
    m->n_entries = 0;
    m->commit = min64(m->commit, at);
    return true;
}

static bool window_full(const struct group *g,
                        const struct raft_progress *progress, uint64_t next)
{
    uint64_t match = progress->match_index;
    uint64_t bytes;

    if (next > match + LIMIT_RAFT_WINDOW_ENTRIES)
        return true;
    bytes = entry_table_bytes(&g->table, match, next - 1);
    return bytes >= LIMIT_RAFT_WINDOW_BYTES && bytes >= long_link_bytes(g);
}

static bool clip_send(struct group *g, struct message *m)
{
    unsigned at;
    struct raft_progress *progress;
    struct group_peer *peer;
    uint64_t bytes = 0;
    uint32_t n = 0;

    if (m->type != MESSAGE_APPEND)
        return true;
    peer = group_peer(g, m->to);
    progress = progress_of(g, m->to, &at);
    if (peer == NULL || progress == NULL)
        return true;
    if (catchup_is_behind(&peer->catchup)) { /* it gets a transfer; this is for
                                                its timer only */
        m->n_entries = 0;
        m->commit = min64(m->commit, m->prev_index);
        return true;
    }
    if (peer->parked_next != 0)
        return clip_parked(g, peer, m);
    if (m->n_entries > 0 && progress->state == PROGRESS_PIPELINE &&
        window_full(g, progress, m->prev_index + 1)) {
        peer->parked_next = m->prev_index + 1;
        return clip_parked(g, peer, m);
    }
    while (n < m->n_entries && n < LIMIT_RAFT_APPEND_ENTRIES &&
           m->prev_index + 1 + n < clip_end(g, peer)) {
        const struct entry_slot *slot =
            entry_table_at(&g->table, m->prev_index + 1 + n);

        ASSERT(slot != NULL); /* the core sends what it has in memory */
        bytes += slot->place.size;
        if (n > 0 && bytes > LIMIT_RAFT_APPEND_BYTES)
            break;
        n++;
    }
    if (n < m->n_entries && progress->state == PROGRESS_PIPELINE)
        peer->parked_next = m->prev_index + n + 1;
    m->n_entries = n;
    m->commit = min64(m->commit, m->prev_index + n);
    return true;
}

/* Lets the core believe what was really sent, and goes on while the window
 * allows. */
static bool clip_resume(struct group *g, struct group_peer *peer)
{
    unsigned at;
    struct raft_progress *progress = progress_of(g, peer->id, &at);
    bool any = false;

    while (peer->parked_next != 0) {
        uint64_t next = peer->parked_next;

        if (progress == NULL || progress->state != PROGRESS_PIPELINE) {
            peer->parked_next = 0;
            return any;
        }
        next = max64(next, progress->match_index + 1);
        if (window_full(g, progress, next) || next >= clip_end(g, peer))
            return any;
        peer->parked_next = 0;
        progress->next_index = min64(next, entry_table_next(&g->table));
        g->in_core++;
        replicationProgress(&g->raft, at);
        g->in_core--;
        any = true;
    }
    return any;
}

static bool clip_after(struct group *g)
{
    bool any = false;

    if (g->raft.state != RAFT_LEADER)
        return false;
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].parked_next != 0)
            any |= clip_resume(g, &g->peers[i]);
    return any;
}

/* ---- G11 ----------------------------------------------------------------- */

/* The next probe comes at once, where the hint says, and not below the window
 * while a probe at its beginning may still do: the core would fall back to what
 * was acknowledged and offer a snapshot to one who needs none. */
static bool reject_deliver(struct group *g, struct message *m,
                           struct message_entry **entries)
{
    unsigned at;
    struct raft_progress *progress;
    uint64_t offset = g->raft.log.offset;

    (void)entries;
    if (m->type != MESSAGE_APPEND_RESULT || m->rejected == 0 ||
        m->term != g->raft.current_term)
        return true;
    progress = progress_of(g, m->from, &at);
    if (progress == NULL)
        return true;
    if (m->rejected <= progress->match_index) {
        /* It lost what it had acknowledged (proof.h); the core would never
         * look there again. Less than it has is always safe to believe. */
        progress->match_index = m->rejected - 1;
        progress->state = PROGRESS_PROBE;
        progress->next_index = m->rejected + 1;
    }
    if (m->rejected <= offset && group_peer(g, m->from) != NULL) {
        catchup_mark_behind(g, group_peer(g, m->from));
    } else {
        progress->last_send = 0;
    }
    if (progress->state == PROGRESS_PIPELINE &&
        m->rejected > progress->match_index) {
        progress->state = PROGRESS_PROBE;
        progress->next_index =
            min64(m->rejected + 1, entry_table_next(&g->table));
    }
    m->last_index = max64(m->last_index, progress->match_index);
    if (m->rejected > offset)
        m->last_index = max64(m->last_index, offset);
    return true;
}

/* The window moved on over a follower's position. The core may have seen that
 * first and wait for half a minute for a snapshot to arrive: nobody sends any,
 * and one who needs a transfer says so when it is probed. */
static bool reject_after(struct group *g)
{
    struct raft *r = &g->raft;

    if (r->state != RAFT_LEADER)
        return false;
    for (unsigned i = 0; i < r->configuration.n; i++) {
        struct raft_progress *progress = &r->leader_state.progress[i];

        struct group_peer *peer = group_peer(g, r->configuration.servers[i].id);

        if (peer != NULL && peer->parked_next != 0 &&
            peer->parked_next <= r->log.offset) {
            peer->parked_next = 0;
            progress->state = PROGRESS_PROBE;
            progress->next_index = r->log.offset + 1;
        }
        if (progress->state == PROGRESS_SNAPSHOT &&
            io_snapshot_is_requested(&g->io))
            continue; /* the core is about to hear that there is none */
        if (progress->state == PROGRESS_SNAPSHOT ||
            progress->next_index <= r->log.offset) {
            progress->state = PROGRESS_PROBE;
            progress->snapshot_index = 0;
            progress->next_index = r->log.offset + 1;
        }
    }
    return false;
}

/* Where the leader may try next: below our run of the conflicting term. Any
 * value is safe, it only picks the next probe. */
static bool reject_send(struct group *g, struct message *m)
{
    uint64_t term, index = m->rejected;

    if (m->type != MESSAGE_APPEND_RESULT || m->rejected == 0 ||
        m->term != g->raft.current_term)
        return true;
    term = group_term_at(g, index);
    if (term == 0)
        return true;
    while (index > g->raft.commit_index + 1 &&
           group_term_at(g, index - 1) == term)
        index--;
    m->last_index = min64(m->last_index, index - 1);
    return true;
}

/* ---- G12 ----------------------------------------------------------------- */

/* The core must not go back by itself: it takes what it read at its start for
 * committed, and looks for the entry before in a window that has moved on. */
static enum guard_verdict config_recv(struct group *g, const struct message *m)
{
    if (m->type == MESSAGE_APPEND)
        g->raft.configuration_uncommitted_index = 0;
    if (g->raft.state == RAFT_FOLLOWER)
        members_to_core(g);
    return GUARD_PASS;
}

static bool config_after(struct group *g)
{
    if (g->raft.state == RAFT_FOLLOWER)
        members_to_core(g);
    return false;
}

/* ---- G13 ----------------------------------------------------------------- */

/* A third voter counts only once it has stored its promotion. Otherwise, the
 * only copy of a committed entry besides the leader's could be on a replica
 * that cannot campaign (replica_poll.h). The two old voters are a majority of
 * both configurations. */
void guard_on_change(struct group *g, struct raft_configuration *next)
{
    int n_voters = 0;

    g->guard.promoted = 0;
    for (int i = 0; i < g->members.n; i++)
        n_voters += g->members.list[i].role == MEMBER_VOTER;
    if (n_voters != 2 || !guard_on(g, GUARD_CHANGE))
        return;
    for (unsigned i = 0; i < next->n; i++) {
        struct raft_server *server = &next->servers[i];
        const struct raft_member *old = members_find(g, server->id);

        if (server->role == RAFT_VOTER && old != NULL &&
            old->role != MEMBER_VOTER) {
            server->role = RAFT_STANDBY;
            g->guard.promoted = server->id;
            return;
        }
    }
}

static void finish_promotion(struct group *g)
{
    replica_id id = g->guard.promoted;

    if (id == 0)
        return;
    if (g->raft.state == RAFT_LEADER) { /* else G12 has restored the role */
        if (group_peer(g, id)->match < g->members.index &&
            g->raft.commit_index < g->members.index)
            return;
        server_of(g, id)->role = RAFT_VOTER;
    }
    g->guard.promoted = 0;
}

/* Where fewer vote than before, what is stored may be committed though nobody
 * answers any more: the core counts only when somebody does. */
static bool change_after(struct group *g)
{
    struct raft *r = &g->raft;
    uint64_t was = r->commit_index;

    finish_promotion(g);
    if (r->state != RAFT_LEADER || g->members.index <= was ||
        !own_term_stored(g))
        return false;
    g->in_core++;
    replicationQuorum(r, r->last_stored);
    if (r->commit_index > was)
        replicationApply(r);
    g->in_core--;
    return r->commit_index > was;
}

/* ---- G14 ----------------------------------------------------------------- */

static enum guard_verdict proof_recv(struct group *g, const struct message *m)
{
    return proof_admits(g, m) ? GUARD_PASS : GUARD_DROP;
}

static bool proof_send(struct group *g, struct message *m)
{
    return proof_log_is_intact(&g->proof) || m->type != MESSAGE_VOTE;
}

static bool proof_ticks(struct group *g)
{
    return proof_log_is_intact(&g->proof);
}

/* ---- G15 ----------------------------------------------------------------- */

static enum guard_verdict rollback_recv(struct group *g,
                                        const struct message *m)
{
    return rollback_admits(g, m) ? GUARD_PASS : GUARD_DROP;
}

static bool rollback_ticks(struct group *g)
{
    return !rollback_is_marked(g->rollback);
}

/* ---- the table ----------------------------------------------------------- */

static const struct guard_rule rules[] = {
    {.id = GUARD_NOOP,
     .name = "G1 own-term no-op",
     .bugs = "S1",
     .reason = "libraft commits entries of older terms by counting replicas: "
               "results must wait until an entry of the current term is stored",
     .recv = noop_recv,
     .after = noop_after},
    {.id = GUARD_ACK,
     .name = "G2 honest acknowledgement",
     .bugs = "S2",
     .reason = "libraft acknowledges its whole log although only prev + n "
               "entries were compared",
     .send = ack_send},
    {.id = GUARD_DRAIN,
     .name = "G3 drain",
     .bugs = "S3",
     .reason = "an append that completes after the term changed is "
               "acknowledged to the wrong leader: a higher term waits for "
               "the appends in flight",
     .recv = drain_recv},
    {.id = GUARD_CAMPAIGN,
     .name = "G4 no campaign with writes in flight",
     .bugs = "S7 S8",
     .reason = "a candidate would advertise entries that are not durable",
     .recv = campaign_recv,
     .tick = campaign_tick},
    {.id = GUARD_VOTE,
     .name = "G5 one vote a term",
     .bugs = "S4",
     .reason = "libraft votes a second time during a leadership transfer",
     .recv = vote_recv},
    {.id = GUARD_PACING,
     .name = "G6 commit pacing",
     .bugs = "L1",
     .reason = "libraft checks for a quorum only at its newest stored entry, "
               "so nothing would commit under load",
     .complete = pacing_complete},
    {.id = GUARD_INPUT,
     .name = "G7 input",
     .bugs = "C3 C9 L12",
     .reason = "libraft does not validate incoming messages",
     .recv = input_recv,
     .deliver = input_deliver},
    {.id = GUARD_STORAGE,
     .name = "G8 storage never fails",
     .bugs = "S5 C4",
     .reason =
         "a failed append leaves libraft inconsistent: errors end the process "
         "(wal.c), and closing completes appends successfully (io.c)"},
    {.id = GUARD_PRE_VOTE,
     .name = "G9 pre-vote",
     .bugs = "L4 L5 L6 L7",
     .reason = "rejections carry the term, every election starts with a "
               "pre-vote, stale leaders are forgotten, and replicas that are "
               "not yet promoted can vote",
     .deliver = pre_vote_deliver,
     .delivered = pre_vote_delivered,
     .send = pre_vote_send,
     .tick = pre_vote_tick},
    {.id = GUARD_CLIP,
     .name = "G10 clip and window",
     .bugs = "L3 S13",
     .reason = "libraft sends its whole log at once, and repeatedly; a clipped "
               "append must not carry a commit index beyond its end",
     .send = clip_send,
     .after = clip_after},
    {.id = GUARD_REJECT,
     .name = "G11 quick probing",
     .bugs = "L2",
     .reason = "libraft steps back only one entry per heartbeat",
     .deliver = reject_deliver,
     .send = reject_send,
     .after = reject_after},
    {.id = GUARD_CONFIG,
     .name = "G12 the log's configuration",
     .bugs = "S7 S10",
     .reason = "libraft keeps a configuration whose entry was truncated, so it "
               "is always given the newest one in the log",
     .recv = config_recv,
     .after = config_after},
    {.id = GUARD_CHANGE,
     .name = "G13 one change at a time",
     .bugs = "S11",
     .reason = "concurrent changes allow two disjoint majorities: the previous "
               "change and an entry of the current term commit first "
               "(member_change.c), and only then does a replica learn that it "
               "lost its vote (clip_end)",
     .after = change_after},
    {.id = GUARD_PROOF,
     .name = "G14 votes after corruption",
     .bugs = "none: corruption",
     .reason = "a replica that lost entries it acknowledged would elect a "
               "leader without them",
     .recv = proof_recv,
     .send = proof_send,
     .tick = proof_ticks},
    {.id = GUARD_ROLLBACK,
     .name = "G15 no vote after a rollback",
     .bugs = "none: a restored directory",
     .reason = "a replica that has forgotten entries, terms and votes would "
               "elect a leader without those entries, or a second one",
     .recv = rollback_recv,
     .tick = rollback_ticks},
};
#define N_RULES (sizeof rules / sizeof rules[0])

#define RULE_ACTIVE(rule, hook, g) \
    ((rule)->hook != NULL && guard_on(g, (rule)->id))

enum guard_verdict guard_recv(struct group *g, const struct message *m)
{
    enum guard_verdict verdict = GUARD_PASS;

    for (size_t i = 0; i < N_RULES; i++) {
        enum guard_verdict v = GUARD_PASS;

        if (RULE_ACTIVE(&rules[i], recv, g))
            v = rules[i].recv(g, m);
        if (v > verdict)
            verdict = v;
    }
    return verdict;
}

bool guard_deliver(struct group *g, struct message *m,
                   struct message_entry **entries)
{
    for (size_t i = 0; i < N_RULES; i++)
        if (RULE_ACTIVE(&rules[i], deliver, g) &&
            !rules[i].deliver(g, m, entries))
            return false;
    return true;
}

void guard_delivered(struct group *g)
{
    for (size_t i = 0; i < N_RULES; i++)
        if (RULE_ACTIVE(&rules[i], delivered, g))
            rules[i].delivered(g);
}

bool guard_send(struct group *g, struct message *m)
{
    for (size_t i = 0; i < N_RULES; i++)
        if (RULE_ACTIVE(&rules[i], send, g) && !rules[i].send(g, m))
            return false;
    return true;
}

bool guard_tick(struct group *g)
{
    for (size_t i = 0; i < N_RULES; i++)
        if (RULE_ACTIVE(&rules[i], tick, g) && !rules[i].tick(g))
            return false;
    return true;
}

bool guard_complete(struct group *g)
{
    for (size_t i = 0; i < N_RULES; i++)
        if (RULE_ACTIVE(&rules[i], complete, g) && !rules[i].complete(g))
            return false;
    return true;
}

bool guard_after(struct group *g)
{
    bool any = false;

    for (size_t i = 0; i < N_RULES; i++)
        if (RULE_ACTIVE(&rules[i], after, g))
            any |= rules[i].after(g);
    return any;
}

void guard_check_invariants(const struct group *g)
{
    bool leads = g->raft.state == RAFT_LEADER;

    ASSERT(!guard_role_is_flipped(&g->guard));
    ASSERT(
        IMPLIES(leads, g->guard.barrier_term == g->term && g->guard.noop != 0));
    ASSERT(IMPLIES(g->role.ready, leads && g->applied >= g->guard.noop));
}

/* ---- the library --------------------------------------------------------- */

static int check_init(struct raft_io *io, raft_id id, const char *address)
{
    (void)io, (void)id, (void)address;
    return 0;
}

static void check_close(struct raft_io *io, raft_io_close_cb cb)
{
    cb(io);
}

static void check_closed(struct raft *r)
{
    (void)r;
}

/* Every build of libraft lays struct raft out as its own header says: the
 * defaults that raft_init leaves must be where 0.15.0 has them, and nothing
 * may be written behind the end. */
bool guard_library_ok(void)
{
    struct {
        struct raft raft;
        uint8_t beyond[256];
    } probe;
    struct raft_io io = {
        .version = 1, .init = check_init, .close = check_close};
    struct raft_fsm fsm = {.version = 1};
    bool ok;

    memset(&probe, 0xa5, sizeof probe);
    if (raft_init(&probe.raft, &io, &fsm, 7, "7") != 0)
        return false;
    ok = probe.raft.id == 7 && probe.raft.election_timeout == 1000 &&
         probe.raft.heartbeat_timeout == 100 &&
         probe.raft.install_snapshot_timeout == 30000 &&
         probe.raft.snapshot.threshold == 1024 &&
         probe.raft.snapshot.trailing == 2048 && !probe.raft.pre_vote &&
         probe.raft.max_catch_up_rounds == 10 &&
         probe.raft.max_catch_up_round_duration == 5000 &&
         probe.raft.state == RAFT_UNAVAILABLE;
    for (size_t i = 0; i < sizeof probe.beyond; i++)
        ok = ok && probe.beyond[i] == 0xa5;
    raft_close(&probe.raft, check_closed);
    if (!ok)
        log_error("raft",
                  "cannot start: the linked libraft is not version 0.15.0; "
                  "rebuild Flotilla against that version");
    return ok;
}
