#include "raft/group/election.h"

#include "base/assert.h"
#include "raft/group/group_impl.h"
#include "raft/group/long_link.h"

/* After a start: until the leaders of other brokers were heard; and until the
 * first replica asks for votes where nobody is waited for. */
#define GROUP_HEAR_MS 1000
#define GROUP_ASK_MS 50
/* The first groups that a start opens ask at once whether somebody leads them.
 */
#define SCOUTS 4u
/* Elections follow each other quickly for this long after somebody went or came
 * back; then rarely, there is no majority to be had. */
#define URGENT_MS 3000
/* What each lost candidacy adds to those short timeouts. */
#define BACKOFF_MS 300u

/* In the order in which replicas are to lead. */
static unsigned own_rank(const struct group *g)
{
    return (unsigned)(group_leader_penalty(g, g->host->options.node) > 0
                          ? g->members.n
                          : members_rank(g, g->creation.self));
}

/* What distance adds to an election: a pre-vote and a vote. */
static unsigned travel_ms(const struct group *g)
{
    return 2 * long_link_farthest_ms(g);
}

/* What slow disks add: the candidate and then the voter each wait for the write
 * in flight and for their own. A retry before that would discard the votes. */
static unsigned disk_ms(const struct group *g)
{
    uint64_t ms =
        g->host->wal == NULL ? 0 : 4 * wal_recent_write_ms(g->host->wal);

    return ms < g->raft.election_timeout ? (unsigned)ms
                                         : g->raft.election_timeout;
}

/* A candidate that has won the pre-vote but not the vote may have retried
 * while the votes were still queued on a saturated link. */
static unsigned backoff_ms(const struct group *g)
{
    unsigned n = g->election.n_candidacies;

    return n > 1 ? BACKOFF_MS * (n - 1) : 0;
}

/* Until the next election when all who can vote are thought to be there. */
static unsigned soon_ms(const struct group *g)
{
    unsigned rank = own_rank(g);

    return 50 + (80 + travel_ms(g)) * (rank < 3 ? rank : 3) +
           (unsigned)(env_random(g->host->env) % 40);
}

/* Election time-outs: spread by preference, so that the preferred replica is
 * mostly first and two seldom collide; short ones after a leader's broker was
 * found dead. */
static unsigned random_timeout_ms(struct group *g)
{
    int min = (int)g->raft.election_timeout, max = 2 * min;
    uint64_t random = env_random(g->host->env);
    int n = g->members.n > 0 ? g->members.n : 1;
    int rank = group_demotion(g, g->host->options.node) == DEMOTION_NONE
                   ? members_rank(g, g->creation.self)
                   : n;
    int step = (max - min) / n;

    if (g->election.urgent_until_ms > group_now(g))
        return (unsigned)(150 + 100 * rank + (int)(random % 100)) +
               travel_ms(g) * (unsigned)(rank + 1) + disk_ms(g) + backoff_ms(g);
    if (rank >= n || step <= 0)
        return (unsigned)(min + (int)(random % (uint64_t)(max - min + 1)));
    return (unsigned)(min + step * rank + (int)(random % (uint64_t)step));
}

void election_draw_timeout(struct group *g)
{
    const struct raft *r = &g->raft;

    if (r->state == RAFT_CANDIDATE && !r->candidate_state.in_pre_vote)
        g->election.n_candidacies++;
    g->election.timeout_ms = random_timeout_ms(g);
}

static void shorten_timeouts(struct group *g, uint64_t ms)
{
    g->election.urgent_until_ms = group_now(g) + ms;
    g->election.n_candidacies = 0;
    group_activate(g, ms);
}

static void elect_soon(struct group *g)
{
    struct raft *r = &g->raft;

    ASSERT(r->state == RAFT_FOLLOWER || r->state == RAFT_CANDIDATE);
    g->election.timeout_ms = soon_ms(g);
    r->election_timer_start = group_now(g);
    shorten_timeouts(g, URGENT_MS);
}

