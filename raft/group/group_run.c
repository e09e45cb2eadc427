/* After each event: what can go on goes on, and the state machine is told, in
 * one order, what the core has decided. At the end of a turn followers hear of
 * commits and reads begin their round. */
#include "raft/group/group_impl.h"

#include "base/assert.h"
#include "raft/core/guard.h"
#include "raft/core/io.h"
#include "raft/recovery/proof.h"
#include "raft/recovery/rollback.h"
#include "raft/group/rest.h"

/* ---- telling the state machine ------------------------------------------- */

void group_notify_log(struct group *g)
{
    if (g->truncated != 0) {
        uint64_t first = g->truncated;

        g->truncated = 0;
        g->ops->truncated(g->sm, (log_index){first});
    }
    while (g->life == GROUP_OPEN && g->appended < group_last(g)) {
        struct group_entry entry;

        group_view(g, ++g->appended, &entry);
        g->ops->appended(g->sm, &entry);
    }
}

static void notify_durable(struct group *g)
{
    uint64_t was = g->durable;
    const struct entry_slot *slot;

    if (g->durable + 1 < g->table.first)
        g->durable = g->table.first - 1;
    while ((slot = entry_table_at(&g->table, g->durable + 1)) != NULL &&
           slot->place.position <= g->host->durable)
        g->durable++;
    if (g->durable != was)
        g->ops->durable(g->sm, (log_index){g->durable});
}

static void notify_applied(struct group *g)
{
    bool any = false;

    while (g->life == GROUP_OPEN && g->applied < g->raft.last_applied) {
        struct group_entry entry;

        group_view(g, ++g->applied, &entry);
        g->ops->applied(g->sm, &entry);
        any = true;
    }
    if (any && g->life == GROUP_OPEN)
        settle_mark(g);
}

static struct group_role role_now(const struct group *g)
{
    const struct raft *r = &g->raft;
    struct group_role role = {.term = {r->current_term}, .leader = -1};

    if (r->state == RAFT_LEADER) {
        role.is_leader = true;
        role.leader = g->host->options.node;
        role.ready = guard_has_noop(&g->guard, r->current_term)
                         ? g->applied >= guard_noop_index(&g->guard)
                         : !guard_on(g, GUARD_NOOP);
        role.noop.v = role.ready ? guard_noop_index(&g->guard) : 0;
    } else if (r->state == RAFT_FOLLOWER &&
               r->follower_state.current_leader.id != 0 &&
               receiver_has_followed(&g->receiver, r->current_term)) {
        role.leader = group_node_of(g, r->follower_state.current_leader.id);
    }
    return role;
}

static bool role_equal(const struct group_role *a, const struct group_role *b)
{
    return a->term.v == b->term.v && a->leader == b->leader &&
           a->is_leader == b->is_leader && a->ready == b->ready;
}

static void notify_role(struct group *g)
{
    struct group_role role = role_now(g);

    if (role_equal(&role, &g->role))
        return;
    g->role = role;
    if (!role.is_leader)
        leader_transfer_end(g);
    g->ops->role_changed(g->sm, &role);
    g->run = RUN_AGAIN;
}

/* ---- going on ------------------------------------------------------------ */

static void check_leadership(struct group *g)
{
    if (g->raft.state != RAFT_LEADER) {
        for (int i = 0; i < g->n_peers; i++)
            g->peers[i].parked_next = 0;
        return;
    }
    if (election_was_won(&g->election, g->raft.current_term))
        return;
    election_on_elected(g);
    guard_on_elected(&g->guard);
    g->told_commit = 0;
    leader_transfer_on_elected(g);
    member_change_on_elected(g);
    for (int i = 0; i < g->n_peers; i++)
        members_peer_init(g, &g->peers[i]);
}

static bool complete_appends(struct group *g)
{
    bool any = false;

    while (io_append_ready(g) && guard_complete(g)) {
        io_complete_append(g);
        any = true;
    }
    return any;
}

/* The core takes a commit index only as far as it has stored, and forgets the
 * rest: without this a follower would learn of the newest commits with the next
 * heartbeat. */
