#include "raft/group/leader_transfer.h"

#include "base/assert.h"
#include "raft/group/group_impl.h"
#include "raft/limits.h"
#include "raft/group/long_link.h"

/* The preferred replica must be eligible for this long before it gets
 * leadership. */
#define PREFERRED_MS 3000
/* A demoted leader starts a transfer at once. If the transfer fails, the leader
 * accepts records for this long before the next attempt. */
#define RETRY_MS 1000
#define TRANSFER_MS 2000
#define TIMEOUT_NOW_MS 100
/* The most that the preferred replica may lag while it waits for leadership. */
#define PREFERRED_LAG_MS 1000

/* A transfer blocks appends until the target has the whole log. A few entries
 * can take seconds while its disk is busy catching up other partitions. */
static bool keeps_up(const struct group *g, const struct group_peer *to)
{
    return to->match >= group_last(g) ||
           group_now(g) - in_sync_caught_up_ms(&to->in_sync) <
               PREFERRED_LAG_MS + 2 * long_link_ms(g, to->node);
}

/* A recovering broker may have this log, but its busy disk delays its vote and
 * every append after it. */
static bool takes_over_quickly(const struct group *g,
                               const struct group_peer *to)
{
    return keeps_up(g, to) && !raft_host_peer_is_recovering(g->host, to->node);
}

static bool is_better_target(const struct group *g, const struct group_peer *a,
                             const struct group_peer *b)
{
    enum demotion of_a = group_demotion(g, a->node);
    enum demotion of_b = group_demotion(g, b->node);
    bool a_is_quick = takes_over_quickly(g, a);

    if (of_a != of_b)
        return of_a < of_b;
    if (a_is_quick != takes_over_quickly(g, b))
        return a_is_quick;
    return a->match > b->match;
}

static struct group_peer *best_target(struct group *g)
{
    struct group_peer *best = NULL;

    for (int i = 0; i < g->n_peers; i++) {
        struct group_peer *peer = &g->peers[i];

        if (!group_is_voter(&g->raft.configuration, peer->id) ||
            peer->heard_ms == 0 || raft_host_is_down(g->host, peer->node) ||
            group_now(g) - peer->heard_ms > GROUP_ALIVE_MS)
            continue;
        if (best == NULL || is_better_target(g, peer, best))
            best = peer;
    }
    return best;
}

bool group_is_handing_over(const struct group *g)
{
    return g->leader_transfer.to != 0;
}

void leader_transfer_end(struct group *g)
{
    g->host->leader_transfers.in_progress -= g->leader_transfer.to != 0;
    g->leader_transfer.to = 0;
}

enum err group_transfer(struct group *g, node_id target)
{
    struct group_peer *to = NULL;

    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER)
        return ERR_NOT_LEADER;
    if (g->leader_transfer.to != 0)
        return ERR_BUSY;
    rest_wake(g);
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].node == target &&
            group_is_voter(&g->raft.configuration, g->peers[i].id))
            to = &g->peers[i];
    if (target < 0)
        to = best_target(g);
    ASSERT(to == NULL || to->id != g->creation.self);
    if (to == NULL)
        return ERR_NOT_FOUND;
    g->leader_transfer.to = to->id;
    g->leader_transfer.until_ms = group_now(g) + TRANSFER_MS;
    g->leader_transfer.sent_ms = 0;
    g->leader_transfer.optional = false;
    g->host->leader_transfers.in_progress++;
    group_activate(g, TRANSFER_MS);
    group_run_later(g);
    return ERR_OK;
}

/* Sends TimeoutNow once the target has caught up, and repeats it until
 * leadership moves or the transfer times out; libraft would send it only once.
 * Appends are blocked meanwhile, so the transfer ends at once if the target
 * goes down. An optional transfer also ends if the target falls behind. */
static void transfer_tick(struct group *g)
{
    struct group_peer *to = group_peer(g, g->leader_transfer.to);
    uint64_t now = group_now(g);

    if (g->leader_transfer.to == 0)
        return;
    if (to == NULL || now > g->leader_transfer.until_ms ||
        raft_host_is_down(g->host, to->node) ||
        (g->leader_transfer.optional && !keeps_up(g, to))) {
        leader_transfer_end(g);
        return;
    }
    if (to->match < group_last(g) || g->raft.last_stored < group_last(g) ||
        now - g->leader_transfer.sent_ms < TIMEOUT_NOW_MS)
        return;
    g->leader_transfer.sent_ms = now;
    io_send_timeout_now(g, to);
}

