#include "raft/host/broker_status.h"

#include <string.h>

#include "base/assert.h"
#include "raft/group/group_impl.h"

bool raft_host_is_down(const struct raft_host *host, node_id node)
{
    for (uint32_t i = 0; i < host->brokers.n_down; i++)
        if (host->brokers.down[i] == node)
            return true;
    return false;
}

void raft_host_peer_up(struct raft_host *host, node_id node)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < host->brokers.n_down; i++)
        if (host->brokers.down[i] != node)
            host->brokers.down[kept++] = host->brokers.down[i];
    host->brokers.n_down = kept;
    for (uint32_t i = 0; i < host->n_groups; i++)
        group_peer_back(host->groups[i], node);
}

bool raft_host_is_relieved(const struct raft_host *host, node_id node)
{
    for (int i = 0; i < host->brokers.n_drained; i++)
        if (host->brokers.drained[i] == node)
            return true;
    return false;
}

bool group_is_relieved(const struct group *g, node_id node)
{
    const struct broker_status *s = &g->host->brokers;

    return raft_host_is_relieved(g->host, node) ||
           (s->is_full != NULL &&
            s->is_full(s->is_full_arg, &g->creation.id, node));
}

/* The preferred leaders may have changed. */
static void wake_leaders(struct raft_host *host)
{
    for (uint32_t i = 0; i < host->n_groups; i++)
        if (host->groups[i]->raft.state == RAFT_LEADER)
            rest_wake(host->groups[i]);
}

void raft_host_relieve_replicas(struct raft_host *host,
                                replica_is_full_fn is_full, void *arg)
{
    host->brokers.is_full = is_full;
    host->brokers.is_full_arg = arg;
    wake_leaders(host);
}

void raft_host_relieve(struct raft_host *host, const node_id *nodes, int n)
{
    size_t size = (size_t)n * sizeof *nodes;

    if (n == host->brokers.n_drained &&
        (n == 0 || memcmp(nodes, host->brokers.drained, size) == 0))
        return;
    mem_free(host->brokers.drained);
    host->brokers.drained = n == 0 ? NULL : mem_alloc(size);
    host->brokers.n_drained = n;
    if (n > 0)
        memcpy(host->brokers.drained, nodes, size);
    wake_leaders(host);
}

void raft_host_set_recovering(struct raft_host *host, const node_id *nodes,
                              int n)
{
    size_t size = (size_t)n * sizeof *nodes;

    mem_free(host->brokers.recovering);
    host->brokers.recovering = n == 0 ? NULL : mem_alloc(size);
    host->brokers.n_recovering = n;
    if (n > 0)
        memcpy(host->brokers.recovering, nodes, size);
}

bool raft_host_peer_is_recovering(const struct raft_host *host, node_id node)
{
    for (int i = 0; i < host->brokers.n_recovering; i++)
        if (host->brokers.recovering[i] == node)
            return true;
    return false;
}

/* Whether `node` is the leader, or is the preferred leader while there is
 * none. */
static bool follows(const struct group *g, node_id node)
{
    const struct raft_member *first = group_preferred(g);

    return g->role.leader == node ||
           (g->role.leader < 0 && first != NULL && first->node == node);
}

bool raft_host_is_led_by(const struct raft_host *host, node_id node)
{
    for (uint32_t i = 0; i < host->n_groups; i++)
        if (host->groups[i]->life == GROUP_OPEN &&
            host->groups[i]->role.leader == node)
            return true;
    return false;
}

bool raft_host_has_demoted(const struct raft_host *host)
{
    return host->brokers.n_demoted > 0;
}

static const struct demoted_broker *find_demoted(const struct group *g,
                                                 node_id node)
{
    const struct broker_status *s = &g->host->brokers;

    for (int i = 0; i < s->n_demoted; i++)
        if (s->demoted[i].node == node)
            return &s->demoted[i];
    return NULL;
}

static enum demotion broker_demotion(const struct group *g, node_id node)
{
    const struct demoted_broker *d = find_demoted(g, node);

    if (d == NULL || (d->how == DEMOTION_CONTROLLER &&
                      !partition_id_equal(&g->creation.id, &GROUP_METADATA)))
        return DEMOTION_NONE;
    return d->how;
}

bool group_disk_is_demoted(const struct group *g)
{
    uint32_t disks = g->host->brokers.demoted_disks;

    return (disks >> raft_disk_index(g->disk) & 1) != 0 &&
           !partition_id_equal(&g->creation.id, &GROUP_METADATA);
}

/* Only the leader knows about the disks of other replicas. */
static bool has_demoted_disk(const struct group *g, node_id node)
{
    if (node == g->host->options.node)
        return group_disk_is_demoted(g);
    for (int i = 0; i < g->n_peers && g->raft.state == RAFT_LEADER; i++)
        if (g->peers[i].node == node && g->peers[i].disk_demoted)
            return true;
    return false;
}

enum demotion group_demotion(const struct group *g, node_id node)
{
    enum demotion how = broker_demotion(g, node);

    return how < DEMOTION_DEGRADED && has_demoted_disk(g, node)
               ? DEMOTION_DEGRADED
               : how;
}

