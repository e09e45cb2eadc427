#include "raft/core/io.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "raft/core/guard.h"
#include "raft/group/group_impl.h"
#include "raft/group/rest.h"
#include "raft/limits.h"

/* ---- queues -------------------------------------------------------------- */

static void append_queue_push(struct append_queue *q, struct append_wait wait)
{
    if (q->count == q->size) {
        uint32_t size = q->size == 0 ? 8 : q->size * 2;
        struct append_wait *items = mem_alloc(size * sizeof *items);

        for (uint32_t i = 0; i < q->count; i++)
            items[i] = q->items[(q->head + i) & (q->size - 1)];
        mem_free(q->items);
        q->items = items;
        q->size = size;
        q->head = 0;
    }
    q->items[(q->head + q->count) & (q->size - 1)] = wait;
    q->count++;
}

static struct append_wait append_queue_pop(struct append_queue *q)
{
    ASSERT(q->count > 0);
    struct append_wait wait = q->items[q->head];

    q->head = (q->head + 1) & (q->size - 1);
    q->count--;
    return wait;
}

static void sends_push(struct group *g, struct raft_io_send *req,
                       raft_io_send_cb cb)
{
    if (cb == NULL)
        return; /* TimeoutNow: the request may be gone before us (C5) */
    if (g->io.n_sends == g->io.sends_size) {
        g->io.sends_size = g->io.sends_size == 0 ? 4 : g->io.sends_size * 2;
        g->io.sends =
            mem_realloc(g->io.sends, g->io.sends_size * sizeof *g->io.sends);
    }
    g->io.sends[g->io.n_sends++] = (struct send_done){req, cb};
}

/* ---- load ---------------------------------------------------------------- */

static struct raft_snapshot *load_snapshot(const struct group *g)
{
    struct raft_snapshot *s = raft_calloc(1, sizeof *s);
    uint32_t size = g->config.size;
    uint8_t *config = members_for_core(g, g->config.data, &size);

    s->index = g->settled;
    s->term = g->settled_term;
    if (!members_decode(config, size, &s->configuration))
        UNREACHABLE("a configuration that was just encoded can be decoded");
    mem_free(config);
    s->configuration_index = g->config.index;
    s->n_bufs = 1;
    s->bufs = raft_calloc(1, sizeof *s->bufs);
    s->bufs[0].len = 8;
    s->bufs[0].base = raft_calloc(1, 8);
    return s;
}

static unsigned short core_type(uint8_t type)
{
    return type == ENTRY_NOOP     ? RAFT_BARRIER
           : type == ENTRY_CONFIG ? RAFT_CHANGE
                                  : RAFT_COMMAND;
}

/* The core's bytes for an entry: a handle, or a configuration. */
static void core_fill(const struct group *g, const struct entry_slot *slot,
                      struct raft_buffer *out)
{
    struct handle handle = {
        .size = slot->place.size, .crc = slot->place.crc, .type = slot->type};
    const void *bytes = &handle;
    uint8_t *config = NULL;
    uint32_t size = slot->place.size;

    out->len = sizeof handle;
    if (slot->type == ENTRY_CONFIG) {
        bytes = config = members_for_core(g, slot->place.payload, &size);
        out->len = size;
    }
    out->base = raft_malloc(out->len);
    memcpy(out->base, bytes, out->len);
    mem_free(config);
}

static struct raft_entry *load_entries(const struct group *g)
{
    struct raft_entry *entries;

    if (g->table.count == 0)
        return NULL;
    entries = raft_calloc(g->table.count, sizeof *entries);
    for (uint32_t i = 0; i < g->table.count; i++) {
        const struct entry_slot *slot =
            entry_table_at(&g->table, g->table.first + i);
        struct raft_entry *e = &entries[i];

        e->term = slot->term;
        e->type = core_type(slot->type);
        core_fill(g, slot, &e->buf);
    }
    return entries;
}

static void log_term(struct group *g)
{
    g->io.vote_position = g->host->backend.append_term(
        g->host->backend_arg, &g->creation.id, (raft_term_t){g->term}, g->vote);
    raft_host_wake_at(g->host, g, g->io.vote_position);
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for,
                   struct raft_snapshot **snapshot, raft_index *start_index,
                   struct raft_entry *entries[], size_t *n_entries)
{
    struct group *g = io->impl;
    uint64_t newest = g->settled_term;
    const struct entry_slot *last = entry_table_at(&g->table, group_last(g));

