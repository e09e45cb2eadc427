#include "raft/group/follower_pace.h"

#include "raft/group/group_impl.h"
#include "raft/group/long_link.h"
#include "raft/host/wal_pacing.h"

/* A follower that takes this long is faulty, and nobody waits for it. */
#define FAULTY_MS 6000

/* The timed batch's wait so far, without the network's share. */
static uint64_t wait_ms(const struct group *g, const struct group_peer *peer)
{
    uint64_t ms = group_now(g) - peer->pace.appended_ms;
    if (peer->pace.index == 0 || ms <= WAL_PACING_LATE_MS || ms >= FAULTY_MS) {
        return 0;
    }
    uint64_t network_ms = long_link_ms(g, peer->node);
    return ms > network_ms ? ms - network_ms : 0;
}

void follower_pace_note_heavy(struct group *g)
{
    for (int i = 0; i < g->n_peers; i++) {
        struct follower_pace *pace = &g->peers[i].pace;
        if (pace->index == 0) {
            pace->index = group_last(g);
            pace->appended_ms = group_now(g);
        }
    }
}

void follower_pace_on_match(const struct group *g, struct group_peer *peer)
{
    if (peer->pace.index == 0 || peer->match < peer->pace.index) {
        return;
    }
    uint64_t now = group_now(g);
    uint64_t pause_ms = wal_pacing_pause_ms(wait_ms(g, peer));
    /* The pause begins when the follower also has the batches behind it. */
    if (pause_ms == 0 || peer->match >= g->raft.commit_index) {
        bool pauses = wal_pacing_is_overloaded(&g->host->waiters.pacing,
                                               env_now_ms(g->host->env));
        peer->pace = (struct follower_pace){.paused_until_ms =
                                                pauses ? now + pause_ms : 0};
    }
}

/* A broker that catches up fills its own disk, so it is late whatever the
 * producers do. It needs their help only if they overload this broker too. */
static bool is_worth_waiting_for(const struct group *g,
                                 const struct group_peer *peer)
{
    return in_sync_is(g, peer) && !group_can_spare(g, peer->node) &&
           (!raft_host_peer_is_recovering(g->host, peer->node) ||
            wal_pacing_is_overloaded(&g->host->waiters.pacing,
                                     env_now_ms(g->host->env)));
}

bool follower_pace_is_late(const struct group *g)
{
    for (int i = 0; i < g->n_peers && g->raft.state == RAFT_LEADER; i++) {
        const struct group_peer *peer = &g->peers[i];
        bool is_late = group_now(g) < peer->pace.paused_until_ms ||
                       (peer->match < g->raft.commit_index &&
                        wait_ms(g, peer) > WAL_PACING_LATE_MS);
        if (is_late && is_worth_waiting_for(g, peer)) {
            return true;
        }
    }
    return false;
}