static bool may_take_over(const struct group *g, const struct group_peer *to)
{
    /* Allow more lag over a long link, where a whole window of entries is
     * always in flight under load. */
    uint64_t lag = long_link_ms(g, to->node) > 0 ? 2 * LIMIT_RAFT_WINDOW_ENTRIES
                                                 : LIMIT_RAFT_APPEND_ENTRIES;

    return group_is_voter(&g->raft.configuration, to->id) &&
           to->heard_ms != 0 && group_now(g) - to->heard_ms < GROUP_ALIVE_MS &&
           to->match + lag >= group_last(g) &&
           !raft_host_is_down(g->host, to->node) &&
           group_demotion(g, to->node) < DEMOTION_STEP_DOWN;
}

/* The replica that should lead instead, or NULL. On a drained broker, any
 * eligible replica is better. */
static struct group_peer *better_leader(struct group *g)
{
    struct group_peer *first = group_peer(g, group_preferred(g)->id);
    unsigned own = group_leader_penalty(g, g->host->options.node);
    bool relieved = own > 0;

    if (first == NULL || may_take_over(g, first) ||
        !(relieved || g->leader_transfer.in_order))
        return first;
    for (int i = 0; i < g->members.n; i++) {
        struct group_peer *peer = group_peer(g, g->members.list[i].id);

        if (g->members.list[i].id == g->creation.self && !relieved)
            break;
        if (peer != NULL &&
            group_leader_penalty(g, peer->node) < (relieved ? own : 1) &&
            may_take_over(g, peer))
            return peer;
    }
    return first;
}

void group_lead_in_order(struct group *g, bool in_order)
{
    g->leader_transfer.in_order = in_order;
}

static bool is_due(const struct group *g, const struct group_peer *to)
{
    const struct leader_transfer *t = &g->leader_transfer;

    if (group_demotion(g, g->host->options.node) > group_demotion(g, to->node))
        return group_now(g) >= t->until_ms + RETRY_MS;
    if (raft_host_peer_is_recovering(g->host, to->node) &&
        group_leader_penalty(g, g->host->options.node) == 0)
        return false;
    return group_now(g) - t->preferred_since_ms >= PREFERRED_MS;
}

/* Returns leadership to the preferred replica when it is eligible. */
static void preferred_tick(struct group *g)
{
    struct group_peer *to = better_leader(g);
    uint64_t now = group_now(g);
    bool optional = group_leader_penalty(g, g->host->options.node) == 0;
    bool fit;

    if (to == NULL || g->leader_transfer.to != 0 ||
        !member_change_keeps(g, to->id))
        return;
    fit = may_take_over(g, to) && (!optional || keeps_up(g, to));
    if (!fit || g->leader_transfer.preferred_since_ms == 0)
        g->leader_transfer.preferred_since_ms = fit ? now : 0;
    if (!fit || !is_due(g, to) || !g->role.ready ||
        g->host->leader_transfers.in_progress >= LIMIT_RAFT_HANDOVERS ||
        g->host->life != HOST_RUNNING)
        return;
    g->leader_transfer.preferred_since_ms = now;
    if (group_transfer(g, to->node) == ERR_OK) /* or a later tick retries */
        g->leader_transfer.optional = optional;
}

void leader_transfer_resign(struct group *g)
{
    struct group_peer *to = better_leader(g);

    if (to != NULL && to->match >= group_last(g))
        io_send_timeout_now(g, to);
    election_step_down(g);
}

void leader_transfer_tick(struct group *g)
{
    /* A leader that cannot commit starts no transfer. It still leads only
     * because a successor would need its vote. */
    if (group_demotion(g, g->host->options.node) < DEMOTION_STEP_DOWN)
        preferred_tick(g);
    transfer_tick(g);
}

void leader_transfer_on_elected(struct group *g)
{
    g->leader_transfer.preferred_since_ms = 0;
}

void leader_transfer_check_invariants(const struct group *g)
{
    ASSERT(IMPLIES(g->leader_transfer.to != 0, g->raft.state == RAFT_LEADER));
}

void leader_transfer_check_host(const struct raft_host *host)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < host->n_groups; i++)
        n += group_is_handing_over(host->groups[i]);
    ASSERT(host->leader_transfers.in_progress == n);
}