    if (last != NULL && last->term > newest)
        newest = last->term;
    if (newest > g->term) {
        g->term = newest;
        g->vote = 0;
    }
    /* The core will elect itself without a new term (S12). */
    if (members_only_self_votes(g)) {
        g->term++;
        g->vote = g->creation.self;
        log_term(g);
    }
    *term = g->term;
    *voted_for = g->vote;
    *snapshot = g->table.first > 1 ? load_snapshot(g) : NULL;
    *start_index = g->table.first;
    *entries = load_entries(g);
    *n_entries = g->table.count;
    return 0;
}

/* ---- term and vote ------------------------------------------------------- */

static int io_set_term(struct raft_io *io, raft_term term)
{
    struct group *g = io->impl;

    ASSERT(term > g->term);
    g->term = term;
    g->vote = 0;
    g->host->n_terms++;
    log_term(g);
    return 0;
}

static int io_set_vote(struct raft_io *io, raft_id id)
{
    struct group *g = io->impl;

    ASSERT(g->vote == 0 || g->vote == id || !guard_on(g, GUARD_VOTE));
    g->vote = id;
    log_term(g);
    return 0;
}

void io_log_term(struct group *g, uint64_t term)
{
    (void)io_set_term(&g->io.vtable, term);
}

void io_log_vote(struct group *g, replica_id vote)
{
    (void)io_set_vote(&g->io.vtable, vote);
}

/* ---- sending ------------------------------------------------------------- */

static bool gate_closed(const struct group *g)
{
    return g->io.gated.head != NULL || g->io.vote_position > g->host->durable;
}

static void send_pieces(struct group *g, node_id node, int n)
{
    g->host->backend.send(g->host->backend_arg, node, &g->creation.id,
                          g->host->pieces, n);
}

/* Sends a message without entries, or keeps it until the gate opens. */
static void send_small(struct group *g, const struct message *m, node_id node)
{
    uint8_t head[MESSAGE_HEAD_MAX];
    size_t size = message_encode(m, head);

    if (gate_closed(g)) {
        if (g->io.gated.count < LIMIT_RAFT_GATED)
            message_queue_push(&g->io.gated, node, head, size);
        return;
    }
    g->host->pieces[0] = (struct transport_piece){.data = head, .size = size};
    send_pieces(g, node, 1);
}

void io_open_gate(struct group *g)
{
    struct queued_message *kept;

    if (g->io.gated.head == NULL || g->io.vote_position > g->host->durable)
        return;
    while ((kept = message_queue_pop(&g->io.gated)) != NULL) {
        g->host->pieces[0] =
            (struct transport_piece){.data = kept->body, .size = kept->size};
        send_pieces(g, kept->node, 1);
        mem_free(kept);
    }
}

static void send_append(struct group *g, struct group_peer *peer,
                        const struct message *m)
{
    struct raft_host *host = g->host;
    int n = 1;
    size_t size;
    /* A connection that does not drain must not pin the log buffer. */
    bool pins = group_demotion(g, peer->node) < DEMOTION_TRANSFER;

    ASSERT(m->n_entries <= LIMIT_RAFT_APPEND_ENTRIES);
    ASSERT(m->commit <= g->raft.commit_index);
    if (gate_closed(g))
        return; /* a lost append is an ordinary thing */
    size = message_encode(m, host->head);
    for (uint32_t i = 0; i < m->n_entries; i++) {
        const struct entry_slot *slot =
            entry_table_at(&g->table, m->prev_index + 1 + i);
        struct message_entry e;

        ASSERT(slot != NULL);
        e.term = slot->term;
        e.size = slot->place.size;
        e.crc = slot->place.crc;
        e.type = slot->type;
        message_encode_entry(&e, host->head + size);
        size += MESSAGE_ENTRY_SIZE;
        if (e.size > 0)
            host->pieces[n++] = (struct transport_piece){
                .data = slot->place.payload,
                .size = e.size,
                .chunk = pins ? slot->place.chunk : NULL,
                .summed = true,
                .crc = e.crc};
    }
    host->pieces[0] =
        (struct transport_piece){.data = host->head, .size = size};
    /* A message without entries has it commit what it has stored by now, of
     * which only `match` is known. */
    peer->sent_commit =
        m->n_entries == 0 && m->commit > peer->match ? peer->match : m->commit;
    peer->sent_ms = group_now(g);
    send_pieces(g, peer->node, n);
}

