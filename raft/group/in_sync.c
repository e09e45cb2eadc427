#include "raft/group/in_sync.h"

#include "base/assert.h"
#include "raft/group/group_impl.h"

/* A follower this close to the high watermark counts as having reached it.
 * Under load, the watermark advances while the response is in flight. */
#define NEAR_MS 1000
/* A former leader keeps reporting its last ISR for this long, to give the next
 * leader time to report. */
#define PARTING_MS 1000

/* Kafka's default replica.lag.time.max.ms, for tests that do not set a
 * value. */
#define LAG_MS 30000

static uint64_t lag_ms(const struct group *g)
{
    uint64_t ms = g->host->options.lag_ms;

    return ms != 0 ? ms : LAG_MS;
}

void in_sync_on_match(struct group *g, struct group_peer *peer)
{
    if (peer->match < peer->in_sync.target)
        return;
    peer->in_sync.caught_up_ms = group_now(g);
    peer->in_sync.target = group_last(g);
}

void in_sync_acked(struct group *g, struct group_peer *peer, uint64_t index)
{
    uint64_t now = group_now(g), commit = g->raft.commit_index;

    ASSERT(g->raft.state == RAFT_LEADER);
    if (index < peer->in_sync.goal)
        return;
    if (!peer->in_sync.joined &&
        (index >= commit || now - peer->in_sync.goal_ms <= NEAR_MS)) {
        peer->in_sync.joined = true;
        peer->in_sync.caught_up_ms = now;
        in_sync_recompute(g);
    }
    peer->in_sync.goal =
        commit > peer->in_sync.goal ? commit : peer->in_sync.goal;
    peer->in_sync.goal_ms = now;
}

/* If the log had only its creation entry when this term began, a replica that
 * has not responded yet lacks nothing. */
static bool lacks_nothing(const struct group *g, const struct group_peer *peer)
{
    return peer->heard_ms == 0 && peer->in_sync.goal <= 1 &&
           group_now(g) - election_leader_since_ms(&g->election) < lag_ms(g);
}

bool in_sync_is(const struct group *g, const struct group_peer *peer)
{
    if (raft_host_is_down(g->host, peer->node))
        return false;
    if (!peer->in_sync.joined)
        return lacks_nothing(g, peer);
    return quiesce_is_active(&g->quiesce) || peer->match >= group_last(g) ||
           group_now(g) - peer->in_sync.caught_up_ms < lag_ms(g);
}

/* Bit i: peers[i] is not in sync. */
static uint64_t lagging_now(struct group *g)
{
    uint64_t lagging = 0;

    ASSERT(g->n_peers <= 64);
    for (int i = 0; i < g->n_peers; i++)
        if (!in_sync_is(g, &g->peers[i]))
            lagging |= (uint64_t)1 << i;
    return lagging;
}

/* Tracks whether this replica is offline: its log is not intact, so it cannot
 * lead, and there is no leader to recover the log from. */
static void note_offline(struct group *g)
{
    bool offline = !proof_log_is_intact(&g->proof) && g->role.leader < 0;

    if (offline == g->in_sync.offline)
        return;
    group_list_add(g, LIST_LAGGING);
    g->in_sync.offline = offline;
    g->host->in_sync.version++;
}

static void set_lagging(struct group *g, uint64_t lagging)
{
    struct raft_host *host = g->host;

    if (lagging == g->in_sync.lagging)
        return;
    if (g->in_sync.lagging == 0)
        group_list_add(g, LIST_LAGGING);
    g->in_sync.lagging = lagging;
    host->in_sync.version++;
}

/* A follower that first joins the ISR in a term is not counted, so that
 * elections and new replicas do not look like a flapping ISR. */
static void count_changes(struct group *g)
{
    if (partition_id_equal(&g->creation.id, &GROUP_METADATA))
        return;
    for (int i = 0; i < g->n_peers; i++) {
        struct peer_in_sync *peer = &g->peers[i].in_sync;
        bool is_in = (g->in_sync.lagging >> i & 1) == 0;

        g->host->in_sync.n_shrinks += peer->was_in && !peer->left && !is_in;
        g->host->in_sync.n_expands += peer->left && is_in;
        peer->was_in |= is_in && peer->joined;
        peer->left = peer->was_in && !is_in;
    }
}

void in_sync_recompute(struct group *g)
{
    uint64_t now = group_now(g);

    if (g->life != GROUP_OPEN)
        return;
    note_offline(g);
    if (g->raft.state == RAFT_LEADER) {
        g->in_sync.led_ms = now;
        set_lagging(g, lagging_now(g));
        count_changes(g);
    } else if (g->in_sync.lagging != 0 &&
               now - g->in_sync.led_ms > PARTING_MS) {
        set_lagging(g, 0);
    }
}

void in_sync_lost(struct group *g, struct group_peer *peer)
{
    ASSERT(g->raft.state == RAFT_LEADER);
    peer->in_sync.joined = false;
    in_sync_recompute(g);
}

void in_sync_peer_down(struct group *g, node_id node)
{
    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER)
        return;
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].node == node)
            in_sync_lost(g, &g->peers[i]);
}

uint64_t raft_host_lagging_version(const struct raft_host *host)
{
    return host->in_sync.version;
}

static int lagging_nodes(const struct group *g,
                         node_id nodes[GROUP_MEMBERS_MAX])
{
    int n = 0;

    if (g->in_sync.offline)
        nodes[n++] = g->host->options.node;
    for (int i = 0; i < g->n_peers; i++)
        if ((g->in_sync.lagging >> i & 1) != 0)
            nodes[n++] = g->peers[i].node;
    return n;
}

static bool stays_lagging(struct group *g)
{
    return g->in_sync.lagging != 0 || g->in_sync.offline;
}

void raft_host_each_lagging(struct raft_host *host,
                            void (*each)(void *arg,
                                         const struct partition_id *group,
                                         const node_id *nodes, int n),
                            void *arg)
{
    const struct group_list *lagging = &host->lists[LIST_LAGGING];

    group_list_sift(host, LIST_LAGGING, stays_lagging);
    for (uint32_t i = 0; i < lagging->n; i++) {
        const struct group *g = lagging->groups[i];
        node_id nodes[GROUP_MEMBERS_MAX];

        each(arg, &g->creation.id, nodes, lagging_nodes(g, nodes));
    }
}

void in_sync_renumber(struct group *g, uint64_t lagging)
{
    g->host->in_sync.version += g->in_sync.lagging != 0;
    g->in_sync.lagging = lagging;
}

void in_sync_on_removed(struct group *g)
{
    g->host->in_sync.version += stays_lagging(g);
}

void in_sync_check_peer(const struct group *g, const struct group_peer *peer)
{
    ASSERT(IMPLIES(g->raft.state == RAFT_LEADER && peer->in_sync.joined,
                   peer->heard_ms != 0));
}

void in_sync_check_invariants(const struct group *g)
{
    ASSERT(IMPLIES(g->in_sync.lagging != 0, group_is_listed(g, LIST_LAGGING)));
}
