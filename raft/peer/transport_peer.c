/* The table of peers: their addresses, whether each is up, and the tick that
 * detects failures. */
#include "base/limits.h"
#include "raft/limits.h"
#include "raft/peer/transport_impl.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/log/log.h"

#define FORGET_MS 10000 /* nobody named it, and it is gone for so long */

/* ---- who is up ----------------------------------------------------------- */

static void event_add(struct peer *peer, bool up)
{
    ASSERT(peer->node >= 0 && peer->up == up);
    struct peer_event *event = mem_zalloc(sizeof *event);
    event->node = peer->node;
    event->up = up;
    DL_APPEND(peer->t->events, event);
    transport_defer(peer->t);
}

void peers_tell(struct transport *t)
{
    while (t->events != NULL) {
        struct peer_event event = *t->events;
        struct peer_event *first = t->events;
        DL_DELETE(t->events, first);
        mem_free(first);
        if (t->ops == NULL)
            continue;
        if (event.up && t->ops->peer_up != NULL)
            t->ops->peer_up(t->arg, event.node);
        if (!event.up && t->ops->peer_down != NULL)
            t->ops->peer_down(t->arg, event.node);
    }
}

void peer_lose(struct peer *peer, const char *why)
{
    if (!peer->up)
        return;
    peer->up = false;
    log_warn("transport", "peer down node=%d address=%s reason=\"%s\"",
             peer->node, peer->address, why);
    event_add(peer, false);
}

/* The peer's shard q dials our shard q modulo our number of shards. */
static bool incoming_expected(const struct peer *peer)
{
    return peer->t->options.shard < peer->n_shards;
}

static uint64_t silence_of(const struct peer *peer)
{
    uint64_t from =
        peer->heard_ms > peer->t->awake_ms ? peer->heard_ms : peer->t->awake_ms;
    return env_now_ms(peer->t->env) - from;
}

static uint64_t silence_limit(const struct peer *peer)
{
    return (uint64_t)peer->t->options.silence_ms +
           round_trip_extra_silence_ms(&peer->round_trip);
}

uint32_t transport_long_link_ms(const struct transport *transport, node_id node)
{
    const struct peer *peer = peer_find(transport, node);
    return peer == NULL ? 0 : round_trip_long_ms(&peer->round_trip);
}

void peer_check_up(struct peer *peer)
{
    if (peer->up || peer->node < 0 ||
        (incoming_expected(peer) && peer->n_incoming == 0) ||
        silence_of(peer) >= silence_limit(peer))
        return;
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].state != LINK_UP)
            return;
    peer->up = true;
    log_info("transport", "peer up node=%d address=%s%s", peer->node,
             peer->address,
             peer->t->tls == NULL         ? ""
             : peer->links[LANE_MAIN].tls ? " tls=yes"
                                          : " tls=no");
    event_add(peer, true);
}

/* ---- peers --------------------------------------------------------------- */

struct peer *peer_find(const struct transport *t, node_id node)
{
    struct peer *peer;
    HASH_FIND(hh, t->known, &node, sizeof node, peer);
    return peer;
}

struct seed *seed_find(const struct transport *t, const char *address)
{
    struct seed *seed;
    DL_FOREACH(t->seeds, seed)
    if (strcmp(seed->address, address) == 0)
        return seed;
    return NULL;
}

struct peer *peer_new(struct transport *t, node_id node, const char *address)
{
    ASSERT(node != t->options.node);
    ASSERT(node < 0 || peer_find(t, node) == NULL);
    struct peer *peer = mem_zalloc(sizeof *peer);
    peer->t = t;
    peer->node = node;
    peer->stats.node = node;
    snprintf(peer->address, sizeof peer->address, "%s", address);
    peer->heard_ms = peer->incoming_ms = env_now_ms(t->env);
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        link->peer = peer;
        link->lane = (enum peer_lane)i;
        env_timer_init(t->env, &link->timer, link_timer, link);
    }
    DL_APPEND(t->peers, peer);
    t->n_peers++;
    if (node >= 0)
        HASH_ADD(hh, t->known, node, sizeof peer->node, peer);
    if (address[0] != 0)                          /* else when it is known */
        link_dial_later(&peer->links[LANE_MAIN]); /* bulk follows */
    return peer;
}

void peer_learn_address(struct peer *peer, const char *address)
{
    if (address[0] == 0 || strcmp(peer->address, address) == 0 ||
        strcmp(peer->spare, address) == 0)
        return;
    if (peer->links[LANE_MAIN].state != LINK_UP) {
        peer_move(peer, address);
        return;
    }
    snprintf(peer->spare, sizeof peer->spare, "%s", address);
    peer->spare_first = true;
}

/* On its way to another shard. */
struct address_news {
    struct env_post post;
    struct transport *to;
    node_id node;
    char address[LIMIT_ADDRESS];
};

static void address_arrived(struct env_post *post)
{
    struct address_news *news = post->arg;
    struct peer *peer =
        news->to->freed ? NULL : peer_find(news->to, news->node);
    if (peer != NULL)
        peer_learn_address(peer, news->address);
    mem_free(news);
}