static struct message message_to(const struct group *g, enum message_type type,
                                 replica_id to)
{
    return (struct message){
        .type = type,
        .from = g->creation.self,
        .to = to,
        .term = g->raft.current_term,
    };
}

static void core_append(struct group *g, const struct raft_message *in)
{
    const struct raft_append_entries *a = &in->append_entries;
    struct message m = message_to(g, MESSAGE_APPEND, in->server_id);
    struct group_peer *peer = group_peer(g, in->server_id);

    m.term = a->term;
    m.prev_index = a->prev_log_index;
    m.prev_term = a->prev_log_term;
    m.commit = a->leader_commit;
    m.n_entries = a->n_entries;
    m.round = reads_round(&g->reads);
    if (peer == NULL || !guard_send(g, &m))
        return;
    m.flags = rest_asks(g, &m) ? MESSAGE_REST : 0;
    send_append(g, peer, &m);
}

static struct message result_to(const struct group *g, replica_id to)
{
    struct message m = message_to(g, MESSAGE_APPEND_RESULT, to);

    m.flags = !proof_log_is_intact(&g->proof) ? MESSAGE_UNPROVEN : 0;
    if (rollback_is_marked(g->rollback))
        m.flags = MESSAGE_UNPROVEN;
    if (group_disk_is_demoted(g))
        m.flags |= MESSAGE_DEMOTED;
    return m;
}

static void core_append_result(struct group *g, const struct raft_message *in)
{
    const struct raft_append_entries_result *a = &in->append_entries_result;
    struct message m = result_to(g, in->server_id);

    m.term = a->term;
    m.rejected = a->rejected;
    m.last_index = a->last_log_index;
    m.round = receiver_leader_round(&g->receiver, a->term);
    if (!guard_send(g, &m))
        return;
    if (receiver_delivery(&g->receiver) == DELIVERS_REST && a->rejected == 0)
        m.flags |= MESSAGE_REST;
    if ((receiver_delivery(&g->receiver) == DELIVERS_QUIET ||
         g->io.result_follows) &&
        a->rejected == 0)
        return;
    send_small(g, &m, group_node_of(g, in->server_id));
}

static void core_vote(struct group *g, const struct raft_message *in)
{
    const struct raft_request_vote *a = &in->request_vote;
    struct message m = message_to(g, MESSAGE_VOTE, in->server_id);

    m.term = a->term;
    m.last_index = a->last_log_index;
    m.last_term = a->last_log_term;
    m.flags = (uint8_t)((a->pre_vote ? MESSAGE_PRE_VOTE : 0) |
                        (a->disrupt_leader ? MESSAGE_DISRUPT : 0));
    if (guard_send(g, &m))
        send_small(g, &m, group_node_of(g, in->server_id));
}

static void core_vote_result(struct group *g, const struct raft_message *in)
{
    const struct raft_request_vote_result *a = &in->request_vote_result;
    struct message m = message_to(g, MESSAGE_VOTE_RESULT, in->server_id);
    bool pre = a->pre_vote == raft_tribool_true;

    m.term = a->term;
    m.flags = (uint8_t)((pre ? MESSAGE_PRE_VOTE : 0) |
                        (a->vote_granted ? MESSAGE_GRANTED : 0));
    if (guard_send(g, &m))
        send_small(g, &m, group_node_of(g, in->server_id));
}

static void core_timeout_now(struct group *g, const struct raft_message *in)
{
    struct message m = message_to(g, MESSAGE_TIMEOUT_NOW, in->server_id);

    m.term = in->timeout_now.term;
    m.last_index = in->timeout_now.last_log_index;
    m.last_term = in->timeout_now.last_log_term;
    send_small(g, &m, group_node_of(g, in->server_id));
}

/* Never fails and never calls back from inside (C1, C2). What is lost on the
 * way the core learns by rejects. */
