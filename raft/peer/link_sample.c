#include "raft/peer/link_sample.h"

#include "raft/peer/transport_impl.h"

/* Long enough for the peer to measure the lag first. */
#define REDIAL_MS 2000

/* The peer has closed it or restarted, and the news was lost. */
static bool is_replaced(const struct incoming *in)
{
    for (const struct incoming *k = in->t->incoming; k != NULL;
         k = k->hh.next) {
        if (k->peer == in->peer && k->serial > in->serial &&
            (k->incarnation != in->incarnation ||
             (k->lane == in->lane && k->shard == in->shard))) {
            return true;
        }
    }
    return false;
}

static uint32_t lag_ms(const struct incoming *in)
{
    const struct peer *peer = in->peer;
    uint64_t heard = peer_conn_heard_ms(in->conn);
    uint64_t due = (heard > in->t->awake_ms ? heard : in->t->awake_ms) +
                   in->t->options.ping_ms +
                   round_trip_long_ms(&peer->round_trip);
    return peer->up && peer->heard_ms > due && !is_replaced(in)
               ? (uint32_t)(peer->heard_ms - due)
               : 0;
}

static struct link_sample sample_peer(struct peer *peer)
{
    struct link_sample s = {.node = peer->node, .refused = peer->absent};
    struct transport_peer_stats stats;
    peer_stats(peer, &stats);
    uint64_t bytes = stats.bytes_sent + stats.bytes_received;
    s.bytes = bytes > peer->sampled_bytes ? bytes - peer->sampled_bytes : 0;
    peer->sampled_bytes = bytes;
    for (const struct incoming *in = peer->t->incoming; in != NULL;
         in = in->hh.next) {
        uint32_t lag = in->peer == peer ? lag_ms(in) : 0;
        uint32_t *most =
            in->lane == LANE_MAIN ? &s.main_lag_ms : &s.bulk_lag_ms;
        *most = lag > *most ? lag : *most;
    }
    return s;
}

int transport_sample_links(struct transport *t, struct link_sample *out,
                           int max)
{
    int n = 0;
    for (struct peer *p = t->peers; p != NULL && n < max; p = p->next) {
        if (p->told) {
            out[n++] = sample_peer(p);
        }
    }
    return n;
}

void transport_redial_stuck(struct transport *t, node_id node)
{
    struct peer *peer = peer_find(t, node);
    for (int i = 0; peer != NULL && i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        if (link->state == LINK_UP && link->ping_sent &&
            env_now_ms(t->env) > link->pinged_ms + REDIAL_MS +
                                     round_trip_long_ms(&peer->round_trip)) {
            link_close(link, "the connection no longer delivers data");
        }
    }
}