/* A drained broker is about to stop or has a full disk. Its penalty is higher
 * than a degraded broker's, and lower than that of a broker that cannot
 * commit. */
unsigned group_leader_penalty(const struct group *g, node_id node)
{
    enum demotion how = group_demotion(g, node);

    if (how >= DEMOTION_STEP_DOWN)
        return 2 * DEMOTION_STEP_DOWN;
    return how + (group_is_relieved(g, node) ? DEMOTION_STEP_DOWN : 0u);
}

/* Whether `node` is demoted to `least` or worse, while a majority of the voters
 * is not. */
static bool is_outnumbered(const struct group *g, node_id node,
                           enum demotion least)
{
    enum demotion how = group_demotion(g, node);
    /* An isolated broker sees all others as down, so it ignores their
     * status. */
    bool blind = how == DEMOTION_STEP_DOWN && node == g->host->options.node &&
                 find_demoted(g, node)->is_cut_off;
    int voters = 0, able = 0;

    if (how < least)
        return false;
    for (int i = 0; i < g->members.n; i++) {
        const struct raft_member *m = &g->members.list[i];

        if (m->role != MEMBER_VOTER)
            continue;
        voters++;
        able += group_demotion(g, m->node) < least &&
                (blind || !raft_host_is_down(g->host, m->node));
    }
    return 2 * able > voters;
}

bool group_can_spare(const struct group *g, node_id node)
{
    return is_outnumbered(g, node, DEMOTION_DEGRADED) ||
           is_outnumbered(g, node, DEMOTION_SPARED);
}

bool group_should_depose(const struct group *g, node_id node)
{
    return is_outnumbered(g, node, DEMOTION_STEP_DOWN);
}

/* Whether a replica on another broker is demoted. Without a leader, this
 * replica may be waiting for that replica to campaign: it may have been the
 * preferred one until now. */
static bool waits_for_demoted(const struct group *g)
{
    for (int i = 0; i < g->n_peers; i++)
        if (group_demotion(g, g->peers[i].node) != DEMOTION_NONE)
            return true;
    return false;
}

static void demotions_changed(struct group *g)
{
    if (g->life != GROUP_OPEN)
        return;
    if (g->raft.state == RAFT_LEADER) {
        const struct raft_member *first = group_preferred(g);

        if (first != NULL && first->id != g->creation.self)
            rest_wake(g);
        if (group_should_depose(g, g->host->options.node))
            group_tick(g);
    } else if (g->role.leader < 0 ? waits_for_demoted(g)
                                  : group_should_depose(g, g->role.leader)) {
        receiver_note_deposed(&g->receiver, g->raft.current_term);
        rest_wake(g);
        group_leader_gone(g);
    } else if (group_can_spare(g, g->role.leader)) {
        /* Wake the follower: while quiesced, it might not notice that its
         * demoted leader steps down. */
        rest_wake(g);
    }
}

static bool has_same_demoted(const struct broker_status *s,
                             const struct demoted_broker *brokers, int n)
{
    if (n != s->n_demoted)
        return false;
    for (int i = 0; i < n; i++)
        if (brokers[i].node != s->demoted[i].node ||
            brokers[i].how != s->demoted[i].how ||
            brokers[i].is_cut_off != s->demoted[i].is_cut_off)
            return false;
    return true;
}

void raft_host_demote(struct raft_host *host,
                      const struct demoted_broker *brokers, int n)
{
    struct broker_status *s = &host->brokers;
    size_t size = (size_t)n * sizeof *brokers;

    if (has_same_demoted(s, brokers, n))
        return;
    mem_free(s->demoted);
    s->demoted = n == 0 ? NULL : mem_alloc(size);
    s->n_demoted = n;
    if (n > 0)
        memcpy(s->demoted, brokers, size);
    for (uint32_t i = 0; i < host->n_groups && !host->held; i++)
        demotions_changed(host->groups[i]);
}

void raft_host_demote_disks(struct raft_host *host, uint32_t disks)
{
    if (disks == host->brokers.demoted_disks)
        return;
    host->brokers.demoted_disks = disks;
    for (uint32_t i = 0; i < host->n_groups && !host->held; i++)
        demotions_changed(host->groups[i]);
}

void raft_host_peer_down(struct raft_host *host, node_id node)
{
    ASSERT(node >= 0 && node != host->options.node);
    if (raft_host_is_down(host, node))
        return;
    if (host->brokers.n_down == host->brokers.down_size) {
        host->brokers.down_size =
            host->brokers.down_size == 0 ? 8 : host->brokers.down_size * 2;
        host->brokers.down =
            mem_realloc(host->brokers.down,
                        host->brokers.down_size * sizeof *host->brokers.down);
    }
    host->brokers.down[host->brokers.n_down++] = node;
    for (uint32_t i = 0; i < host->n_groups; i++) {
        rest_peer_down(host->groups[i], node);
        in_sync_peer_down(host->groups[i], node);
        if (follows(host->groups[i], node))
            group_leader_gone(host->groups[i]);
    }
}

void broker_status_free(struct raft_host *host)
{
    mem_free(host->brokers.down);
    mem_free(host->brokers.demoted);
    mem_free(host->brokers.recovering);
    mem_free(host->brokers.drained);
}