static int io_send(struct raft_io *io, struct raft_io_send *req,
                   const struct raft_message *in, raft_io_send_cb cb)
{
    struct group *g = io->impl;

    sends_push(g, req, cb);
    if (group_node_of(g, in->server_id) < 0)
        return 0; /* unknown, perhaps garbage (S8) */
    switch (in->type) {
        case RAFT_IO_APPEND_ENTRIES:
            core_append(g, in);
            break;
        case RAFT_IO_APPEND_ENTRIES_RESULT:
            core_append_result(g, in);
            break;
        case RAFT_IO_REQUEST_VOTE:
            core_vote(g, in);
            break;
        case RAFT_IO_REQUEST_VOTE_RESULT:
            core_vote_result(g, in);
            break;
        case RAFT_IO_TIMEOUT_NOW:
            core_timeout_now(g, in);
            break;
        default:
            break;
    }
    return 0;
}

/* Where an append without entries may stand for this peer: just behind what
 * was last sent, if that is still in memory, else at the end of the log. */
static uint64_t empty_prev(struct group *g, const struct group_peer *peer,
                           const struct raft_progress *progress)
{
    uint64_t prev = peer->parked_next != 0 ? peer->parked_next - 1
                                           : progress->next_index - 1;

    if (prev == 0 || group_term_at(g, prev) == 0)
        prev = group_last(g);
    return prev;
}

void io_send_empty(struct group *g, struct group_peer *peer, bool quiet)
{
    struct raft *r = &g->raft;
    struct message m = message_to(g, MESSAGE_APPEND, peer->id);

    ASSERT(r->state == RAFT_LEADER);
    for (unsigned i = 0; i < r->configuration.n; i++) {
        const struct raft_progress *progress = &r->leader_state.progress[i];

        if (r->configuration.servers[i].id != peer->id)
            continue;
        m.prev_index = empty_prev(g, peer, progress);
        m.prev_term = group_term_at(g, m.prev_index);
        m.commit =
            r->commit_index < m.prev_index ? r->commit_index : m.prev_index;
        m.round = reads_round(&g->reads);
        m.flags = rest_asks(g, &m) ? MESSAGE_REST : quiet ? MESSAGE_QUIET : 0;
        if (m.prev_term != 0)
            send_append(g, peer, &m);
        return;
    }
}

void io_send_offer(struct group *g, struct group_peer *peer, uint64_t index,
                   uint64_t term)
{
    struct message m = message_to(g, MESSAGE_OFFER, peer->id);

    ASSERT(index <= g->settled && catchup_is_behind(&peer->catchup));
    m.last_index = index;
    m.last_term = term;
    send_small(g, &m, peer->node);
}

void io_send_matched(struct group *g, replica_id to, uint64_t index)
{
    struct message m = result_to(g, to);

    ASSERT(index <= g->durable);
    m.last_index = index;
    send_small(g, &m, group_node_of(g, to));
}

void io_send_timeout_now(struct group *g, struct group_peer *peer)
{
    struct message m = message_to(g, MESSAGE_TIMEOUT_NOW, peer->id);

    ASSERT(g->raft.state == RAFT_LEADER && peer->match >= group_last(g));
    m.last_index = group_last(g);
    m.last_term = group_term_at(g, m.last_index);
    send_small(g, &m, peer->node);
}

bool io_complete_sends(struct group *g)
{
    bool any = false;

    while (g->io.n_sends > 0) {
        struct send_done *sends = g->io.sends;
        uint32_t n = g->io.n_sends;

        g->io.sends = NULL;
        g->io.n_sends = g->io.sends_size = 0;
        g->in_core++;
        for (uint32_t i = 0; i < n; i++)
            sends[i].cb(sends[i].req, 0);
        g->in_core--;
        if (g->io.sends == NULL) {
            g->io.sends = sends;
            g->io.sends_size = n;
        } else {
            mem_free(sends);
        }
        any = true;
    }
    if (g->io.snapshot_get != NULL) {
        struct raft_io_snapshot_get *get = g->io.snapshot_get;

        g->io.snapshot_get = NULL;
        g->in_core++;
        g->io.snapshot_get_cb(get, NULL, RAFT_NOTFOUND);
        g->in_core--;
        any = true;
    }
    return any;
}

/* ---- appending ----------------------------------------------------------- */

