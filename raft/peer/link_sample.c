#include "raft/peer/link_sample.h"

#include "base/env/env_peer.h"
#include "raft/peer/transport_impl.h"

/* How long a ping may be unanswered before its connection is replaced: long
 * enough for the peer to measure the lag first. */
#define REDIAL_MS 2300
/* A peer that is silent for this many samples really is silent: a stall of our
 * own event loop cannot span so many iterations. */
#define SILENT_SAMPLES 6
/* TCP resends a lone packet after 200 ms at the earliest. */
#define RESEND_MS 190

/* Records a packet loss if a ping was slow and TCP has resent data. Only the
 * bulk lane is checked, because it is mostly idle. On a busy connection, TCP
 * also resends packets that are merely late. */
void link_sample_pong(struct link *link, uint32_t round_trip_ms)
{
    if (link->lane != LANE_BULK || round_trip_ms < RESEND_MS) {
        return;
    }
    uint32_t resent = env_stream_resent(peer_conn_stream(link->conn));
    if (resent != link->resent) {
        link->peer->sample.loss_ms = round_trip_ms;
    }
    link->resent = resent;
}

/* Whether a newer connection supersedes `in`: the peer has closed `in` or has
 * restarted, and this broker never saw the connection close. */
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

static uint32_t lag_ms(struct incoming *in)
{
    const struct peer *peer = in->peer;
    uint64_t heard = peer_conn_heard_ms(in->conn);
    uint64_t due =
        heard + in->t->options.ping_ms + round_trip_long_ms(&peer->round_trip);
    in->sample.n_silent =
        heard == in->sample.heard_ms ? in->sample.n_silent + 1 : 0;
    in->sample.heard_ms = heard;
    return peer->up && in->sample.n_silent >= SILENT_SAMPLES &&
                   peer->heard_ms > due && !is_replaced(in)
               ? (uint32_t)(peer->heard_ms - due)
               : 0;
}

static struct link_sample sample_peer(struct peer *peer)
{
    struct link_sample s = {.node = peer->node, .refused = peer->absent};
    s.loss_ms = peer->sample.loss_ms;
    peer->sample.loss_ms = 0;
    const struct link *link = &peer->links[LANE_MAIN];
    if (link->state == LINK_UP && link->ping_sent &&
        peer->heard_ms > link->pinged_ms) {
        s.delay_ms = (uint32_t)(peer->heard_ms - link->pinged_ms);
    }
    s.quiet =
        env_now_ms(peer->t->env) > peer->heard_ms + peer->t->options.silence_ms;
    struct transport_peer_stats stats;
    peer_stats(peer, &stats);
    uint64_t bytes = stats.bytes_sent + stats.bytes_received;
    s.bytes = bytes > peer->sample.bytes ? bytes - peer->sample.bytes : 0;
    peer->sample.bytes = bytes;
    s.sent = stats.bytes_sent > peer->sample.sent
                 ? stats.bytes_sent - peer->sample.sent
                 : 0;
    peer->sample.sent = stats.bytes_sent;
    for (struct incoming *in = peer->t->incoming; in != NULL;
         in = in->hh.next) {
        uint32_t lag =
            in->peer == peer && in->lane == LANE_MAIN ? lag_ms(in) : 0;
        s.lag_ms = lag > s.lag_ms ? lag : s.lag_ms;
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
