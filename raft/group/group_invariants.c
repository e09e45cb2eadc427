/* What is always true of a group and of its host, looked at when a turn ends.
 * (Where a test has turned a guard off, it looks itself at what breaks.) */
#include "raft/group/group_impl.h"

#include "base/assert.h"
#include "raft/core/guard.h"
#include "raft/limits.h"

/* ---- one group ----------------------------------------------------------- */

/* An entry is appended, durable, applied and settled in this order, and the
 * core knows of no more than the log holds. */
static void check_indexes(const struct group *g)
{
    const struct raft *r = &g->raft;
    uint64_t last = group_last(g);

    ASSERT(raft_last_index((struct raft *)(uintptr_t)r) == last);
    ASSERT(r->log.offset + 1 == g->table.first);
    ASSERT(g->appended == last && g->truncated == 0);
    ASSERT(g->durable <= g->appended);
    ASSERT(r->last_stored <= g->durable);
    ASSERT(r->commit_index <= r->last_stored);
    ASSERT(r->last_applied <= g->applied);
    ASSERT(g->applied <= g->durable);
    ASSERT(g->settled <= g->applied);
    ASSERT(g->table.first <= g->settled + 1);
    ASSERT(g->config.index <= g->settled);
    ASSERT(g->members.index >= g->config.index && g->members.index <= last);
}

static void check_term(const struct group *g)
{
    const struct raft *r = &g->raft;

    ASSERT(g->term == r->current_term && g->vote == r->voted_for);
    ASSERT(g->role.term.v == g->term);
    ASSERT(g->settled_term <= g->term);
    ASSERT(g->seen_term <= g->term && g->commit_term <= g->term);
    ASSERT(g->leader_term <= g->term);
    /* what depends on the vote waits for it, and only that waits */
    ASSERT(IMPLIES(g->gated.head != NULL, g->vote_position > g->host->durable));
}

static void check_leadership(const struct group *g)
{
    bool leads = g->raft.state == RAFT_LEADER;

    ASSERT(g->role.is_leader == leads);
    ASSERT(IMPLIES(leads, g->leader_term == g->term));
    ASSERT(IMPLIES(leads, g->barrier_term == g->term && g->noop != 0));
    ASSERT(IMPLIES(leads, g->proof.state == PROOF_HELD));
    ASSERT(IMPLIES(g->rollback != NULL, g->raft.state == RAFT_FOLLOWER));
    ASSERT(IMPLIES(g->proof.asking, g->proof.state != PROOF_HELD));
    ASSERT(IMPLIES(leads, g->told_commit <= g->raft.commit_index));
    ASSERT(IMPLIES(leads && g->n_peers == 0,
                   g->told_commit == g->raft.commit_index));
    ASSERT(IMPLIES(g->role.ready, leads && g->applied >= g->noop));
    ASSERT(IMPLIES(g->handover.to != 0, leads));
    ASSERT(IMPLIES(g->reads != NULL, leads));
}

/* Between events nothing of a call into the core is left. */
static void check_calls(const struct group *g)
{
    ASSERT(g->run == RUN_DONE && g->in_core == 0);
    ASSERT(g->delivery == DELIVERS_NO_APPEND && g->staged == NULL);
    ASSERT(g->flipped_role == -1);
    ASSERT(g->propose_iov == NULL && !g->unreserved);
    ASSERT(g->reserved_bytes == 0 && g->reserved_records == 0);
    ASSERT(g->n_sends == 0 && g->snapshot_get == NULL);
    ASSERT(g->held.count <= LIMIT_RAFT_HELD);
    ASSERT(g->held.bytes <= LIMIT_RAFT_HELD_BYTES);
    ASSERT(g->gated.count <= LIMIT_RAFT_GATED);
}

static void check_place(const struct group *g)
{
    const struct raft_host *host = g->host;

    ASSERT(host->groups[g->slot] == g);
    ASSERT(g->resting == (host->pace[g->slot] == PACE_RESTING));
    ASSERT(IMPLIES(g->resting, g->applied == group_last(g)));
    ASSERT(IMPLIES(g->resting, g->appends.count == 0 && g->transfer == NULL));
    ASSERT(IMPLIES(g->settling, settle_is_under_way(g)));
    ASSERT(!g->settling || !group_is_listed(g, LIST_DUE));
    ASSERT(IMPLIES(g->dirty_ms != 0, group_is_listed(g, LIST_DIRTY)));
    ASSERT(IMPLIES(g->lagging != 0, group_is_listed(g, LIST_LAGGING)));
    ASSERT(IMPLIES(g->lease_until_ms != 0, group_is_listed(g, LIST_SERVING)));
    ASSERT(g->uncommitted <= host->uncommitted);
}

/* ---- one group, whole ---------------------------------------------------- */

static void check_peers(const struct group *g)
{
    bool leads = g->raft.state == RAFT_LEADER;
    bool self = members_find(g, g->creation.self) != NULL;

    ASSERT(g->n_peers == g->members.n - self);
    for (int i = 0; i < g->n_peers; i++) {
        const struct group_peer *p = &g->peers[i];
        const struct group_member *m = members_find(g, p->id);

        ASSERT(m != NULL && m->node == p->node && p->id != g->creation.self);
        ASSERT(IMPLIES(p->parked_next != 0, leads));
        ASSERT(IMPLIES(leads, p->match <= group_last(g)));
        ASSERT(IMPLIES(leads, p->sent_commit <= g->raft.commit_index));
        ASSERT(IMPLIES(leads, p->ack_round <= g->round));
        ASSERT(IMPLIES(leads && p->in_sync, p->heard_ms != 0));
    }
}