void peer_tell_address(struct peer *peer, const char *address)
{
    struct transport *t = peer->t;
    bool known = strcmp(peer->address, address) == 0 ||
                 strcmp(peer->spare, address) == 0;
    peer_learn_address(peer, address);
    for (unsigned i = 0; i < t->n_shards && !known; i++) {
        if (t->shards[i] == t)
            continue;
        struct address_news *news = mem_zalloc(sizeof *news);
        news->post = (struct env_post){.cb = address_arrived, .arg = news};
        news->to = t->shards[i];
        news->node = peer->node;
        snprintf(news->address, sizeof news->address, "%s", address);
        env_post(news->to->env, &news->post);
    }
}

void peer_free(struct peer *peer)
{
    struct transport *t = peer->t;
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        env_timer_stop(&link->timer);
        if (link->conn != NULL)
            peer_conn_close(link->conn, false);
        rpc_link_lost(link);
    }
    struct incoming *in, *next;
    HASH_ITER(hh, t->incoming, in, next)
    if (in->peer == peer)
        incoming_close(in, false);
    struct seed *seed;
    DL_FOREACH(t->seeds, seed)
    if (seed->peer == peer)
        seed->peer = NULL;
    if (peer->node >= 0)
        HASH_DEL(t->known, peer);
    DL_DELETE(t->peers, peer);
    t->n_peers--;
    mem_free(peer);
}

void peers_free(struct transport *t)
{
    while (t->peers != NULL)
        peer_free(t->peers);
    while (t->incoming != NULL)
        incoming_close(t->incoming, false);
    while (t->seeds != NULL) {
        struct seed *seed = t->seeds;
        DL_DELETE(t->seeds, seed);
        mem_free(seed);
    }
    while (t->events != NULL) {
        struct peer_event *event = t->events;
        DL_DELETE(t->events, event);
        mem_free(event);
    }
}

/* ---- the tick ------------------------------------------------------------ */

static void peer_judge(struct peer *peer)
{
    struct transport *t = peer->t;
    struct incoming *in, *next;
    char why[PEER_WHY_SIZE] = "the peer is no longer allowed in the cluster";
    if (peer->node < 0 || peer->links[LANE_MAIN].state != LINK_UP ||
        t->ops->admit(t->arg, &t->cluster, peer->node, &peer->directory, why,
                      sizeof why) == ERR_OK)
        return;
    links_reject(peer, why);
    HASH_ITER(hh, t->incoming, in, next)
    if (in->peer == peer)
        incoming_close(in, false);
}

void transport_judge_anew(struct transport *transport)
{
    struct peer *peer;
    if (transport->ops == NULL || transport->ops->admit == NULL)
        return;
    DL_FOREACH(transport->peers, peer)
    peer_judge(peer);
}

static void peer_tick(struct peer *peer, uint64_t now)
{
    struct transport *t = peer->t;
    uint64_t limit = silence_limit(peer);
    char why[PEER_WHY_SIZE];
    if (!levels_include(peer->levels, t->level)) {
        level_rejection(t, peer->node, peer->levels, why, sizeof why);
        links_reject(peer, why);
    }
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].state == LINK_UP)
            link_tick(&peer->links[i], now);
    if (peer->n_incoming > 0)
        peer->incoming_ms = now;
    if (silence_of(peer) >= limit) {
        snprintf(why, sizeof why, "no response for %llu ms",
                 (unsigned long long)silence_of(peer));
        peer_lose(peer, why);
        for (int i = 0; i < LANE_COUNT; i++)
            if (peer->links[i].state == LINK_UP)
                link_close(&peer->links[i], why);
    }
    if (!peer->up) {
        peer_check_up(peer);
        return;
    }
    if (incoming_expected(peer) && now - peer->incoming_ms >= limit)
        peer_lose(peer, "the peer does not connect back to this broker");
    for (int i = 0; i < LANE_COUNT; i++)
        if (now - peer->links[i].up_ms >= 2 * limit)
            peer_lose(peer, "this broker cannot connect to the peer");
}

static bool is_seed(const struct peer *peer)
{
    const struct seed *seed;
    DL_FOREACH(peer->t->seeds, seed)
    if (seed->peer == peer || (seed->node >= 0 && seed->node == peer->node))
        return true;
    return false;
}

/* It came by itself, or is a member no more, and it is gone: dialled for ever
 * it would cost connections, and a place among the peers. */
static bool is_to_be_forgotten(const struct peer *peer, uint64_t now)
{
    if (peer->up || peer->told || (!peer->unwanted && is_seed(peer)))
        return false;
    uint64_t there = peer->incoming_ms;
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].up_ms > there)
            there = peer->links[i].up_ms;
    if (there < peer->t->awake_ms)
        there = peer->t->awake_ms;
    return now - there >= FORGET_MS;
}

void peers_tick(struct transport *t)
{
    uint64_t now = env_now_ms(t->env);
    if (now - t->ticked_ms > 2 * (uint64_t)t->options.ping_ms)
        t->awake_ms = now;
    t->ticked_ms = now;
    incoming_tick(t, now);
    struct peer *peer, *next;
    DL_FOREACH_SAFE(t->peers, peer, next)
    {
        peer_tick(peer, now);
        progress_send(peer);
        if (is_to_be_forgotten(peer, now))
            peer_free(peer);
    }
    incoming_resume_held(t);
}