static bool follow_commit(struct group *g)
{
    struct raft *r = &g->raft;
    uint64_t heard = receiver_leader_commit(&g->receiver, r->current_term);
    uint64_t upto = heard < r->last_stored ? heard : r->last_stored;

    if (r->state != RAFT_FOLLOWER || upto <= r->commit_index)
        return false;
    r->commit_index = upto;
    g->in_core++;
    replicationApply(r);
    g->in_core--;
    return true;
}

void group_run_later(struct group *g)
{
    g->run = g->run < RUN_NOW ? RUN_WANTED : RUN_AGAIN;
    group_want_turn(g);
}

/* Once around; true: something may go on further. */
static bool run_once(struct group *g)
{
    bool any = io_complete_sends(g);

    io_open_gate(g);
    any |= complete_appends(g);
    any |= follow_commit(g);
    any |= group_receive_held(g);
    if (g->raft.state == RAFT_UNAVAILABLE) {
        char topic[UUID_TEXT_SIZE];

        uuid_format(&g->creation.id.topic, topic);
        env_fatal(
            g->host->env,
            "libraft failed in the Raft group of topic %s partition %d: %s",
            topic, (int)g->creation.id.partition, raft_errmsg(&g->raft));
    }
    check_leadership(g);
    any |= guard_after(g);
    group_notify_log(g);
    notify_durable(g);
    proof_check(g);
    rollback_check(g);
    notify_applied(g);
    if (g->life == GROUP_OPEN)
        notify_role(g);
    group_answer_reads(g);
    return any;
}

void group_run(struct group *g)
{
    if (g->run >= RUN_NOW || g->life != GROUP_OPEN) {
        g->run = g->run < RUN_NOW ? RUN_WANTED : RUN_AGAIN;
        return;
    }
    ASSERT(g->in_core == 0);
    do {
        g->run = RUN_NOW;
        if (run_once(g))
            g->run = RUN_AGAIN;
    } while (g->run == RUN_AGAIN && g->life == GROUP_OPEN);
    g->run = RUN_DONE;
    group_note_uncommitted(g);
    if (g->life != GROUP_OPEN) {
        raft_host_want_turn(g->host); /* deleted from inside a callback */
        return;
    }
    group_shrink_window(g);
    if (g->raft.state == RAFT_LEADER && g->n_peers == 0)
        g->told_commit = g->raft.commit_index; /* there is nobody to tell */
    else if (g->raft.state == RAFT_LEADER && !group_is_listed(g, LIST_UNTOLD) &&
             g->told_commit < g->raft.commit_index)
        group_want_turn(g);
    if (assert_is_thorough())
        group_check_invariants(g);
}

/* Followers hear of commits at once (the host says when that is), not with the
 * next heartbeat; often an append that leaves earlier has told them. */
static void tell_commit(struct group *g)
{
    const struct raft *r = &g->raft;

    g->told_commit = r->commit_index;
    for (unsigned i = 0; i < r->configuration.n; i++) {
        const struct raft_progress *p = &r->leader_state.progress[i];
        struct group_peer *peer = group_peer(g, r->configuration.servers[i].id);
        uint64_t sent;

        if (peer == NULL || p->state != PROGRESS_PIPELINE)
            continue;
        sent =
            peer->parked_next != 0 ? peer->parked_next - 1 : p->next_index - 1;
        if (sent > r->commit_index)
            sent = r->commit_index;
        /* Not before it has stored that far: the core commits no further than
         * what is stored, and would hear of it again only by a heartbeat. Its
         * append result brings us back here (note_match). */
        if (sent > p->match_index)
            sent = p->match_index;
        if (peer->sent_commit < sent)
            io_send_empty(g, peer, true);
    }
}

void group_turn_end(struct group *g)
{
    if (g->run == RUN_WANTED)
        group_run(g);
    if (g->life != GROUP_OPEN)
        return;
    group_check_invariants(g);
    if (g->raft.state != RAFT_LEADER)
        return;
    if (g->told_commit < g->raft.commit_index &&
        !group_is_listed(g, LIST_UNTOLD) && raft_host_may_tell(g->host, g))
        tell_commit(g);
    member_change_step(g);
    if (reads_pending(&g->reads)) {
        group_begin_round(g);
        group_answer_reads(g); /* a lone voter needs nobody */
    }
}