void group_has_leader(struct group *g)
{
    struct raft *r = &g->raft;

    if (r->state != RAFT_FOLLOWER || r->follower_state.current_leader.id == 0 ||
        g->election.timeout_ms >= r->election_timeout)
        return;
    g->election.urgent_until_ms = 0;
    election_draw_timeout(g);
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
        group_now(g) < g->election.urgent_until_ms)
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
    g->election.timeout_ms =
        (unsigned)ms + 300 * rank +
        (ms == 0 ? 0 : (unsigned)(env_random(g->host->env) % 100));
    r->election_timer_start = group_now(g);
    shorten_timeouts(g, ms + URGENT_MS);
    if (ms == 0)
        group_tick(g);
}

void election_step_down(struct group *g)
{
    ASSERT(g->in_core == 0 && g->raft.state == RAFT_LEADER);
    rest_wake(g);
    g->in_core++;
    convertToFollower(&g->raft);
    g->in_core--;
}

/* To Raft this is a leader that has heard of a later term. Its followers grant
 * the pre-vote, because their own leader asks (G9). */
enum err group_raise_term(struct group *g, raft_term_t term)
{
    struct raft *r = &g->raft;

    ASSERT(g->in_core == 0);
    if (g->life != GROUP_OPEN || r->state != RAFT_LEADER)
        return ERR_NOT_LEADER;
    if (io_appends_in_flight(&g->io) || r->commit_index < group_last(g) ||
        group_is_handing_over(g))
        return ERR_NOT_READY;
    election_step_down(g);
    io_log_term(g, term.v);
    r->current_term = term.v;
    r->voted_for = 0;
    elect_soon(g);
    g->election.timeout_ms = 0;
    group_run(g);
    group_tick(g);
    return ERR_OK;
}

/* It waits for a leader to be heard after a start; but there is none. */
static void group_wait_no_more(struct group *g)
{
    if (g->life == GROUP_OPEN && proof_log_is_intact(&g->proof) &&
        g->raft.state == RAFT_FOLLOWER &&
        g->raft.follower_state.current_leader.id == 0)
        group_campaign_in(g, GROUP_ASK_MS);
}

/* When one broker comes back, the leaders on the others let themselves be heard
 * soon, and thousands of groups need not ask for votes. When all come back
 * there are none, and nothing to wait for. */
void raft_host_elects(struct raft_host *host)
{
    if (host->election.elects)
        return;
    host->election.elects = true;
    for (uint32_t i = 0; i < host->n_groups; i++)
        group_wait_no_more(host->groups[i]);
}

/* The first election of a group that was found on disk. */
static void campaign_after_start(struct group *g, uint32_t n_before)
{
    if (proof_log_is_intact(&g->proof))
        group_campaign_in(g, g->host->election.elects || n_before < SCOUTS
                                 ? GROUP_ASK_MS
                                 : GROUP_HEAR_MS);
}

void election_on_open(struct group *g)
{
    campaign_after_start(g, g->host->election.n_opened++);
}

void election_on_release(struct raft_host *host)
{
    uint32_t n_open = 0;

    for (uint32_t i = 0; i < host->n_groups; i++)
        if (host->groups[i]->life == GROUP_OPEN)
            campaign_after_start(host->groups[i], n_open++);
}

void election_on_elected(struct group *g)
{
    g->election.leader_term = g->raft.current_term;
    g->host->n_elections++;
    if (g->n_peers > 0)
        raft_host_elects(g->host);
    rest_wake(g);
    g->election.leader_since_ms = group_now(g);
    group_activate(g, GROUP_GREET_MS);
}

void election_check_invariants(const struct group *g)
{
    bool leads = g->raft.state == RAFT_LEADER;

    ASSERT(g->election.leader_term <= g->term);
    ASSERT(IMPLIES(leads, g->election.leader_term == g->term));
}