/* The payload of the entry that is now to be appended. */
static int append_payload(struct group *g, uint64_t index,
                          const struct raft_entry *e, uint8_t *type,
                          struct iovec *one, const struct iovec **iov,
                          uint32_t *crc)
{
    const struct message_entry *staged;

    if (g->io.staged != NULL) {
        ASSERT(index >= g->io.staged_first &&
               index - g->io.staged_first < g->io.staged_n);
        staged = &g->io.staged[index - g->io.staged_first];
        *type = staged->type;
        *crc = staged->crc;
        one->iov_base = (void *)(uintptr_t)staged->payload;
        one->iov_len = staged->size;
        *iov = one;
        return staged->size > 0 ? 1 : 0;
    }
    switch (e->type) {
        case RAFT_BARRIER:
            *type = ENTRY_NOOP;
            *iov = one;
            return 0;
        case RAFT_CHANGE:
            *type = ENTRY_CONFIG;
            one->iov_base = e->buf.base;
            one->iov_len = e->buf.len;
            *iov = one;
            return 1;
        default:
            *type = ((const struct handle *)e->buf.base)->type;
            *iov = g->io.propose_iov;
            return g->io.propose_n;
    }
}

static uint64_t append_one(struct group *g, const struct raft_entry *e)
{
    struct raft_host *host = g->host;
    uint64_t index = entry_table_next(&g->table);
    struct wal_place place;
    struct iovec one = {0};
    const struct iovec *iov;
    uint8_t type;
    uint32_t crc = 0;
    int n = append_payload(g, index, e, &type, &one, &iov, &crc);
    uint64_t position;

    proof_drop_tail(g);
    position = host->backend.append_entry(
        host->backend_arg, &g->creation.id, (log_index){index},
        (raft_term_t){e->term}, (enum entry_type)type, iov, n, crc, &place);
    /* a no-op or configuration of our own needs no reservation */
    if (!g->io.unreserved &&
        (g->io.staged != NULL || type == ENTRY_DATA || type == ENTRY_CONTROL)) {
        ASSERT(g->io.reserved_records > 0 &&
               g->io.reserved_bytes >= place.size);
        g->io.reserved_records--;
        g->io.reserved_bytes -= place.size;
    }
    entry_table_push(&g->table, e->term, (enum entry_type)type, &place);
    return position;
}

static int io_append(struct raft_io *io, struct raft_io_append *req,
                     const struct raft_entry entries[], unsigned n,
                     raft_io_append_cb cb)
{
    struct group *g = io->impl;
    uint64_t position = 0;

    ASSERT(n > 0);
    for (unsigned i = 0; i < n; i++) {
        position = append_one(g, &entries[i]);
        if (entries[i].type == RAFT_CHANGE)
            members_follow(g);
    }
    append_queue_push(&g->io.appends, (struct append_wait){req, cb, position});
    raft_host_wake_at(g->host, g, position);
    return 0;
}

void io_unstage_entries(struct group *g)
{
    g->io.staged = NULL;
    g->io.unreserved = false;
    if (g->io.reserved_records != 0 || g->io.reserved_bytes != 0)
        g->host->backend.unreserve(g->host->backend_arg, g->io.reserved_bytes,
                                   g->io.reserved_records);
    g->io.reserved_bytes = g->io.reserved_records = 0;
}

static int io_truncate(struct raft_io *io, raft_index index)
{
    struct group *g = io->impl;

    ASSERT(index > g->settled && index > g->applied);
    entry_table_truncate(&g->table, index);
    g->host->backend.append_truncate(g->host->backend_arg, &g->creation.id,
                                     (log_index){index});
    if (g->members.index >= index)
        members_follow(g);
    if (g->durable >= index)
        g->durable = index - 1;
    if (g->appended >= index) {
        g->appended = index - 1;
        if (g->truncated == 0 || g->truncated > index)
            g->truncated = index;
    }
    return 0;
}

bool io_append_ready(const struct group *g)
{
    return g->io.appends.count > 0 &&
           g->io.appends.items[g->io.appends.head].position <= g->host->durable;
}

void io_complete_append(struct group *g)
{
    struct append_wait wait = append_queue_pop(&g->io.appends);

    g->io.result_follows = io_append_ready(g);
    g->in_core++;
    wait.cb(wait.req, 0);
    g->in_core--;
    g->io.result_follows = false;
}

/* ---- the rest of the contract -------------------------------------------- */

static int io_init_cb(struct raft_io *io, raft_id id, const char *address)
{
    (void)io, (void)id, (void)address;
    return 0;
}

static int io_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick,
                    raft_io_recv_cb recv)
{
    struct group *g = io->impl;

    (void)msecs;
    g->io.core_tick = tick;
    g->io.core_recv = recv;
    return 0;
}

/* Everything outstanding is given back first, appends as if they had succeeded
 * (C4: an error would make the core truncate what it no longer has). */
