/* Invariants of a Raft group and of its host, checked at the end of an event
 * loop iteration. Each module checks its own state, and this file checks
 * what they share. A Raft group is not checked while a test has turned a
 * guard off. */
#include "raft/group/group_impl.h"

#include "base/assert.h"
#include "raft/core/guard.h"
#include "raft/limits.h"

/* ---- one Raft group ------------------------------------------------------ */

/* An entry is appended, durable, applied and flushed to segments, in this
 * order. libraft knows no entry that the log lacks. */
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
}

static void check_leadership(const struct group *g)
{
    bool leads = g->raft.state == RAFT_LEADER;

    ASSERT(g->role.is_leader == leads);
    ASSERT(IMPLIES(leads, g->told_commit <= g->raft.commit_index));
    ASSERT(IMPLIES(leads && g->n_peers == 0,
                   g->told_commit == g->raft.commit_index));
}

static void check_place(const struct group *g)
{
    const struct raft_host *host = g->host;

    ASSERT(host->groups[g->slot] == g);
    ASSERT(g->uncommitted <= host->uncommitted);
}

/* ---- one Raft group, thorough checks ------------------------------------- */

static void check_peers(const struct group *g)
{
    bool leads = g->raft.state == RAFT_LEADER;
    bool self = members_find(g, g->creation.self) != NULL;

    ASSERT(g->n_peers == g->members.n - self);
    for (int i = 0; i < g->n_peers; i++) {
        const struct group_peer *p = &g->peers[i];
        const struct raft_member *m = members_find(g, p->id);

        ASSERT(m != NULL && m->node == p->node && p->id != g->creation.self);
        ASSERT(IMPLIES(p->parked_next != 0, leads));
        ASSERT(IMPLIES(leads, p->match <= group_last(g)));
        ASSERT(IMPLIES(leads, p->sent_commit <= g->raft.commit_index));
        ASSERT(IMPLIES(leads, p->ack_round <= reads_round(&g->reads)));
        in_sync_check_peer(g, p);
    }
}

/* The entry table agrees with libraft's log and with the durable position. */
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

static void check_whole(const struct group *g)
{
    struct group_config newest;

    group_config_at(g, UINT64_MAX, &newest);
    ASSERT(g->members.index == newest.index && g->members.term == newest.term);
    ASSERT(members_are_in_core(g, guard_delayed_voter(&g->guard)));
    check_peers(g);
    check_window(g);
    receiver_check_queue(g);
    io_check_queues(g);
}

static void check_modules(const struct group *g)
{
    io_check_invariants(g);
    guard_check_invariants(g);
    receiver_check_invariants(g);
    reads_check_invariants(g);
    election_check_invariants(g);
    leader_transfer_check_invariants(g);
    in_sync_check_invariants(g);
    quiesce_check_invariants(g);
    flush_check_invariants(g);
    catchup_check_invariants(g);
    proof_check_invariants(g);
    rollback_check_invariants(g);
}

void group_check_invariants(const struct group *g)
{
    if (!guard_all_enabled(&g->host->guard))
        return;
    ASSERT(g->life == GROUP_OPEN);
    ASSERT(g->run == RUN_DONE && g->in_core == 0);
    check_indexes(g);
    check_term(g);
    check_leadership(g);
    check_place(g);
    check_modules(g);
}

/* ---- the host ------------------------------------------------------------ */

static void check_groups(const struct raft_host *host)
{
    uint64_t uncommitted = 0;

    for (uint32_t i = 0; i < host->n_groups; i++) {
        const struct group *g = host->groups[i];

        ASSERT(g->slot == i && g->host == host);
        ASSERT(group_index_find(&host->by_id, &g->creation.id) == g);
        uncommitted += g->uncommitted;
        if (g->life == GROUP_OPEN && guard_all_enabled(&host->guard))
            check_whole(g);
    }
    ASSERT(host->uncommitted == uncommitted);
    leader_transfer_check_host(host);
    catchup_check_groups(host);
}

void raft_host_check_invariants(const struct raft_host *host)
{
    ASSERT(host->by_id.count == host->n_groups);
    ASSERT(IMPLIES(host->life >= HOST_CLOSING, host->n_groups == 0));
    ASSERT(host->level_saved <= host->level);
    scheduler_check_invariants(host);
    wal_waiters_check_invariants(host);
    early_check_invariants(host);
    catchup_check_host(host);
    if (!assert_is_thorough())
        return;
    for (enum host_list which = 0; which < HOST_LISTS; which++)
        group_list_check(host, which);
    check_groups(host);
}
