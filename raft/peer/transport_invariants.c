/* Invariants of a transport, checked at the end of an event loop iteration. */
#include "raft/limits.h"
#include "raft/peer/transport_impl.h"

#include "base/assert.h"

static void check_link(const struct link *link)
{
    enum link_state state = link->state;
    bool dialled = state == LINK_DIALLING || state == LINK_UP;
    bool timed = state == LINK_WAITING || state == LINK_DIALLING;
    ASSERT(dialled == (link->conn != NULL));
    ASSERT(timed == env_timer_running(&link->timer));
    ASSERT(IMPLIES(link->ping_sent || link->calls != NULL, state == LINK_UP));
    ASSERT(IMPLIES(state == LINK_UP, link->incarnation != 0));
}

static void check_peer(const struct peer *peer)
{
    const struct transport *t = peer->t;
    unsigned n_incoming = 0;
    const struct incoming *in;
    for (in = t->incoming; in != NULL; in = in->hh.next)
        n_incoming += in->peer == peer && in->lane == LANE_MAIN;
    ASSERT(peer->n_incoming == n_incoming);
    ASSERT(peer->node != t->options.node);
    ASSERT(IMPLIES(peer->node >= 0, peer_find(t, peer->node) == peer));
    ASSERT(IMPLIES(peer->up, peer->node >= 0));
    ASSERT(IMPLIES(peer->spare_first, peer->spare[0] != 0));
    ASSERT(!(peer->told && peer->unwanted));
    for (int i = 0; i < LANE_COUNT; i++) {
        ASSERT(peer->links[i].peer == peer && (int)peer->links[i].lane == i);
        check_link(&peer->links[i]);
    }
}

static void check_peers(const struct transport *t)
{
    const struct peer *peer;
    const struct seed *seed;
    unsigned n = 0;
    DL_FOREACH(t->peers, peer)
    {
        n++;
        check_peer(peer);
    }
    ASSERT(t->n_peers == n && HASH_COUNT(t->known) <= n);
    DL_FOREACH(t->seeds, seed)
    {
        /* an identified seed has no separate peer */
        ASSERT(IMPLIES(seed->peer != NULL, seed->node < 0));
        ASSERT(IMPLIES(seed->peer != NULL, seed->peer->node < 0));
    }
}

static void check_incoming(const struct transport *t)
{
    const struct incoming *in;
    for (in = t->incoming; in != NULL; in = in->hh.next) {
        ASSERT(in->t == t && in->serial != 0 && in->serial <= t->next_serial);
        ASSERT(in->forwarded <= in->pending);
        ASSERT(in->pending - in->forwarded <= LIMIT_RPC_PENDING);
        ASSERT(IMPLIES(in->pending > 0, in->peer != NULL));
    }
}

void transport_check_invariants(const struct transport *t)
{
    bool to_do = t->events != NULL || t->done != NULL || t->local != NULL;
    ASSERT(!t->freed);
    ASSERT(IMPLIES(to_do, t->deferring));
    ASSERT(env_timer_running(&t->tick));
    ASSERT(t->awake_ms <= t->ticked_ms);
    ASSERT(IMPLIES(t->listener != NULL, t->options.shard == 0));
    if (assert_is_thorough()) {
        check_peers(t);
        check_incoming(t);
        rpc_check(t);
    }
}