/* The window says what the core's log says, and what is durable. */
static void check_window(const struct group *g)
{
    const struct entry_slot *before = NULL;

    for (uint64_t i = g->table.first; i <= group_last(g); i++) {
        const struct entry_slot *slot = entry_table_at(&g->table, i);

        ASSERT(slot->term == group_term_at(g, i) && slot->term <= g->term);
        ASSERT(i > g->durable || slot->place.position <= g->host->durable);
        if (before != NULL) {
            ASSERT(before->term <= slot->term);
            ASSERT(i <= g->durable ||
                   before->place.position < slot->place.position);
            ASSERT(before->bytes_before + before->place.size ==
                   slot->bytes_before);
        }
        before = slot;
    }
}

static void check_kept(const struct kept_queue *queue)
{
    uint32_t count = 0;
    size_t bytes = 0;

    for (const struct kept_message *k = queue->head; k != NULL; k = k->next) {
        count++;
        bytes += k->size;
        ASSERT(k->next != NULL || k == queue->tail);
    }
    ASSERT(queue->count == count && queue->bytes == bytes);
}

static void check_whole(const struct group *g)
{
    struct group_config newest;

    group_config_at(g, UINT64_MAX, &newest);
    ASSERT(g->members.index == newest.index && g->members.term == newest.term);
    ASSERT(members_are_in_core(g));
    check_peers(g);
    check_window(g);
    check_kept(&g->held);
    check_kept(&g->gated);
}

void group_check(const struct group *g)
{
    if (g->host->guard_mask != GUARD_ALL)
        return;
    ASSERT(g->life == GROUP_OPEN);
    check_calls(g);
    check_indexes(g);
    check_term(g);
    check_leadership(g);
    check_place(g);
}

/* ---- the host ------------------------------------------------------------ */

/* Everybody in a list knows it, and nobody else thinks so. */
static void check_list(const struct raft_host *host, enum host_list which)
{
    const struct group_list *list = &host->lists[which];
    uint32_t listed = 0;

    for (uint32_t i = 0; i < host->n_groups; i++)
        listed += group_is_listed(host->groups[i], which);
    ASSERT(listed == list->n && list->n <= list->size);
    for (uint32_t i = 0; i < list->n; i++) {
        const struct group *g = list->groups[i];

        ASSERT(group_is_listed(g, which) && host->groups[g->slot] == g);
    }
}

static void check_groups(const struct raft_host *host)
{
    uint64_t uncommitted = 0;
    uint32_t handovers = 0, receiving = 0;

    for (uint32_t i = 0; i < host->n_groups; i++) {
        const struct group *g = host->groups[i];

        ASSERT(g->slot == i && g->host == host);
        ASSERT(group_index_find(&host->by_id, &g->creation.id) == g);
        uncommitted += g->uncommitted;
        handovers += g->handover.to != 0;
        receiving += g->transfer != NULL;
        if (g->life == GROUP_OPEN && host->guard_mask == GUARD_ALL)
            check_whole(g);
    }
    ASSERT(host->uncommitted == uncommitted);
    ASSERT(host->handovers == handovers);
    ASSERT(host->n_receiving >= receiving); /* closed groups still may */
}

static void check_wakeups(const struct raft_host *host)
{
    uint64_t before = host->durable;

    for (uint32_t i = 0; i < host->wakeups_count; i++) {
        const struct raft_wakeup *w =
            &host->wakeups[(host->wakeups_head + i) & (host->wakeups_size - 1)];

        ASSERT(w->position >= before);
        before = w->position;
    }
}

void raft_host_check(const struct raft_host *host)
{
    ASSERT(host->by_id.count == host->n_groups);
    ASSERT((host->turn_head == NULL) == (host->turn_tail == &host->turn_head));
    ASSERT((host->room_head == NULL) == (host->room_tail == &host->room_head));
    ASSERT(IMPLIES(host->turn_head != NULL, host->turn.queued));
    ASSERT((host->early == NULL) == (host->n_early == 0));
    ASSERT((host->receiving == NULL) == (host->n_receiving == 0));
    ASSERT(host->n_receiving <= LIMIT_CATCHUP_TRANSFERS);
    ASSERT(host->n_fetching <= LIMIT_CATCHUP_FETCHES);
    ASSERT(host->catchup_reads <= LIMIT_CATCHUP_READS);
    ASSERT(IMPLIES(host->wakeups_count > 0,
                   host->wakeups[host->wakeups_head].position > host->durable));
    ASSERT(IMPLIES(host->life >= HOST_CLOSING, host->n_groups == 0));
    ASSERT(host->level_saved <= host->level);
    if (!assert_is_thorough())
        return;
    for (enum host_list which = 0; which < HOST_LISTS; which++)
        check_list(host, which);
    check_groups(host);
    check_wakeups(host);
}
