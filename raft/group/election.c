/* Who leads: elections, hand-overs, the preferred replica; and a group's tick,
 * which drives them. */
#include "raft/group/group_impl.h"

#include "base/assert.h"
#include "raft/core/guard.h"
#include "raft/group/in_sync.h"
#include "raft/core/io.h"
#include "raft/limits.h"
#include "raft/recovery/proof.h"
#include "raft/recovery/rollback.h"
#include "raft/group/rest.h"

/* The preferred replica is fit for this long before it gets the leadership. */
#define PREFERRED_MS 3000
/* Elections follow each other quickly for this long after somebody went or came
 * back; then rarely, there is no majority to be had. */
#define URGENT_MS 3000
#define TRANSFER_MS 2000
#define TIMEOUT_NOW_MS 100

/* In the order in which replicas are to lead. */
static unsigned own_rank(const struct group *g)
{
    return (unsigned)(raft_host_is_relieved(g->host, g->host->options.node)
                          ? g->members.n
                          : members_rank(g, g->creation.self));
}

/* Until the next election when all who can vote are thought to be there. */
static unsigned soon_ms(const struct group *g)
{
    unsigned rank = own_rank(g);

    return 50 + 80 * (rank < 3 ? rank : 3) +
           (unsigned)(env_random(g->host->env) % 40);
}

static void elect_soon(struct group *g)
{
    struct raft *r = &g->raft;

    ASSERT(r->state == RAFT_FOLLOWER || r->state == RAFT_CANDIDATE);
    g->election_timeout_ms = soon_ms(g);
    r->election_timer_start = group_now(g);
    g->urgent_until_ms = group_now(g) + URGENT_MS;
    group_activate(g, URGENT_MS);
}

void group_has_leader(struct group *g)
{
    struct raft *r = &g->raft;

    if (r->state != RAFT_FOLLOWER || r->follower_state.current_leader.id == 0 ||
        g->election_timeout_ms >= r->election_timeout)
        return;
    g->urgent_until_ms = 0;
    g->election_timeout_ms = io_election_timeout(g);
}

void group_leader_gone(struct group *g)
{
    struct raft *r = &g->raft;

    if (g->life != GROUP_OPEN || r->state != RAFT_FOLLOWER)
        return;
    r->follower_state.current_leader.id = 0;
    elect_soon(g);
    group_run(g);
}

void group_peer_back(struct group *g, node_id node)
{
    const struct raft *r = &g->raft;
    bool leaderless =
        r->state == RAFT_CANDIDATE ||
        (r->state == RAFT_FOLLOWER && r->follower_state.current_leader.id == 0);

    if (g->life != GROUP_OPEN || !leaderless ||
        group_now(g) < g->urgent_until_ms)
        return; /* elections come soon by themselves */
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].node == node) {
            elect_soon(g);
            return;
        }
}

void group_campaign_in(struct group *g, uint64_t ms)
{
    struct raft *r = &g->raft;
    unsigned rank = own_rank(g);

    if (g->life != GROUP_OPEN || r->state != RAFT_FOLLOWER)
        return;
    g->election_timeout_ms =
        (unsigned)ms + 300 * rank +
        (ms == 0 ? 0 : (unsigned)(env_random(g->host->env) % 100));
    r->election_timer_start = group_now(g);
    g->urgent_until_ms = group_now(g) + ms + 3000;
    group_activate(g, ms + 3000);
    if (ms == 0)
        group_tick(g);
}

void group_wait_no_more(struct group *g)
{
    if (g->life == GROUP_OPEN && g->proof.state == PROOF_HELD &&
        g->raft.state == RAFT_FOLLOWER &&
        g->raft.follower_state.current_leader.id == 0)
        group_campaign_in(g, GROUP_ASK_MS);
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
        if (best == NULL || peer->match > best->match)
            best = peer;
    }
    return best;
}

bool group_is_handing_over(const struct group *g)
{
    return g->handover.to != 0;
}

void group_handover_over(struct group *g)
{
    g->host->handovers -= g->handover.to != 0;
    g->handover.to = 0;
}

enum err group_transfer(struct group *g, node_id target)
{
    struct group_peer *to = NULL;

    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER)
        return ERR_NOT_LEADER;
    if (g->handover.to != 0)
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
    g->handover.to = to->id;
    g->handover.until_ms = group_now(g) + TRANSFER_MS;
    g->handover.sent_ms = 0;
    g->host->handovers++;
    group_activate(g, TRANSFER_MS);
    group_run_later(g);
    return ERR_OK;
}

/* Sends TimeoutNow when the target has everything, and again until the
 * leadership is gone or the time is over (the core would do it once). Nothing
 * is appended meanwhile, so one that goes down is not waited for. */
static void transfer_tick(struct group *g)
{
    struct group_peer *to = group_peer(g, g->handover.to);
    uint64_t now = group_now(g);

    if (g->handover.to == 0)
        return;
    if (to == NULL || now > g->handover.until_ms ||
        raft_host_is_down(g->host, to->node)) {
        group_handover_over(g);
        return;
    }
    if (to->match < group_last(g) || g->raft.last_stored < group_last(g) ||
        now - g->handover.sent_ms < TIMEOUT_NOW_MS)
        return;
    g->handover.sent_ms = now;
    io_send_timeout_now(g, to);
}