static void io_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct group *g = io->impl;
    int status = guard_on(g, GUARD_STORAGE) ? 0 : RAFT_CANCELED;

    while (g->io.appends.count > 0) {
        struct append_wait wait = append_queue_pop(&g->io.appends);

        wait.cb(wait.req, status);
    }
    io_complete_sends(g);
    cb(io);
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing,
                           struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot,
                           raft_io_snapshot_put_cb cb)
{
    (void)io, (void)trailing, (void)req, (void)snapshot, (void)cb;
    UNREACHABLE("libraft never takes snapshots itself");
}

/* Answered before the turn ends (L8): there is nothing to install yet, the
 * core asks again after its time-out. */
static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req,
                           raft_io_snapshot_get_cb cb)
{
    struct group *g = io->impl;

    if (g->io.snapshot_get != NULL)
        return RAFT_BUSY;
    g->io.snapshot_get = req;
    g->io.snapshot_get_cb = cb;
    return 0;
}

static raft_time io_time(struct raft_io *io)
{
    return group_now(io->impl);
}

/* The core calls this only to restart its election timer, and asserts that the
 * result is in range. A short timeout is not, so the core gets the real one
 * from io_core_tick: it reads the timeout only in a tick. */
static int io_random(struct raft_io *io, int min, int max)
{
    struct group *g = io->impl;

    (void)max;
    election_draw_timeout(g);
    return min;
}

void io_core_tick(struct group *g)
{
    struct raft *r = &g->raft;
    unsigned timeout_ms = election_timeout_ms(&g->election);

    if (r->state == RAFT_FOLLOWER)
        r->follower_state.randomized_election_timeout = timeout_ms;
    else if (r->state == RAFT_CANDIDATE)
        r->candidate_state.randomized_election_timeout = timeout_ms;
    g->in_core++;
    g->io.core_tick(&g->io.vtable);
    g->in_core--;
}

void io_core_receive(struct group *g, struct raft_message *message)
{
    g->in_core++;
    g->io.core_recv(&g->io.vtable, message);
    g->in_core--;
}

static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf,
                     void **result)
{
    (void)fsm, (void)buf;
    *result = NULL; /* applying is done after the core has returned */
    return 0;
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[],
                        unsigned *n_bufs)
{
    (void)fsm, (void)bufs, (void)n_bufs;
    return RAFT_BUSY;
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    (void)fsm;
    raft_free(buf->base);
    return 0;
}

void io_init(struct group *g)
{
    g->io.fsm = (struct raft_fsm){
        .version = 1,
        .data = g,
        .apply = fsm_apply,
        .snapshot = fsm_snapshot,
        .restore = fsm_restore,
    };
    snprintf(g->io.address, sizeof g->io.address, "%llu",
             (unsigned long long)g->creation.self);
    g->io.vtable = (struct raft_io){
        .version = 1,
        .impl = g,
        .init = io_init_cb,
        .close = io_close,
        .load = io_load,
        .start = io_start,
        .set_term = io_set_term,
        .set_vote = io_set_vote,
        .send = io_send,
        .append = io_append,
        .truncate = io_truncate,
        .snapshot_put = io_snapshot_put,
        .snapshot_get = io_snapshot_get,
        .time = io_time,
        .random = io_random,
    };
}

void io_core_init(struct group *g)
{
    int rv = raft_init(&g->raft, &g->io.vtable, &g->io.fsm, g->creation.self,
                       g->io.address);

    ASSERT(rv == 0);
}

void io_free(struct group *g)
{
    message_queue_clear(&g->io.gated);
    mem_free(g->io.appends.items);
    mem_free(g->io.sends);
}

void io_check_invariants(const struct group *g)
{
    ASSERT(g->io.staged == NULL);
    ASSERT(g->io.propose_iov == NULL && !g->io.unreserved);
    ASSERT(g->io.reserved_bytes == 0 && g->io.reserved_records == 0);
    ASSERT(g->io.n_sends == 0 && g->io.snapshot_get == NULL);
    ASSERT(g->io.gated.count <= LIMIT_RAFT_GATED);
    ASSERT(IMPLIES(g->io.gated.head != NULL,
                   g->io.vote_position > g->host->durable));
}

void io_check_queues(const struct group *g)
{
    message_queue_check_invariants(&g->io.gated);
}