static bool may_take_over(const struct group *g, const struct group_peer *to)
{
    return group_is_voter(&g->raft.configuration, to->id) &&
           to->heard_ms != 0 && group_now(g) - to->heard_ms < GROUP_ALIVE_MS &&
           to->match + LIMIT_RAFT_APPEND_ENTRIES >= group_last(g) &&
           !raft_host_is_down(g->host, to->node);
}

/* Who is to lead instead of this replica; NULL: nobody. On a broker that is to
 * lead nothing, whoever can is better. */
static struct group_peer *better_leader(struct group *g)
{
    struct group_peer *first = group_peer(g, group_preferred(g)->id);

    if (first == NULL || may_take_over(g, first) ||
        !raft_host_is_relieved(g->host, g->host->options.node))
        return first;
    for (int i = 0; i < g->members.n; i++) {
        struct group_peer *peer = group_peer(g, g->members.list[i].id);

        if (peer != NULL && !raft_host_is_relieved(g->host, peer->node) &&
            may_take_over(g, peer))
            return peer;
    }
    return first;
}

/* The first replica leads when it can. */
static void preferred_tick(struct group *g)
{
    struct group_peer *to = better_leader(g);
    uint64_t now = group_now(g);
    bool fit;

    if (to == NULL || g->handover.to != 0 || !group_wants(g, to->id))
        return;
    fit = may_take_over(g, to);
    if (!fit || g->preferred_since_ms == 0) {
        g->preferred_since_ms = fit ? now : 0;
        return;
    }
    if (now - g->preferred_since_ms < PREFERRED_MS || !g->role.ready ||
        g->host->handovers >= LIMIT_RAFT_HANDOVERS ||
        g->host->life != HOST_RUNNING)
        return;
    g->preferred_since_ms = now;
    if (group_transfer(g, to->node) != ERR_OK)
        return; /* later then */
}

/* A replica that was not there yet when the leadership began (a group being
 * created, a broker just starting) need not wait for a heartbeat: while the
 * leader is young it greets, at every tick, whom it has not heard. */
static void greet_tick(struct group *g)
{
    struct raft *r = &g->raft;

    for (unsigned i = 0; i < r->configuration.n; i++) {
        struct group_peer *peer = group_peer(g, r->configuration.servers[i].id);

        if (peer != NULL && peer->heard_ms == 0 &&
            group_now(g) < g->leader_since_ms + GROUP_GREET_MS)
            r->leader_state.progress[i].last_send = 0;
    }
}

/* Where nothing is to be told, heartbeats may be rare: thousands of idle groups
 * cost little, and brokers watch each other anyway. */
static bool pace_heartbeats(struct group *g)
{
    const struct raft_host_options *o = &g->host->options;
    uint32_t rare = 2 * o->heartbeat_ms;
    bool idle = rare <= o->election_ms / 2 && g->handover.to == 0 &&
                g->raft.commit_index == group_last(g);

    for (int i = 0; i < g->n_peers && idle; i++)
        idle = g->peers[i].match == group_last(g);
    raft_set_heartbeat_timeout(&g->raft, idle ? rare : o->heartbeat_ms);
    return idle;
}

bool group_is_restless(const struct group *g)
{
    const struct raft *r = &g->raft;

    if (g->life != GROUP_OPEN)
        return false;
    if (r->state == RAFT_FOLLOWER)
        return r->follower_state.current_leader.id == 0;
    if (r->state != RAFT_LEADER || g->handover.to != 0 || !g->role.ready)
        return true;
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].heard_ms == 0)
            return true;
    return false;
}

/* A voter gives up a silent leader by campaigning, or when it is asked for its
 * vote. Neither happens to a learner. */
static void forget_silent_leader(struct group *g)
{
    struct raft *r = &g->raft;

    if (r->state == RAFT_FOLLOWER &&
        group_now(g) - r->election_timer_start >= 2u * r->election_timeout)
        r->follower_state.current_leader.id = 0;
}

void group_tick(struct group *g)
{
    bool slow;

    ASSERT(g->in_core == 0);
    if (g->life != GROUP_OPEN || g->resting)
        return;
    proof_tick(g);
    rollback_tick(g);
    in_sync_look(g);
    /* a follower only looks whether its leader is silent for long */
    slow = g->raft.state == RAFT_FOLLOWER && g->proof.state == PROOF_HELD;
    if (g->raft.state == RAFT_LEADER)
        slow = pace_heartbeats(g) && g->role.ready;
    g->host->pace[g->slot] = slow ? PACE_HALF : PACE_ALL;
    if (g->raft.state == RAFT_LEADER)
        greet_tick(g);
    if (guard_tick(g)) {
        io_before_tick(g);
        g->in_core++;
        g->core_tick(&g->io);
        g->in_core--;
    }
    forget_silent_leader(g);
    if (g->raft.state == RAFT_LEADER) {
        preferred_tick(g);
        transfer_tick(g);
        rest_consider(g);
        if (group_is_changing(g))
            group_want_turn(g);
    }
    if (g->raft.state == RAFT_CANDIDATE)
        group_activate(g, g->host->options.tick_ms * 2u);
    group_run(g);
}
